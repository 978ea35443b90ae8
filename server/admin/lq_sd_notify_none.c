/* Replaces lq_sd_notify.c in a build without libsystemd. */
#include "lq_log.h"
#include "lq_sd_notify.h"

#include <stdlib.h>

void lq_sd_notify_start(struct lq_sd_notify *notify, uv_loop_t *loop,
                        const struct lq_sd_notify_user *user)
{
    const char *socket = getenv("NOTIFY_SOCKET");
    (void)notify;
    (void)loop;
    (void)user;
    if (socket != NULL && socket[0] != '\0') {
        lq_log(LQ_LOG_ERROR, "cannot tell the service manager",
               LQ_TEXT("reason", "loquetd was built without libsystemd, so systemd will time out "
                                 "waiting for it. Rebuild it with libsystemd, or set Type=exec and "
                                 "WatchdogSec=0 in the unit"),
               LQ_TEXT("setting", "NOTIFY_SOCKET"));
    }
}

void lq_sd_notify_stopping(struct lq_sd_notify *notify)
{
    (void)notify;
}

void lq_sd_notify_close(struct lq_sd_notify *notify)
{
    (void)notify;
}
