/* The members' wall clocks, as their reports show them, and their median. Runs are judged by the
 * median, so that one wrong clock changes no verdict
 * (docs/internals/decisions/0054-run-records.md). */
#include "lq_replica_impl.h"

static void insert(uint64_t *ascending_ms, size_t n, uint64_t wall_ms)
{
    for (; n > 0 && ascending_ms[n - 1] > wall_ms; n--) {
        ascending_ms[n] = ascending_ms[n - 1];
    }
    ascending_ms[n] = wall_ms;
}

struct lq_wall_clocks lq_replica_wall_clocks(struct lq_replica *replica, uint64_t own_ms)
{
    const struct lq_members *members = lq_replica_members(replica);
    struct lq_wall_clocks clocks = {.items = {{replica->options.node, own_ms}}, .n = 1};
    uint64_t all_ms[LQ_MEMBERS_MAX + 1] = {own_ms};
    size_t n_all = 1;
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_peer *peer = lq_peer_find(replica, members->items[i].node);
        uint64_t wall_ms;
        if (peer == NULL || peer->report.received_ms == 0) {
            continue;
        }
        wall_ms = peer->report.wall_us / 1000 + replica->now_ms -
                  lq_earlier(peer->report.received_ms, replica->now_ms);
        if (lq_health_is_responsive(replica, peer)) {
            clocks.items[clocks.n++] = (struct lq_wall_clock){peer->node, wall_ms};
        } else {
            /* If this node was paused, the report may be much older than it seems. It can then
             * still show that this node's clock is behind, but not that it is ahead. */
            wall_ms = lq_later(wall_ms, own_ms);
        }
        insert(all_ms, n_all++, wall_ms);
    }
    /* Of two middle clocks, the later one does less harm: it refuses no correct host. */
    clocks.median_ms = all_ms[n_all / 2];
    return clocks;
}
