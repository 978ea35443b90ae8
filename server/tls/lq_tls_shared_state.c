#include "lq_tls_shared_state.h"

#include "lq_check.h"
#include "lq_clock.h"
#include "lq_list.h"
#include "lq_log.h"
#include "lq_option_parse.h"
#include "lq_thread.h"

#define DAY_S     86400
#define WARN_DAYS 14
#define WARN_MS   3600000

const char *lq_port_name(enum lq_port_kind port)
{
    static const char *const words[LQ_PORTS] = {"client", "peer", "admin"};
    return words[port];
}

int64_t lq_security_days(int64_t ends_s)
{
    int64_t left_s = ends_s - lq_trust_store_now_s();
    return left_s / DAY_S - (left_s % DAY_S < 0);
}

/* ---- Logging and counting refused connections and denied requests. */

void lq_security_refused(struct lq_security *security, enum lq_port_kind port, const char *address,
                         const char *names, const char *why)
{
    const char *msg = lq_log_rate_limit_admit(security->notices, LQ_NOTICE_REFUSED);
    security->n_refused[port]++;
    if (msg != NULL) {
        lq_log(LQ_LOG_WARN, msg, LQ_TEXT("port", lq_port_name(port)), LQ_TEXT("address", address),
               LQ_TEXT("why", why), LQ_TEXT(names[0] == '\0' ? NULL : "claims", names));
    }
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

const char *lq_security_recheck(struct lq_security *security, enum lq_port_kind port,
                                const struct lq_stream *stream)
{
    const struct lq_identity *identity = lq_tls_identity(stream);
    const char *why =
        identity == NULL ? NULL : lq_trust_store_recheck(security->trust, port, identity);
    char address[LQ_STREAM_ADDRESS];
    if (why != NULL) {
        lq_stream_address(stream->fd, address);
        lq_security_refused(security, port, address, identity->names, why);
    } else if (identity != NULL && identity->ends_s < security->first_expiry_s) {
        security->first_expiry_s = identity->ends_s;
    }
    return why;
}

/* ---- Certificate expiry. */

static void warn_of_expiry(const char *which, int64_t ends_s)
{
    int64_t days = lq_security_days(ends_s);
    char date[LQ_CERTIFICATE_DATE_SIZE];
    if (days <= WARN_DAYS) {
        lq_certificate_date(ends_s, date);
        lq_log(days < 0 ? LQ_LOG_ERROR : LQ_LOG_WARN,
               days < 0 ? "a certificate has expired" : "a certificate expires soon",
               LQ_TEXT("which", which), LQ_TEXT("ends", date),
               LQ_TEXT("advice", "replace it, then send SIGHUP"));
    }
}

static void warn(struct lq_security *security)
{
    security->warn_at_ms = lq_clock_ms() + WARN_MS;
    warn_of_expiry("cert", security->trust->ends_s);
    warn_of_expiry("ca", security->trust->ca_ends_s);
    if (security->config->plain) {
        lq_log(LQ_LOG_WARN, "connections without TLS are taken too, and may do all",
               LQ_TEXT("advice",
                       "remove the plain option once all clients and nodes have certificates"));
    }
}

static void recheck_all(struct lq_security *security)
{
    security->first_expiry_s = INT64_MAX;
    security->on_change(security->context);
}

static void on_second(uv_timer_t *timer)
{
    struct lq_security *security = LQ_CONTAINER(timer, struct lq_security, timer);
    if (lq_clock_ms() >= security->warn_at_ms) {
        warn(security);
    }
    if (lq_trust_store_now_s() > security->first_expiry_s) {
        recheck_all(security);
    }
}

/* ---- Loading and reloading. */

static void log_loaded(struct lq_security *security, const char *msg)
{
    const struct lq_trust_store *trust = security->trust;
    char date[LQ_CERTIFICATE_DATE_SIZE];
    lq_certificate_date(trust->ends_s, date);
    lq_log(LQ_LOG_INFO, msg, LQ_TEXT("certificate_ends", date),
           trust->clients.n == 0 ? LQ_TEXT("cas", "none: clients need no certificate")
                                 : LQ_NUMBER("cas", trust->clients.n),
           LQ_NUMBER("revoked", trust->n_revoked),
           trust->rights == NULL ? LQ_TEXT("rules", "none: all requests are allowed")
                                 : LQ_NUMBER("rules", lq_acl_count(trust->rights)));
    warn(security);
}

static void read_files(void *context)
{
    struct lq_security *security = context;
    security->read = lq_trust_store_load(security->config, &security->read_error);
    if (security->read != NULL && security->read->is_revoked_empty &&
        security->trust->n_revoked > 0) {
        (void)lq_config_fail(&security->read_error,
                             "--revoked %s: the file is empty; to lift all revocations, write a "
                             "line that begins with #",
                             security->config->revoked);
        lq_trust_store_drop(security->read);
        security->read = NULL;
    }
}

static void on_read(void *context)
{
    struct lq_security *security = context;
    struct lq_trust_store *before = security->trust;
    security->is_reading = false;
    if (uv_is_closing((uv_handle_t *)&security->timer)) {
        lq_trust_store_drop(security->read);
        return;
    }
    if (security->read == NULL) {
        security->reload_error = security->read_error;
        lq_log(LQ_LOG_ERROR, "nothing was reloaded: certificates and rights stay as they were",
               LQ_TEXT("why", security->reload_error.text));
    } else {
        security->reload_error.text[0] = '\0';
        security->trust = security->read;
        recheck_all(security);
        lq_trust_store_drop(before);
        log_loaded(security, "certificates and rights were reloaded");
    }
    if (security->is_reload_queued) {
        lq_security_reload(security);
    }
}

void lq_security_reload(struct lq_security *security)
{
    security->is_reload_queued = security->is_reading;
    if (!security->is_reading) {
        security->is_reading = true;
        lq_thread_offload(security->timer.loop, read_files, on_read, security);
    }
}

bool lq_security_start(struct lq_security *security, uv_loop_t *loop)
{
    struct lq_config_error error;
    LQ_CHECK(uv_timer_init(loop, &security->timer) == 0);
    security->first_expiry_s = INT64_MAX;
    security->trust = lq_trust_store_load(security->config, &error);
    if (security->trust == NULL) {
        lq_log(LQ_LOG_ERROR, "cannot start", LQ_TEXT("why", error.text));
        return false;
    }
    LQ_CHECK(uv_timer_start(&security->timer, on_second, 1000, 1000) == 0);
    log_loaded(security, "TLS is on");
    return true;
}

void lq_security_close(struct lq_security *security)
{
    uv_close((uv_handle_t *)&security->timer, NULL);
}

void lq_security_done(struct lq_security *security)
{
    lq_trust_store_drop(security->trust);
}
