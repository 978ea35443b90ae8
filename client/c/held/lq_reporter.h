/* Turns what happens in a client into events for the application's callback (loquet_on_event).
 * Events are recorded first and delivered later, so that the callback never runs inside the core or
 * under the client's mutex. Without a callback, nothing is recorded. This module does no I/O. */
#ifndef LQ_REPORTER_H
#define LQ_REPORTER_H

#include "lq_lock_state.h"
#include "lq_server_set.h"

struct lq_event; /* a recorded event, which no longer depends on its client */

struct lq_reporter {
    const struct lq_server_set *cluster;
    loquet_event_fn *on_event; /* NULL if the application wants no events */
    void *context;
    struct lq_list queue;
    size_t n_queued;
    bool awaits_reconnect;   /* a disconnect was logged, and no connection has been made since */
    uint64_t quiet_until_ms; /* until this time, further disconnects have the lowest priority */
};

void lq_reporter_init(struct lq_reporter *reporter, const struct lq_server_set *cluster);

/* Discards the queued events. */
void lq_reporter_done(struct lq_reporter *reporter);

/* Sets the callback, or removes it if `on_event` is NULL. */
void lq_reporter_subscribe(struct lq_reporter *reporter, loquet_event_fn *on_event, void *context);

/* Returns the event for a finished acquire, release or renewal, or NULL if there is no callback.
 * `request->token` is the lock's token, or 0. */
struct lq_event *lq_reporter_call_event(const struct lq_reporter *reporter,
                                        const struct lq_request_params *request, uint64_t began_ms,
                                        const struct loquet_why *why);

/* Queues the event for the loss of an auto-renewed lock. */
void lq_reporter_add_loss(struct lq_reporter *reporter, const struct lq_lock_state *state,
                          enum loquet_loss loss);

/* Returns the oldest queued event, or NULL. */
struct lq_event *lq_reporter_take(struct lq_reporter *reporter);

/* Runs the callback and frees the event. `event` may be NULL. */
void lq_event_deliver(struct lq_event *event);

#endif
