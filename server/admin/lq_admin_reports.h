/* The topics that have a part in both the status and the metrics. Private to server/admin. */
#ifndef LQ_ADMIN_REPORTS_H
#define LQ_ADMIN_REPORTS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

/* ---- lq_admin_snapshot.c: the results of backups. */

void lq_admin_set_backups(json_t *status, const struct lq_node_view *view);
void lq_admin_expose_backups(struct lq_prometheus_text *out, const struct lq_node_view *view);

/* ---- lq_admin_limits.c */

/* Adds "limits" and "largest_users" to a status. Identities appear only if the requester may read
 * every key, because they are the first words of the holder names of any key. */
void lq_admin_set_limits(json_t *status, const struct lq_admin_request *request);

/* Writes the metrics about usage per identity. They contain no identities. */
void lq_admin_expose_usage(struct lq_prometheus_text *out, const struct lq_node_view *view);

/* ---- lq_admin_drift.c */

struct lq_drift {
    uint32_t reference;             /* the first member that has the most common value */
    uint32_t nodes[LQ_MEMBERS_MAX]; /* the members with another value */
    size_t n_nodes;
};

/* `setting` is an index of struct lq_shared_settings. */
struct lq_drift lq_admin_drift_of(const struct lq_node_view *view, size_t setting);

/* Returns the `drift` field of the status. */
json_t *lq_admin_drift(const struct lq_node_view *view);

void lq_admin_expose_drift(struct lq_prometheus_text *out, const struct lq_node_view *view);

/* ---- lq_admin_reload_status.c */

/* Sets "pending_restart" and, if there is one, "config_error". */
void lq_admin_set_pending_restart(json_t *status, const struct lq_node_view *view);

/* Sets "expiring" and "pending_reload" in the "security" object. */
void lq_admin_set_tls_files(json_t *object, const struct lq_security *security);

void lq_admin_expose_reload(struct lq_prometheus_text *out, const struct lq_node_view *view);

/* Sets "expiring_clients" in the "security" object, unless the server has no TLS. */
void lq_admin_set_expiring_clients(json_t *object, const struct lq_admin_request *request);

#endif
