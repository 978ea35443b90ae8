/* Reports the "limits" and "largest_users" fields of the node statuses. Each limit is shown for the
 * node on which it is fullest. No network I/O. */
#ifndef LQ_LIMIT_REPORT_H
#define LQ_LIMIT_REPORT_H

#include "lq_cluster_health.h"

#include <stdio.h>

/* Adds a note for each limit that is nearly full. Such a limit is not a problem that changes the
 * exit code: health checks and rolling restarts rely on that code, and the cluster still works. */
void lq_limit_report_add(const struct lq_health *health, const struct lq_health_node *nodes,
                         size_t n);

/* Prints a table of the limits and the largest users, between blank lines and within 80 columns.
 * Prints nothing if no node reports its limits. */
void lq_limit_report_print(FILE *stream, const struct lq_health_node *nodes, size_t n);

#endif
