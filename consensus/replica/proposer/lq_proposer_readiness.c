/* Tracks whether this node can commit client requests, so that clients can choose a server.
 *
 *   NOT READY ---- a check succeeds ----> READY ---- checks keep failing ----> NOT READY
 *
 * While the node is ready, requests wait for a leader, so clients do not notice a normal election.
 * While it is not ready, requests that no other node has seen are rejected, provided that the
 * client understands the rejection (lq_cluster_backend.c). A node is not ready until it has found
 * its first leader. */
#include "lq_proposer_impl.h"

/* The node reports "not ready" once its readiness checks have failed for this many election
 * timeouts. A successful election takes less time: up to two timeouts to detect a silent leader,
 * and two more after a split vote. */
#define NOT_READY_ELECTIONS UINT64_C(6)

/* Interval between checks while the node is ready. */
#define CHECK_MS 20

/* Indexes the pending releases and renewals by token. A node that is not ready normally rejects new
 * requests. It makes an exception if a request for the same token is already pending, and uses this
 * index to find out. */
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
    proposer->can_reach_leader = replica->leader == replica->options.node
                                     ? !lq_engine_is_suspended(replica->engine)
                                     : leader != NULL && leader->is_linked;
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
                   proposer->healthy_loop + NOT_READY_ELECTIONS * replica->timeouts.commit_ms) {
        replica->backend.is_ready = false;
        index_changes(proposer);
    }
}

uint64_t lq_proposer_ready_deadline(const struct lq_replica *replica)
{
    bool is_doubtful = replica->backend.is_ready && !replica->proposer.is_healthy;
    return is_doubtful ? replica->proposer.checked_ms + CHECK_MS : LQ_NEVER;
}
