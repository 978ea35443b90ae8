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

/* Returns the index of the first record that is not less than `key` followed by `byte`. No record's key
 * has the bytes 0 or 0xff, so 0 finds the one after `key`, and 0xff the one after all with that prefix. */
size_t lq_admin_run_index_after(const struct lq_table *table, const uint8_t *key, size_t len,
                                uint8_t byte);

/* ---- lq_admin_run_metrics.c */

/* Writes the metrics of the records, which must come last, but not the sample of each key. Returns true
 * if there are such samples. They can take megabytes, so lq_admin_continue_scrape makes them in blocks. */
bool lq_admin_expose_runs(struct lq_prometheus_text *out, const struct lq_table *table);

/* Makes the next block of samples for the connection, without the keys that its client may not see. The
 * caller frees `ret_block`, which may be empty. Returns true if more blocks follow. */
bool lq_admin_continue_scrape(struct lq_admin_conn *conn, struct lq_buffer *ret_block);

#endif
