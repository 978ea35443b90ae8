/* Prints the runs of scheduled jobs as text, in local time. */
#ifndef LQ_RUN_TABLES_H
#define LQ_RUN_TABLES_H

#include "lq_locks_parser.h"

#include <stdio.h>

/* Prints a validated list of runs that is not empty, one row per key, and then a summary. Keys are
 * never truncated. The last columns move below their row if the table is wider than `line_width`. */
void lq_run_tables_jobs(FILE *stream, const json_t *runs, size_t line_width);

/* Prints the latest and past runs of one job, and when its next run is due. */
void lq_run_tables_job(FILE *stream, const struct lq_locks_json_run *run);

/* Prints the result of the latest run in one line, and another if the job is overdue. */
void lq_run_tables_result(FILE *stream, const struct lq_locks_json_run *run);

#endif
