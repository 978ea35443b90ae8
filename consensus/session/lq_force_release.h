/* Forced release of another client's lock by an operator. The request follows the same path as a
 * client's release, so it executes exactly once even if the leader changes. It has no session; the
 * caller polls `outcome` or `counts` instead. */
#ifndef LQ_FORCE_RELEASE_H
#define LQ_FORCE_RELEASE_H

#include "lq_caller_name.h"
#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

struct lq_hub;

/* Parameters of a forced release. All strings are copied. */
struct lq_force_release_params {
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

/* The state of one operator's releases. The caller and the requests share it, and may drop their
 * references in any order. */
struct lq_force_release {
    enum lq_force_release_outcome outcome;         /* of the release that completed last */
    uint64_t counts[LQ_FORCE_RELEASE_UNKNOWN + 1]; /* number of releases with each outcome */
    struct lq_caller *caller;                      /* the operator's name; NULL if it is empty */
    uint32_t n_users;
    uint8_t reason_len;
    uint8_t reason[LQ_NAME_MAX];
};

/* Creates the state for releases by the operator in `params`. The caller must pass the result to lq_force_release_drop. */
struct lq_force_release *lq_force_release_new(const struct lq_force_release_params *params);

/* Queues the release of one grant for the next event loop iteration. Requires feature level 2 or
 * higher, a valid key and a nonzero token. */
void lq_force_release_add(struct lq_force_release *force, struct lq_hub *hub, const uint8_t *key,
                          size_t key_len, uint64_t token);

/* Drops a reference without canceling the release. Accepts NULL. */
void lq_force_release_drop(struct lq_force_release *force);

#endif
