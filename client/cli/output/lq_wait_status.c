#include "lq_wait_status.h"

#include "lq_duration.h"
#include "lq_frame.h"
#include "lq_holder_description.h"
#include "lq_holder_format.h"
#include "lq_reservation_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Returns true if even the oldest holder was granted after the previous response. Ages exclude
 * cluster downtime, so a low age alone does not prove that. */
static bool are_holders_new(const struct lq_wait_status *status, const struct lq_holder *holder,
                            uint64_t sent_ms)
{
    const struct lq_holder *before = &status->holder;

    return before->is_known && lq_holder_format_holders(holder) > 0 && holder->count == 0 &&
           holder->held_ms < sent_ms - status->received_ms &&
           (holder->held_ms < before->held_ms || strcmp(holder->name, before->name) != 0);
}

bool lq_wait_status_update(struct lq_wait_status *status, const struct lq_holder *holder,
                           const struct lq_locks_json_reservation *reservation, uint64_t sent_ms,
                           uint64_t now_ms)
{
    uint32_t granted = are_holders_new(status, holder, sent_ms) ? holder->holders : 0;
    /* If all were granted and the client still waits, it has queued again. */
    uint32_t position = status->position > granted ? status->position - granted : UINT32_MAX;
    struct lq_wait_status next = {.holder = *holder, .received_ms = now_ms};
    bool has_changed;

    next.position = position < holder->waiters ? position : holder->waiters;
    if (reservation != NULL) {
        struct lq_locks_json_reservation ageless = *reservation; /* its age is not a change */
        ageless.ago_ms = LQ_LOCKS_JSON_NONE;
        lq_reservation_format_append(next.reserved, sizeof next.reserved, NULL, &ageless);
        next.is_key_reserved = reservation->slot == LQ_LOCKS_JSON_NONE;
    }
    has_changed = !status->holder.is_known || next.position != status->position ||
                  strcmp(holder->name, status->holder.name) != 0 ||
                  strcmp(next.reserved, status->reserved) != 0;
    *status = next;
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
    if (lq_holder_format_holders(&holder) > 0 && !status->is_key_reserved) {
        lq_holder_describe(holder_text, sizeof holder_text, &holder);
    }
    (void)snprintf(ret_text, LQ_WAIT_STATUS_MAX, "waiting %s for '%s'%s%s%s%s%s", waited, key,
                   position, holder_text[0] != '\0' ? ", held by " : "", holder_text,
                   status->reserved[0] != '\0' ? "; " : "", status->reserved);
}
