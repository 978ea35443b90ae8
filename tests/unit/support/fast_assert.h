/* A cheap assertion for loops with millions of iterations. The Check framework's assertions report
 * every success to the parent process; this macro reports only failures. */
#ifndef LQ_FAST_ASSERT_H
#define LQ_FAST_ASSERT_H

#include <check.h>

#define LQ_FAST_ASSERT(condition)                                                                  \
    (__builtin_expect(!(condition), 0) ? ck_abort_msg("assertion failed: %s", #condition) : (void)0)

#endif
