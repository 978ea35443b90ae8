/* Identifies the admin ports that belong to the configured endpoints. Each endpoint receives a ping
 * with its group's random nonce, over a connection that stays open. An admin port that reports having
 * seen the nonce belongs to one of those servers. See server/admin/openapi.yaml. */
#ifndef LQ_ADMIN_PORT_MATCH_H
#define LQ_ADMIN_PORT_MATCH_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"

#include <stdint.h>

#define LQ_ADMIN_PORT_MATCH_BYTES 10 /* size of a ping, and of its identical response */

struct lq_admin_port_match {
    struct lq_admin_port_match_group {
        uint64_t nonce;
        bool is_confirmed; /* one of its endpoints has responded */
    } groups[LQ_ENDPOINTS_MAX];
    size_t n_confirmed, n_pending;
    const char *reason; /* reason for the most recent connection failure; a static string */
    const struct lq_handshake *denial; /* a rejected TLS handshake, or NULL */
    /* The remaining fields are private to this module. */
    size_t n;
    struct lq_admin_port_match_link {
        int fd;   /* -1 after a failure */
        SSL *ssl; /* NULL without TLS */
        struct lq_handshake handshake;
        short events; /* the poll events to wait for */
        struct lq_admin_port_match_group *group;
        uint8_t ping[LQ_ADMIN_PORT_MATCH_BYTES];
        bool is_sent;
        size_t n_echoed;
    } links[LQ_ADDRESSES_MAX];
};

/* Starts connecting to every address of `endpoints`, which must already be resolved. Endpoint i
 * is in the group `group_of[i]`. */
void lq_admin_port_match_init(struct lq_admin_port_match *probe,
                              const struct lq_endpoints *endpoints,
                              const size_t group_of[LQ_ENDPOINTS_MAX]);

/* Waits until one more server has responded to the ping, and so has seen the nonce. Returns false
 * if no connection is pending, if `until_ms` is reached, or if `interrupt` aborts the wait.
 * `interrupt` may be NULL. */
bool lq_admin_port_match_next(struct lq_admin_port_match *probe, uint64_t until_ms,
                              const struct lq_interrupt *interrupt);

/* Closes the connections, after which the servers no longer report the nonce. */
void lq_admin_port_match_done(struct lq_admin_port_match *probe);

#endif
