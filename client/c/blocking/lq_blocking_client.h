/* The blocking client: one driver, shared by any number of threads.
 *
 * A calling thread takes the mutex, submits its request, and writes it to the socket itself. It
 * then waits for its outcome. If no other thread is polling the sockets, it polls them and hands
 * incoming outcomes to their threads. Otherwise it sleeps until it receives its own outcome. A
 * single-threaded program thus needs no context switch, and a thousand threads need only one
 * poller.
 *
 *               no poller             outcome arrived
 *     submit ----------------> polls ----------------------> returns; if others are waiting,
 *        |                       ^                             ^      the worker takes over
 *        |                       | no poller, and the          |
 *        | another thread polls  | worker is busy              |
 *        '--------------------> sleeps ------------------------'
 *
 * The worker is the client's background thread (lq_background_thread.c). It is idle while nothing
 * is pending or a caller is polling. It polls on behalf of sleeping callers, automatic renewals,
 * watches and cleanup releases. It also runs callbacks, without holding the mutex, and a caller polls in its
 * place meanwhile. Host names are resolved in separate threads (lq_name_lookup.h), because
 * that may take a long time.
 *
 * A thread without a request (lq_client_sleep) polls only while the worker is busy. It may wait for
 * hours, and as the poller would cost every call of the other threads two context switches. */
#ifndef LQ_BLOCKING_CLIENT_H
#define LQ_BLOCKING_CLIENT_H

#include "lq_client_base.h"

#include <pthread.h>

struct loquet_client {
    struct lq_client_base base;
    pthread_mutex_t mutex; /* guards this struct, and the client's tickets and cancel handles */
    /* One for the application until loquet_close, and one per observer. See lq_client_unref. */
    size_t n_references;
    int wake_fd, worker_fd; /* eventfds that wake the polling thread and the background thread */

    uint64_t watch_from_ms; /* unless 0: until then, watches alone are no reason to poll */

    bool polling; /* a thread is polling the sockets */
    bool woken;   /* `wake_fd` has been signaled to wake the polling thread */
    /* value of `driver.changes` when the polling thread built its set of descriptors */
    uint64_t polled_changes;

    struct lq_list callers;  /* threads that are waiting for their outcome */
    size_t n_inside;         /* number of threads inside an API call */
    struct lq_heap sleepers; /* the callers without a request, ordered by their timeouts */
    struct lq_list observers;
    struct lq_list followers; /* cancellation handles that follow another */

    pthread_t worker;
    bool worker_idle;    /* the background thread is waiting on `worker_fd` */
    bool busy;           /* the background thread cannot poll: it is in a callback or has exited */
    struct lq_list lost; /* tickets of lost locks whose callback has yet to run */
    struct loquet_ticket *in_callback; /* the ticket whose callback is running, or NULL */

    pthread_cond_t changed; /* signaled when a call or callback returns, or the worker exits */

    /* A forked child keeps a list of the inherited clients that it has closed. This points to the
     * next client in that list. */
    struct loquet_client *abandoned;
};

/* A handle that cancels acquires. The client's mutex guards it. */
struct loquet_cancel {
    struct loquet_client *client;
    struct lq_list callers; /* the calls in progress that use this handle */
    struct lq_list in_followers;
    const struct loquet_cancel *followed;
    bool fired;
};

/* A thread that is waiting for the outcome of its request, or is in lq_client_sleep. */
struct lq_caller {
    struct lq_list in_client, in_cancel;
    struct lq_operation *request; /* NULL in lq_client_sleep */
    struct lq_heap_node timer;
    struct lq_lock_state *lock_state; /* the lock being released or renewed, or NULL */
    enum lq_goal goal;
    uint32_t lease_ms;
    uint64_t began_ms;
    struct lq_operation_outcome outcome;
    bool over, sleeping, polling;
    pthread_cond_t outcome_came;
};

/* The optional objects that a call is associated with. Unused pointers are NULL. */
struct lq_call_context {
    struct loquet_cancel *cancel;
    /* The lock being released or renewed. It is updated as soon as the outcome arrives. */
    struct lq_lock_state *lock_state;
    struct loquet_holder *ret_holder; /* receives the holder of a lock that was not acquired */
    size_t *ret_failed;               /* receives the index of a set's key that was not acquired */
    bool is_legacy; /* called through a function that never returns LOQUET_DENIED */
};

/* Implements loquet_open_with. `options` must have the struct layout of this library version. Takes
 * ownership of `tls`, even on failure. `tls` may be NULL. */
struct loquet_client *lq_client_open(const struct loquet_options *options,
                                     struct lq_client_tls *tls, struct loquet_why *ret_why);

/* Returns whether this process inherited the client through fork. If so, every call must fail
 * without touching the client, not even its mutex. */
static inline bool lq_client_is_inherited(const struct loquet_client *client)
{
    return lq_client_base_is_inherited(&client->base);
}

/* Lock and unlock the client's mutex. lq_client_unlock also ensures that some thread polls if any
 * request is waiting. */
void lq_client_lock(struct loquet_client *client);
void lq_client_unlock(struct loquet_client *client);

/* Wakes another thread to poll, if polling is needed and no thread is doing it. */
void lq_client_ensure_poller(struct loquet_client *client);

/* Unlocks the mutex and drops a reference. The last one frees the struct. An observer's reference
 * thus keeps the mutex valid after loquet_close, but nothing else. */
void lq_client_unref(struct loquet_client *client);

/* Does all work that is possible without blocking. It runs the driver, delivers outcomes to their
 * callers, and marks tickets whose leases were lost. */
void lq_client_iterate(struct loquet_client *client);

/* Polls once, with the mutex released, and then calls lq_client_iterate. No other thread may be
 * polling. */
void lq_client_poll(struct loquet_client *client);

/* Submits a request and waits for its outcome, with the mutex released during the wait. Returns the
 * request's result (see lq_api_args_result). If the parameters are invalid, returns LOQUET_INVALID
 * and produces no outcome. Fills in `ret_why` unless it is NULL. */
enum loquet_result lq_client_run(struct loquet_client *client, struct lq_request_params *params,
                                 const struct lq_call_context *call,
                                 struct lq_operation_outcome *ret_outcome,
                                 struct loquet_why *ret_why);

/* The two halves of lq_client_run, for several requests at once. The first returns false if the
 * parameters are invalid. The second leaves the outcome in `caller`. */
bool lq_client_submit(struct loquet_client *client, struct lq_caller *caller,
                      struct lq_request_params *params, const struct lq_call_context *call,
                      struct loquet_why *ret_why);
void lq_client_await(struct loquet_client *client, struct lq_caller *caller,
                     struct loquet_why *ret_why);

/* Runs a query of a key's holder or state, whose output struct has the size `size`. It takes the
 * mutex itself. */
enum loquet_result lq_client_query(struct loquet_client *client, struct lq_request_params *params,
                                   size_t size, struct loquet_why *ret_why);

/* Runs an acquire, and creates a ticket for its lock or for each member of its lock set. It takes the
 * mutex itself (lq_blocking_acquire.c). `ret_why` may be NULL. */
enum loquet_result lq_client_acquire(struct loquet_client *client, struct lq_request_params params,
                                     const struct lq_call_context *call,
                                     struct loquet_ticket **ret_tickets,
                                     struct loquet_why *ret_why);

/* Returns the time at which a caller's timeout ends. */
uint64_t lq_client_deadline_ms(uint64_t timeout_ms);

/* Waits with the mutex released until `until_ms`, until `cancel` fires, or until the client starts
 * to close. `cancel` may be NULL. Meanwhile, `*ret_sleeper` can be passed to lq_client_wake_caller. */
void lq_client_sleep(struct loquet_client *client, struct loquet_cancel *cancel, uint64_t until_ms,
                     struct lq_caller **ret_sleeper);

/* Ends a caller's wait. This function is idempotent. */
void lq_client_wake_caller(struct loquet_client *client, struct lq_caller *caller);

/* Initializes a cancellation handle (lq_blocking_cancel.c). */
void lq_cancel_init(struct loquet_cancel *cancel, struct loquet_client *client);

/* Makes an unused handle fire with `followed`, which may be NULL, until `in_followers` is unlinked. */
void lq_cancel_follow(struct loquet_cancel *cancel, const struct loquet_cancel *followed);

/* Mark the start and the end of an API call. In between, a loquet_close in another thread waits
 * instead of freeing the client. */
void lq_client_enter(struct loquet_client *client);
void lq_client_leave(struct loquet_client *client);

/* Returns whether any caller, request or watch is waiting for network events. */
bool lq_client_has_to_poll(const struct loquet_client *client);

/* Wakes the background thread so that it checks for work. */
void lq_client_wake_worker(struct loquet_client *client);

/* Delivers the event for a finished acquire, release or renewal in the calling thread, with the
 * mutex released meanwhile. See lq_reporter_call_event. */
void lq_client_report(struct loquet_client *client, const struct lq_request_params *request,
                      uint64_t began_ms, const struct loquet_why *why);

/* The background thread's main function (lq_background_thread.c). `argument` is the client. */
void *lq_worker_main(void *argument);

#endif
