/* Decides from the node statuses whether `loquet cluster init` may create a cluster. No I/O. */
#ifndef LQ_INIT_PREFLIGHT_H
#define LQ_INIT_PREFLIGHT_H

#include "lq_cluster_health.h"

enum lq_init_verdict {
    LQ_INIT_GO,
    /* An initial member is unreachable, or is still listening for signs of an existing cluster. */
    LQ_INIT_WAIT,
    LQ_INIT_REFUSE, /* the problem will not go away by waiting */
};

struct lq_init_plan {
    enum lq_init_verdict verdict;
    char why[600]; /* the reason for LQ_INIT_WAIT or LQ_INIT_REFUSE */
    /* The remaining fields are set only if the cluster may be created (LQ_INIT_GO). */
    char cluster_id[17]; /* cluster ID to reuse from an interrupted init, or "" to generate an ID */
    uint64_t quarantine_ms; /* the longest quarantine requested or configured */
    size_t n_members;
    size_t members[LQ_REPLY_MEMBERS_MAX]; /* indexes into `nodes`, by ascending node ID */
};

void lq_init_plan(const struct lq_health_node *nodes, size_t n, uint64_t quarantine_ms,
                  struct lq_init_plan *ret_plan);

/* Returns true if the node has joined the new cluster and is either ready or in quarantine. */
bool lq_init_is_running(const struct lq_health_node *node, const char *cluster_id);

#endif
