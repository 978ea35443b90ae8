/* What a service manager is told (sd_notify(3)): that the server serves, how it is, that it stops,
 * and that it is alive. Without NOTIFY_SOCKET in the environment none of this does anything. */
#ifndef LQ_SD_NOTIFY_H
#define LQ_SD_NOTIFY_H

#include "lq_admin.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#define LQ_SD_NOTIFY_TEXT 400

struct lq_sd_notify_user {
    void *context;
    const struct lq_node_view *(*view)(void *context);
    /* The name of a thread that is still at the piece of work which it had when this last returned
     * NULL; NULL: there is none. */
    const char *(*stalled)(void *context);
};

/* All zeros: not started. */
struct lq_sd_notify {
    struct lq_sd_notify_user user;
    uv_timer_t timer;
    bool is_started;
    bool has_watchdog;
    bool has_logged_failure;        /* that the manager can't be told; until it can again */
    bool is_stalled;                /* for long enough that it was logged */
    uint64_t responded_ms;          /* when no thread was stalled, by the loop's clock */
    char status[LQ_SD_NOTIFY_TEXT]; /* what the manager has */
};

/* The ports serve: says so, and from now on keeps the status fresh and the watchdog fed. */
void lq_sd_notify_start(struct lq_sd_notify *notify, uv_loop_t *loop,
                        const struct lq_sd_notify_user *user);

void lq_sd_notify_stopping(struct lq_sd_notify *notify);

/* The loop has to run once more. Fine without a start. */
void lq_sd_notify_close(struct lq_sd_notify *notify);

#endif
