/* Reports how much of each limit and quota is in use, and by whom. Private to server/admin. */
#ifndef LQ_ADMIN_LIMITS_H
#define LQ_ADMIN_LIMITS_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

/* Adds "limits" and "largest_users" to a status. Identities appear only if the requester may read
 * every key, because they are the first words of the holder names of any key. */
void lq_admin_set_limits(json_t *status, const struct lq_admin_request *request);

/* Writes the metrics about usage per identity. They contain no identities. */
void lq_admin_expose_usage(struct lq_prometheus_text *out, const struct lq_node_view *view);

#endif
