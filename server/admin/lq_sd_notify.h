/* systemd integration (sd_notify(3)): reports readiness, status and shutdown, and pings the
 * watchdog. These functions do nothing unless NOTIFY_SOCKET is set. */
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
    /* Returns the name of a stalled disk thread, or NULL if there is none. A thread is stalled if
     * it has been working on the same job ever since this callback last returned NULL. */
    const char *(*stalled)(void *context);
};

/* A zeroed struct is valid and means "not started". */
struct lq_sd_notify {
    struct lq_sd_notify_user user;
    uv_timer_t timer;
    bool is_started;
    bool has_watchdog;
    bool has_logged_failure; /* a send failure was logged; cleared by the next success */
    bool is_stalled;         /* a disk stall has lasted long enough to be logged */
    uint64_t responded_ms;   /* event loop time of the last check that found no stalled thread */
    char status[LQ_SD_NOTIFY_TEXT]; /* the status last sent to the service manager */
};

/* Reports READY=1, then periodically updates the status and pings the watchdog. */
void lq_sd_notify_start(struct lq_sd_notify *notify, uv_loop_t *loop,
                        const struct lq_sd_notify_user *user);

void lq_sd_notify_stopping(struct lq_sd_notify *notify);

/* Closes the timer; the loop must run once more afterward. Safe to call if never started. */
void lq_sd_notify_close(struct lq_sd_notify *notify);

#endif
