/* Turns the "security" field of the node statuses into messages for the operator. No I/O. */
#ifndef LQ_SECURITY_REPORT_H
#define LQ_SECURITY_REPORT_H

#include "lq_cluster_health.h"

/* Adds findings about TLS, ACLs and reloads to the problems and notes of `health`. */
void lq_security_report_add(const struct lq_health *health, const struct lq_health_node *nodes,
                            size_t n);

/* Adds a finding if a certificate has expired or expires soon. `what` and `who` name it, as in "the
 * certificate of" and "node 1". */
void lq_security_report_add_expiry(const struct lq_health *health, const char *what,
                                   const char *who, json_int_t days);

#endif
