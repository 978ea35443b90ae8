/* Replaces the trust store, on request or when its files change. All file I/O runs on another
 * thread, one job at a time.
 *
 * The files are polled, because inotify misses changes on network file systems and would have to
 * follow every symbolic link in their paths. A change is loaded once two consecutive polls have
 * seen the same metadata. A file that is half copied can still parse, so an automatic reload removes
 * a CA only after SETTLE_POLLS. It changes the ACL or the bearer tokens, or lifts a revocation, only
 * if lq_tls_file_is_complete. */
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_revocation_record.h"
#include "lq_thread.h"
#include "lq_tls_shared_state.h"

#include <string.h>

/* After this many polls without a change, the files are taken to be complete. Only then is a CA
 * removed or an error reported, because a certificate and its key may arrive seconds apart. */
#define SETTLE_POLLS 10

struct job {
    struct lq_security *security;
    struct lq_config config;
    const struct lq_trust_store *current;
    struct lq_tls_watch watch;
    bool is_explicit, has_loaded;
    struct lq_trust_store *loaded; /* NULL if the files are invalid, or bring nothing new */
    struct lq_trust_update update;
    int record_error;
};

/* ---- On the reload thread. */

static void discard(struct job *job)
{
    lq_trust_store_drop(job->loaded);
    job->loaded = NULL;
}

static void load_all(struct job *job)
{
    job->loaded = lq_trust_store_load(&job->config, &job->update.error);
    if (job->loaded != NULL &&
        !lq_revocation_record_check(&job->config, job->loaded, job->current->n_revocations,
                                    &job->update.error)) {
        discard(job);
    }
}

static void load_changes(struct job *job)
{
    struct lq_tls_watch *watch = &job->watch;
    struct lq_cert_id stamp = lq_tls_files_stamp(&job->config);
    if (lq_cert_id_compare(&stamp, &watch->stamp) != 0) {
        *watch = (struct lq_tls_watch){.stamp = stamp};
        return;
    }
    watch->n_polls++;
    /* A failed load is retried, because its cause may pass: a certificate that is not valid yet,
     * or an I/O error. */
    bool skips_poll = watch->n_polls > SETTLE_POLLS && watch->n_polls % SETTLE_POLLS != 0;
    if (watch->is_loaded || skips_poll) {
        return;
    }
    job->loaded = lq_trust_store_update(&job->config, job->current, watch->n_polls < SETTLE_POLLS,
                                        &job->update);
    stamp = lq_tls_files_stamp(&job->config);
    job->has_loaded = lq_cert_id_compare(&stamp, &watch->stamp) == 0;
    watch->is_loaded = job->update.error.text[0] == '\0' && !job->update.has_kept_cas;
    bool has_no_change = !job->has_loaded ||
                         (job->loaded != NULL && lq_trust_store_equals(job->loaded, job->current));
    if (has_no_change) {
        discard(job);
    }
}

static void run(void *context)
{
    struct job *job = context;
    if (job->is_explicit) {
        load_all(job);
    } else {
        load_changes(job);
    }
    if (job->loaded != NULL) {
        job->record_error = lq_revocation_record_write(&job->config, job->loaded);
    }
}

/* ---- On the event loop. */

static void finish_explicit(struct lq_security *security, const struct job *job)
{
    security->reload_error = job->update.error;
    security->watch = (struct lq_tls_watch){0};
    if (job->loaded == NULL) {
        lq_log(LQ_LOG_ERROR, "nothing was reloaded: certificates and rights stay as they were",
               LQ_TEXT("why", security->reload_error.text));
    } else {
        security->config = job->config;
        memset(security->is_pending, 0, sizeof security->is_pending);
        lq_security_install(security, job->loaded, "certificates and rights were reloaded");
    }
    security->on_reloaded(security->context, job->loaded != NULL);
}

static void finish_automatic(struct lq_security *security, const struct job *job)
{
    const char *why = job->update.error.text;
    security->watch = job->watch;
    if (!job->has_loaded) {
        return;
    }
    if (job->loaded != NULL) {
        lq_security_install(security, job->loaded, "loaded changed TLS files");
    }
    for (enum lq_tls_file_kind kind = LQ_FILE_CERT; kind < LQ_TLS_FILES; kind++) {
        if (job->update.is_pending[kind] && !security->is_pending[kind]) {
            lq_log(LQ_LOG_WARN, "a changed file needs an explicit reload",
                   LQ_TEXT("option", lq_tls_file_option(kind)),
                   LQ_TEXT("advice", "run systemctl reload loquetd, or send SIGUSR1"));
        }
        security->is_pending[kind] = job->update.is_pending[kind];
    }
    if (why[0] == '\0' && !job->update.has_kept_cas) {
        security->reload_error.text[0] = '\0';
    } else if (why[0] != '\0' && job->watch.n_polls >= SETTLE_POLLS &&
               strcmp(why, security->reload_error.text) != 0) {
        security->reload_error = job->update.error;
        lq_log(LQ_LOG_ERROR, "cannot use a changed TLS file", LQ_TEXT("why", why));
    }
}

static void start_job(struct lq_security *security);

static void on_done(void *context)
{
    struct job *job = context;
    struct lq_security *security = job->security;
    bool is_closing = uv_is_closing((uv_handle_t *)&security->timer);
    lq_security_log_record_error(security, job->record_error);
    if (is_closing) {
        discard(job);
    } else if (job->is_explicit) {
        finish_explicit(security, job);
    } else {
        finish_automatic(security, job);
    }
    lq_free(job);
    security->is_reading = false;
    if (security->requested != NULL && !is_closing) {
        start_job(security);
    }
}

static void start_job(struct lq_security *security)
{
    struct job *job = lq_calloc(1, sizeof *job);
    job->security = security;
    job->is_explicit = security->requested != NULL;
    job->config = job->is_explicit ? *security->requested : security->config;
    job->current = security->trust;
    job->watch = security->watch;
    security->requested = NULL;
    security->is_reading = true;
    lq_thread_offload(security->timer.loop, run, on_done, job);
}

void lq_security_poll_files(struct lq_security *security)
{
    if (!security->is_reading) {
        start_job(security);
    }
}

void lq_security_reload(struct lq_security *security, const struct lq_config *config)
{
    security->requested = config;
    lq_security_poll_files(security);
}
