/* Elections that need not wait for the timeout of a silent leader, since there is none:
 *
 *   - its process is gone: the link broke and a new connection was refused, or a new life answered;
 *   - this node has just started, is linked with a majority, and no leader has shown itself for two
 *     heartbeats: all of them were down.
 *
 * Raft's clock is moved forward, again and again, until there is a leader or a real vote is under
 * way. This changes only when elections begin: each begins with a pre-vote, which nodes that hear a
 * leader refuse. */
#include "lq_replica_impl.h"

/* Tries of an election that need not wait: the voters one after the other, each again and again, so
 * that they do not split their votes. */
#define RANK_DELAY_MS 20
#define RETRY_MS      20
#define JITTER_MS     6

/* How many voters come before this one in an election without the dead leader. */
static uint64_t rank(const struct lq_replica *replica)
{
    const struct lq_members *members = lq_replica_members(replica);
    uint64_t n = 0;
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        n += member->role == LQ_ROLE_VOTER && member->node != replica->fast_election.dead_leader &&
             member->node < replica->options.node;
    }
    return n;
}

static void begin(struct lq_replica *replica, uint32_t dead_leader, uint64_t after_ms)
{
    replica->fast_election.is_active = true;
    replica->fast_election.is_after_start = replica->fast_election.is_starting;
    replica->fast_election.is_starting = false;
    replica->fast_election.dead_leader = dead_leader;
    replica->fast_election.at_ms = replica->now_ms + after_ms + rank(replica) * RANK_DELAY_MS +
                                   lq_replica_random(replica, 0, JITTER_MS);
}

void lq_fast_election_leader_died(struct lq_replica *replica)
{
    uint32_t dead_leader = replica->leader;
    replica->fast_election.is_starting = false;
    lq_engine_forget_leader(replica->engine, dead_leader);
    lq_replica_watch_role(replica);
    begin(replica, dead_leader, 0);
}

void lq_fast_election_start(struct lq_replica *replica, uint64_t vote)
{
    replica->fast_election.is_starting = true;
    replica->fast_election.last_vote = (uint32_t)vote;
}

void lq_fast_election_end(struct lq_replica *replica)
{
    replica->fast_election.is_active = replica->fast_election.is_starting = false;
    replica->fast_election.dead_leader = 0;
}

void lq_fast_election_turn(struct lq_replica *replica)
{
    struct lq_fast_election *fast_election = &replica->fast_election;
    if (fast_election->is_starting && lq_peers_has_quorum(replica, lq_replica_members(replica))) {
        /* The vote that was stored may be that of the election before: its winner is down, too. */
        begin(replica, fast_election->last_vote, 2 * (uint64_t)replica->options.heartbeat_ms);
    }
    if (!fast_election->is_active || replica->now_ms < fast_election->at_ms) {
        return;
    }
    if (lq_engine_may_skip(replica->engine, fast_election->dead_leader) &&
        lq_engine_skip_timeout(replica->engine)) {
        lq_effects_note(&replica->effects, LQ_NOTE_SKIP,
                        fast_election->is_after_start ? 0 : fast_election->dead_leader, 0);
        lq_replica_watch_role(replica);
    }
    fast_election->at_ms = replica->now_ms + RETRY_MS + rank(replica) * RANK_DELAY_MS / 2 +
                           lq_replica_random(replica, 0, JITTER_MS);
}

uint64_t lq_fast_election_deadline(const struct lq_replica *replica)
{
    return replica->fast_election.is_active ? replica->fast_election.at_ms : LQ_NEVER;
}
