/* loquet_election.h - leader election and observers for the C client of Loquet.
 *
 *     static void serve(struct loquet_ticket *term, struct loquet_cancel *stop, void *context)
 *     {
 *         while (!loquet_cancel_wait(stop, 1000)) {
 *             work(loquet_ticket_token(term));
 *         }
 *     }
 *
 *     struct loquet_election scheduler = {.size = sizeof scheduler,
 *                                         .key = "scheduler",
 *                                         .value = "10.0.0.7:8080",
 *                                         .value_len = 13,
 *                                         .lease_ms = 10000};
 *
 *     loquet_lead(client, &scheduler, serve, &why);
 *
 * The leader is the holder of an exclusive lock. It publishes a value, such as its address, which
 * others can read and observe. Names and values come from other clients, so escape them before you
 * display them.
 *
 * The rules of loquet.h for threads, forks and structs apply. loquet_uv.h has the same functions for
 * libuv. Link with -lloquet. */
#ifndef LOQUET_ELECTION_H
#define LOQUET_ELECTION_H

#include "loquet.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Candidates. */

/* The parameters of a candidate. Set unused fields to zero. */
struct loquet_election {
    size_t size; /* sizeof(struct loquet_election) */
    const char *key;
    size_t key_len;               /* length in bytes; 0 if `key` is NUL-terminated */
    const void *value;            /* up to LOQUET_VALUE_MAX arbitrary bytes */
    size_t value_len;             /* length in bytes; 0 for no value */
    uint32_t lease_ms;            /* how long a leader that has died blocks its successor */
    struct loquet_cancel *cancel; /* ends the campaign when fired; may be NULL */
    loquet_lost_fn *on_lost;      /* see loquet_keep; may be NULL */
    void *context;                /* passed to the callbacks */
    uint64_t max_hold_ms; /* the longest term, as in struct loquet_lock_request; 0 for no limit */
};

/* Waits until this candidate is elected. The call retries with backoff through outages, limits and
 * unknown outcomes, and reports each failed attempt as an event.
 *
 * ACQUIRED sets `ret_ticket`. Its lock is already being renewed as by loquet_keep, so `on_lost` may
 * run at any time. End the term with loquet_resign, even after a loss, before you close the client.
 * The other results are TIMEOUT (canceled), CLOSED (the client is closing), INVALID and DENIED. */
enum loquet_result loquet_campaign(struct loquet_client *client,
                                   const struct loquet_election *election,
                                   struct loquet_ticket **ret_ticket, struct loquet_why *ret_why);

/* Releases a leader's lock and frees its ticket. Returns the result of loquet_release. */
enum loquet_result loquet_resign(struct loquet_ticket *ticket, struct loquet_why *ret_why);

/* The callback for one term. It runs in the thread that called loquet_lead, and may block. It must
 * return soon after `stop` fires, which happens when the lock is lost, the election is canceled or
 * the client is closing. Both objects belong to the library and are valid only during the call. */
typedef void loquet_term_fn(struct loquet_ticket *term, struct loquet_cancel *stop, void *context);

/* Campaigns, and calls `on_term` whenever this candidate is elected. If the lock is lost, the
 * function campaigns again after the callback has returned.
 *
 * If the callback returns while it is still the leader, the function resigns and returns the result
 * of loquet_release. If the election is canceled or the client is closed, it resigns once the callback
 * has returned, and returns TIMEOUT or CLOSED. loquet_close waits for that, so the callback must
 * not call it. The remaining results are the errors of loquet_campaign. */
enum loquet_result loquet_lead(struct loquet_client *client, const struct loquet_election *election,
                               loquet_term_fn *on_term, struct loquet_why *ret_why);

/* Waits until a cancellation handle is fired or its client is closing, and returns true. Returns false
 * after `timeout_ms`, which may be 0 or LOQUET_FOREVER. Do not call it after loquet_close. */
bool loquet_cancel_wait(struct loquet_cancel *cancel, uint64_t timeout_ms);

#define LOQUET_FOREVER UINT64_MAX

/* ---- Observers. They work on any key. */

/* The state of a key. The names and the value are those of its oldest holder, the leader. */
struct loquet_state {
    size_t size;       /* set to sizeof(struct loquet_state) before the call */
    uint64_t instance; /* the cluster instance, or one run of an in-memory server */
    uint64_t revision; /* increases, except at a reset */
    uint32_t holders;  /* 0 if there is no leader */
    /* The previous state came from another instance, or the cluster was rolled back since, so their
     * revisions cannot be compared. */
    bool is_reset;
    char address[256]; /* these three are as in struct loquet_holder */
    char name[256];
    char remote_address[64];
    char value[LOQUET_VALUE_MAX + 1]; /* arbitrary bytes, followed by a NUL */
    size_t value_len;
};

/* Reads the current leader. The read is linearizable, and has the results and the timeout of
 * loquet_who. Pass 0 for `key_len` if `key` is NUL-terminated. */
enum loquet_result loquet_leader(struct loquet_client *client, const char *key, size_t key_len,
                                 struct loquet_state *ret_state, struct loquet_why *ret_why);

/* A stream of the states of one key. */
struct loquet_observer;

/* Starts observing a key. Pass 0 for `key_len` if `key` is NUL-terminated. `cancel`, which may be
 * NULL, interrupts loquet_observer_next. Returns NULL if the key is invalid. Free the observer with
 * loquet_observer_free.
 *
 *     struct loquet_observer *observer = loquet_observe(client, "scheduler", 0, NULL, &why);
 *     struct loquet_state state = {.size = sizeof state};
 *
 *     while (loquet_observer_next(observer, LOQUET_FOREVER, &state, &why) == LOQUET_ALIVE) {
 *         connect_to(state.holders > 0 ? state.value : NULL);
 *     } */
struct loquet_observer *loquet_observe(struct loquet_client *client, const char *key,
                                       size_t key_len, struct loquet_cancel *cancel,
                                       struct loquet_why *ret_why);

/* Waits for the next state. The first is the current state. Later ones follow each change of the
 * holders. States may be skipped, but never go backwards. The observer resumes by itself after an
 * outage. Only one thread may use an observer at a time. It may do so during and after loquet_close.
 *
 * ALIVE means that `ret_state` is filled in. TIMEOUT means that `timeout_ms` has passed, or that the
 * observer's `cancel` has fired. loquet_why_error then returns NONE if there was no change,
 * UNAVAILABLE during an outage, or CANCELED. All other results are final: CLOSED (the client is
 * closing), DENIED, and INVALID, whose class is BUSY if the server has too many watches. */
enum loquet_result loquet_observer_next(struct loquet_observer *observer, uint64_t timeout_ms,
                                        struct loquet_state *ret_state, struct loquet_why *ret_why);

/* Ends and frees an observer. Its client may already be closed. `observer` may be NULL. */
void loquet_observer_free(struct loquet_observer *observer);

#ifdef __cplusplus
}
#endif

#endif
