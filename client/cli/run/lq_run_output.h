/* Prints the final report of `loquet run`, as text or JSON, to standard error. */
#ifndef LQ_RUN_OUTPUT_H
#define LQ_RUN_OUTPUT_H

#include "lq_run.h"

/* Prints the report, unless a signal arrives while the output is blocked. Returns the exit code. */
enum lq_exit lq_run_output_report(const struct lq_run *run, const struct lq_run_report *report);

/* Names on standard error the processes that were ended for `cause`, if there are any. Prints nothing
 * with --json, whose object lists them. */
void lq_run_output_signaled(const struct lq_run *run, const struct lq_run_report *report,
                            enum lq_run_cause cause);

#endif
