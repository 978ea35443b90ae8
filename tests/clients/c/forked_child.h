/* What the tests need in a child process that they fork. */
#ifndef FORKED_CHILD_H
#define FORKED_CHILD_H

#include <stdio.h>
#include <unistd.h>

/* A child that runs for longer than this is killed, which fails the test. */
#define CHILD_S 20

/* An assertion for child processes. The framework's assertions would be reported as
 * the parent's. */
#define MUST(condition)                                                                            \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            (void)fprintf(stderr, "in the child, line %d: assertion failed: %s\n", __LINE__,       \
                          #condition);                                                             \
            _exit(1);                                                                              \
        }                                                                                          \
    } while (0)

#endif
