/* The TLS state that a server's ports share: the current trust store, reloading, and the
 * logging and counting of refusals. Used only from the event loop. A server without a certificate
 * has no such state. */
#ifndef LQ_TLS_SHARED_STATE_H
#define LQ_TLS_SHARED_STATE_H

#include "lq_client_expiry.h"
#include "lq_expiry.h"
#include "lq_log_rate_limit.h"
#include "lq_revoked_subjects.h"
#include "lq_tls.h"

#include <uv.h>

/* What the polls of the files have seen (lq_tls_reload.c). */
struct lq_tls_watch {
    struct lq_cert_id stamp;
    uint64_t n_polls; /* since `stamp` changed */
    bool is_loaded;   /* the files with this stamp need no further load */
};

struct lq_security {
    /* The owner sets these fields before lq_security_start. */
    struct lq_config config; /* a reload replaces the TLS options */
    struct lq_log_rate_limit *notices;
    /* Maximum number of pending handshakes. It applies separately to the peer port and to the admin
     * port. */
    size_t handshakes_max;
    /* Called when the trust store or the revocations have changed, or a certificate in use has
     * expired. The owner must then check every connection with lq_security_recheck. */
    void (*on_change)(void *context);
    /* Called when an explicit reload has ended. */
    void (*on_reloaded)(void *context, bool is_applied);
    void *context;

    /* Other modules may read these fields. */
    struct lq_trust_store *trust;
    struct lq_revoked_subjects *revoked; /* NULL until lq_security_set_revocations */
    uint64_t n_refused[LQ_PORTS], n_denied[LQ_RIGHTS];
    struct lq_config_error reload_error; /* empty if the latest reload succeeded */
    bool is_pending[LQ_TLS_FILES];       /* the file has a change that needs an explicit reload */
    struct lq_expiry_holders holders;
    struct lq_client_expiries clients;

    uv_timer_t timer;
    int64_t recheck_after_s; /* no open connection needs a recheck until this time has passed */
    uint64_t warn_at_ms;
    int64_t warned_s;         /* the wall clock time of the latest check for warnings */
    int64_t warned_ca_ends_s; /* the expiry of the CAs at that check */
    struct lq_tls_watch watch;
    bool is_reading;
    const struct lq_config *requested; /* the options of an explicit reload that has yet to start */
};

/* Loads the certificate and ACL files. If they are invalid, logs the error and returns false. Even
 * after a failure, the caller must clean up: call lq_security_close, let the event loop end, and
 * then call lq_security_done. */
bool lq_security_start(struct lq_security *security, uv_loop_t *loop);
void lq_security_close(struct lq_security *security);
void lq_security_done(struct lq_security *security);

/* Records the revocations in the data directory. Call this once the directory is open. */
void lq_security_record_revocations(struct lq_security *security);

/* Enforces a copy of `set`, in addition to the revocation file, and applies it to all connections. */
void lq_security_set_revocations(struct lq_security *security, const struct lq_revocations *set);

/* Reloads all files that `config` names, on another thread. If any file is invalid, nothing changes.
 * `config` must stay valid, and no other reload may be requested, until `on_reloaded` is called. */
void lq_security_reload(struct lq_security *security, const struct lq_config *config);

/* Returns whether connections without TLS are accepted. `security` may be NULL. */
static inline bool lq_security_allows_plain(const struct lq_security *security)
{
    return security == NULL || security->config.plain;
}

/* Rechecks a stream's certificate against the current trust store. If the certificate is now
 * rejected, logs and returns the reason. Returns NULL if the stream has no certificate or the
 * certificate is still accepted. `on_change` will be called when an accepted certificate expires.
 */
const char *lq_security_recheck(struct lq_security *security, enum lq_port_kind port,
                                const struct lq_stream *stream);

/* Like lq_security_recheck for a client connection, but accepts a certificate whose only fault is
 * that it has expired. In that case, sets `*ret_has_expired`. */
const char *lq_security_recheck_client(struct lq_security *security, enum lq_port_kind port,
                                       const struct lq_stream *stream, bool *ret_has_expired);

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

/* ---- For use within server/tls. */

/* Checks on another thread whether the files have changed, and loads them if so. */
void lq_security_poll_files(struct lq_security *security);

/* Takes ownership of `trust`, applies it to all connections, and logs `msg`. */
void lq_security_install(struct lq_security *security, struct lq_trust_store *trust,
                         const char *msg);

/* Logs the result of lq_revocation_record_write, unless it is 0. */
void lq_security_log_record_error(const struct lq_security *security, int error);

#endif
