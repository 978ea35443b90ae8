/* The locks of a key set after they were acquired (lq_key_set.h), for both the blocking and the libuv
 * client. Their states form a ring through `in_set`, and the functions take any one of them. A single
 * lock is a set of one. This module does no I/O. */
#ifndef LQ_HELD_SET_H
#define LQ_HELD_SET_H

#include "lq_events.h"
#include "lq_key_set.h"
#include "lq_lock_state.h"

/* Like the functions of lq_lock_state.h, for all locks of the set. */
bool lq_held_set_start_auto_renew(struct lq_lock_state *any, struct lq_core *core, uint64_t now_ms);
void lq_held_set_stop_auto_renew(struct lq_lock_state *any, struct lq_core *core);
uint64_t lq_held_set_ends_ms(const struct lq_lock_state *any);
bool lq_held_set_is_certain(const struct lq_lock_state *any, uint64_t now_ms);

/* Marks an auto-renewed lock as lost, queues its event, and stops renewing the rest of its set. */
void lq_held_set_lose(struct lq_lock_state *lost, struct lq_events *events, enum loquet_loss loss);

/* Returns the token of the caller's key at `index`, or 0 if there is no such key. */
uint64_t lq_held_set_token(const struct lq_key_set *set, size_t index);

/* Reports which key of a set could not be acquired: puts it in front of the message, and stores its
 * index in the caller's list unless `ret_index` is NULL. */
void lq_held_set_name_failed(const struct lq_key_set *set, struct loquet_why *why,
                             size_t *ret_index);

/* The combined result of a set's releases. Initialize `result` to LOQUET_RELEASED. */
struct lq_set_release {
    enum loquet_result result;
    struct loquet_why why;
};

/* Adds the result of releasing one key. */
void lq_held_set_add_release(struct lq_set_release *all, const struct lq_key_set_key *key,
                             enum loquet_result result, const struct loquet_why *why);

#endif
