/* Monitors the drift between the NTP-adjusted clock and the raw hardware clock
 * (protocol/base/lq_lease_clock.h). A large drift is normal for a while, when NTP corrects an
 * offset. A drift that persists means that the hardware clock runs at the wrong rate. Leases then
 * expire too early or too late. */
#ifndef LQ_CLOCK_DRIFT_H
#define LQ_CLOCK_DRIFT_H

#include "lq_clock.h"

/* Interval between drift checks. */
#define LQ_CLOCK_DRIFT_MS 600000

struct lq_clock_drift {
    struct lq_clock_rates last;
    unsigned n_bad; /* consecutive checks that found too much drift */
};

void lq_clock_drift_init(struct lq_clock_drift *drift);

/* Logs a warning if the clocks have drifted too far since the last check. The warning repeats once
 * an hour while the drift persists. */
void lq_clock_drift_check(struct lq_clock_drift *drift);

#endif
