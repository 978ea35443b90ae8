/* Divides local time into the periods of --once-per. */
#ifndef LQ_PERIOD_H
#define LQ_PERIOD_H

#include "lq_run_step.h"

/* Returns a step whose launch is `launched_ms`, in Unix time, and whose window is the period around it.
 * `period_s` must divide a day. The time zone is that of the process. */
struct lq_run_step lq_period_step(uint32_t period_s, uint64_t launched_ms);

/* Returns true if the C library understands `zone`, the value of TZ or NULL. Otherwise it would silently
 * use UTC, as it does for "Europe/Paris" in a container without tzdata. */
bool lq_period_is_known_zone(const char *zone);

#endif
