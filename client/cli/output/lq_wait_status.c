#include "lq_wait_status.h"

#include "lq_duration.h"
#include "lq_frame.h"
#include "lq_holder_description.h"
#include "lq_holder_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Returns true if even the oldest holder was granted after the previous response. Ages exclude
 * cluster downtime, so a low age alone does not prove that. */
static bool are_holders_new(const struct lq_wait_status *status, const struct lq_holder *holder,
                            uint64_t sent_ms)
{
    const struct lq_holder *before = &status->holder;

    return before->is_known && holder->holders > 0 &&
           holder->held_ms < sent_ms - status->received_ms &&
           (holder->held_ms < before->held_ms || strcmp(holder->name, before->name) != 0);
}

bool lq_wait_status_update(struct lq_wait_status *status, const struct lq_holder *holder,
                           uint64_t sent_ms, uint64_t now_ms)
{
    uint32_t granted = are_holders_new(status, holder, sent_ms) ? holder->holders : 0;
    /* If all were granted and the client still waits, it has queued again. */
    uint32_t position = status->position > granted ? status->position - granted : UINT32_MAX;
    bool has_changed;

    position = position < holder->waiters ? position : holder->waiters;
    has_changed = !status->holder.is_known || position != status->position ||
                  strcmp(holder->name, status->holder.name) != 0;
    *status = (struct lq_wait_status){*holder, now_ms, position};
    return has_changed;
}

void lq_wait_status_format(const struct lq_wait_status *status, const char *key, uint64_t waited_ms,
                           char ret_text[LQ_WAIT_STATUS_MAX])
{
    char waited[LQ_DURATION_TEXT_MAX], position[40] = "", holder_text[LQ_HOLDER_FORMAT_MAX] = "";
    struct lq_holder holder = status->holder;

    lq_duration_approx(waited, sizeof waited, waited_ms);
    if (status->position > 0) {
        (void)snprintf(position, sizeof position, ", position %" PRIu32 "%s", status->position,
                       status->position > 1 ? " or better" : "");
    }
    holder.waiters = 0; /* their number includes this client */
    if (holder.holders > 0) {
        lq_holder_describe(holder_text, sizeof holder_text, &holder);
    }
    (void)snprintf(ret_text, LQ_WAIT_STATUS_MAX, "waiting %s for '%s'%s%s%s", waited, key, position,
                   holder.holders > 0 ? ", held by " : "", holder_text);
}
