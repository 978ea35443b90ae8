/* The client's view of a cluster: the endpoints, the TLS configuration and the core (the protocol
 * state machine). This is the part of an I/O driver that does not involve sockets. */
#ifndef LQ_SERVER_SET_H
#define LQ_SERVER_SET_H

#include "lq_client_tls.h"
#include "lq_core.h"
#include "lq_endpoints.h"

struct lq_server_set {
    struct lq_core *core;      /* NULL until endpoints are set */
    struct lq_client_tls *tls; /* NULL for plaintext connections */
    struct lq_endpoints endpoints;
};

/* Initializes the struct without endpoints or a core. */
void lq_server_set_init(struct lq_server_set *cluster);

/* Frees the core and the TLS configuration. The core's connections must be closed. */
void lq_server_set_done(struct lq_server_set *cluster);

/* Sets the resolved endpoints, and either creates the core or updates its addresses. Does nothing
 * if the addresses are unchanged. An old address with a handshake in progress stays until the next
 * lookup, because a name that returns other servers each time would abort every slow handshake. */
void lq_server_set_endpoints(struct lq_server_set *cluster, const struct lq_endpoints *endpoints);

/* Sets the TLS configuration for all connections, or NULL for plaintext, and takes ownership of it.
 * Call this at most once, before the first request. */
void lq_server_set_use_tls(struct lq_server_set *cluster, struct lq_client_tls *tls);

/* Sets the name that the client sends to servers. NULL selects "HOST/PID PROGRAM", and "" sends no
 * name. The endpoints must already be set. */
void lq_server_set_use_name(struct lq_server_set *cluster, const char *name);

/* Returns whether a request failed because no server responded at all. */
bool lq_server_set_is_unreached(const struct lq_operation_outcome *outcome);

/* Fills in `ret_why` with the outcome's error message, which is "" on success, and with the
 * endpoint involved. */
void lq_server_set_explain(const struct lq_server_set *cluster,
                           const struct lq_operation_outcome *outcome, struct loquet_why *ret_why);

/* Writes the message for a client that has never connected, with each endpoint's cause. */
void lq_server_set_explain_unreached(const struct lq_server_set *cluster, char *ret_text,
                                     size_t cap);

#endif
