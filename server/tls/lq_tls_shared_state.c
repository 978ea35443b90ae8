#include "lq_tls_shared_state.h"

#include "lq_check.h"
#include "lq_clock.h"
#include "lq_list.h"
#include "lq_log.h"
#include "lq_revocation_record.h"
#include "lq_tls_advice.h"

#include <errno.h>
#include <string.h>

#define DAY_S   86400
#define WARN_MS 3600000

const char *lq_port_name(enum lq_port_kind port)
{
    static const char *const words[LQ_PORTS] = {"client", "peer", "admin", "http"};
    return words[port];
}

int64_t lq_security_days(int64_t ends_s)
{
    int64_t left_s = ends_s - lq_trust_store_now_s();
    return left_s / DAY_S - (left_s % DAY_S < 0);
}

/* ---- Logging and counting refused connections and denied requests. */

static void log_refusal(struct lq_security *security, enum lq_port_kind port, const char *address,
                        const char *names, const char *why)
{
    const char *msg = lq_log_rate_limit_admit(security->notices, LQ_NOTICE_REFUSED);
    if (msg != NULL) {
        const char *advice = lq_tls_advice(why);
        lq_log(LQ_LOG_WARN, msg, LQ_TEXT("port", lq_port_name(port)), LQ_TEXT("address", address),
               LQ_TEXT("why", why), LQ_TEXT("advice", advice == NULL ? "" : advice),
               LQ_TEXT(names[0] == '\0' ? NULL : "claims", names));
    }
}

void lq_security_refused(struct lq_security *security, enum lq_port_kind port, const char *address,
                         const char *names, const char *why)
{
    security->n_refused[port]++;
    log_refusal(security, port, address, names, why);
}

void lq_security_denied(struct lq_security *security, const char *address, const char *names,
                        const struct lq_need *need)
{
    const char *msg = lq_log_rate_limit_admit(security->notices, LQ_NOTICE_DENIED);
    const char *what = need->kind == LQ_NEED_KEY      ? "key"
                       : need->kind == LQ_NEED_PREFIX ? "prefix"
                                                      : NULL;
    security->n_denied[need->right]++;
    if (msg != NULL) {
        lq_log(LQ_LOG_WARN, msg, LQ_TEXT("name", names), LQ_TEXT("address", address),
               LQ_TEXT("right", lq_right_name(need->right)),
               lq_log_bytes(what, need->key, need->key_len));
    }
}

void lq_security_broken(struct lq_security *security, enum lq_port_kind port,
                        const struct lq_stream *stream)
{
    const struct lq_tls_fault *fault = lq_tls_fault(stream);
    char address[LQ_STREAM_ADDRESS];
    if (fault != NULL) {
        lq_stream_address(stream->fd, address);
        lq_security_refused(security, port, address, "", fault->why);
    }
}

static void recheck_after(struct lq_security *security, int64_t time_s)
{
    if (time_s >= lq_trust_store_now_s() && time_s < security->recheck_after_s) {
        security->recheck_after_s = time_s;
    }
}

/* If `ret_has_expired` is NULL, an expired certificate is rejected. */
static const char *recheck(struct lq_security *security, enum lq_port_kind port,
                           const struct lq_stream *stream, bool *ret_has_expired)
{
    const struct lq_identity *identity = lq_tls_identity(stream);
    char address[LQ_STREAM_ADDRESS];
    const char *why;
    if (identity == NULL) {
        return NULL;
    }
    why = lq_trust_store_recheck(security->trust, port, identity);
    if (why == NULL) {
        why = lq_revoked_subjects_check(lq_revoked_subjects_set(security->revoked), port, identity);
    }
    if (why == NULL && lq_trust_store_now_s() <= identity->ends_s) {
        if (identity->ends_s < security->recheck_after_s) {
            security->recheck_after_s = identity->ends_s;
        }
        if (port == LQ_PORT_PEER || port == LQ_PORT_ADMIN) {
            recheck_after(security, lq_expiry_record(&security->holders, port, identity));
        } else if (ret_has_expired == NULL) {
            recheck_after(security,
                          lq_client_expiry_on_handshake(&security->clients, port, identity,
                                                        lq_trust_store_now_s()));
        } else {
            recheck_after(security, lq_client_expiry_on_open(&security->clients, port, identity,
                                                             lq_trust_store_now_s()));
        }
        return NULL;
    }
    if (why == NULL && ret_has_expired != NULL) {
        *ret_has_expired = true;
        return NULL;
    }
    /* Connections routinely outlast a certificate that was renewed in time. A client without a
     * successor is counted when it connects again. */
    security->n_refused[port] += why != NULL;
    why = why == NULL ? "the certificate has expired" : why;
    lq_stream_address(stream->fd, address);
    log_refusal(security, port, address, identity->names, why);
    return why;
}

const char *lq_security_recheck(struct lq_security *security, enum lq_port_kind port,
                                const struct lq_stream *stream)
{
    return recheck(security, port, stream, NULL);
}

const char *lq_security_recheck_client(struct lq_security *security, enum lq_port_kind port,
                                       const struct lq_stream *stream, bool *ret_has_expired)
{
    return recheck(security, port, stream, ret_has_expired);
}

/* ---- Certificate expiry. */

static void log_expiry(const char *which, const char *name, int64_t ends_s)
{
    bool has_expired = lq_trust_store_now_s() > ends_s;
    char date[LQ_CERTIFICATE_DATE_SIZE];
    lq_certificate_date(ends_s, date);
    lq_log(has_expired ? LQ_LOG_ERROR : LQ_LOG_WARN,
           has_expired ? "a certificate has expired" : "a certificate expires soon",
           LQ_TEXT("which", which), LQ_TEXT("ends", date), LQ_TEXT("advice", "replace it"),
           LQ_TEXT(name == NULL ? NULL : "name", name));
}

/* Returns whether the warning period or the expiry began between `since_s` and `now_s`. */
static bool is_news(struct lq_expiry expiry, int64_t since_s, int64_t now_s)
{
    return (since_s < expiry.warn_s && expiry.warn_s <= now_s) ||
           (since_s <= expiry.ends_s && expiry.ends_s < now_s);
}

static void warn_of_clients(struct lq_security *security, bool repeats)
{
    int64_t now_s = lq_trust_store_now_s();
    for (size_t i = 0; i < LQ_CLIENT_EXPIRIES; i++) {
        struct lq_client_expiry *record = &security->clients.items[i];
        if (lq_client_expiry_use(record, now_s) != LQ_CLIENT_USE_NONE &&
            (repeats || !record->is_logged)) {
            record->is_logged = true;
            log_expiry(lq_port_name(record->port), record->name, record->expiry.ends_s);
        }
    }
}

/* Logs the warnings that have become due, or all current ones if `repeats` is set. */
static void warn_of_expiry(struct lq_security *security, bool repeats)
{
    int64_t now_s = lq_trust_store_now_s(), since_s = repeats ? INT64_MIN : security->warned_s;
    struct lq_expiry cas = lq_expiry_of_cas(security->trust);
    security->warned_s = now_s;
    if (is_news(security->trust->expiry, since_s, now_s)) {
        log_expiry("cert", NULL, security->trust->expiry.ends_s);
    }
    if (is_news(cas, cas.ends_s == security->warned_ca_ends_s ? since_s : INT64_MIN, now_s)) {
        log_expiry("ca", NULL, cas.ends_s);
    }
    security->warned_ca_ends_s = cas.ends_s;
    for (size_t i = 0; i < LQ_EXPIRY_HOLDERS; i++) {
        struct lq_expiry_holder *holder = &security->holders.items[i];
        if (lq_expiry_is_lapsing(holder) && (repeats || !holder->is_logged)) {
            holder->is_logged = true;
            log_expiry(lq_port_name(holder->port), holder->name, holder->expiry.ends_s);
        }
    }
    warn_of_clients(security, repeats);
}

static void warn(struct lq_security *security)
{
    security->warn_at_ms = lq_clock_ms() + WARN_MS;
    warn_of_expiry(security, true);
    if (security->config.plain) {
        lq_log(LQ_LOG_WARN, "connections without TLS are taken too, and may do all",
               LQ_TEXT("advice",
                       "remove the plain option once all clients and nodes have certificates"));
    }
}

static void recheck_all(struct lq_security *security)
{
    security->recheck_after_s = INT64_MAX;
    lq_client_expiry_forget_open(&security->clients);
    security->on_change(security->context);
}

static void on_second(uv_timer_t *timer)
{
    struct lq_security *security = LQ_CONTAINER(timer, struct lq_security, timer);
    if (lq_clock_ms() >= security->warn_at_ms) {
        warn(security);
    } else {
        warn_of_expiry(security, false);
    }
    if (lq_trust_store_now_s() > security->recheck_after_s) {
        recheck_all(security);
    }
    lq_security_poll_files(security);
}

/* ---- Loading and reloading. */

static void log_loaded(struct lq_security *security, const char *msg)
{
    const struct lq_trust_store *trust = security->trust;
    char date[LQ_CERTIFICATE_DATE_SIZE];
    lq_certificate_date(trust->expiry.ends_s, date);
    lq_log(LQ_LOG_INFO, msg, LQ_TEXT("certificate_ends", date),
           trust->clients.n == 0 ? LQ_TEXT("cas", "none: clients need no certificate")
                                 : LQ_NUMBER("cas", trust->clients.n),
           LQ_NUMBER("revoked", trust->n_revocations),
           trust->rights == NULL ? LQ_TEXT("rules", "none: all requests are allowed")
                                 : LQ_NUMBER("rules", lq_acl_count(trust->rights)));
    warn(security);
}

void lq_security_install(struct lq_security *security, struct lq_trust_store *trust,
                         const char *msg)
{
    struct lq_trust_store *before = security->trust;
    if (!lq_trust_store_revokes_all(trust, before->revoked, before->n_revoked)) {
        lq_log(LQ_LOG_WARN, "a reload lifted revocations",
               LQ_NUMBER("before", before->n_revocations),
               LQ_NUMBER("revoked", trust->n_revocations),
               LQ_TEXT("advice", "check that the revocation file is complete"));
    }
    security->trust = trust;
    recheck_all(security);
    lq_trust_store_drop(before);
    log_loaded(security, msg);
}

void lq_security_set_revocations(struct lq_security *security, const struct lq_revocations *set)
{
    struct lq_revoked_subjects *before = security->revoked;
    security->revoked = lq_revoked_subjects_new(set);
    recheck_all(security);
    lq_revoked_subjects_drop(before);
}

void lq_security_log_record_error(const struct lq_security *security, int error)
{
    if (error != 0) {
        const char *reason = error == EEXIST ? "its file `revocations` is damaged, or loquetd did "
                                               "not write it: move that file elsewhere, and reload"
                                             : strerror(error);
        lq_log(LQ_LOG_WARN, "cannot record the revocations in the data directory",
               LQ_TEXT("data_dir", security->config.data_dir), LQ_TEXT("reason", reason));
    }
}

void lq_security_record_revocations(struct lq_security *security)
{
    lq_security_log_record_error(security,
                                 lq_revocation_record_write(&security->config, security->trust));
}

static void warn_of_missing_revocations(const struct lq_security *security)
{
    if (security->reload_error.text[0] != '\0') {
        lq_log(LQ_LOG_ERROR, "cannot use the revocation file, so earlier revocations stay in force",
               LQ_TEXT("why", security->reload_error.text));
    } else if (security->is_pending[LQ_FILE_REVOKED]) {
        lq_log(LQ_LOG_WARN, "the revocation file lacks earlier revocations, which stay in force",
               LQ_TEXT("file", security->config.revoked),
               LQ_TEXT("advice", "restore the file, or lift them with systemctl reload loquetd"));
    } else if (!lq_revocation_record_is_enforced(&security->config, security->trust)) {
        lq_log(LQ_LOG_WARN, "a restart lifted revocations",
               LQ_NUMBER("before", lq_revocation_record_count(&security->config)),
               LQ_NUMBER("revoked", security->trust->n_revocations),
               LQ_TEXT("advice", "check that --revoked names a complete revocation file"));
    } else if (security->trust->is_revoked_empty) {
        lq_log(
            LQ_LOG_WARN, "the revocation file is empty, so no certificate is revoked",
            LQ_TEXT("file", security->config.revoked),
            LQ_TEXT("advice", "restore the file, or confirm this with a line that begins with #"));
    }
}

/* A restart treats a complete revocation file as an automatic reload does: the file replaces the
 * recorded revocations, which stay in force if it is unusable. All nodes get that file at once, so
 * refusing to start would cost the quorum, possibly weeks later. */
static bool load_at_start(struct lq_security *security, struct lq_config_error *ret_error)
{
    const struct lq_config *config = &security->config;
    struct lq_config without_revoked = *config;
    bool is_complete = lq_tls_file_is_complete(config, LQ_FILE_REVOKED);
    security->trust = lq_trust_store_load(config, ret_error);
    if (security->trust != NULL) {
        if (!lq_revocation_record_check(config, security->trust, lq_revocation_record_count(config),
                                        ret_error)) {
            return false;
        }
        security->is_pending[LQ_FILE_REVOKED] =
            !is_complete && lq_revocation_record_restore(config, security->trust);
        return true;
    }
    if (!is_complete || !lq_revocation_record_exists(config)) {
        return false;
    }
    security->reload_error = *ret_error;
    without_revoked.revoked[0] = '\0';
    security->trust = lq_trust_store_load(&without_revoked, ret_error);
    if (security->trust != NULL) {
        (void)lq_revocation_record_restore(config, security->trust);
    }
    return security->trust != NULL;
}

bool lq_security_start(struct lq_security *security, uv_loop_t *loop)
{
    struct lq_config_error error;
    LQ_CHECK(uv_timer_init(loop, &security->timer) == 0);
    security->recheck_after_s = INT64_MAX;
    if (!load_at_start(security, &error)) {
        lq_log(LQ_LOG_ERROR, "cannot start", LQ_TEXT("why", error.text));
        return false;
    }
    LQ_CHECK(uv_timer_start(&security->timer, on_second, 1000, 1000) == 0);
    log_loaded(security, "TLS is on");
    warn_of_missing_revocations(security);
    return true;
}

void lq_security_close(struct lq_security *security)
{
    uv_close((uv_handle_t *)&security->timer, NULL);
}

void lq_security_done(struct lq_security *security)
{
    lq_revoked_subjects_drop(security->revoked);
    lq_trust_store_drop(security->trust);
}
