/* Gathers the evidence that shows which admin ports belong to the configured endpoints. Each endpoint
 * is asked for its cluster's instance ID, and receives a ping with its group's random nonce, over a
 * connection that stays open. An admin port belongs to the endpoints if it reports having seen the
 * nonce (server/admin/openapi.yaml), or has the same instance ID and other members. Only the ID works
 * behind a load balancer, and only the nonce for a single server. */
#ifndef LQ_ADMIN_PORT_MATCH_H
#define LQ_ADMIN_PORT_MATCH_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"

#include <stdint.h>

#define LQ_ADMIN_PORT_MATCH_BYTES 10 /* size of a ping, of its response and of an Instance frame */

struct lq_admin_port_match {
    struct lq_admin_port_match_group {
        uint64_t nonce;
        bool is_confirmed; /* one of its endpoints has responded */
    } groups[LQ_ENDPOINTS_MAX];
    uint64_t confirmed_nonce;      /* that of the latest response */
    size_t n_confirmed, n_pending; /* connections; a lookup in progress is pending too */
    const char *reason; /* reason for the most recent connection failure; a static string */
    const struct lq_handshake *denial; /* a rejected TLS handshake, or NULL */
    bool has_late_lookup; /* an endpoint was left out, because its lookup took too long */
    /* The remaining fields are private to this module. */
    const struct lq_endpoints *endpoints;
    const size_t *group_of;
    uint64_t lookup_ms;
    bool is_resolving[LQ_ENDPOINTS_MAX];
    uint64_t until_ms; /* when the latest connection has had its time */
    size_t n;
    struct lq_admin_port_match_link {
        int fd;   /* -1 after a failure */
        SSL *ssl; /* NULL without TLS */
        struct lq_handshake handshake;
        short events; /* the poll events to wait for */
        struct lq_admin_port_match_group *group;
        uint8_t pings[3 * LQ_ADMIN_PORT_MATCH_BYTES];
        bool is_sent;
        uint8_t received[2 * LQ_ADMIN_PORT_MATCH_BYTES]; /* the pong, and the frame after it */
        size_t n_received;
    } links[LQ_ADDRESSES_MAX];
};

/* Starts connecting to every address of `endpoints`, and gives each name lookup `lookup_ms`. Endpoint
 * i is in the group `group_of[i]`. Both arrays must outlive `probe`. */
void lq_admin_port_match_init(struct lq_admin_port_match *probe,
                              const struct lq_endpoints *endpoints,
                              const size_t group_of[LQ_ENDPOINTS_MAX], uint64_t lookup_ms);

/* Waits until one more server has responded to the ping, and so has seen the nonce. Returns false
 * if no response can be expected any more, if `until_ms` is reached, or if `interrupt` aborts the
 * wait. `interrupt` may be NULL. */
bool lq_admin_port_match_next(struct lq_admin_port_match *probe, uint64_t until_ms,
                              const struct lq_interrupt *interrupt);

/* Returns whether an endpoint has reported the instance ID `id`, in the format of a node's status.
 * NULL stands for any ID. */
bool lq_admin_port_match_has_instance(struct lq_admin_port_match *probe, const char *id);

/* Closes the connections, after which the servers no longer report the nonce. */
void lq_admin_port_match_done(struct lq_admin_port_match *probe);

#endif
