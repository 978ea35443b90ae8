/* loquet_testing.h - an in-memory Loquet server for the tests of C programs.
 *
 *     struct loquet_fake *fake = loquet_fake_new();
 *     struct loquet_client *client = loquet_fake_open(fake, "worker");
 *
 *     loquet_fake_hold(fake, "nightly", 60000);
 *     assert(run_nightly_job(client) == SKIPPED);
 *     loquet_close(client);
 *     loquet_fake_free(fake);
 *
 * The clients are those of loquet.h and loquet_uv.h, so the code under test needs no change. They
 * reach the fake through socket pairs, without a port, a file or loquetd. The fake has the queues,
 * limits, pools, tokens, leases, values, claims, watches and token checks of a real server with
 * default settings, and runs in real time. It has no TLS, ACL, quotas or reservations.
 *
 * All functions are thread-safe, but must not be called from a client's callback. If the fake has
 * libuv clients, call loquet_fake_expire only in their loop's thread. Keys are NUL-terminated.
 *
 * Link with -lloquet_testing -lloquet (pkg-config loquet-testing; CMake: loquet::testing). */
#ifndef LOQUET_TESTING_H
#define LOQUET_TESTING_H

#include "loquet.h"

#ifdef __cplusplus
extern "C" {
#endif

/* An in-memory server. */
struct loquet_fake;

/* Creates a fake and starts its thread. Returns NULL if the process is out of file descriptors or
 * threads. Free it with loquet_fake_free. */
struct loquet_fake *loquet_fake_new(void);

/* Frees a fake. All of its clients must be closed. `fake` may be NULL. */
void loquet_fake_free(struct loquet_fake *fake);

/* Creates a client of the fake. `name` is the option of loquet_open_with. Returns NULL if the
 * process is out of file descriptors or threads. Free the client with loquet_close. */
struct loquet_client *loquet_fake_open(struct loquet_fake *fake, const char *name);

/* Returns the fake's transport, for loquet_uv_open_transport. The fake owns it. */
struct loquet_transport *loquet_fake_transport(struct loquet_fake *fake);

/* Acquires an exclusive lock as another client, named "other". Returns its token, or 0 if the key is
 * held or invalid. The lease is at most a day. A hold below the shortest lease, 1 s, is reported as that
 * lease, and ends on time even if it is renewed. */
uint64_t loquet_fake_hold(struct loquet_fake *fake, const char *key, uint32_t lease_ms);

/* Like loquet_fake_hold, for the lowest free slot of a pool. The pool is described as in struct
 * loquet_lock_request. Returns the token, or 0 if no slot is free, the pool does not agree with those
 * of other clients, or an argument is invalid. loquet_check reports the token's slot. */
uint64_t loquet_fake_hold_slot(struct loquet_fake *fake, const char *key, uint32_t lease_ms,
                               const char *const *pool_items, size_t pool_size);

/* Takes a lock away from all of its holders, as an expiry or a forced release does, and grants it to
 * the next waiters. Returns the number of holders.
 *
 * Unlike real holders, these learn of the loss at once. When this call returns, their tickets are no
 * longer held, and the callbacks of loquet_keep have run. Those of loquet_uv_keep run in the loop's
 * next iteration. */
size_t loquet_fake_expire(struct loquet_fake *fake, const char *key);

/* Like loquet_fake_expire, but the holders learn of the loss as from a real server. One whose lock has
 * been renewed automatically for a second notices it within milliseconds. */
size_t loquet_fake_force_release(struct loquet_fake *fake, const char *key);

/* Starts or ends an outage. During an outage, the fake closes and refuses all connections. Locks
 * stay held until their leases expire. */
void loquet_fake_set_available(struct loquet_fake *fake, bool is_available);

/* Makes the next acquire fail with `result`. With LOQUET_BUSY, the acquire is rejected. With
 * LOQUET_INDETERMINATE, a free lock is granted, but the connection breaks before the response. The
 * call then fails even if it waits, and that lock stays held until its lease expires. Any other value
 * withdraws a failure that has not occurred yet. */
void loquet_fake_fail_next(struct loquet_fake *fake, enum loquet_result result);

/* Executes the next acquire, but breaks its connection before the response. The client recovers as in
 * production: a call that waits continues with another attempt, and any other reports
 * LOQUET_INDETERMINATE and frees the key in the background. This function and loquet_fake_fail_next
 * replace each other's pending failure. */
void loquet_fake_lose_next_response(struct loquet_fake *fake);

/* One holder of a lock. */
struct loquet_fake_holder {
    uint64_t token;
    uint32_t left_ms;                 /* of the lease, which a server may round up */
    char name[256];                   /* the client's name */
    char value[LOQUET_VALUE_MAX + 1]; /* followed by a NUL */
    size_t value_len;
};

/* Returns the number of holders of a lock, and stores the oldest `cap` of them in `ret_holders`. */
size_t loquet_fake_holders(struct loquet_fake *fake, const char *key,
                           struct loquet_fake_holder *ret_holders, size_t cap);

/* Returns the number of requests that are waiting for a lock. */
size_t loquet_fake_waiters(struct loquet_fake *fake, const char *key);

#ifdef __cplusplus
}
#endif

#endif
