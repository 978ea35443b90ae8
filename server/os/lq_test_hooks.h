/* Environment variables that only test builds (LOQUET_PLANTED) read. LQ_PLANT enables a mutant,
 * that is, a deliberate bug. LQ_CLOCK_PPM and LQ_CLOCK_OFFSET_MS skew the rate and offset of the
 * hardware clock, and LQ_CLOCK_SLEW_PPM simulates NTP slewing. Other builds contain none of this
 * code. */
#ifndef LQ_TEST_HOOKS_H
#define LQ_TEST_HOOKS_H

#include <stdbool.h>

#ifdef LOQUET_PLANTED
#define LQ_TEST_HOOKS_VERSION_SUFFIX " (test build)" /* shown by --version */

/* Applies the variables. Call before any clock is read. Prints an error and returns false if a
 * value is invalid. */
bool lq_test_hooks_start(void);
#else
#define LQ_TEST_HOOKS_VERSION_SUFFIX ""

static inline bool lq_test_hooks_start(void)
{
    return true;
}
#endif

#endif
