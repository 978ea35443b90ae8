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
#define LONG_ELECTIONS UINT64_C(6)

/* How often a node that is ready looks at itself. */
#define JUDGE_MS 20

/* From here on requests are given back unless an earlier one with the same token is under way, so
 * it must be possible to find those. */
static void find_changes(struct lq_proposer *home)
{
    for (struct lq_list *at = home->changes.next; at != &home->changes; at = at->next) {
        lq_proposer_list_by_token(home, LQ_CONTAINER(at, struct lq_request, in_held));
    }
}

void lq_proposer_judge(struct lq_replica *replica)
{
    struct lq_proposer *home = &replica->home;
    const struct lq_peer *leader = lq_peer_find(replica, replica->leader);
    home->has_way =
        replica->leader == replica->options.node || (leader != NULL && leader->is_linked);
    if (replica->backend.is_ready && replica->now_ms < home->judged_ms + JUDGE_MS) {
        return;
    }
    home->judged_ms = replica->now_ms;
    home->is_well = lq_replica_not_ready(replica) == NULL;
    if (home->is_well) {
        home->well_loop = replica->loop_ms;
        replica->backend.is_ready = true;
    } else if (replica->backend.is_ready &&
               replica->loop_ms >=
                   home->well_loop + LONG_ELECTIONS * (uint64_t)replica->options.election_ms) {
        replica->backend.is_ready = false;
        find_changes(home);
    }
}

uint64_t lq_proposer_judge_deadline(const struct lq_replica *replica)
{
    bool is_doubtful = replica->backend.is_ready && !replica->home.is_well;
    return is_doubtful ? replica->home.judged_ms + JUDGE_MS : LQ_NEVER;
}
