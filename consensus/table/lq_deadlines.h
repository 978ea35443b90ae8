/* Deadlines of spans that begin now: leases and waits. Time does not go back, so the spans of one
 * length end in the order in which they begin: each length is a list that is sorted by itself, and a
 * min-heap over the lists finds the next deadline. Beginning and removing a span touches its
 * neighbours, never a million others.
 *
 * For that there must not be too many lengths. Whole seconds from 1 to 255 have a list each. A lease
 * of another length is rounded up to a number of 7 significant bits, so by less than 1/64: some 1,050
 * lengths from a second to a day. A wait has to end on time: if it is no such whole second, it is in
 * no list but stands in the heap by itself (lq_deadlines_begin_exact). */
#ifndef LQ_DEADLINES_H
#define LQ_DEADLINES_H

#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_list.h"

#include <stdbool.h>
#include <stdint.h>

/* A length is a small number: 1 to 255 are whole seconds, those above are for all others. 0 is
 * none. */
#define LQ_DEADLINE_CLASSES 1408

/* The longest one: a day, rounded up. */
#define LQ_DEADLINE_MAX_MS 87031808

/* Lives inside the member, which also remembers the length. */
struct lq_deadline {
    union {
        struct lq_list in_length;
        struct {
            struct lq_list *no_list; /* NULL */
            struct lq_heap_node by_end;
        } exact; /* one that is in no list */
    };
    uint64_t end_ms;
};

/* The spans of one length. */
struct lq_deadline_list {
    struct lq_list deadlines;
    struct lq_heap_node by_first; /* by the end of the first span, while there is one */
};

struct lq_deadlines {
    struct lq_deadline_list lengths[LQ_DEADLINE_CLASSES];
    uint64_t used[LQ_DEADLINE_CLASSES / 64]; /* a bit for each length that has spans */
    struct lq_heap heap;                     /* struct lq_deadline_list, and exact spans */
    uint64_t now_ms;                         /* the latest beginning */
};

/* ---- Lengths. */

/* The shortest length that is not below `ms`, which is LQ_LEASE_MIN_MS to LQ_DEADLINE_MAX_MS. */
uint16_t lq_deadline_length(uint32_t ms);

/* How long that is. */
static inline uint32_t lq_deadline_ms(uint16_t length)
{
    uint32_t others = (uint32_t)length - 256;
    return length < 256 ? 1000 * (uint32_t)length : (64 + others % 64) << (others / 64 + 3);
}

/* The end of a span that begins at `now_ms`. Clocks are read in whole milliseconds, rounded down,
 * so one more makes sure that the whole span has passed when the clock shows the end. */
static inline uint64_t lq_deadline_end(uint64_t now_ms, uint16_t length)
{
    return now_ms + lq_deadline_ms(length) + 1;
}

/* The other way round: when a span of that length began which ends at `end_ms`. */
static inline uint64_t lq_deadline_start(uint64_t end_ms, uint16_t length)
{
    return end_ms - lq_deadline_end(0, length);
}

/* What is left of a span, without that millisecond; but 0 only if it is over. */
static inline uint32_t lq_deadline_left_ms(uint64_t end_ms, uint64_t now_ms)
{
    uint64_t left = end_ms > now_ms ? end_ms - now_ms : 0;
    return (uint32_t)(left > 1 ? left - 1 : left);
}

/* When a lease was last renewed, or LQ_NEVER if it counts from its grant or the time of that is
 * unknown. */
static inline uint64_t lq_deadline_renewed_ms(uint64_t granted_ms, uint64_t end_ms,
                                              uint32_t lease_ms)
{
    uint64_t began_ms = end_ms - lease_ms - 1;
    return began_ms > granted_ms ? began_ms : LQ_NEVER;
}

/* ---- Spans. */

/* `deadlines` must not move in memory afterwards. */
void lq_deadlines_init(struct lq_deadlines *deadlines);

/* Members still inside are merely forgotten. */
void lq_deadlines_done(struct lq_deadlines *deadlines);

/* Sets up a span that is in no structure. */
void lq_deadline_init(struct lq_deadline *deadline);

/* The span, which is not running, begins at `now_ms` (never below that of an earlier call). */
void lq_deadlines_begin(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                        uint64_t now_ms, uint16_t length);

/* Lets a span run on whose `end_ms` is set already. Of one length, those must be resumed in the
 * order of their ends. */
void lq_deadlines_resume(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length);

/* Takes a running span of that length out. */
void lq_deadlines_remove(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length);

/* The same for a span of exactly `ms`, which is above 0 and the same in both calls. */
void lq_deadlines_begin_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                              uint64_t now_ms, uint32_t ms);
void lq_deadlines_remove_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                               uint32_t ms);

/* The running span that ends first, or NULL. */
struct lq_deadline *lq_deadlines_first(const struct lq_deadlines *deadlines);

/* When that is, or LQ_NEVER. */
uint64_t lq_deadlines_first_ms(const struct lq_deadlines *deadlines);

/* Calls `visit` for running spans that have ended at `time_ms`, at most `max` of them, and returns
 * for how many. Each length in turn, by its number, gives its next one, so that when there are more
 * than `max` none of the lengths starves. `visit` must not change anything here. Not for exact
 * spans. */
size_t lq_deadlines_each_expired(const struct lq_deadlines *deadlines, uint64_t time_ms, size_t max,
                                 void (*visit)(const struct lq_deadline *deadline, void *argument),
                                 void *argument);

static inline bool lq_deadline_is_running(const struct lq_deadline *deadline)
{
    return deadline->in_length.next != &deadline->in_length;
}

#endif
