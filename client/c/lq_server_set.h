/* The client's view of a cluster: the endpoints, the TLS configuration and the core (the protocol
 * state machine). This is the part of an I/O driver that does not involve sockets. */
#ifndef LQ_SERVER_SET_H
#define LQ_SERVER_SET_H

#include "lq_client_tls.h"
#include "lq_core.h"
#include "lq_endpoints.h"

struct lq_cluster {
    struct lq_core *core;      /* NULL until endpoints are set */
    struct lq_client_tls *tls; /* NULL for plaintext connections */
    struct lq_endpoints endpoints;
};

/* Initializes the struct without endpoints or a core. */
void lq_cluster_init(struct lq_cluster *cluster);

/* Frees the core and the TLS configuration. The core's channels must be closed. */
void lq_cluster_done(struct lq_cluster *cluster);

/* Sets the resolved endpoints, and either creates the core or updates its addresses. Does nothing
 * if the addresses are unchanged. */
void lq_cluster_set(struct lq_cluster *cluster, const struct lq_endpoints *endpoints);

/* Sets the TLS configuration for all connections, or NULL for plaintext, and takes ownership of it.
 * Call this at most once, before the first request. */
void lq_cluster_set_tls(struct lq_cluster *cluster, struct lq_client_tls *tls);

/* Sets the name that the client sends to servers. NULL selects "HOST/PID PROGRAM", and "" sends no
 * name. The endpoints must already be set. */
void lq_cluster_set_name(struct lq_cluster *cluster, const char *name);

/* Validates and starts a request. If a parameter is invalid, returns NULL and fills
 * in `ret_why`. */
struct lq_operation *lq_cluster_submit(struct lq_cluster *cluster, struct lq_request_params *params,
                                       uint64_t now_ms, struct loquet_why *ret_why);

/* Fills in `ret_why` with the outcome's error message, which is "" on success, and with the
 * endpoint involved. */
void lq_cluster_explain(const struct lq_cluster *cluster,
                        const struct lq_operation_outcome *outcome, struct loquet_why *ret_why);

#endif
