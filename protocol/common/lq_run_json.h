/* The JSON fields of a run, which the admin API and the command line share. */
#ifndef LQ_RUN_JSON_H
#define LQ_RUN_JSON_H

#include "lq_json.h"
#include "lq_run_step.h"

/* Sets launched_ms, attempts and success_ms, and also exit and duration_ms if the run has a result. */
void lq_run_json_set(json_t *object, const struct lq_run_summary *run);

#endif
