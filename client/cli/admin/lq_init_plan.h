/* Whether `loquet cluster init` may create a cluster, judged by the statuses of the nodes. Pure. */
#ifndef LQ_INIT_PLAN_H
#define LQ_INIT_PLAN_H

#include "lq_health.h"

enum lq_init_verdict {
    LQ_INIT_GO,
    LQ_INIT_WAIT,   /* a first member does not answer, or is still listening for its peers */
    LQ_INIT_REFUSE, /* waiting would not help */
};

struct lq_init_plan {
    enum lq_init_verdict verdict;
    char why[600]; /* for WAIT and REFUSE */
    /* For GO. */
    char cluster_id[17];    /* of an interrupted init that is to be completed; "": draw one */
    uint64_t quarantine_ms; /* the longest that was asked for or is configured */
    size_t n_members;
    size_t members[LQ_REPLY_MEMBERS_MAX]; /* places in `nodes`, by ascending node id */
};

void lq_init_plan(const struct lq_health_node *nodes, size_t n, uint64_t quarantine_ms,
                  struct lq_init_plan *ret_plan);

/* Whether the node works in the new cluster: it is ready, or only the quarantine keeps it from that. */
bool lq_init_is_running(const struct lq_health_node *node, const char *cluster_id);

#endif
