/* Prints the results of a run as a table or as JSON. */
#ifndef LQ_BENCH_REPORT_H
#define LQ_BENCH_REPORT_H

#include "load.h"

void lq_bench_report_table(const struct lq_bench_load *load);

/* Prints one JSON object on a single line. Returns 0, or -1 if encoding or writing fails. */
int lq_bench_report_json(const struct lq_bench_load *load);

#endif
