/* What the answers of several nodes mean together: who leads, and what is not as it should be.
 * Pure. */
#ifndef LQ_HEALTH_H
#define LQ_HEALTH_H

#include "lq_status_json.h"

#include <jansson.h>

/* What one node said of itself. */
struct lq_health_node {
    const char *admin;  /* where it was asked */
    const json_t *json; /* its status; NULL: none came */
    const char *reason; /* why none came */
    struct lq_reply_status status;
};

struct lq_health {
    size_t n_answered;
    size_t n_standalone; /* of these: servers that are of no cluster */
    uint64_t term;
    uint32_t leader;         /* in the highest term that anybody knows; 0: unknown */
    const char *cluster_id;  /* of all that have one; NULL: they are of several, or none has */
    const char *instance_id; /* the same */
    unsigned level;          /* of that cluster; 0: unknown */
    unsigned highest_level;  /* that a node knows; 0: none knows a higher one than `level` */
    bool has_older_leader;   /* which does not know `highest_level` */
    /* What is wrong: sentences for people that name the node, beginning with the nodes that gave no
     * status. Empty when nothing is wrong. The caller owns it. */
    json_t *problems;
    json_t *notes; /* what else is worth knowing, in the same form */
};

struct lq_health lq_health_of(const struct lq_health_node *nodes, size_t n);

#endif
