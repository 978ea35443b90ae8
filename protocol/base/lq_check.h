/* Assertions for internal invariants. They stay enabled in release builds: a lock server that
 * continues after a broken invariant may give wrong responses, whereas a server that aborts is only
 * unavailable. Never assert on external input; handle it as an error. */
#ifndef LQ_CHECK_H
#define LQ_CHECK_H

/* Aborts if `condition` is false, after printing its source location and text to standard error.
 * Evaluates `condition` exactly once. */
#define LQ_CHECK(condition)                                                                        \
    (__builtin_expect(!(condition), 0) ? lq_check_failed(__FILE__, __LINE__, #condition) : (void)0)

/* Marks unreachable code. Aborts with the message `text`. */
#define LQ_BUG(text) lq_check_failed(__FILE__, __LINE__, text)

/* Prints "file:line: check failed: text" and aborts. Only LQ_CHECK and LQ_BUG call this function.
 */
__attribute__((noreturn, cold)) void lq_check_failed(const char *file, int line, const char *text);

#endif
