/* What a server notes of its lock table for people: counts, hot keys and history. The table tells it
 * of each change and never reads it, so nodes agree whatever their monitors are. It outlives the
 * table, which a snapshot may replace. */
#ifndef LQ_MONITOR_H
#define LQ_MONITOR_H

#include "lq_histogram.h"
#include "lq_history.h"
#include "lq_hot_keys.h"
#include "lq_table.h"

#define LQ_MONITOR_GAPS   8
#define LQ_MONITOR_TENTHS 10

/* docs/metrics.md has the meanings. */
struct lq_monitor_counts {
    uint64_t acquires, grants, handovers, releases, expiries, forced, renewals, late_renewals;
    struct lq_histogram hold, expiry_delay;
    uint64_t renewed_in[LQ_MONITOR_TENTHS + 1]; /* by the tenth of the lease; the last stays 0 */
    uint64_t renewed_sum_ppm;                   /* the parts of their leases, in millionths */
};

enum lq_gap_kind {
    LQ_GAP_START,    /* the process began: entries up to `index` were in its log already */
    LQ_GAP_SNAPSHOT, /* entries up to `index` were skipped */
};

struct lq_gap {
    enum lq_gap_kind kind;
    uint64_t index, time_ms;
};

struct lq_monitor {
    uint64_t index;     /* of what is being applied, or was last: who feeds the table sets it */
    uint64_t old_index; /* up to here an earlier process has counted and told what happened */
    struct lq_history *history; /* NULL: none is kept */
    struct lq_hot *hot;
    struct lq_monitor_counts counts;
    uint64_t from_ms; /* the time of the present table when it came: nothing since was missed */
    struct lq_gap gaps[LQ_MONITOR_GAPS]; /* the newest first */
    size_t n_gaps;
    /* Called, unless NULL, when a grant expires or is ended by force. It must not touch the table. */
    void (*on_loss)(void *context, const struct lq_event *event);
    void *context;
};

/* `history_bytes`: 0 for no history, else as lq_history_new. */
void lq_monitor_init(struct lq_monitor *monitor, size_t history_bytes);
void lq_monitor_done(struct lq_monitor *monitor);

/* Has the table tell this monitor of its changes from now on; `gap` is why it saw none before. All
 * tables of one monitor must have the same secret. */
void lq_monitor_attach(struct lq_monitor *monitor, struct lq_table *table, struct lq_gap gap);

#endif
