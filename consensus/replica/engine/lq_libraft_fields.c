#include "lq_libraft_fields.h"

#include "lq_check.h"

void lq_libraft_disable_tracing(struct raft *raft)
{
    raft->tracer = NULL;
}

/* ---- Roles and elections. The states of the three roles share their memory, so each access checks
 * the role first. */

bool lq_libraft_is_follower(const struct raft *raft)
{
    return raft->state == RAFT_FOLLOWER;
}

bool lq_libraft_is_candidate(const struct raft *raft)
{
    return raft->state == RAFT_CANDIDATE;
}

bool lq_libraft_is_leader(const struct raft *raft)
{
    return raft->state == RAFT_LEADER;
}

bool lq_libraft_is_pre_voting(const struct raft *raft)
{
    return lq_libraft_is_candidate(raft) && raft->candidate_state.in_pre_vote;
}

uint32_t lq_libraft_followed(const struct raft *raft)
{
    return lq_libraft_is_follower(raft) ? (uint32_t)raft->follower_state.current_leader.id : 0;
}

uint64_t lq_libraft_election_timer_start_ms(const struct raft *raft)
{
    return raft->election_timer_start;
}

void lq_libraft_reset_election_timer(struct raft *raft, uint64_t now_ms)
{
    raft->election_timer_start = now_ms;
}

/* The start may wrap around below 0. libraft only adds the timeout to it, and then resets it. */
void lq_libraft_expire_election_timer(struct raft *raft, uint64_t now_ms)
{
    LQ_CHECK(!lq_libraft_is_leader(raft));
    raft->election_timer_start += now_ms - raft_timeout(raft);
}

void lq_libraft_forget_leader(struct raft *raft)
{
    LQ_CHECK(lq_libraft_is_follower(raft));
    raft_free(raft->follower_state.current_leader.address);
    raft->follower_state.current_leader.address = NULL;
    raft->follower_state.current_leader.id = 0;
}

void lq_libraft_return_to_pre_vote(struct raft *raft)
{
    LQ_CHECK(lq_libraft_is_candidate(raft));
    raft->candidate_state.in_pre_vote = true;
    raft->candidate_state.disrupt_leader = false;
}

void lq_libraft_raise_term(struct raft *raft)
{
    raft->current_term++;
    raft->voted_for = raft->id;
}

void lq_libraft_end_transfer(struct raft *raft)
{
    raft->leader_state.transferee = 0;
    raft->leader_state.transferring = false;
}

/* ---- The log. */

uint64_t lq_libraft_last_stored(const struct raft *raft)
{
    return raft->last_stored;
}

uint64_t lq_libraft_follower_match(const struct raft *raft)
{
    LQ_CHECK(lq_libraft_is_follower(raft));
    return raft->follower_state.match;
}

struct lq_raftlog_point lq_libraft_snapshot(const struct raft *raft)
{
    return (struct lq_raftlog_point){raft->trail.snapshot.index, raft->trail.snapshot.term};
}

bool lq_libraft_is_installing(const struct raft *raft)
{
    return raft->snapshot.installing;
}

/* ---- The configuration. */

const struct raft_configuration *lq_libraft_configuration(const struct raft *raft)
{
    return &raft->configuration;
}

uint64_t lq_libraft_committed_configuration_index(const struct raft *raft)
{
    return raft->configuration_committed_index;
}

uint64_t lq_libraft_uncommitted_configuration_index(const struct raft *raft)
{
    return raft->configuration_uncommitted_index;
}

bool lq_libraft_is_promoting(const struct raft *raft)
{
    return lq_libraft_is_leader(raft) && raft->leader_state.promotee_id != 0;
}

int lq_libraft_swap_own_role(struct raft *raft, int role)
{
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        struct raft_server *server = &raft->configuration.servers[i];
        if (server->id == raft->id) {
            int previous = server->role;
            server->role = role;
            return previous;
        }
    }
    return role;
}
