/* loquet_uv.h - the asynchronous C client of Loquet, for programs that run a libuv loop.
 *
 *     static void on_acquired(void *context, enum loquet_result result,
 *                             struct loquet_uv_ticket *ticket, const struct loquet_why *why)
 *     {
 *         if (result == LOQUET_ACQUIRED) {
 *             loquet_uv_keep(ticket, on_lost, context);
 *             begin_to_work(context, ticket);
 *         }
 *     }
 *
 *     struct loquet_uv *client = loquet_uv_open(loop, "10.0.0.1,10.0.0.2,10.0.0.3", NULL);
 *     struct loquet_lock_request nightly = {
 *         .size = sizeof nightly, .key = "nightly", .wait_ms = 60000, .lease_ms = 30000};
 *
 *     loquet_uv_lock(client, &nightly, on_acquired, context);
 *
 * No function blocks, and the client starts no threads. Call every function from the loop's thread.
 *
 * A callback never runs inside the call that submitted its request. Each request gets exactly one
 * callback, and all of them run before the callback of loquet_uv_close. Callbacks may call any
 * function in this header, including loquet_uv_close and loquet_uv_ticket_free.
 *
 * After a fork, a child that keeps using the loop must first call uv_loop_fork, as libuv requires.
 * The inherited client rejects all requests in the child, as described in loquet.h. When the child
 * closes the client, requests that were in progress at the fork complete with LOQUET_INDETERMINATE.
 *
 * See loquet.h for results, keys, waits, leases, fork behavior and out-of-memory handling. Link
 * with -lloquet_uv -lloquet (pkg-config loquet-uv; CMake: find_package(loquet), loquet::uv). */
#ifndef LOQUET_UV_H
#define LOQUET_UV_H

#include <loquet.h>
#include <loquet_election.h>
#include <loquet_set.h>
#include <uv.h>

#ifdef __cplusplus
extern "C" {
#endif

struct loquet_uv;        /* a client that runs on a libuv loop */
struct loquet_uv_ticket; /* a handle to an acquired lock */
struct loquet_uv_wait;   /* an acquire in progress */

/* Creates a client on a libuv loop. It behaves like loquet_open, but resolves host names in libuv's
 * thread pool.
 *
 * The client keeps the loop alive only while it has a request, an observer or an automatically
 * renewed lock. Abandoning an unanswered acquire adds at most 1.25 s, and releasing a late grant 5 s.
 * A release whose call has ended adds nothing. A DNS lookup keeps the loop alive until the system
 * resolver returns, even if the client is closed first. Returns NULL if the endpoint list is invalid,
 * the process is out of file descriptors, or a sandbox denies a system call. */
struct loquet_uv *loquet_uv_open(uv_loop_t *loop, const char *endpoints,
                                 struct loquet_why *ret_why);

/* Creates a client of a test double (loquet_testing.h). See loquet_open_transport. */
struct loquet_uv *loquet_uv_open_transport(uv_loop_t *loop, struct loquet_transport *transport,
                                           const char *name, struct loquet_why *ret_why);

/* Sets the client's event callback. See loquet_on_event. The callback runs on the loop, before the
 * callback of the request that the event belongs to, and may call any function. */
void loquet_uv_on_event(struct loquet_uv *client, loquet_event_fn *on_event, void *context);

/* The callback of loquet_uv_close. It runs after the client has been freed. */
typedef void loquet_uv_closed_fn(void *context);

/* Closes and frees a client. Requests in progress complete as described for loquet_close. Then the
 * client is freed and `on_closed`, which may be NULL, is called. Afterwards, the only valid
 * operation on the client's tickets is to free them. Call this function only once.
 *
 * Requests submitted while the client is closing complete with LOQUET_CLOSED, and the close waits
 * for them too. A callback that always retries therefore prevents the client from closing.
 *
 * The exception is the first release of a ticket or set, which is sent and has 1.25 s. Submit it before
 * you return to the loop, from the callback of a request, or during a term of loquet_uv_lead. At any
 * other time, the client may already have closed its connections. */
void loquet_uv_close(struct loquet_uv *client, loquet_uv_closed_fn *on_closed, void *context);

/* The callback of an acquire. If `result` is ACQUIRED, the callback owns `ticket` and must
 * eventually free it with loquet_uv_ticket_free. Otherwise `ticket` is NULL. `why` is valid only
 * during the callback. */
typedef void loquet_uv_acquired_fn(void *context, enum loquet_result result,
                                   struct loquet_uv_ticket *ticket, const struct loquet_why *why);

/* Starts acquiring an exclusive lock. See loquet_acquire. `request->cancel` must be NULL. The
 * request and its key are copied. The returned handle may be passed to loquet_uv_give_up until the
 * callback runs. */
struct loquet_uv_wait *loquet_uv_acquire(struct loquet_uv *client,
                                         const struct loquet_request *request,
                                         loquet_uv_acquired_fn *on_done, void *context);

/* Cancels one acquire. Its callback runs within 0.5 s. See loquet_cancel_fire. */
void loquet_uv_give_up(struct loquet_uv_wait *wait);

/* The callback of a release or renewal. `why` is valid only during the callback. */
typedef void loquet_uv_done_fn(void *context, enum loquet_result result,
                               const struct loquet_why *why);

/* Starts releasing a lock. See loquet_release. `on_done`, which may be NULL, receives the result.
 * The ticket may be freed before the callback runs. */
void loquet_uv_release(struct loquet_uv_ticket *ticket, loquet_uv_done_fn *on_done, void *context);

/* Sets the lease to expire `lease_s` seconds from now. See loquet_renew. `on_done`, which may be
 * NULL, receives the result. The ticket may be freed before the callback runs. */
void loquet_uv_renew(struct loquet_uv_ticket *ticket, uint32_t lease_s, loquet_uv_done_fn *on_done,
                     void *context);

/* The callback of a ping. `round_trip_us` is the round-trip time in microseconds, and is valid only
 * if `result` is ALIVE. */
typedef void loquet_uv_alive_fn(void *context, enum loquet_result result, uint64_t round_trip_us,
                                const struct loquet_why *why);

/* Checks that a server responds. See loquet_ping. */
void loquet_uv_ping(struct loquet_uv *client, loquet_uv_alive_fn *on_done, void *context);

/* The callback for an automatically renewed lock that is lost, or may be lost. The callback may
 * free the ticket. */
typedef void loquet_uv_lost_fn(struct loquet_uv_ticket *ticket, enum loquet_loss loss,
                               void *context);

/* Starts renewing a lock automatically. See loquet_keep. */
bool loquet_uv_keep(struct loquet_uv_ticket *ticket, loquet_uv_lost_fn *on_lost, void *context);

/* Creates a ticket for a lock that another process acquired. See loquet_ticket_make. */
struct loquet_uv_ticket *loquet_uv_ticket_make(struct loquet_uv *client, const char *key,
                                               size_t key_len, uint64_t token);

/* ---- Semaphores, read-write locks, long leases, mTLS and holder queries. See loquet.h. */

/* Creates a client with options such as TLS. See loquet_open_with and loquet_uv_open. */
struct loquet_uv *loquet_uv_open_with(uv_loop_t *loop, const struct loquet_options *options,
                                      struct loquet_why *ret_why);

/* Starts acquiring an exclusive lock, a semaphore or a read-write lock. See loquet_lock.
 * `request->cancel` must be NULL. The request, its key and its pool are copied. If
 * `request->holder` is not NULL, it is filled in just before the callback and must stay valid until then. The returned
 * handle may be passed to loquet_uv_give_up until the callback runs.
 *
 *     struct loquet_lock_request index = {.size = sizeof index,
 *                                         .key = "index",
 *                                         .wait_ms = 60000,
 *                                         .lease_ms = 30000,
 *                                         .limit = LOQUET_READER};
 *
 *     loquet_uv_lock(client, &index, on_acquired, context); */
struct loquet_uv_wait *loquet_uv_lock(struct loquet_uv *client,
                                      const struct loquet_lock_request *request,
                                      loquet_uv_acquired_fn *on_done, void *context);

/* Sets the lease to expire `lease_ms` milliseconds from now. See loquet_renew_ms and
 * loquet_uv_renew. */
void loquet_uv_renew_ms(struct loquet_uv_ticket *ticket, uint32_t lease_ms,
                        loquet_uv_done_fn *on_done, void *context);

/* The callback of a holder query. `holder` is meaningful only if `result` is ALIVE. Both `holder`
 * and `why` are valid only during the callback. */
typedef void loquet_uv_told_fn(void *context, enum loquet_result result,
                               const struct loquet_holder *holder, const struct loquet_why *why);

/* Queries who holds a lock. See loquet_who. The key is copied. */
void loquet_uv_who(struct loquet_uv *client, const char *key, size_t key_len, uint32_t index,
                   loquet_uv_told_fn *on_done, void *context);

/* Like loquet_uv_who. If the result is ALIVE, `ret_items` is filled in when the callback runs. It may
 * be NULL, and must otherwise stay valid until then. */
void loquet_uv_who_items(struct loquet_uv *client, const char *key, size_t key_len, uint32_t index,
                         struct loquet_items *ret_items, loquet_uv_told_fn *on_done, void *context);

/* The callback of a token check. `info` is meaningful only if `result` is ALIVE. Both `info` and
 * `why` are valid only during the callback. */
typedef void loquet_uv_checked_fn(void *context, enum loquet_result result,
                                  const struct loquet_token_info *info,
                                  const struct loquet_why *why);

/* Asks the cluster whether a token holds a key. See loquet_check. The key is copied. */
void loquet_uv_check(struct loquet_uv *client, const char *key, size_t key_len, uint64_t token,
                     loquet_uv_checked_fn *on_done, void *context);

/* Frees a ticket without releasing its lock. This is allowed before or after the client is closed,
 * and requests in progress for the ticket continue. `ticket` may be NULL. See loquet_ticket_free.
 */
void loquet_uv_ticket_free(struct loquet_uv_ticket *ticket);

/* Returns the fencing token. See loquet_ticket_token. */
uint64_t loquet_uv_ticket_token(const struct loquet_uv_ticket *ticket);

/* Returns the ID of the attempt that acquired the lock. See loquet_ticket_owner. */
uint64_t loquet_uv_ticket_owner(const struct loquet_uv_ticket *ticket);

/* Returns the lock's slots in its pool. See loquet_ticket_slots. */
const uint16_t *loquet_uv_ticket_slots(const struct loquet_uv_ticket *ticket, size_t *ret_count);

/* Returns the items of the lock's slots. See loquet_ticket_items. */
const char *const *loquet_uv_ticket_items(const struct loquet_uv_ticket *ticket, size_t *ret_count);

/* Returns the lock's lowest slot. See loquet_ticket_slot. */
uint32_t loquet_uv_ticket_slot(const struct loquet_uv_ticket *ticket);

/* Returns the item of the lock's lowest slot. See loquet_ticket_item. */
const char *loquet_uv_ticket_item(const struct loquet_uv_ticket *ticket);

/* Returns the key as a NUL-terminated string. See loquet_ticket_key. */
const char *loquet_uv_ticket_key(const struct loquet_uv_ticket *ticket, size_t *ret_len);

/* Returns the most recently requested lease in seconds. See loquet_ticket_lease_s. */
uint32_t loquet_uv_ticket_lease_s(const struct loquet_uv_ticket *ticket);

/* Returns the most recently requested lease in milliseconds. See loquet_ticket_lease_ms. */
uint32_t loquet_uv_ticket_lease_ms(const struct loquet_uv_ticket *ticket);

/* Returns a conservative estimate of when the lease expires. See loquet_ticket_ends_ms. */
uint64_t loquet_uv_ticket_ends_ms(const struct loquet_uv_ticket *ticket);

/* Returns whether the lock is certainly held right now. See loquet_ticket_is_held. */
bool loquet_uv_ticket_is_held(const struct loquet_uv_ticket *ticket);

/* ---- Elections and observers. See loquet_election.h. */

/* Starts a campaign. See loquet_campaign. The election's `cancel` and `on_lost` must be NULL, and its
 * key and value are copied. Once elected, the lock is renewed as by loquet_uv_keep with `on_lost` and
 * `context`. Cancel the campaign with loquet_uv_give_up, and resign with loquet_uv_release. */
struct loquet_uv_wait *loquet_uv_campaign(struct loquet_uv *client,
                                          const struct loquet_election *election,
                                          loquet_uv_acquired_fn *on_done,
                                          loquet_uv_lost_fn *on_lost, void *context);

struct loquet_uv_candidate; /* a call of loquet_uv_lead in progress */

/* The callback for terms. It is called with the ticket when a term starts, and with NULL if the work
 * must stop, because the lock is lost, the election is canceled or the client is closing. The ticket
 * belongs to the library, and is valid until loquet_uv_end_term. */
typedef void loquet_uv_term_fn(void *context, struct loquet_uv_candidate *candidate,
                               struct loquet_uv_ticket *term);

/* Campaigns again and again. See loquet_lead and loquet_uv_campaign. `on_done`, which may be NULL,
 * receives the result. The returned handle is valid until then. */
struct loquet_uv_candidate *loquet_uv_lead(struct loquet_uv *client,
                                           const struct loquet_election *election,
                                           loquet_uv_term_fn *on_term, loquet_uv_done_fn *on_done,
                                           void *context);

/* Reports that the work of the current term has stopped. Call this exactly once for each term. It has
 * the effect of returning from the callback of loquet_lead. loquet_uv_close waits for it. */
void loquet_uv_end_term(struct loquet_uv_candidate *candidate);

/* Cancels loquet_uv_lead. A term in progress is told to stop. This function is idempotent. */
void loquet_uv_cancel_lead(struct loquet_uv_candidate *candidate);

/* The callback for states. `state` is meaningful only if `result` is ALIVE. Both `state` and `why`
 * are valid only during the callback. */
typedef void loquet_uv_state_fn(void *context, enum loquet_result result,
                                const struct loquet_state *state, const struct loquet_why *why);

/* Reads the current leader. See loquet_leader. The key is copied. */
void loquet_uv_leader(struct loquet_uv *client, const char *key, size_t key_len,
                      loquet_uv_state_fn *on_done, void *context);

struct loquet_uv_observer; /* a stream of the states of one key */

/* Starts observing a key. See loquet_observer_next. `on_state` is called with ALIVE for each state.
 * Any other result is the last call. Returns NULL if the key is invalid or the client is closing or
 * inherited. Free the observer with loquet_uv_observer_free. */
struct loquet_uv_observer *loquet_uv_observe(struct loquet_uv *client, const char *key,
                                             size_t key_len, loquet_uv_state_fn *on_state,
                                             void *context);

/* Ends and frees an observer. No callback follows. Its client may already be closed. `observer` may
 * be NULL. */
void loquet_uv_observer_free(struct loquet_uv_observer *observer);

/* ---- Several keys. See loquet_set.h. */

struct loquet_uv_set; /* a handle to the locks on several keys */

/* The callback of loquet_uv_lock_all. It owns `set`, which is NULL unless `result` is ACQUIRED. */
typedef void loquet_uv_set_fn(void *context, enum loquet_result result, struct loquet_uv_set *set,
                              const struct loquet_why *why);

/* Starts acquiring several keys. See loquet_lock_all and loquet_uv_lock. The keys are copied.
 * `keys->failed` must stay valid until the callback runs. */
struct loquet_uv_wait *loquet_uv_lock_all(struct loquet_uv *client,
                                          const struct loquet_lock_request *request,
                                          const struct loquet_keys *keys, loquet_uv_set_fn *on_done,
                                          void *context);

/* Starts renewing all keys automatically. See loquet_set_keep. The callback may free the set, but not
 * the ticket. */
bool loquet_uv_set_keep(struct loquet_uv_set *set, loquet_uv_lost_fn *on_lost, void *context);

/* Starts releasing all keys. See loquet_set_release. `on_done` may be NULL. The set may be freed
 * before the callback runs. */
void loquet_uv_set_release(struct loquet_uv_set *set, loquet_uv_done_fn *on_done, void *context);

/* Returns the fencing token of one key. See loquet_set_token. */
uint64_t loquet_uv_set_token(const struct loquet_uv_set *set, size_t index);

/* Returns the earliest expiry among the keys. See loquet_set_ends_ms. */
uint64_t loquet_uv_set_ends_ms(const struct loquet_uv_set *set);

/* Returns whether all keys are certainly held right now. See loquet_set_is_held. */
bool loquet_uv_set_is_held(const struct loquet_uv_set *set);

/* Frees a set without releasing its keys. `set` may be NULL. See loquet_uv_ticket_free. */
void loquet_uv_set_free(struct loquet_uv_set *set);

#ifdef __cplusplus
}
#endif

#endif
