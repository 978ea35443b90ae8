/* The members' wall clocks, as their reports show them, and their median. Runs are judged by the
 * median, so that one wrong clock changes no verdict
 * (docs/internals/decisions/0054-run-records.md). */
#include "lq_replica_impl.h"

static void insert(uint64_t *ascending_ms, size_t n, uint64_t ms)
{
    for (; n > 0 && ascending_ms[n - 1] > ms; n--) {
        ascending_ms[n] = ascending_ms[n - 1];
    }
    ascending_ms[n] = ms;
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
    /* A tie must not let one wrong clock outvote this node's own. */
    clocks.median_ms = lq_earlier(lq_later(own_ms, all_ms[(n_all - 1) / 2]), all_ms[n_all / 2]);
    return clocks;
}

uint64_t lq_wall_clocks_skew_ms(const struct lq_wall_clocks *clocks, size_t at)
{
    uint64_t distances_ms[LQ_MEMBERS_MAX + 1] = {0};
    for (size_t i = 0; i < clocks->n; i++) {
        insert(distances_ms, i, lq_distance(clocks->items[i].wall_ms, clocks->items[at].wall_ms));
    }
    return distances_ms[clocks->n / 2];
}
