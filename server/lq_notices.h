/* Log lines about what clients cause: locks that were lost, bad frames, refusals. Of each kind at most
 * LQ_LOG_LINES_PER_S are logged in a second, and then how many were left out. */
#ifndef LQ_NOTICES_H
#define LQ_NOTICES_H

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

struct lq_notices {
    uv_timer_t timer; /* ends the second that the first line began */
    uint64_t counts[LQ_NOTICE_KINDS];
};

void lq_notices_init(struct lq_notices *notices, uv_loop_t *loop);

/* The loop has to run once more. */
void lq_notices_close(struct lq_notices *notices);

/* Counts a line; returns its message, or NULL if it is to be left out. */
const char *lq_notices_take(struct lq_notices *notices, enum lq_notice_kind kind);

/* For the monitor and the hub; `context` is the notices. */
void lq_notices_loss(void *context, const struct lq_event *event);
void lq_notices_bad_frame(void *context, const struct lq_caller *caller, uint8_t error);

#endif
