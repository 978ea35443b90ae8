/* Log lines about what clients cause: locks that were lost, bad frames, refusals. Of each kind at most
 * LQ_LOG_LINES_PER_S are logged in a second, and then how many were left out. */
#ifndef LQ_CLIENT_LOG_H
#define LQ_CLIENT_LOG_H

#include "lq_caller.h"
#include "lq_history.h"

#include <stdint.h>
#include <uv.h>

enum lq_notice_kind {
    LQ_NOTICE_EXPIRED,
    LQ_NOTICE_FORCED,
    LQ_NOTICE_BAD_FRAME,
    LQ_NOTICE_REFUSED,
    LQ_NOTICE_DENIED,
    LQ_NOTICE_KINDS,
};

struct lq_client_log {
    uv_timer_t timer; /* ends the second that the first line began */
    uint64_t counts[LQ_NOTICE_KINDS];
};

void lq_client_log_init(struct lq_client_log *client_log, uv_loop_t *loop);

/* The loop has to run once more. */
void lq_client_log_close(struct lq_client_log *client_log);

/* Counts a line; returns its message, or NULL if it is to be left out. */
const char *lq_client_log_take(struct lq_client_log *client_log, enum lq_notice_kind kind);

/* For the monitor and the hub; `context` is the notices. */
void lq_client_log_loss(void *context, const struct lq_event *event);
void lq_client_log_bad_frame(void *context, const struct lq_caller *caller, uint8_t error);

#endif
