/* A node's work in each event loop iteration, and its graceful shutdown. */
#include "lq_node.h"

#include "lq_clock.h"
#include "lq_node_impl.h"

#include <errno.h>

/* How long a stopping leader tries to transfer leadership before it stops anyway. */
#define TRANSFER_MS 500

struct lq_backend *lq_node_backend(struct lq_node *node)
{
    return lq_replica_backend(node->replica);
}

struct lq_table *lq_node_table(const struct lq_node *node)
{
    return lq_replica_table(node->replica);
}

void lq_node_wake(struct lq_node *node)
{
    if (!node->is_awake) {
        node->is_awake = true;
        node->now_ms = lq_clock_ms();
        lq_replica_wake(node->replica, node->now_ms);
    }
}

struct lq_replica *lq_node_replica(struct lq_node *node)
{
    lq_node_wake(node);
    return node->replica;
}

int lq_node_snapshot(struct lq_node *node, uint64_t index, struct lq_snapshot_reader *ret_file)
{
    struct lq_snapshot_name name;
    return lq_replica_want_snapshot(lq_node_replica(node), index, &name)
               ? lq_snapshot_reader_open(ret_file, &node->dir, name.index, name.term)
               : EAGAIN;
}

void lq_node_begin(struct lq_node *node, uint64_t now_ms)
{
    node->is_awake = true;
    node->now_ms = now_ms;
    lq_replica_wake(node->replica, now_ms);
    lq_replica_set_wall_clock(node->replica, lq_clock_wall_us());
    lq_node_poll_disk(node);
    lq_replica_iterate(node->replica);
    lq_node_addresses_iterate(node);
    lq_node_volume_iterate(node);
}

void lq_node_end(struct lq_node *node)
{
    lq_replica_flush(node->replica);
    lq_node_stats_iterate(node);
    lq_node_run_effects(node);
    lq_node_creation_iterate(node);
    lq_node_probes_iterate(node);
    lq_links_flush(node->links);
    /* Start the local journal write only now, after the messages to the followers have been sent.
     * Replication goes first because it takes longer: it includes a network round trip. */
    if (node->has_write && !node->volume.is_lost) {
        node->has_write = false;
        lq_disk_submit(node->disk, &node->write);
    }
    node->is_awake = false;
}

bool lq_node_is_damaged(const struct lq_node *node)
{
    return node->dir.is_damaged;
}

bool lq_node_is_ready(struct lq_node *node)
{
    return !node->has_failed && !node->volume.is_lost &&
           lq_replica_not_ready(lq_node_replica(node)) == NULL;
}

bool lq_node_has_failed(const struct lq_node *node)
{
    return node->has_failed;
}

/* ---- Shutdown. */

void lq_node_transfer_leadership(struct lq_node *node)
{
    lq_node_wake(node);
    node->is_transferring = true;
    node->transfer_until_ms = node->now_ms + TRANSFER_MS;
    (void)lq_replica_change(node->replica, LQ_CHANGE_TRANSFER, 0, NULL);
}

bool lq_node_transfer_is_done(struct lq_node *node)
{
    struct lq_replica_status status = lq_replica_status(node->replica);
    bool has_successor = status.leader != 0 && status.leader != node->id;
    return has_successor || status.role == LQ_REPLICA_WAITING || node->has_failed ||
           lq_replica_members(node->replica)->n == 1 || node->now_ms >= node->transfer_until_ms;
}

void lq_node_leave(struct lq_node *node)
{
    lq_node_wake(node);
    node->is_leaving = true;
    lq_replica_leave(node->replica);
}

bool lq_node_has_left(struct lq_node *node)
{
    return node->has_failed || lq_replica_has_left(node->replica);
}
