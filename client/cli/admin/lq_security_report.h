/* Turns the "security" field of the node statuses into messages for the operator. No I/O. */
#ifndef LQ_SECURITY_REPORT_H
#define LQ_SECURITY_REPORT_H

#include "lq_cluster_health.h"

#define LQ_RENEW_COMMAND "loquet-setup --renew --ssh root"

/* Adds findings about TLS, ACLs and reloads to the problems and notes of `health`. */
void lq_security_report_add(const struct lq_health *health, const struct lq_health_node *nodes,
                            size_t n);

/* Adds a finding if this client's certificate, which has `days` left, has expired or expires soon. */
void lq_security_report_add_client(const struct lq_health *health, json_int_t days);

#endif
