/* Rate-limited logging of events that clients cause: lost locks, reservations, failed runs,
 * malformed frames and rejections. Each kind but reservations has a limit of lines per second,
 * followed by a count of the suppressed lines. */
#ifndef LQ_LOG_RATE_LIMIT_H
#define LQ_LOG_RATE_LIMIT_H

#include "lq_caller_name.h"
#include "lq_event_history.h"
#include "lq_quota.h"
#include "lq_table_runs.h"

#include <stdint.h>
#include <uv.h>

enum lq_notice_kind {
    LQ_NOTICE_EXPIRED,
    LQ_NOTICE_LOST,
    LQ_NOTICE_FORCED,
    LQ_NOTICE_RELEASED_BY_OTHER,
    LQ_NOTICE_SHORTENED_BY_OTHER,
    LQ_NOTICE_RESERVED,
    LQ_NOTICE_UNRESERVED,
    LQ_NOTICE_RUN_FAILED,
    LQ_NOTICE_RUN_LOST,
    LQ_NOTICE_BAD_FRAME,
    LQ_NOTICE_REFUSED,
    LQ_NOTICE_DENIED,
    LQ_NOTICE_LOCK_QUOTA,
    LQ_NOTICE_CONNECTION_QUOTA,
    LQ_NOTICE_WATCH_QUOTA,
    LQ_NOTICE_KINDS,
};

struct lq_log_rate_limit {
    /* Ends the current rate limit period. Fires one second after the period's first log line. */
    uv_timer_t timer;
    uint64_t counts[LQ_NOTICE_KINDS];
};

void lq_log_rate_limit_init(struct lq_log_rate_limit *client_log, uv_loop_t *loop);

/* Logs how many lines were suppressed, and closes the timer. The loop must run once more afterward.
 */
void lq_log_rate_limit_close(struct lq_log_rate_limit *client_log);

/* Counts an event against the rate limit. Returns the message to log, or NULL to suppress it. */
const char *lq_log_rate_limit_admit(struct lq_log_rate_limit *client_log, enum lq_notice_kind kind);

/* Logging callbacks. lq_log_rate_limit_loss logs an event of lq_monitor.on_loss, and
 * lq_log_rate_limit_failed_run a record of lq_monitor.on_failed_run. lq_log_rate_limit_bad_frame
 * logs an invalid client frame. `context` is a struct lq_log_rate_limit. */
void lq_log_rate_limit_loss(void *context, const struct lq_event *event);
void lq_log_rate_limit_failed_run(void *context, const struct lq_run_record *record);
void lq_log_rate_limit_bad_frame(void *context, const struct lq_caller *caller, uint8_t error);

/* These two functions log a refusal by a quota. `context` is the lq_log_rate_limit. */
void lq_log_rate_limit_quota(void *context, enum lq_quota_kind kind, const uint8_t *identity,
                             size_t len);
void lq_log_rate_limit_watch_quota(void *context, const uint8_t *identity, size_t len);

#endif
