/* A bounded history of recent lock events. Each node builds its own history from the commands that
 * it applies; the history is not replicated. All times are cluster time. */
#ifndef LQ_EVENT_HISTORY_H
#define LQ_EVENT_HISTORY_H

#include "lq_buffer.h"
#include "lq_limits.h"
#include "lq_pool_digest.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum lq_event_kind {
    LQ_EVENT_GRANTED,
    LQ_EVENT_GRANTED_AFTER_WAIT, /* granted after waiting */
    LQ_EVENT_RELEASED,
    LQ_EVENT_RENEWED,   /* renewed by a client other than the holder */
    LQ_EVENT_CANCELLED, /* a waiting acquire was canceled or timed out */
    /* A waiter was dropped because its node lost the right to submit commands, for example by
     * dying. */
    LQ_EVENT_DROPPED,
    LQ_EVENT_SUSPENDED,         /* a waiter left the queue, and its claim keeps its position */
    LQ_EVENT_WAITER_SUPERSEDED, /* a later attempt of its claim replaced a waiter */
    LQ_EVENT_WAITER_ABANDONED,
    /* The remaining events report lost locks and reservations. They are stored separately, so that
     * the far more frequent events above do not evict them. */
    LQ_EVENT_EXPIRED,
    LQ_EVENT_FORCED,
    LQ_EVENT_LATE_RENEWAL, /* a renewal was refused because the lock was no longer held */
    LQ_EVENT_LATE_RELEASE, /* a release showed that the holder of an expired grant had lost it */
    LQ_EVENT_SUPERSEDED, /* a later attempt of its claim replaced a grant that nobody had received */
    LQ_EVENT_ABANDONED,
    LQ_EVENT_RELEASED_BY_OTHER, /* released with its token, but not by the holder's identity */
    LQ_EVENT_RESERVED,
    LQ_EVENT_UNRESERVED,
};

static inline bool lq_event_is_reservation(uint8_t kind)
{
    return kind == LQ_EVENT_RESERVED || kind == LQ_EVENT_UNRESERVED;
}

/* The fixed-size fields of an event. */
struct lq_event_fields {
    uint64_t index, time_ms;
    uint64_t token; /* 0 if the event concerns a waiter or a reservation */
    /* When the lock was granted, or LQ_NEVER if unknown. For LQ_EVENT_GRANTED_AFTER_WAIT and for
     * events about a waiter, this field instead holds the time when the acquire was queued. */
    uint64_t since_ms;
    uint64_t end_ms;   /* expiry time of the grant's lease */
    uint32_t lease_ms; /* 0 if unknown */
    uint32_t node;     /* 0 if unknown */
    uint16_t key_len, slots_len;
    uint8_t name_len, by_len, reason_len;
    uint8_t kind; /* enum lq_event_kind */
};

/* An event with its strings. The strings are not owned, and are ignored if their length is 0. */
struct lq_event {
    struct lq_event_fields fields;
    const uint8_t *key;
    const uint8_t *name; /* name of the holder or waiter */
    const uint8_t *by;   /* name of the client that caused the event */
    const uint8_t *reason;
    const uint8_t *slots; /* of the grant or reservation, as written by lq_event_add_slot */
};

#define LQ_EVENT_SLOTS_BYTES (LQ_POOL_COUNT_MAX * (3 + LQ_POOL_ITEM_MAX))

/* Appends one of at most LQ_POOL_COUNT_MAX slots to `event`, whose `slots` then point to `memory`.
 * `item` is empty if the slot has no known name. */
void lq_event_add_slot(struct lq_event *event, uint8_t memory[LQ_EVENT_SLOTS_BYTES], uint16_t slot,
                       struct lq_pool_item item);

/* Iterates over the slots of an event. `*at` must start at 0. */
bool lq_event_next_slot(const struct lq_event *event, size_t *at, uint16_t *ret_slot,
                        struct lq_pool_item *ret_item);

struct lq_history;

/* Creates a history of about `bytes` bytes, which must be at least LQ_HISTORY_BYTES_MIN. An event
 * takes 72 bytes plus its key and names, and each slot of a pool 3 bytes plus its item. */
struct lq_history *lq_history_new(size_t bytes);

/* Frees `history`, which may be NULL. */
void lq_history_free(struct lq_history *history);

/* Copies an event into the history, overwriting the oldest events. Equal keys must have equal
 * hashes. */
void lq_history_add(struct lq_history *history, const struct lq_event *event, uint64_t key_hash);

/* How far back the history is complete. It holds every event after `all_ms`, and every event about
 * a lost lock after `losses_ms`. A time is 0 if nothing has been overwritten yet. */
struct lq_history_reach {
    uint64_t all_ms, losses_ms;
};
struct lq_history_reach lq_history_reach(const struct lq_history *history);

/* ---- Incremental search for the events of a key. Events may be added between the calls to
 * lq_history_search_step. */

/* Counts each slot as 3 bytes plus its item. The response then stays below the 1 MiB that `loquet`
 * accepts. */
#define LQ_HISTORY_PAGE_BYTES 65536

struct lq_history_search {
    /* Query parameters, set by the caller. */
    const uint8_t *key; /* not owned */
    size_t key_len;
    uint64_t token; /* 0 matches any token */
    bool only_losses;
    size_t limit; /* the results also end after LQ_HISTORY_PAGE_BYTES of slots and items */

    /* Results of the search. */
    size_t n, slots_bytes;
    bool has_more;
    struct lq_buffer found;

    uint64_t next[2]; /* position at which to continue in each ring buffer */
};

/* Starts the search at the newest event. The caller must free `found` with lq_buffer_done. */
void lq_history_search_begin(struct lq_history_search *search, const struct lq_history *history,
                             uint64_t key_hash);

/* Examines up to `budget` events, and returns true once the search is complete. For each token, the
 * results include only the last successful renewal, and only the first and last
 * LQ_EVENT_LATE_RENEWAL. */
bool lq_history_search_step(struct lq_history_search *search, const struct lq_history *history,
                            uint64_t budget);

/* Iterates over the results, newest first. `*at` must start at 0. The strings point into `found`.
 */
bool lq_history_search_next(const struct lq_history_search *search, size_t *at,
                            struct lq_event *ret_event);

#endif
