/* The records of runs in the admin API. Private to server/admin. */
#ifndef LQ_ADMIN_RUNS_H
#define LQ_ADMIN_RUNS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

/* Sets "run" to the latest run of the job's key, or to null. */
void lq_admin_set_run(json_t *object, const struct lq_admin_job *job,
                      const struct lq_node_view *view);

/* GET /v1/runs */
struct lq_admin_response lq_admin_runs(const struct lq_admin_request *request);

/* Writes the metrics of the records, and omits the keys that the caller may not see. */
void lq_admin_expose_runs(struct lq_prometheus_text *out, const struct lq_admin_request *request);

#endif
