/* The metrics of runs, of which three have a sample for each key. */
#include "lq_admin_runs.h"
#include "lq_table_runs.h"

#include <string.h>

/* The work of one block of a scrape, in bytes of keys, and what a record counts besides its key. The
 * blocks of all connections together must fit into an event loop iteration. */
#define BLOCK_BYTES  (16 << 10)
#define RECORD_BYTES 64

/* These return the time in a record's sample, or LQ_NEVER if it has no sample. */

static uint64_t success_ms(const struct lq_run_record *record, const struct lq_node_view *view)
{
    (void)view;
    return record->run.success_ms;
}

/* The alert remembers a sample for a day, so none may be wrong. Unlike the admin API, this therefore does
 * not compare the lease with the clock, because a node that lags may have missed a renewal. A node that
 * is not ready may still be replaying old failures from its log. */
static uint64_t failure_ms(const struct lq_run_record *record, const struct lq_node_view *view)
{
    bool has_failed = view->is_ready && record->run.status != 0 &&
                      (record->run.attempts > 1 || record->run.status != LQ_RUN_NO_STATUS ||
                       (!lq_run_record_is_from_shedlock(record) &&
                        !lq_table_run_holds_lock(view->locks, record)));
    return has_failed ? record->run.launched_ms : LQ_NEVER;
}

static uint64_t overdue_ms(const struct lq_run_record *record, const struct lq_node_view *view)
{
    uint64_t time_ms = view->is_ready ? lq_table_run_overdue_ms(view->locks, record) : 0;
    return time_ms == 0 ? LQ_NEVER : time_ms;
}

static const struct metric {
    const char *name, *help;
    uint64_t (*time_ms)(const struct lq_run_record *record, const struct lq_node_view *view);
} metrics[] = {
    {"loquet_run_success_time_seconds",
     "Due time of the key's last successful run, in seconds since the Unix epoch, or 0 "
     "if there was none, cluster-wide. Only for the keys that the caller may see.",
     success_ms},
    {"loquet_run_failure_time_seconds",
     "Due time of the key's latest run, in seconds since the Unix epoch, if an attempt "
     "has failed or was lost and none has succeeded, cluster-wide. Only while the server "
     "is ready, and only for the keys that the caller may see.",
     failure_ms},
    {"loquet_run_overdue_time_seconds",
     "Time from which the key's job is overdue, because it hangs or its next run has not begun, in "
     "seconds since the Unix epoch, cluster-wide. Only while the server is ready, and only for the "
     "watched jobs that the caller may see.",
     overdue_ms},
};

#define N_METRICS (sizeof metrics / sizeof metrics[0])

static void begin_metric(struct lq_prometheus_text *out, size_t index)
{
    lq_expose(out, "gauge", metrics[index].name, metrics[index].help);
}

bool lq_admin_expose_runs(struct lq_prometheus_text *out, const struct lq_table *table)
{
    bool has_samples = lq_table_count_runs(table) > 0;
    lq_expose_gauge(out, "loquet_run_records", lq_table_count_runs(table),
                    "Keys with the record of a run (loquet run --once-per), cluster-wide.");
    lq_expose_gauge(out, "loquet_run_records_limit", LQ_RUNS_MAX,
                    "Maximum number of records of runs.");
    for (size_t i = 0; i < (has_samples ? 1 : N_METRICS); i++) {
        begin_metric(out, i);
    }
    return has_samples;
}

/* The cursor is a key, so that records which come or go meanwhile shift no other sample. The samples of
 * a metric must be together, so each metric has its own pass over the records. */
bool lq_admin_continue_scrape(struct lq_admin_conn *conn, struct lq_buffer *ret_block)
{
    const struct lq_admin_user *user = &conn->admin->user;
    const struct lq_node_view *view = user->view(user->context);
    const struct lq_table *table = view->locks;
    const struct metric *metric = &metrics[conn->scraped_metrics];
    struct lq_need see_all = {LQ_RIGHT_SEE, LQ_NEED_PREFIX, (const uint8_t *)"", 0};
    bool may_see_all = lq_admin_allows(user->security, conn->names, &see_all);
    struct lq_prometheus_text out = {.name = metric->name};
    size_t at = lq_admin_run_index_after(table, conn->scraped_key, conn->scraped_key_len, 0);
    for (size_t bytes = 0; at < lq_table_count_runs(table) && bytes < BLOCK_BYTES; at++) {
        const struct lq_run_record *record = lq_table_run_at(table, at);
        struct lq_need see = {LQ_RIGHT_SEE, LQ_NEED_KEY, record->key, record->key_len};
        uint64_t time_ms = metric->time_ms(record, view);
        if (time_ms != LQ_NEVER &&
            (may_see_all || lq_admin_allows(user->security, conn->names, &see))) {
            lq_expose_key_fraction(&out, record->key, record->key_len, 1000 * time_ms);
        }
        memcpy(conn->scraped_key, record->key, record->key_len);
        conn->scraped_key_len = record->key_len;
        bytes += RECORD_BYTES + record->key_len;
    }
    if (at == lq_table_count_runs(table) && ++conn->scraped_metrics < N_METRICS) {
        begin_metric(&out, conn->scraped_metrics);
        conn->scraped_key_len = 0;
    }
    *ret_block = out.text;
    return conn->scraped_metrics < N_METRICS;
}
