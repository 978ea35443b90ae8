/* Observability for the lock table: counters, hot keys and the event history. The table reports
 * each change to the monitor but never reads from it, so the monitor cannot make replicas diverge.
 * The monitor outlives the table, which is replaced when a snapshot is installed. */
#ifndef LQ_TABLE_STATS_H
#define LQ_TABLE_STATS_H

#include "lq_event_history.h"
#include "lq_expired_grants.h"
#include "lq_histogram.h"
#include "lq_hot_keys.h"
#include "lq_table.h"
#include "lq_table_runs.h"

#define LQ_MONITOR_GAPS   8
#define LQ_MONITOR_TENTHS 10

/* Counters behind the metrics that docs/reference/metrics.md describes. */
struct lq_monitor_counts {
    uint64_t acquires, grants, handovers, releases, expiries, forced, renewals, late_renewals;
    uint64_t superseded, abandoned; /* grants that their claim ended */
    uint64_t lost; /* expired grants whose holder returned with a renewal or a release */
    struct lq_histogram hold, expiry_delay;
    /* Histogram of renewals. Element i counts the renewals made during tenth i of the lease,
     * counting from 0. The extra last element always stays 0. */
    uint64_t renewed_in[LQ_MONITOR_TENTHS + 1];
    /* sum over all renewals of the elapsed fraction of the lease, in ppm */
    uint64_t renewed_sum_ppm;
};

enum lq_gap_kind {
    /* The process started. The entries up to `index` were already in the log. The history has their
     * events only if they are applied again, and not if a snapshot has replaced them. */
    LQ_GAP_START,
    /* A snapshot was installed. The history has no events for the entries up to `index` that this
     * node skipped. */
    LQ_GAP_SNAPSHOT,
};

struct lq_gap {
    enum lq_gap_kind kind;
    uint64_t index, time_ms;
};

struct lq_monitor {
    /* index of the log entry being applied or last applied; the table's user sets this */
    uint64_t index;
    /* an earlier run of the server already counted and logged the entries up to this index */
    uint64_t old_index;
    struct lq_history *history; /* NULL if the history is disabled */
    struct lq_hot *hot;
    struct lq_expired_grants *expired;
    struct lq_monitor_counts counts;
    /* cluster time at the last lq_monitor_attach; no event was missed since then */
    uint64_t from_ms;
    struct lq_gap gaps[LQ_MONITOR_GAPS]; /* periods missing from the history, newest first */
    size_t n_gaps;
    /* Optional callback for a grant that expires or is force-released, or that another identity
     * releases or shortens (LQ_EVENT_RENEWED), for a late renewal or release that confirms a loss,
     * and for each change of a reservation. It must not access the table. */
    void (*on_loss)(void *context, const struct lq_event *event);
    /* Optional callback for an attempt of a run that has just got a nonzero status, or that a begin
     * is about to replace although it has none. It must not access the table. */
    void (*on_failed_run)(void *context, const struct lq_run_record *record);
    void *context;
    uint8_t slots[LQ_EVENT_SLOTS_BYTES]; /* of the event that is being reported */
};

/* Initializes a monitor. `history_bytes` is passed to lq_history_new; 0 disables the history. */
void lq_monitor_init(struct lq_monitor *monitor, size_t history_bytes);
void lq_monitor_done(struct lq_monitor *monitor);

/* Makes `table` report its changes to `monitor`. `gap` records why earlier changes were not
 * observed. All tables attached to one monitor must use the same hash secret. */
void lq_monitor_attach(struct lq_monitor *monitor, struct lq_table *table, struct lq_gap gap);

#endif
