/* An index of the locks that one client has acquired, to recognize an acquire that failed because
 * of the client's own lock. This module does no I/O. */
#ifndef LQ_HELD_KEYS_H
#define LQ_HELD_KEYS_H

#include "lq_lock_state.h"

#define LQ_HELD_KEYS_BUCKETS 256

struct lq_held_keys {
    struct lq_list buckets[LQ_HELD_KEYS_BUCKETS];
};

void lq_held_keys_init(struct lq_held_keys *held);

/* Adds a lock. To remove it, unlink `state->by_key`. */
void lq_held_keys_add(struct lq_held_keys *held, struct lq_lock_state *state);

/* If `why` reports that the key is held, and this client holds it, rewrites the message to say so.
 */
void lq_held_keys_explain(const struct lq_held_keys *held, const struct lq_request_params *acquire,
                          uint64_t now_ms, struct loquet_why *why);

#endif
