/* Whether this node can decide for its clients, so that they know where to ask.
 *
 *   NOT READY ---- all is well ----> READY ---- nothing was well for long ----> NOT READY
 *
 * While it is ready, requests wait for a leader: an election is over before anybody notices. While
 * it is not, requests that no other node has seen are given back to clients that can be told so
 * (lq_proposer_backend.c). A node that has not found a leader since its start is not ready. */
#include "lq_proposer_impl.h"

/* Longer than any election that succeeds: after two timeouts the silence of a leader is noticed at
 * the latest, and if the votes are split, two more pass before the next attempt. */
#define NOT_READY_ELECTIONS UINT64_C(6)

/* How often a node that is ready looks at itself. */
#define CHECK_MS 20

/* From here on requests are given back unless an earlier one with the same token is under way, so
 * it must be possible to find those. */
static void index_changes(struct lq_proposer *proposer)
{
    for (struct lq_list *at = proposer->changes.next; at != &proposer->changes; at = at->next) {
        lq_proposer_list_by_token(proposer, LQ_CONTAINER(at, struct lq_request, in_held));
    }
}

void lq_proposer_check_ready(struct lq_replica *replica)
{
    struct lq_proposer *proposer = &replica->proposer;
    const struct lq_peer *leader = lq_peer_find(replica, replica->leader);
    proposer->can_reach_leader =
        replica->leader == replica->options.node || (leader != NULL && leader->is_linked);
    if (replica->backend.is_ready && replica->now_ms < proposer->checked_ms + CHECK_MS) {
        return;
    }
    proposer->checked_ms = replica->now_ms;
    proposer->is_healthy = lq_replica_not_ready(replica) == NULL;
    if (proposer->is_healthy) {
        proposer->healthy_loop = replica->loop_ms;
        replica->backend.is_ready = true;
    } else if (replica->backend.is_ready &&
               replica->loop_ms >=
                   proposer->healthy_loop +
                       NOT_READY_ELECTIONS * (uint64_t)replica->options.election_ms) {
        replica->backend.is_ready = false;
        index_changes(proposer);
    }
}

uint64_t lq_proposer_ready_deadline(const struct lq_replica *replica)
{
    bool is_doubtful = replica->backend.is_ready && !replica->proposer.is_healthy;
    return is_doubtful ? replica->proposer.checked_ms + CHECK_MS : LQ_NEVER;
}
