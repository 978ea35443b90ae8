/* Watches how far the system's corrected clock runs from the hardware's (protocol/base/lq_lease_clock.h).
 * Much is usual for a while, after the clock was found to be wrong; if it lasts, it is the hardware
 * that is wrong, and leases with it. */
#ifndef LQ_CLOCK_DRIFT_H
#define LQ_CLOCK_DRIFT_H

#include "lq_clock.h"

/* How often it is looked at. */
#define LQ_CLOCK_DRIFT_MS 600000

struct lq_clock_drift {
    struct lq_clock_rates last;
    unsigned n_bad; /* looks in a row that found them too far apart */
};

void lq_clock_drift_init(struct lq_clock_drift *drift);

/* Logs a warning if they ran too far apart since the last look: at the first such look, and then
 * once an hour. */
void lq_clock_drift_check(struct lq_clock_drift *drift);

#endif
