/* The security of a server, shared by its three ports: the trust that counts now, reading it again,
 * and what is logged and counted of refusals. The loop's alone. A server without a certificate has
 * none. */
#ifndef LQ_SECURITY_H
#define LQ_SECURITY_H

#include "lq_client_log.h"
#include "lq_tls.h"

#include <uv.h>

struct lq_security {
    /* Set by its owner before lq_security_start. */
    const struct lq_config *config;
    struct lq_client_log *notices;
    size_t handshakes_max; /* connections in a handshake, on the peer port and on the admin port */
    /* Another trust counts, or a certificate in use has expired: all connections are to be looked at
     * with lq_security_objection. */
    void (*on_change)(void *context);
    void *context;

    /* For all to read. */
    struct lq_trust_store *trust;
    uint64_t n_refused[LQ_PORTS], n_denied[LQ_RIGHTS];
    struct lq_config_error reload_error; /* of the latest reload; empty: it went well */

    uv_timer_t timer;
    int64_t first_end_s; /* of the certificates of open connections, or earlier */
    uint64_t warn_at_ms;
    bool is_reading, reads_again;
    struct lq_trust_store *read; /* these two are another thread's while it reads */
    struct lq_config_error read_error;
};

/* Reads the files. False: they can't be used, which was logged. Either way it has to be closed, and is
 * done with when the loop has ended. */
bool lq_security_start(struct lq_security *security, uv_loop_t *loop);
void lq_security_close(struct lq_security *security);
void lq_security_done(struct lq_security *security);

/* Reads them again, beside the loop. If one can't be used, all stays as it is. */
void lq_security_reload(struct lq_security *security);

/* Whether connections without TLS are taken. NULL is fine. */
static inline bool lq_security_takes_plain(const struct lq_security *security)
{
    return security == NULL || security->config->plain;
}

/* NULL if the certificate of a stream is still accepted, or it has none: then its end is watched for.
 * Else the reason, which was logged. */
const char *lq_security_objection(struct lq_security *security, enum lq_port_kind port,
                                  const struct lq_stream *stream);

/* Log and count a connection that was refused, and a request that lacked a right. */
void lq_security_refused(struct lq_security *security, enum lq_port_kind port, const char *address,
                         const char *names, const char *why);
void lq_security_denied(struct lq_security *security, const char *address, const char *names,
                        const struct lq_need *need);

/* The same for a stream that ends, if TLS has failed on it. */
void lq_security_broken(struct lq_security *security, enum lq_port_kind port,
                        const struct lq_stream *stream);

/* Whole days until then, rounded down. */
int64_t lq_security_days(int64_t ends_s);

const char *lq_port_name(enum lq_port_kind port);

#endif
