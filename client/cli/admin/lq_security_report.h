/* What the field "security" of the nodes' statuses means for an operator. Pure. */
#ifndef LQ_SECURITY_REPORT_H
#define LQ_SECURITY_REPORT_H

#include "lq_health.h"

/* Adds to the problems and notes of `health`; nothing if no node has a certificate. */
void lq_security_report_add(const struct lq_health *health, const struct lq_health_node *nodes,
                            size_t n);

/* The same for one certificate, "the certificate of" and "node 1", if it ends soon or has ended. */
void lq_security_report_add_expiry(const struct lq_health *health, const char *what,
                                   const char *who, json_int_t days);

#endif
