/* Writes the results of a C test program as JUnit XML, to a new file in the directory LQ_REPORTS.
 * If that variable is not set, these functions do nothing. They exit on an I/O error. */
#ifndef LQ_JUNIT_H
#define LQ_JUNIT_H

/* Creates an empty report. The test runner counts one that is never finished as a failure. */
void lq_junit_start(void);

/* Adds one test case. `failure` is its message, or NULL if it passed. */
void lq_junit_add(const char *name, const char *failure);

void lq_junit_finish(void);

#endif
