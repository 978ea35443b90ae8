/* Environment variables that only the planted build of loquetd reads. LQ_PLANT enables a mutant.
 * LQ_CLOCK_PPM and LQ_CLOCK_OFFSET_MS skew the rate and offset of the hardware clock, and
 * LQ_CLOCK_SLEW_PPM simulates NTP slewing. The hooks in server/loquetd.txt insert the calls. */
#ifndef LQ_TEST_HOOKS_H
#define LQ_TEST_HOOKS_H

#include "lq_lease_clock.h"

#include <stdbool.h>
#include <stdint.h>

/* Applies the variables. Call before any clock is read. Prints an error and returns false if a
 * value is invalid. */
bool lq_test_hooks_start(void);

/* Returns the simulated offset of `clock` from real time. MONOTONIC and BOOTTIME get the same
 * offset, because a difference between them would look like a system suspend. */
int64_t lq_test_hooks_ahead_ns(enum lq_lease_clock_source clock);

#endif
