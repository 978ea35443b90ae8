/* loquet_set.h - locks on several keys for the C client of Loquet.
 *
 *     const char *accounts[] = {"account/7", "account/3"};
 *     struct loquet_keys keys = {.size = sizeof keys, .keys = accounts, .count = 2};
 *     struct loquet_lock_request both = {.size = sizeof both, .wait_ms = 60000, .lease_ms = 30000};
 *     struct loquet_set *set;
 *
 *     if (loquet_lock_all(client, &both, &keys, &set, &why) == LOQUET_ACQUIRED) {
 *         transfer(loquet_set_token(set, 0), loquet_set_token(set, 1));
 *         loquet_set_release(set, NULL);
 *         loquet_set_free(set);
 *     }
 *
 * The keys are acquired one at a time in the order of their bytes, so callers of loquet_lock_all
 * never deadlock with each other. This works with every server. Each key has its own fencing token.
 *
 * The rules of loquet.h for threads, forks and structs apply. loquet_uv.h has the same functions for
 * libuv. Link with -lloquet. */
#ifndef LOQUET_SET_H
#define LOQUET_SET_H

#include "loquet.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The keys of loquet_lock_all, in any order. A duplicate is acquired once. */
struct loquet_keys {
    size_t size; /* sizeof(struct loquet_keys) */
    const char *const *keys;
    const size_t *key_lens; /* their lengths in bytes; NULL if the keys are NUL-terminated */
    size_t count;           /* 1 to LOQUET_KEYS_MAX */
    size_t *failed; /* if not NULL, receives the index of a key that could not be acquired */
};

/* A handle to the locks on several keys. It belongs to one client. */
struct loquet_set;

/* Acquires several keys, all with the options in `request`, whose own `key` must be NULL. The wait
 * covers all keys. A key that is reached after the wait has expired gets one attempt. The keys that
 * are already held are renewed meanwhile.
 *
 * ACQUIRED sets `ret_set`, which the caller frees with loquet_set_free. After any other result, the
 * keys that were held are released, which may add 0.5 s to the call, and `ret_why` names the key that
 * failed. The results are those of loquet_lock, and NOT_HELD if a key was lost during the wait. */
enum loquet_result loquet_lock_all(struct loquet_client *client,
                                   const struct loquet_lock_request *request,
                                   const struct loquet_keys *keys, struct loquet_set **ret_set,
                                   struct loquet_why *ret_why);

/* Starts renewing all keys automatically. See loquet_keep.
 *
 * The loss of one key is the loss of the set: `on_lost` is called once, with that key's ticket, and
 * all renewals stop. The other keys stay held until they are released or expire, because the work may
 * still be running. The ticket belongs to the set. The callback may call loquet_set_token,
 * loquet_set_ends_ms and loquet_set_is_held. */
bool loquet_set_keep(struct loquet_set *set, loquet_lost_fn *on_lost, void *context);

/* Releases all keys, within the timeout of one loquet_release. Returns RELEASED if all were released,
 * NOT_HELD if any was no longer held, and otherwise the first failure. `ret_why` names that key. */
enum loquet_result loquet_set_release(struct loquet_set *set, struct loquet_why *ret_why);

/* Returns the fencing token of the key at `index` in the caller's list, or 0 if there is none. */
uint64_t loquet_set_token(const struct loquet_set *set, size_t index);

/* Returns the earliest expiry among the keys. See loquet_ticket_ends_ms. */
uint64_t loquet_set_ends_ms(const struct loquet_set *set);

/* Returns whether all keys are certainly held right now. See loquet_ticket_is_held. */
bool loquet_set_is_held(const struct loquet_set *set);

/* Frees a set without releasing its keys. `set` may be NULL. See loquet_ticket_free. */
void loquet_set_free(struct loquet_set *set);

#ifdef __cplusplus
}
#endif

#endif
