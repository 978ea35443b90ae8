/* Finds the settings that differ between the members that this node is connected to. */
#ifndef LQ_ADMIN_DRIFT_H
#define LQ_ADMIN_DRIFT_H

#include "lq_admin_impl.h"
#include "lq_prometheus_text.h"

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

#endif
