/* The locks of a lock set after they were acquired (lq_lock_set.h), for both the blocking and the libuv
 * client. Their states form a ring through `in_set`, and the functions take any one of them. A single
 * lock is a set of one. */
#ifndef LQ_HELD_SET_H
#define LQ_HELD_SET_H

#include "lq_client_base.h"
#include "lq_lock_set.h"

enum lq_held_scope { LQ_HELD_LOCK, LQ_HELD_SET };

/* What the accessors of a ticket or a set report. */
struct lq_held_status {
    uint32_t lease_ms;
    uint64_t ends_ms; /* see lq_lock_state_ends_ms; for a set, the earliest */
    bool is_held;     /* certainly; for a set, all of its locks */
};

/* Returns the status of a lock, or of its set. A lock that a forked child has inherited is not held.
 * `base` is the lock's client, or NULL if that is closed. */
struct lq_held_status lq_held_set_status(const struct lq_client_base *base,
                                         const struct lq_lock_state *lock,
                                         enum lq_held_scope scope);

/* Like the functions of lq_lock_state.h, for all locks of the set. The first also returns false if
 * the client is closing or inherited. */
bool lq_held_set_start_auto_renew(struct lq_client_base *base, struct lq_lock_state *any);
void lq_held_set_stop_auto_renew(struct lq_client_base *base, struct lq_lock_state *any);

/* Marks an auto-renewed lock as lost, queues its event, and stops renewing the rest of its set. */
void lq_held_set_lose(struct lq_client_base *base, struct lq_lock_state *lost,
                      enum loquet_loss loss);

/* Returns the token of the caller's key at `index`, or 0 if there is no such key. */
uint64_t lq_held_set_token(const struct lq_lock_set *set, size_t index);

/* Reports which key of a set could not be acquired: puts it in front of the message, and stores its
 * index in the caller's list unless `ret_index` is NULL. */
void lq_held_set_name_failed(const struct lq_lock_set *set, struct loquet_why *why,
                             size_t *ret_index);

/* The combined result of a set's releases. Initialize `result` to LOQUET_RELEASED. */
struct lq_set_release {
    enum loquet_result result;
    struct loquet_why why;
};

/* Adds the result of releasing one key. */
void lq_held_set_add_release(struct lq_set_release *all, const struct lq_lock_set_key *key,
                             enum loquet_result result, const struct loquet_why *why);

#endif
