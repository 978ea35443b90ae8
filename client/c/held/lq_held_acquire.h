/* Turns a finished acquire, of one key or of a lock set, into held locks or into an error report, for
 * both the blocking and the libuv client. This module does no I/O. */
#ifndef LQ_HELD_ACQUIRE_H
#define LQ_HELD_ACQUIRE_H

#include "lq_client_base.h"

struct lq_held_acquire {
    /* Only the key or lock set, `lease_ms`, `pool` and `holder` are read. A request that was rejected may have
     * no key. */
    const struct lq_request_params *params;
    const struct lq_operation_outcome *outcome;
    struct lq_client_base *base;
    struct loquet_holder *ret_holder; /* the caller's, or NULL */
};

/* Returns the number of distinct keys. */
size_t lq_held_acquire_count(const struct lq_held_acquire *acquire);

/* Returns the key, token and lease of the lock at `index` of an acquire that was granted. */
struct lq_request_params lq_held_acquire_lock(const struct lq_held_acquire *acquire, size_t index);

/* Records the grant at `index` in `state`, and joins that to the set of `first`, which is the state
 * for index 0. */
void lq_held_acquire_record(const struct lq_held_acquire *acquire, size_t index,
                            struct lq_lock_state *state, struct lq_lock_state *first);

/* Reports the key's holder to the caller, and names it in `why` if the key is held. Returns the key
 * that a failure is about. */
struct lq_request_params lq_held_acquire_explain(const struct lq_held_acquire *acquire,
                                                 uint64_t now_ms, struct loquet_why *why);

#endif
