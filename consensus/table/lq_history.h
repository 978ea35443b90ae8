/* The latest changes of locks, in bounded memory. Each node makes its own from what it applies; it
 * is no part of the replicated state. Times are table time. */
#ifndef LQ_HISTORY_H
#define LQ_HISTORY_H

#include "lq_buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum lq_event_kind {
    LQ_EVENT_GRANTED,
    LQ_EVENT_HANDED_ON, /* granted after waiting */
    LQ_EVENT_RELEASED,
    LQ_EVENT_RENEWED,   /* by another than the holder */
    LQ_EVENT_CANCELLED, /* a waiter left */
    LQ_EVENT_DROPPED,   /* a waiter's origin was closed */
    /* Losses: kept apart, so that they outlast the flood of the others. */
    LQ_EVENT_EXPIRED,
    LQ_EVENT_FORCED,
    LQ_EVENT_LATE_RENEWAL, /* it was refused */
};

/* An event without its texts. */
struct lq_event_facts {
    uint64_t index, time_ms;
    uint64_t token;    /* 0: it is about a waiter */
    uint64_t since_ms; /* of the grant; HANDED_ON and waiters: of the queueing. LQ_NEVER: unknown */
    uint64_t end_ms;   /* of a grant's lease */
    uint32_t lease_ms; /* 0: unknown */
    uint32_t node;     /* 0: unknown */
    uint16_t key_len;
    uint8_t name_len, by_len, reason_len;
    uint8_t kind; /* enum lq_event_kind */
};

/* The texts are not owned, and don't count where their length is 0. */
struct lq_event {
    struct lq_event_facts facts;
    const uint8_t *key;
    const uint8_t *name; /* whose grant or wait it is */
    const uint8_t *by;   /* who did it */
    const uint8_t *reason;
};

struct lq_history;

/* Keeps about `bytes` of events, at least LQ_HISTORY_BYTES_MIN. */
struct lq_history *lq_history_new(size_t bytes);

/* NULL is fine. */
void lq_history_free(struct lq_history *history);

/* Copies an event in, over the oldest ones. Equal keys must have equal hashes. */
void lq_history_add(struct lq_history *history, const struct lq_event *event, uint64_t key_hash);

/* No event, and no loss, that came after these times was written over; 0 while none at all was. */
struct lq_history_reach {
    uint64_t all_ms, losses_ms;
};
struct lq_history_reach lq_history_reach(const struct lq_history *history);

/* ---- Looking for the events of a key, in slices between which others may be added. */

struct lq_recall {
    /* What is asked for; the caller's to set. */
    const uint8_t *key; /* not owned */
    size_t key_len;
    uint64_t token; /* 0: any */
    bool only_losses;
    size_t limit;

    /* What was found. */
    size_t n;
    bool has_more;
    struct lq_buffer found;

    uint64_t next[2]; /* where to go on in each ring */
};

/* Begins with the newest event. The caller frees `found` with lq_buffer_done. */
void lq_recall_begin(struct lq_recall *search, const struct lq_history *history, uint64_t key_hash);

/* Looks at `budget` events at most; true when it is done. Of the renewals of a token only the last is
 * found, and of the late ones the first and the last. */
bool lq_recall_step(struct lq_recall *search, const struct lq_history *history, uint64_t budget);

/* Goes through what was found, the newest first: `*at` begins at 0. The texts lie in `found`. */
bool lq_recall_next(const struct lq_recall *search, size_t *at, struct lq_event *ret_event);

#endif
