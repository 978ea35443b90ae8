#include "lq_lease_clock.h"

#include "lq_planted.h"

/* Attempts to read the time asleep without a pause in between. */
#define LOOKS 4

/* A year. In a time namespace CLOCK_BOOTTIME may have begun a moment ago, while the hardware's
 * clock is behind the corrected one by some thousandths of the time that the machine has run. */
#define FROM_US INT64_C(31536000000000)

/* Whatever other threads learn meanwhile. */
static void raise_asleep(struct lq_lease_clock *steady, int64_t asleep_ns)
{
    int64_t known_ns = atomic_load(&steady->asleep_ns);

    while (known_ns < asleep_ns &&
           !atomic_compare_exchange_weak(&steady->asleep_ns, &known_ns, asleep_ns)) {
    }
}

/* Reads the time asleep, at `raw_ns`: if a pause makes that long ago, it counts as not seen. Returns
 * what the hardware's clock says afterwards. */
static int64_t look(struct lq_lease_clock *steady, int64_t raw_ns, lq_lease_clock_read_fn *read,
                    void *context)
{
    int64_t boottime_ns = read(context, LQ_LEASE_CLOCK_BOOTTIME);

    raise_asleep(steady, boottime_ns - read(context, LQ_LEASE_CLOCK_MONOTONIC));
    atomic_store(&steady->looked_ns, raw_ns);
    return read(context, LQ_LEASE_CLOCK_RAW);
}

uint64_t lq_lease_clock_us(struct lq_lease_clock *steady, lq_lease_clock_read_fn *read,
                           void *context)
{
    int64_t raw_ns;

    if (LQ_PLANTED(LQ_PLANT_SLEWED_CLOCK)) {
        return (uint64_t)(read(context, LQ_LEASE_CLOCK_BOOTTIME) / 1000 + FROM_US);
    }
    raw_ns = read(context, LQ_LEASE_CLOCK_RAW);
    for (int i = 0; i < LOOKS; i++) {
        if (raw_ns - atomic_load(&steady->looked_ns) < LQ_LEASE_CLOCK_LOOK_NS) {
            break;
        }
        raw_ns = look(steady, raw_ns, read, context);
    }
    return (uint64_t)((raw_ns + atomic_load(&steady->asleep_ns)) / 1000 + FROM_US);
}

int64_t lq_lease_clock_slew_ppm(int64_t raw_ns, int64_t monotonic_ns)
{
    return (monotonic_ns - raw_ns) / (raw_ns / 1000000);
}
