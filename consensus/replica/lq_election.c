/* Fast elections skip the election timeout when it is clear that there is no leader:
 * - The leader's process died. This is known if its link broke and a new connection was refused, or
 *   if it reconnected with a new boot number.
 * - All nodes were down. This is assumed if this node has just started, is linked to a quorum, and
 *   has seen no leader for two heartbeat intervals.
 *
 * To skip the timeout, this node moves libraft's clock forward. It repeats that until there is a
 * leader or a real election is in progress. Only the timing of elections changes. Each election
 * still starts with a pre-vote, and nodes that still hear from a leader refuse the pre-vote. */
#include "lq_replica_impl.h"

/* Timing of the election attempts. Voters try in the order of their ids, which avoids split votes,
 * and retry periodically. */
#define RANK_DELAY_MS 20
#define RETRY_MS      20
#define JITTER_MS     6

/* Returns the number of voters with a lower id than this node, not counting the dead leader. */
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
    replica->fast_election.term = replica->term;
    lq_engine_forget_leader(replica->engine, dead_leader);
    lq_replica_watch_role(replica);
    begin(replica, dead_leader, 0);
}

void lq_fast_election_start(struct lq_replica *replica, uint64_t term, uint64_t vote)
{
    replica->fast_election.term = term;
    replica->fast_election.is_starting = true;
    replica->fast_election.last_vote = (uint32_t)vote;
}

void lq_fast_election_end(struct lq_replica *replica)
{
    replica->fast_election.is_active = replica->fast_election.is_starting = false;
    replica->fast_election.dead_leader = 0;
}

/* Returns the dead leader, or 0 if it may have restarted and begun a later term. A vote for it is
 * then part of a real election, and skipping the timeout would depose it as soon as it wins. */
static uint32_t still_dead_leader(struct lq_replica *replica)
{
    uint32_t node = replica->fast_election.dead_leader;
    const struct lq_peer *peer = lq_peer_find(replica, node);
    bool is_down = peer != NULL && peer->is_refused;
    return is_down || replica->term == replica->fast_election.term ? node : 0;
}

void lq_fast_election_iterate(struct lq_replica *replica)
{
    struct lq_fast_election *fast_election = &replica->fast_election;
    if (fast_election->is_starting && lq_peers_has_quorum(replica, lq_replica_members(replica))) {
        /* This node may have voted before it restarted. That old vote would look like an election
         * in progress, and prevent a fast election. To avoid this, treat the candidate that got the
         * vote as the dead leader. */
        begin(replica, fast_election->last_vote, 2 * (uint64_t)replica->options.heartbeat_ms);
    }
    if (!fast_election->is_active || replica->now_ms < fast_election->at_ms) {
        return;
    }
    if (lq_engine_may_skip_timeout(replica->engine, still_dead_leader(replica)) &&
        lq_engine_skip_timeout(replica->engine)) {
        lq_effects_log_event(&replica->effects, LQ_NOTE_FAST_ELECTION,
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
