/* Fetches the status of all given nodes concurrently. */
#ifndef LQ_STATUS_POLL_H
#define LQ_STATUS_POLL_H

#include "lq_cluster_health.h"
#include "lq_fetch.h"

struct lq_status_poll {
    size_t n;
    struct lq_health_node nodes[LQ_ENDPOINTS_MAX];
    struct lq_fetch_call calls[LQ_ENDPOINTS_MAX];
    char admins[LQ_ENDPOINTS_MAX][LQ_ENDPOINT_TEXT_MAX];
    struct lq_health health;
    const struct lq_health_node *leader; /* NULL if the leader did not respond */
    struct lq_reply_members members;     /* as `leader` lists them */
    bool is_denied;                      /* at least one node denied access */
    bool has_expired;                    /* an expired certificate failed at least one handshake */
};

/* Queries all nodes and evaluates their health. Free the result with lq_status_poll_done. */
void lq_status_poll_run(struct lq_status_poll *statuses, const struct lq_endpoints *admins);
void lq_status_poll_done(struct lq_status_poll *statuses);

#endif
