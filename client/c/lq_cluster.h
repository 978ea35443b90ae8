/* The servers that a client talks to, and the core that talks to them: what all drivers share
 * besides sockets. */
#ifndef LQ_CLUSTER_H
#define LQ_CLUSTER_H

#include "lq_client_tls.h"
#include "lq_core.h"
#include "lq_endpoints.h"

struct lq_cluster {
    struct lq_core *core;      /* NULL until there are endpoints */
    struct lq_client_tls *tls; /* NULL: connections are plain */
    struct lq_endpoints endpoints;
};

/* Begins without endpoints and without a core. */
void lq_cluster_init(struct lq_cluster *cluster);

/* Frees the core; its channels must be closed. */
void lq_cluster_done(struct lq_cluster *cluster);

/* Takes endpoints that were looked up. Makes the core, or gives it the new addresses. Does nothing
 * when the addresses are the same. */
void lq_cluster_set(struct lq_cluster *cluster, const struct lq_endpoints *endpoints);

/* All connections use `tls`, which the cluster owns from now on; NULL: they are plain. Once, before
 * the first request. */
void lq_cluster_set_tls(struct lq_cluster *cluster, struct lq_client_tls *tls);

/* Sets what servers are told about this client; NULL: "HOST/PID PROGRAM", "": nothing. There must be
 * endpoints. */
void lq_cluster_set_name(struct lq_cluster *cluster, const char *name);

/* Checks a caller's order, and begins it. NULL when an argument is invalid: nothing was begun, and
 * `ret_why` says what is wrong. */
struct lq_operation *lq_cluster_submit(struct lq_cluster *cluster, struct lq_order *params,
                                       uint64_t now_ms, struct loquet_why *ret_why);

/* What became of a request, in words ("" for a success), and the endpoint concerned. */
void lq_cluster_explain(const struct lq_cluster *cluster,
                        const struct lq_operation_outcome *outcome, struct loquet_why *ret_why);

#endif
