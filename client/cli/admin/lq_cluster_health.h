/* Combines the statuses of several nodes into the health of the cluster: its leader and its
 * problems. No I/O. */
#ifndef LQ_CLUSTER_HEALTH_H
#define LQ_CLUSTER_HEALTH_H

#include "lq_json.h"
#include "lq_status_parser.h"

/* The status reported by one node. */
struct lq_health_node {
    const char *admin;  /* the admin address that was queried */
    const json_t *json; /* the raw status, or NULL if the node returned none */
    const char *reason; /* why the node returned no status */
    struct lq_reply_status status;
};

struct lq_health {
    size_t n_answered;
    size_t n_in_memory; /* how many of the responders are in-memory servers */
    uint64_t term;
    uint32_t leader;         /* leader in the highest reported term, or 0 if unknown */
    const char *cluster_id;  /* NULL if the nodes disagree or none has an ID */
    const char *instance_id; /* NULL if the nodes disagree or none has an ID */
    unsigned level;          /* active feature level, or 0 if unknown */
    /* the highest feature level that any node supports, or 0 if that does not exceed the active
     * `level` */
    unsigned highest_level;
    bool has_older_leader; /* the leader does not support `highest_level` */
    /* Names a sole member beside a larger cluster, and says what to do; or NULL. It is a note. */
    const char *second_cluster;
    /* An array of problem descriptions, starting with the nodes that returned no status. It is
     * empty if the cluster is healthy. The caller owns it. */
    json_t *problems;
    json_t *notes; /* an array of informational messages, which the caller owns */
};

struct lq_health lq_health_of(const struct lq_health_node *nodes, size_t n);

/* Returns the first node with this ID that returned a status, or NULL. */
const struct lq_health_node *lq_health_find(const struct lq_health_node *nodes, size_t n,
                                            uint64_t node);

/* Returns whether the node's cluster began with a restore or a recovery. */
bool lq_health_was_restored(const struct lq_health_node *node);

/* Adds a formatted line to the problems or notes. */
__attribute__((format(printf, 2, 3))) void lq_health_add(json_t *lines, const char *format, ...);

/* Adds `line` to the problems or notes, unless it is already there. Takes ownership of it. */
void lq_health_add_once(json_t *lines, json_t *line);

#endif
