/* Forced release of another client's lock by an operator. The request follows the same path as a
 * client's release, so it executes exactly once even if the leader changes. It has no session; the
 * caller polls `outcome` instead. */
#ifndef LQ_FORCE_RELEASE_H
#define LQ_FORCE_RELEASE_H

#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

struct lq_hub;

/* Parameters of a forced release. All strings are copied. */
struct lq_force_release_params {
    const uint8_t *key; /* must be a valid key */
    size_t key_len;
    uint64_t token;      /* must not be 0 */
    const char *address; /* the operator's address */
    const char *by;      /* the operator's self-reported name; `by` and `reason` may be empty */
    const char *reason;
};

enum lq_force_release_outcome {
    LQ_FORCE_RELEASE_PENDING,
    LQ_FORCE_RELEASE_RELEASED,
    LQ_FORCE_RELEASE_NOT_HELD,
    LQ_FORCE_RELEASE_REFUSED, /* not executed and never will be */
    LQ_FORCE_RELEASE_UNKNOWN,
};

/* Reference-counted state shared by the caller and the request; either may drop it first. */
struct lq_force_release {
    enum lq_force_release_outcome outcome;
    uint8_t n_users;
    uint8_t reason_len;
    uint8_t reason[LQ_NAME_MAX];
};

/* Queues a forced release for the next event loop iteration. Requires feature level 2 or higher.
 * The caller must pass the result to lq_force_release_drop. */
struct lq_force_release *lq_force_release_begin(struct lq_hub *hub,
                                                const struct lq_force_release_params *params);

/* Drops a reference without canceling the release. Accepts NULL. */
void lq_force_release_drop(struct lq_force_release *force);

#endif
