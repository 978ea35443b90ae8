/* Reports in the status and the metrics what a reload has not applied, and what expires soon. */
#ifndef LQ_ADMIN_RELOAD_STATUS_H
#define LQ_ADMIN_RELOAD_STATUS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

/* Sets "pending_restart" and, if there is one, "config_error". */
void lq_admin_set_pending_restart(json_t *status, const struct lq_node_view *view);

/* Sets "expiring" and "pending_reload" in the "security" object. */
void lq_admin_set_tls_files(json_t *object, const struct lq_security *security);

void lq_admin_expose_reload(struct lq_prometheus_text *out, const struct lq_node_view *view);

/* Sets "expiring_clients" in the "security" object, unless the server has no TLS. */
void lq_admin_set_expiring_clients(json_t *object, const struct lq_admin_request *request);

#endif
