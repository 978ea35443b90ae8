/* The clock that measures leases. Server and client must agree on the length of a second, and
 * NTP-adjusted clocks do not: a time service may slew them by up to 10% for hours (by 1/12 with
 * Debian's chrony configuration). CLOCK_MONOTONIC_RAW is never adjusted, but it stops while the
 * machine is suspended. The lease clock is therefore
 *
 *     CLOCK_MONOTONIC_RAW + suspended time, where suspended time = CLOCK_BOOTTIME - CLOCK_MONOTONIC
 *
 * The clock is monotonic and has an arbitrary epoch, so only differences are meaningful.
 *
 * The suspended time is sampled with two clock reads, and the largest sample is kept. A sample that
 * is too large would therefore stay forever, and would make a server expire leases early. To rule
 * that out, CLOCK_BOOTTIME is read first: preemption between the reads can then only make a sample
 * too small.
 *
 * A sample that is too small lets a client trust its lease for too long. So if sampling takes
 * LQ_LEASE_CLOCK_SAMPLE_NS or longer, it is repeated. Even with such a sample, the returned time is
 * no earlier than the start of the call, except for an error from slewing of at most 10% of the
 * preemption's length.
 *
 * A sample stays valid for LQ_LEASE_CLOCK_SAMPLE_NS, so most calls read only one clock. A suspend
 * cannot go unnoticed in that interval, because the kernel freezes processes well before the raw
 * clock stops and thaws them well after it restarts.
 *
 * This module makes no system calls: a callback reads the clocks. A lease clock is thread-safe. */
#ifndef LQ_LEASE_CLOCK_H
#define LQ_LEASE_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

/* How long a measurement of the machine's total suspended time stays valid. This is also the
 * measurement's precision. */
#define LQ_LEASE_CLOCK_SAMPLE_NS 1000000

enum lq_lease_clock_source {
    LQ_LEASE_CLOCK_RAW = 0,       /* CLOCK_MONOTONIC_RAW */
    LQ_LEASE_CLOCK_MONOTONIC = 1, /* CLOCK_MONOTONIC */
    LQ_LEASE_CLOCK_BOOTTIME = 2,  /* CLOCK_BOOTTIME */
};

/* Returns the current time of `clock` in nanoseconds. */
typedef int64_t lq_lease_clock_read_fn(void *context, enum lq_lease_clock_source clock);

struct lq_lease_clock {
    _Atomic int64_t suspended_ns; /* largest suspended time sampled so far */
    _Atomic int64_t sampled_ns;   /* CLOCK_MONOTONIC_RAW time of the latest sample */
};

/* Initializer for a clock that has not yet measured the machine's suspended time. INT64_MIN is
 * halved so that subtraction cannot overflow. */
#define LQ_LEASE_CLOCK_INIT                                                                        \
    {                                                                                              \
        INT64_MIN / 2, INT64_MIN / 2                                                               \
    }

/* Returns the current lease clock time in microseconds. */
uint64_t lq_lease_clock_us(struct lq_lease_clock *lease_clock, lq_lease_clock_read_fn *read,
                           void *context);

/* Returns how much faster the NTP-adjusted clock ran than the raw clock, in parts per million. The
 * arguments are the time that elapsed on each clock. `raw_ns` must be at least one millisecond. */
int64_t lq_lease_clock_slew_ppm(int64_t raw_ns, int64_t monotonic_ns);

#endif
