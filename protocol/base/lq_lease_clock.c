/* Computes the clock that measures leases: the raw monotonic clock plus the time that the
 * machine was suspended. */
#include "lq_lease_clock.h"

/* Maximum number of attempts to sample the suspended time without being preempted. */
#define SAMPLE_ATTEMPTS 4

/* One year, which is added to the lease clock to keep it positive. Without it, the lease clock
 * could be negative in a time namespace. CLOCK_BOOTTIME may be close to zero there, and the raw
 * clock may lag the NTP-adjusted clock by a few thousandths of the uptime. */
#define EPOCH_OFFSET_US INT64_C(31536000000000)

/* Stores `suspended_ns` as the machine's total suspended time, unless a larger value is already
 * stored. */
static void raise_suspended(struct lq_lease_clock *lease_clock, int64_t suspended_ns)
{
    int64_t known_ns = atomic_load(&lease_clock->suspended_ns);

    while (known_ns < suspended_ns &&
           !atomic_compare_exchange_weak(&lease_clock->suspended_ns, &known_ns, suspended_ns)) {
    }
}

/* Measures the machine's total suspended time, and returns a new reading of the raw clock.
 *
 * `raw_ns` is the reading from just before this call, and becomes the measurement's timestamp. If
 * preemption delays the measurement, the returned reading is far past that timestamp. The caller
 * then treats the measurement as stale and repeats it. */
static int64_t sample(struct lq_lease_clock *lease_clock, int64_t raw_ns,
                      lq_lease_clock_read_fn *read, void *context)
{
    int64_t boottime_ns = read(context, LQ_LEASE_CLOCK_BOOTTIME);

    raise_suspended(lease_clock, boottime_ns - read(context, LQ_LEASE_CLOCK_MONOTONIC));
    atomic_store(&lease_clock->sampled_ns, raw_ns);
    return read(context, LQ_LEASE_CLOCK_RAW);
}

uint64_t lq_lease_clock_us(struct lq_lease_clock *lease_clock, lq_lease_clock_read_fn *read,
                           void *context)
{
    int64_t raw_ns = read(context, LQ_LEASE_CLOCK_RAW);

    for (int i = 0; i < SAMPLE_ATTEMPTS; i++) {
        if (raw_ns - atomic_load(&lease_clock->sampled_ns) < LQ_LEASE_CLOCK_SAMPLE_NS) {
            break;
        }
        raw_ns = sample(lease_clock, raw_ns, read, context);
    }
    return (uint64_t)((raw_ns + atomic_load(&lease_clock->suspended_ns)) / 1000 + EPOCH_OFFSET_US);
}

int64_t lq_lease_clock_slew_ppm(int64_t raw_ns, int64_t monotonic_ns)
{
    return (monotonic_ns - raw_ns) / (raw_ns / 1000000);
}
