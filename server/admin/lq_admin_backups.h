/* Records how backups end, and reports it. Only the program that stores a snapshot knows whether
 * that worked, so it sends the result after the download. */
#ifndef LQ_ADMIN_BACKUPS_H
#define LQ_ADMIN_BACKUPS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

/* POST /v1/snapshot/saved and POST /v1/snapshot/failed */
struct lq_admin_response lq_admin_backup_saved(const struct lq_admin_request *request);
struct lq_admin_response lq_admin_backup_failed(const struct lq_admin_request *request);

void lq_admin_set_backups(json_t *status, const struct lq_node_view *view);
void lq_admin_expose_backups(struct lq_prometheus_text *out, const struct lq_node_view *view);

#endif
