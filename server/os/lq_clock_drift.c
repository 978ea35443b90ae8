#include "lq_clock_drift.h"

#include "lq_lease_clock.h"
#include "lq_log.h"

#include <stdio.h>

/* Warning threshold: half of the clock rate error that leases tolerate (LQ_CLOCK_RATE_PERCENT). */
#define BAD_PPM 5000

#define WARN_EVERY (3600000 / LQ_CLOCK_DRIFT_MS)

#define NS_PER_MS 1000000

void lq_clock_drift_init(struct lq_clock_drift *drift)
{
    *drift = (struct lq_clock_drift){.last = lq_clock_rates()};
}

static void warn(int64_t ppm)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%+.2f %%", (double)ppm / 10000);
    lq_log(
        LQ_LOG_WARN,
        "the system corrects this machine's clock by much. Leases are not touched by it, as they "
        "run at the rate of the hardware; but if this lasts for days, that rate is wrong, and "
        "leases with it: see to the machine",
        LQ_TEXT("correction", text));
}

void lq_clock_drift_check(struct lq_clock_drift *drift)
{
    struct lq_clock_rates now = lq_clock_rates();
    int64_t raw_ns = now.raw_ns - drift->last.raw_ns, ppm;
    if (raw_ns < NS_PER_MS) {
        return;
    }
    ppm = lq_lease_clock_slew_ppm(raw_ns, now.corrected_ns - drift->last.corrected_ns);
    drift->last = now;
    if (ppm <= BAD_PPM && ppm >= -BAD_PPM) {
        drift->n_bad = 0;
        return;
    }
    if (drift->n_bad++ % WARN_EVERY == 0) {
        warn(ppm);
    }
}
