/* The leader closes the origin of a node that is dead or has been silent for too long. That revokes
 * the node's right to submit commands, and removes its waiters from their queues.
 *
 * A refused connection almost always means that the node is dead, so the leader stops granting to
 * its waiters at once. But a proxy, a firewall or a full listener can also refuse on behalf of a
 * live node, which then dials in within moments. Closing its origin would make the outcomes of all
 * its requests unknown. The node therefore gets a grace period. Any command could hand a key to one
 * of its waiters, so the leader proposes none until the node is back or its origin is closed. */
#include "lq_replica_impl.h"

/* The grace period. It is shorter if it holds up other clients and all of the node's waiters have
 * claims, which restore their positions. That still leaves time to dial twice. */
#define GRACE_MS       100
#define SHORT_GRACE_MS 30

/* Interval of the check for silent nodes, which also repeats a close that was lost. */
#define CHECK_MS 50

/* Returns whether `peer` appears to be dead, and its origin has yet to be closed. */
static bool is_suspect(const struct lq_replica *replica, const struct lq_peer *peer,
                       struct lq_origin_state *ret_origin)
{
    return (peer->is_refused || peer->has_restarted) &&
           lq_table_origin(replica->table, peer->node, ret_origin) && ret_origin->is_open &&
           ret_origin->id.incarnation != peer->closing_incarnation &&
           (peer->is_refused || ret_origin->id.incarnation >> 32 < peer->boot);
}

/* Returns when the grace period of a suspect ends, in lq_replica.loop_ms. A node that has restarted
 * gets none, because its former process is certainly gone. */
static uint64_t grace_end(const struct lq_replica *replica, const struct lq_peer *peer,
                          const struct lq_origin_state *origin)
{
    bool is_short =
        lq_lead_owes_outcomes(replica, origin) && origin->n_claimed == origin->n_waiters;
    if (!peer->is_refused) {
        return 0;
    }
    return peer->refused_loop + (is_short ? SHORT_GRACE_MS : GRACE_MS);
}

bool lq_dead_origins_block_commands(const struct lq_replica *replica)
{
    struct lq_origin_state origin;
    for (size_t i = 0; i < replica->n_peers; i++) {
        if (is_suspect(replica, &replica->peers[i], &origin) &&
            lq_lead_owes_outcomes(replica, &origin)) {
            return true;
        }
    }
    return false;
}

void lq_dead_origins_forget_closes(struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        replica->peers[i].closing_incarnation = 0;
    }
}

static void close_silent(struct lq_replica *replica)
{
    uint64_t timeout_ms =
        lq_later(replica->options.origin_timeout_ms, 2 * replica->timeouts.contact_ms);
    struct lq_origin_state origin = {0};
    while (lq_table_next_origin(replica->table, origin.id.node, &origin)) {
        bool is_other = origin.is_open && origin.id.node != replica->options.node;
        const struct lq_peer *peer = is_other ? lq_peer_get(replica, origin.id.node) : NULL;
        if (peer != NULL && replica->loop_ms >= peer->received_loop + timeout_ms) {
            (void)lq_lead_close_origin(replica, origin.id);
        }
    }
}

void lq_dead_origins_iterate(struct lq_replica *replica)
{
    struct lq_origin_state origin;
    if (!replica->lead.is_ready) {
        return;
    }
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        if (is_suspect(replica, peer, &origin) &&
            replica->loop_ms >= grace_end(replica, peer, &origin) &&
            lq_lead_close_origin(replica, origin.id)) {
            peer->closing_incarnation = origin.id.incarnation;
        }
    }
    if (replica->loop_ms >= replica->watched_loop + CHECK_MS) {
        replica->watched_loop = replica->loop_ms;
        close_silent(replica);
    }
}

uint64_t lq_dead_origins_deadline(const struct lq_replica *replica)
{
    uint64_t deadline = LQ_NEVER;
    struct lq_origin_state origin;
    for (size_t i = 0; replica->lead.is_ready && i < replica->n_peers; i++) {
        if (is_suspect(replica, &replica->peers[i], &origin)) {
            uint64_t end =
                lq_later(grace_end(replica, &replica->peers[i], &origin), replica->loop_ms + 1);
            deadline = lq_earlier(deadline, replica->now_ms + (end - replica->loop_ms));
        }
    }
    return deadline;
}
