/* What builds with LOQUET_PLANTED, which are for tests alone, read from their environment: a fault
 * to be planted (LQ_PLANT), and clocks: the hardware's runs at another rate (LQ_CLOCK_PPM) and is
 * ahead (LQ_CLOCK_OFFSET_MS), the system corrects its own by so much (LQ_CLOCK_SLEW_PPM). In all
 * other builds there is nothing of it. */
#ifndef LQ_TEST_HOOKS_H
#define LQ_TEST_HOOKS_H

#include <stdbool.h>

#ifdef LOQUET_PLANTED
#define LQ_TEST_HOOKS_VERSION_SUFFIX " (test build)" /* behind the version */

/* Before the first look at a clock. False with a message when a value is wrong. */
bool lq_test_hooks_start(void);
#else
#define LQ_TEST_HOOKS_VERSION_SUFFIX ""

static inline bool lq_test_hooks_start(void)
{
    return true;
}
#endif

#endif
