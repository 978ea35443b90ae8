/* Reports the HTTP lock API in the status and the metrics, if it is enabled. */
#ifndef LQ_ADMIN_HTTP_API_STATS_H
#define LQ_ADMIN_HTTP_API_STATS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

void lq_admin_set_http_api(json_t *status, const struct lq_node_view *view);
void lq_admin_expose_http_api(struct lq_prometheus_text *out, const struct lq_node_view *view);

#endif
