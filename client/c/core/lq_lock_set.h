/* Acquires several keys as one request (the "acquire several keys in order" rule in
 * docs/internals/protocol.md). It does no I/O.
 *
 *     struct lq_lock_set *set = lq_lock_set_new(keys, n_keys);
 *
 *     lq_lock_set_prepare(set, &acquire);
 *     request = lq_driver_submit(driver, &acquire, &why);
 *
 * The request acquires one member after the other, and renews those that it holds. It can be canceled
 * like any acquire, and has one outcome:
 *
 * - ACQUIRED: each member's `grant` describes its lock, and the outcome's `ends_ms` is the earliest
 *   expiry. The core no longer renews the locks.
 * - Any other result belongs to the member `failed`. NOT_HELD means that it was held and then lost.
 *   The core has released the other members. If the servers are slow, it continues to do so in the
 *   background, until lq_core_is_idle. */
#ifndef LQ_LOCK_SET_H
#define LQ_LOCK_SET_H

#include "lq_core.h"
#include "lq_lease.h"

struct lq_lock_set_key {
    const void *key;
    size_t key_len;
};

struct lq_lock_set_member {
    char *key; /* NUL-terminated */
    size_t key_len;
    struct lq_operation_outcome grant;
    struct lq_lease lease;
};

struct lq_lock_set {
    size_t n_keys;                       /* as the caller gave them, with duplicates */
    uint8_t member_of[LOQUET_KEYS_MAX];  /* for each of those, its index in `members` */
    size_t n_held, failed;               /* `failed` is an index in `members` */
    size_t n_members;                    /* distinct keys */
    struct lq_operation *request;        /* set once a member is held */
    uint64_t deadline_ms;                /* of the whole wait */
    enum loquet_loss loss;               /* how `failed` was lost; 0 if no member was */
    struct lq_lock_set_member members[]; /* in the order of their bytes */
};

/* Creates a set of 1 to LOQUET_KEYS_MAX valid keys, which are copied. */
struct lq_lock_set *lq_lock_set_new(const struct lq_lock_set_key *keys, size_t n_keys);

/* Frees a set, after its outcome was taken or the core was shut down. `set` may be NULL. */
void lq_lock_set_free(struct lq_lock_set *set);

/* Turns an acquire without a key into the request for the set. A set is submitted only once. */
void lq_lock_set_prepare(struct lq_lock_set *set, struct lq_request_params *acquire);

/* ---- For the core. */

/* Cancels the requests whose sets have lost a member. */
void lq_lock_set_check_losses(struct lq_core *core, uint64_t now_ms);

/* Handles the outcome for one member. Returns true if the request continues. */
bool lq_lock_set_continues(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

#endif
