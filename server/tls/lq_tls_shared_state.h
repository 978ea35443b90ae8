/* The TLS state that a server's three ports share: the current trust store, reloading, and the
 * logging and counting of refusals. Used only from the event loop. A server without a certificate
 * has no such state. */
#ifndef LQ_TLS_SHARED_STATE_H
#define LQ_TLS_SHARED_STATE_H

#include "lq_log_rate_limit.h"
#include "lq_tls.h"

#include <uv.h>

struct lq_security {
    /* The owner sets these fields before lq_security_start. */
    const struct lq_config *config;
    struct lq_log_rate_limit *notices;
    /* Maximum number of pending handshakes. It applies separately to the peer port and to the admin
     * port. */
    size_t handshakes_max;
    /* Called when the trust store has changed or a certificate in use has expired. The owner must
     * then check every connection with lq_security_recheck. */
    void (*on_change)(void *context);
    void *context;

    /* Other modules may read these fields. */
    struct lq_trust_store *trust;
    uint64_t n_refused[LQ_PORTS], n_denied[LQ_RIGHTS];
    struct lq_config_error reload_error; /* empty if the latest reload succeeded */

    uv_timer_t timer;
    int64_t first_expiry_s; /* no certificate of an open connection expires before this time */
    uint64_t warn_at_ms;
    bool is_reading, is_reload_queued;
    /* The result of a reload: the new trust store, or the error. Only the reload thread may use
     * these two fields while it runs. */
    struct lq_trust_store *read;
    struct lq_config_error read_error;
};

/* Loads the certificate and ACL files. If they are invalid, logs the error and returns false. Even
 * after a failure, the caller must clean up: call lq_security_close, let the event loop end, and
 * then call lq_security_done. */
bool lq_security_start(struct lq_security *security, uv_loop_t *loop);
void lq_security_close(struct lq_security *security);
void lq_security_done(struct lq_security *security);

/* Reloads the files on another thread. If any file is invalid, nothing changes. */
void lq_security_reload(struct lq_security *security);

/* Returns whether connections without TLS are accepted. `security` may be NULL. */
static inline bool lq_security_allows_plain(const struct lq_security *security)
{
    return security == NULL || security->config->plain;
}

/* Rechecks a stream's certificate against the current trust store. If the certificate is now
 * rejected, logs and returns the reason. Returns NULL if the stream has no certificate or the
 * certificate is still accepted. `on_change` will be called when an accepted certificate expires.
 */
const char *lq_security_recheck(struct lq_security *security, enum lq_port_kind port,
                                const struct lq_stream *stream);

/* These functions log and count a refused connection, and a request that the ACL denied. */
void lq_security_refused(struct lq_security *security, enum lq_port_kind port, const char *address,
                         const char *names, const char *why);
void lq_security_denied(struct lq_security *security, const char *address, const char *names,
                        const struct lq_need *need);

/* If the stream had a TLS error, logs and counts it as a refused connection. Call this when closing
 * a stream. */
void lq_security_broken(struct lq_security *security, enum lq_port_kind port,
                        const struct lq_stream *stream);

/* Returns the number of days until `ends_s`, rounded down. */
int64_t lq_security_days(int64_t ends_s);

const char *lq_port_name(enum lq_port_kind port);

#endif
