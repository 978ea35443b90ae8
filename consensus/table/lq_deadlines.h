/* A timer queue for leases and waits. Time never goes backward, so deadlines of equal duration
 * expire in the order in which they were started. Each duration therefore has a FIFO list that is
 * sorted by construction, and a min-heap over the lists yields the next deadline. Starting or
 * removing a deadline touches only its list neighbors, however many deadlines exist.
 *
 * This design requires a small number of distinct durations, called length classes. Each whole
 * number of seconds from 1 to 255 is a class. Any other lease is rounded up to 7 significant bits.
 * That adds less than 1/64, and gives about 1,050 classes from one second to one day.
 *
 * Waits are never rounded, because they must time out on schedule. A wait that is not 1 to 255
 * whole seconds gets its own heap node instead (lq_deadlines_begin_exact). */
#ifndef LQ_DEADLINES_H
#define LQ_DEADLINES_H

#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_list.h"

#include <stdbool.h>
#include <stdint.h>

/* Number of length classes. Each class stands for one supported duration: classes 1 to 255 for that
 * many seconds, and higher classes for durations rounded up to 7 significant bits. 0 is invalid. */
#define LQ_DEADLINE_CLASSES 1408

/* The longest supported duration: one day in milliseconds, rounded up to 7 significant bits as
 * leases are. */
#define LQ_DEADLINE_MAX_MS 87031808

/* A deadline. It is embedded in its owner, which must also store the deadline's duration as a
 * length class (lq_deadline_length_class). */
struct lq_deadline {
    union {
        struct lq_list in_length;
        /* Used for a deadline with an exact, unrounded duration. Such a deadline is directly in the
         * queue's heap, not in a per-duration list. */
        struct {
            /* Always NULL. It shares its memory with a pointer of `in_length`, the union's other
             * member. Reading NULL here therefore shows that `exact` is the member in use. */
            struct lq_list *no_list;
            struct lq_heap_node by_end;
        } exact;
    };
    uint64_t end_ms;
};

/* The running deadlines that have the same duration (length class), in order of expiry. */
struct lq_deadline_list {
    struct lq_list deadlines;
    /* The list's node in the heap, keyed by its earliest deadline. An empty list is not in the
     * heap. */
    struct lq_heap_node by_first;
};

struct lq_deadlines {
    struct lq_deadline_list lengths[LQ_DEADLINE_CLASSES];
    /* Bitmap over `lengths`: a bit is set if that list is not empty. */
    uint64_t used[LQ_DEADLINE_CLASSES / 64];
    /* the non-empty lists and the unrounded deadlines, ordered by next expiry */
    struct lq_heap heap;
    uint64_t now_ms; /* most recent start time */
};

/* ---- Length classes. */

/* Rounds `ms` up to the next supported duration and returns that duration's number, its length
 * class. `ms` must be between LQ_LEASE_MIN_MS and LQ_DEADLINE_MAX_MS. */
uint16_t lq_deadline_length_class(uint32_t ms);

/* Returns the duration of a length class in milliseconds. */
static inline uint32_t lq_deadline_ms(uint16_t length)
{
    uint32_t others = (uint32_t)length - 256;
    return length < 256 ? 1000 * (uint32_t)length : (64 + others % 64) << (others / 64 + 3);
}

/* Returns the expiry time of a deadline that starts at `now_ms`. Clocks are rounded down to whole
 * milliseconds, so one extra millisecond guarantees that the full duration has elapsed at expiry.
 */
static inline uint64_t lq_deadline_end(uint64_t now_ms, uint16_t length)
{
    return now_ms + lq_deadline_ms(length) + 1;
}

/* Returns the start time of a deadline that expires at `end_ms`; the inverse of lq_deadline_end. */
static inline uint64_t lq_deadline_start(uint64_t end_ms, uint16_t length)
{
    return end_ms - lq_deadline_end(0, length);
}

/* Returns the time left until `end_ms`. lq_deadline_end adds one millisecond to allow for clock
 * rounding, and the result leaves that millisecond out. The result is at least 1 until the deadline
 * expires. */
static inline uint32_t lq_deadline_left_ms(uint64_t end_ms, uint64_t now_ms)
{
    uint64_t left = end_ms > now_ms ? end_ms - now_ms : 0;
    return (uint32_t)(left > 1 ? left - 1 : left);
}

/* Returns the time of a lease's last renewal. Returns LQ_NEVER if the lease was never renewed, or
 * if its grant time is unknown. */
static inline uint64_t lq_deadline_renewed_ms(uint64_t granted_ms, uint64_t end_ms,
                                              uint32_t lease_ms)
{
    uint64_t began_ms = end_ms - lease_ms - 1;
    return began_ms > granted_ms ? began_ms : LQ_NEVER;
}

/* ---- The timer queue. */

/* Initializes an empty queue, which must not be moved in memory afterward. */
void lq_deadlines_init(struct lq_deadlines *deadlines);

/* Frees the queue. Any deadlines that are still running are left untouched. */
void lq_deadlines_done(struct lq_deadlines *deadlines);

/* Initializes a deadline as not running. */
void lq_deadline_init(struct lq_deadline *deadline);

/* Starts `deadline`, which must not be running, at `now_ms`. `now_ms` must never decrease. */
void lq_deadlines_begin(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                        uint64_t now_ms, uint16_t length);

/* Starts a deadline whose `end_ms` is already set. Deadlines of the same duration (length class)
 * must be passed to this function in order of expiry. */
void lq_deadlines_resume(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length);

/* Removes a running deadline. `length` is the duration (length class) that it was started with. */
void lq_deadlines_remove(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length);

/* These functions start and remove a deadline of exactly `ms` milliseconds, without rounding. `ms`
 * must be positive and the same in both calls. */
void lq_deadlines_begin_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                              uint64_t now_ms, uint32_t ms);
void lq_deadlines_remove_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                               uint32_t ms);

/* Starts a deadline that expires at `end_ms`. Remove it with lq_deadlines_remove_exact and any `ms`. */
void lq_deadlines_begin_at(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                           uint64_t end_ms);

/* Returns the running deadline that expires first, or NULL. */
struct lq_deadline *lq_deadlines_first(const struct lq_deadlines *deadlines);

/* Returns the earliest expiry time, or LQ_NEVER. */
uint64_t lq_deadlines_first_ms(const struct lq_deadlines *deadlines);

/* Calls `visit` for up to `max` deadlines that have expired at `time_ms`, and returns their number.
 * The length classes are visited round-robin in ascending order, so that no class starves if more
 * than `max` deadlines have expired. `visit` must not modify the queue. Unrounded deadlines are not
 * supported. */
size_t lq_deadlines_each_expired(const struct lq_deadlines *deadlines, uint64_t time_ms, size_t max,
                                 void (*visit)(const struct lq_deadline *deadline, void *argument),
                                 void *argument);

static inline bool lq_deadline_is_running(const struct lq_deadline *deadline)
{
    return deadline->in_length.next != &deadline->in_length;
}

#endif
