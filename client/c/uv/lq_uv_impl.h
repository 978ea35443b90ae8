/* The libuv client: a driver whose sockets are watched by uv_poll handles.
 *
 * API calls, socket events, the client's timer (the alarm) and DNS results only schedule work. The
 * work is done once per loop iteration, in a uv_check handler after the poll phase. All user
 * callbacks run from there, and so never from inside an API call.
 *
 * After loquet_uv_close, the client keeps running until no work remains or LQ_CLOSE_TIMEOUT_MS has
 * passed. It then closes its libuv handles, and is freed when the last one has closed. A socket is
 * closed only after its handle, because libuv tracks the descriptor until then.
 *
 * Only the alarm's handle keeps the loop alive. It does so only while a request is in progress, a
 * key is observed, a lock is being renewed automatically, or the client is closing.
 *
 * A file calls only files listed below it, which tests/static/check_layers.py enforces. Any file may
 * call lq_uv_wake, because it only schedules the next iteration.
 *
 *     lq_uv_open_with_tls.c  opening with options
 *     lq_uv.c                opening, closing, sockets, and the event loop iteration
 *     lq_uv_lead.c           the election loop
 *     lq_uv_completion.c     the callbacks of finished requests
 *     lq_uv_set.c            locks on several keys
 *     lq_uv_requests.c       submitting requests
 *     lq_uv_lock_handle.c    tickets
 *     lq_uv_observer.c       observers
 *     lq_uv_lookup.c         DNS lookups */
#ifndef LQ_UV_IMPL_H
#define LQ_UV_IMPL_H

#include "loquet_uv.h"

#include "lq_held_acquire.h"
#include "lq_held_set.h"

struct lq_uv_lookup; /* a DNS lookup in progress */

struct loquet_uv {
    uv_loop_t *loop;
    struct lq_client_base base;
    struct lq_loop_hooks watch;
    struct lq_uv_lookup *lookups[LQ_ENDPOINTS_MAX]; /* by endpoint; NULL if none is in progress */
    size_t n_lookups;
    struct lq_list refused;                 /* rejected requests whose callbacks have yet to run */
    struct lq_list terms;                   /* candidates whose term has not ended (lq_uv_lead.c) */
    struct lq_list stopping_terms;          /* like `terms`, but they must be told to stop */
    struct loquet_uv_observer *in_callback; /* the observer being served, until it is freed */
    uv_poll_t alarm;
    uv_idle_t idle; /* keeps the loop from blocking while work is scheduled */
    uv_check_t check;
    unsigned n_handles; /* number of handles that are not closed yet */
    unsigned n_waits;   /* number of requests whose callback has not run */
    bool handles_closing;
    loquet_uv_closed_fn *on_closed;
    void *context;
};

struct loquet_uv_ticket {
    struct loquet_uv *client; /* NULL once the client is closed */
    struct lq_list waits;     /* requests in progress for this ticket */
    struct lq_lock_state lock_state;
    loquet_uv_lost_fn *on_lost;
    void *context;
};

/* A request in progress, of any kind. */
struct loquet_uv_wait {
    struct loquet_uv *client;
    struct lq_operation *request;
    enum lq_goal goal;
    struct loquet_uv_ticket *ticket; /* NULL if the ticket was freed or the request has none */
    struct lq_list in_ticket, in_refused;
    /* The key and token of a ticket that was freed, for the event. `key` is NULL until then. */
    char *key;
    size_t key_len;
    uint64_t token;
    uint32_t lease_ms;
    uint64_t began_ms, began_us;
    bool is_legacy; /* started by a function that never returns LOQUET_DENIED */
    /* A ping request sends two PING frames: the first establishes the connection, and the second
     * measures the RTT. True during the second. */
    bool measuring;
    struct loquet_why why;
    /* where the core stores the lock's holder; NULL if the caller did not ask for the holder */
    struct lq_holder *holder;
    /* The caller's output struct. If an acquire fails, the lock's current holder is written to it.
     */
    struct loquet_holder *ret_holder;
    struct lq_key_state *state;   /* where the core stores the result of loquet_uv_leader */
    struct lq_lock_set *lock_set; /* the keys of loquet_uv_lock_all */
    size_t *ret_failed;
    struct lq_pool_request *pool; /* from lq_api_args_read_pool, or NULL */
    bool is_campaign;
    loquet_uv_acquired_fn *on_acquired;
    loquet_uv_lost_fn *on_lost;
    loquet_uv_set_fn *on_set;
    loquet_uv_state_fn *on_state;
    loquet_uv_done_fn *on_done;
    loquet_uv_alive_fn *on_alive;
    loquet_uv_told_fn *on_holder;
    loquet_uv_checked_fn *on_checked;
    void *context;
};

/* Implements loquet_uv_open_with. `options` must have this library version's struct layout. `tls`
 * may be NULL. The function takes ownership of `tls` even if it fails. */
struct loquet_uv *lq_uv_open(uv_loop_t *loop, const struct loquet_options *options,
                             struct lq_client_tls *tls, struct loquet_why *ret_why);

/* Returns whether this process inherited the client through fork. If so, the client rejects all
 * requests and closes the descriptors that it shares with the parent. */
static inline bool lq_uv_is_inherited(const struct loquet_uv *client)
{
    return lq_client_base_is_inherited(&client->base);
}

/* Schedules the client's work for the loop's next check phase. */
void lq_uv_wake(struct loquet_uv *client);

/* Submits one of the two PING frames of a ping request. */
void lq_uv_submit_ping(struct loquet_uv_wait *wait);

/* Runs the callback of a finished request, and frees the request. */
void lq_uv_wait_end(struct loquet_uv_wait *wait, struct lq_operation_outcome *outcome);

/* Marks an auto-renewed ticket as lost, stops renewing the rest of its set, and runs its callback. */
void lq_uv_ticket_lose(struct loquet_uv_ticket *ticket, enum loquet_loss loss);

/* Detaches a ticket from its client. */
void lq_uv_ticket_detach(struct loquet_uv_ticket *ticket);

/* Starts to renew one ticket, or all tickets of a set. See loquet_uv_keep. */
bool lq_uv_ticket_keep_all(struct loquet_uv_ticket **tickets, size_t n, loquet_uv_lost_fn *on_lost,
                           void *context);

/* Implements lq_transport_revoke_fn. The ticket's callback runs in the next loop iteration. */
void lq_uv_ticket_revoke(void *context, uint64_t token);

/* Creates a ticket (the handle of a held lock) whose lease length and expiry are not known yet. */
struct loquet_uv_ticket *lq_uv_ticket_new(struct loquet_uv *client, const char *key, size_t key_len,
                                          uint64_t token);

/* Returns the status of a ticket, or of its set. */
struct lq_held_status lq_uv_ticket_status(const struct loquet_uv_ticket *ticket,
                                          enum lq_held_scope scope);

/* Creates the handle for a lock set that was acquired, and takes ownership of the set. */
struct loquet_uv_set *lq_uv_set_new(struct loquet_uv *client,
                                    const struct lq_held_acquire *acquire);

/* Runs the callbacks of the observers that have news. */
void lq_uv_observer_deliver_all(struct loquet_uv *client);

/* The first function schedules the end of all terms. The second runs the callbacks for that. */
void lq_uv_lead_stop_all(struct loquet_uv *client);
void lq_uv_lead_deliver_stops(struct loquet_uv *client);

/* Starts resolving each host name that has no lookup in progress. */
void lq_uv_lookup_start(struct loquet_uv *client);

/* Cancels or detaches any lookup in progress, because the client no longer needs the result. */
void lq_uv_lookup_forget(struct loquet_uv *client);

#endif
