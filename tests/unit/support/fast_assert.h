/* Cheap assertions for loops with millions of iterations. The Check framework's assertions record
 * every success in a temporary file, which can grow to gigabytes; these report only failures. */
#ifndef LQ_FAST_ASSERT_H
#define LQ_FAST_ASSERT_H

#include <check.h>

#define LQ_FAST_ASSERT_MSG(condition, ...)                                                         \
    (__builtin_expect(!(condition), 0) ? ck_abort_msg(__VA_ARGS__) : (void)0)

#define LQ_FAST_ASSERT(condition) LQ_FAST_ASSERT_MSG(condition, "assertion failed: %s", #condition)

#endif
