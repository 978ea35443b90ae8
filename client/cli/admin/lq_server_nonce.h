/* Marks the servers at the endpoints, so that their admin interfaces can be told from those of other
 * servers: each gets a ping with one random nonce, over a connection that stays open
 * (docs/locks-api.md, "Is it the same server?"). */
#ifndef LQ_SERVER_NONCE_H
#define LQ_SERVER_NONCE_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"

#include <stdint.h>

#define LQ_SERVER_NONCE_BYTES 10 /* of a ping, and of its answer, which is the same */

struct lq_server_nonce {
    uint64_t nonce;
    size_t n_confirmed, n_pending;
    const char *reason;                /* why the latest of the others is not marked; static */
    const struct lq_handshake *denial; /* of a server with which TLS was refused; or NULL */
    /* Private. */
    uint8_t ping[LQ_SERVER_NONCE_BYTES];
    size_t n;
    struct lq_server_nonce_link {
        int fd;   /* -1: it has failed */
        SSL *ssl; /* NULL: plain */
        struct lq_handshake handshake;
        short events; /* that it waits for */
        bool is_sent;
        size_t n_echoed;
    } links[LQ_ADDRESSES_MAX];
};

/* Begins to connect to all addresses of `endpoints`, which were looked up. */
void lq_server_nonce_init(struct lq_server_nonce *probe, const struct lq_endpoints *endpoints);

/* Waits until one more server is marked. False when none is pending any more, when `until_ms` has
 * come, or when `heed` (may be NULL) says so. */
bool lq_server_nonce_next(struct lq_server_nonce *probe, uint64_t until_ms,
                          const struct lq_interrupt *interrupt);

/* Closes the connections, which ends the marks. */
void lq_server_nonce_done(struct lq_server_nonce *probe);

#endif
