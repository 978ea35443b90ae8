/* Finds nodes that need a membership change: moved nodes, and nodes that lost their disk. No I/O. */
#ifndef LQ_MEMBER_REPORT_H
#define LQ_MEMBER_REPORT_H

#include "lq_cluster_health.h"

/* Returns the node's `peer` option, or "" if its release does not report it. */
const char *lq_member_report_peer(const struct lq_health_node *node);

/* If `node` has an empty data directory, returns the member whose place it has taken: the one with
 * its address, or else the one with its ID. Otherwise returns NULL. */
const struct lq_reply_member *lq_member_report_place_of(const struct lq_health_node *node,
                                                        const struct lq_reply_members *members);

/* Returns the member with the ID `node`, or NULL. */
const struct lq_reply_member *lq_member_report_find(const struct lq_reply_members *members,
                                                    uint32_t node);

/* Adds a problem for each moved node and a note for each lost disk, with the command to run. */
void lq_member_report_add(struct lq_health *health, const struct lq_health_node *nodes, size_t n);

#endif
