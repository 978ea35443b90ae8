/* The "warnings" of the status: conditions under which a server works, but that an experienced
 * operator would want to fix. Each message gives its remedy. This module does no I/O. */
#ifndef LQ_ADMIN_WARNINGS_H
#define LQ_ADMIN_WARNINGS_H

#include "lq_admin.h"

#include <jansson.h>

/* Returns an array of {"code", "message"} objects, which the caller owns. A warning about the whole
 * cluster has the same message on every node, so that `loquet status` can print it once. */
json_t *lq_admin_warnings(const struct lq_node_view *view);

/* Returns the health of a member as this node sees it. */
enum lq_member_health lq_admin_member_health(const struct lq_node_view *view, uint32_t node);

/* Returns whether this node began as a durable server, and has not been given a member address. */
bool lq_admin_lacks_address(const struct lq_node_view *view);

/* Takes the node ID and its `peer` option. */
#define LQ_WARNING_NO_ADDRESS                                                                      \
    "no node can join until this one has a member address: "                                       \
    "run loquet member update %" PRIu32 " %s"

#endif
