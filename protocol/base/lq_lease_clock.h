/* The clock of leases. Server and client must agree on how long a second is, and the clocks that
 * the system corrects do not: a time service may let them run a tenth too fast or too slow for
 * hours (chrony as Debian sets it up: a twelfth). CLOCK_MONOTONIC_RAW is never corrected, but
 * stands still while the machine sleeps. So the time here is
 *
 *     CLOCK_MONOTONIC_RAW + the time asleep, which is CLOCK_BOOTTIME - CLOCK_MONOTONIC
 *
 * It never goes back, and is no time of any other clock: only differences mean something.
 *
 * The time asleep can be misread in one direction only. CLOCK_BOOTTIME is read first, so a pause
 * between the two makes it too small, never too large; and the largest one seen counts. Too large
 * would be for good: a server would end leases early from then on. Too small lets a client believe
 * in its lease for too long, so a look that took LQ_LEASE_CLOCK_SAMPLE_NS is not trusted, and the next
 * call looks again. Until then, what is told is at least the time at which the call began, but for
 * the tenth of the pause by which the clocks may differ.
 *
 * One look holds for as long. The machine can't have slept unnoticed: it stops processes well
 * before this clock, and lets them go on well after it. So most calls read a single clock.
 *
 * Pure: the clocks are read by the caller's function. Any number of threads may share one. */
#ifndef LQ_LEASE_CLOCK_H
#define LQ_LEASE_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

/* How long the time asleep is believed, and how exact it is. */
#define LQ_LEASE_CLOCK_SAMPLE_NS 1000000

enum lq_lease_clock_clock {
    LQ_LEASE_CLOCK_RAW = 0,       /* CLOCK_MONOTONIC_RAW */
    LQ_LEASE_CLOCK_MONOTONIC = 1, /* CLOCK_MONOTONIC */
    LQ_LEASE_CLOCK_BOOTTIME = 2,  /* CLOCK_BOOTTIME */
};

/* Returns the clock's time in nanoseconds. */
typedef int64_t lq_lease_clock_read_fn(void *context, enum lq_lease_clock_clock clock);

struct lq_lease_clock {
    _Atomic int64_t suspended_ns; /* the largest seen */
    _Atomic int64_t sampled_ns;   /* when it was last seen, by CLOCK_MONOTONIC_RAW */
};

/* Nothing was seen. Halved, so that differences stay in range. */
#define LQ_LEASE_CLOCK_INIT                                                                        \
    {                                                                                              \
        INT64_MIN / 2, INT64_MIN / 2                                                               \
    }

/* The time in microseconds. */
uint64_t lq_lease_clock_us(struct lq_lease_clock *lease_clock, lq_lease_clock_read_fn *read,
                           void *context);

/* By how many millionths the corrected clock was faster than the hardware, while the one advanced
 * by `monotonic_ns` and the other by `raw_ns`, which is a millisecond at least. */
int64_t lq_lease_clock_slew_ppm(int64_t raw_ns, int64_t monotonic_ns);

#endif
