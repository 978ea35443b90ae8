/* An operator's release of somebody else's grant. It takes the way of a client's release, so it
 * happens exactly once whatever becomes of leaders; but it has no session, and its outcome is looked
 * up. */
#ifndef LQ_FORCE_RELEASE_H
#define LQ_FORCE_RELEASE_H

#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

struct lq_hub;

/* All texts are copied. */
struct lq_force_release_order {
    const uint8_t *key; /* a valid one */
    size_t key_len;
    uint64_t token;      /* not 0 */
    const char *address; /* of who asks */
    const char *by;      /* what it calls itself; may be empty, as the next */
    const char *reason;
};

enum lq_force_release_outcome {
    LQ_FORCE_RELEASE_OPEN,
    LQ_FORCE_RELEASE_RELEASED,
    LQ_FORCE_RELEASE_NOT_HELD,
    LQ_FORCE_RELEASE_REFUSED, /* it was not done and never will be */
    LQ_FORCE_RELEASE_UNKNOWN,
};

/* Shared by who asked and the request, either of which may go first. */
struct lq_force_release {
    enum lq_force_release_outcome outcome;
    uint8_t n_users;
    uint8_t reason_len;
    uint8_t reason[LQ_NAME_MAX];
};

/* Queues it for the coming turn; the active level must be 2 or more. To be given to lq_force_release_drop. */
struct lq_force_release *lq_force_release_begin(struct lq_hub *hub,
                                                const struct lq_force_release_order *params);

/* The release itself goes on. NULL is fine. */
void lq_force_release_drop(struct lq_force_release *force);

#endif
