/* Starts and stops a TLS handshake thread, and passes connections to and from it. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_handshaker_impl.h"
#include "lq_limits.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_thread.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Maximum number of evictions per call of lq_handshaker_make_room. */
#define EVICTIONS_MAX 128

static void free_conn(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    if (conn->stream.fd >= 0) {
        conn->stream.ops->close(&conn->stream);
    }
    lq_trust_store_drop(conn->trust);
    lq_revoked_subjects_drop(conn->revoked);
    lq_buffer_done(&conn->alert);
    lq_free(conn);
    handshaker->n_owned--;
}

static struct lq_pending_conn *pop_conn(struct lq_list *list)
{
    struct lq_list *member = lq_list_take(list);
    return member == NULL ? NULL : LQ_CONTAINER(member, struct lq_pending_conn, in_list);
}

void lq_handshaker_add(struct lq_handshaker *handshaker, int fd)
{
    struct lq_pending_conn *conn = lq_calloc(1, sizeof *conn);
    conn->stream = lq_stream_of(fd);
    conn->trust = lq_trust_store_hold(handshaker->security->trust);
    conn->revoked = lq_revoked_subjects_hold(handshaker->security->revoked);
    conn->epoll_fd = -1;
    lq_buffer_init(&conn->alert);
    handshaker->n_owned++;
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    lq_list_append(&handshaker->added, &conn->in_list);
    handshaker->shared_target = SIZE_MAX;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    LQ_CHECK(eventfd_write(handshaker->wakeup_fd, 1) == 0);
}

void lq_handshaker_make_room(struct lq_handshaker *handshaker, size_t n)
{
    size_t n_pending = handshaker->n_owned - handshaker->n_ready;
    n = lq_earlier(n, EVICTIONS_MAX);
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    handshaker->shared_target = n_pending > n ? n_pending - n : 0;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    LQ_CHECK(eventfd_write(handshaker->wakeup_fd, 1) == 0);
}

static void log_overload(enum lq_port_kind port, const struct lq_overload_report *report)
{
    const char *advice =
        report->n_active >= LQ_SHARED_HANDSHAKES_MAX
            ? "clients are slow to finish their handshakes: look for a stalled client or a flood"
            : "reuse connections, spread clients over time and nodes, use a P-256 key, or block a "
              "flood";
    lq_log(LQ_LOG_WARN, "overloaded with TLS handshakes; new connections wait or fail",
           LQ_TEXT("port", lq_port_name(port)), LQ_NUMBER("queued", report->n_queued),
           LQ_NUMBER("abandoned_total", report->n_abandoned),
           LQ_TEXT("largest_address", report->largest_address), LQ_TEXT("advice", advice));
}

/* A silent client may be a TLS client that was paused. The client port would send it a plaintext
 * error, from which it would conclude that the server has no TLS. After a close, it dials again. */
static bool must_close(const struct lq_handshaker *handshaker, const struct lq_pending_conn *conn)
{
    return conn->is_silent && handshaker->port == LQ_PORT_CLIENT &&
           !lq_security_allows_plain(handshaker->security);
}

static void on_returned(uv_async_t *async)
{
    struct lq_handshaker *handshaker = LQ_CONTAINER(async, struct lq_handshaker, async);
    struct lq_list returned;
    struct lq_overload_report overload;
    struct lq_pending_conn *conn;
    lq_list_init(&returned);
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    lq_list_splice(&returned, &handshaker->returned);
    overload = handshaker->overload;
    handshaker->overload.n_queued = 0;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    if (overload.n_queued > 0) {
        log_overload(handshaker->port, &overload);
    }
    while ((conn = pop_conn(&returned)) != NULL) {
        if (conn->fault.why[0] != '\0') {
            lq_security_refused(handshaker->security, handshaker->port, conn->address,
                                conn->fault.names, conn->fault.why);
        }
        if (conn->is_evicted) {
            lq_eviction_log_record(handshaker->evictions, conn->address);
        }
        if (conn->stream.fd >= 0 && !must_close(handshaker, conn)) {
            bool is_anonymous = lq_tls_identity(&conn->stream) == NULL;
            lq_list_append(is_anonymous ? &handshaker->anonymous : &handshaker->authenticated,
                           &conn->in_list);
            handshaker->n_ready++;
        } else {
            free_conn(handshaker, conn);
        }
    }
    handshaker->on_progress(handshaker->context);
}

/* The certificate is rechecked here, because the trust store may have been reloaded during the
 * handshake. */
bool lq_handshaker_take(struct lq_handshaker *handshaker, struct lq_stream *ret_stream)
{
    bool is_taken = false;
    while (!is_taken && handshaker->n_ready > 0) {
        struct lq_pending_conn *conn = NULL;
        for (int i = 0; i < 2 && conn == NULL; i++) {
            handshaker->took_authenticated = !handshaker->took_authenticated;
            conn = pop_conn(handshaker->took_authenticated ? &handshaker->authenticated
                                                           : &handshaker->anonymous);
        }
        LQ_CHECK(conn != NULL);
        handshaker->n_ready--;
        is_taken =
            lq_security_recheck(handshaker->security, handshaker->port, &conn->stream) == NULL;
        if (is_taken) {
            *ret_stream = conn->stream;
            conn->stream.fd = -1;
        }
        free_conn(handshaker, conn);
    }
    return is_taken;
}

size_t lq_handshaker_count(const struct lq_handshaker *handshaker)
{
    return handshaker == NULL ? 0 : handshaker->n_owned;
}

size_t lq_handshaker_ready(const struct lq_handshaker *handshaker)
{
    return handshaker == NULL ? 0 : handshaker->n_ready;
}

/* ---- Starting and stopping. */

static void on_closed(uv_handle_t *handle)
{
    struct lq_handshaker *handshaker = LQ_CONTAINER(handle, struct lq_handshaker, async);
    (void)close(handshaker->wakeup_fd);
    (void)close(handshaker->new_epoll);
    (void)close(handshaker->active_epoll);
    lq_handshake_scheduler_done(&handshaker->scheduler);
    (void)pthread_mutex_destroy(&handshaker->mutex);
    lq_free(handshaker);
}

/* Returns 0 or an errno. */
static int start_thread(struct lq_handshaker *handshaker)
{
    handshaker->wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    handshaker->new_epoll = epoll_create1(EPOLL_CLOEXEC);
    handshaker->active_epoll = epoll_create1(EPOLL_CLOEXEC);
    if (handshaker->wakeup_fd < 0 || handshaker->new_epoll < 0 || handshaker->active_epoll < 0) {
        return errno;
    }
    return lq_thread_start(&handshaker->thread, lq_handshaker_run, handshaker);
}

struct lq_handshaker *lq_handshaker_start(struct lq_security *security, enum lq_port_kind port,
                                          struct lq_eviction_log *evictions,
                                          void (*on_progress)(void *context), void *context)
{
    struct lq_handshaker *handshaker = lq_malloc(sizeof *handshaker);
    int error;
    *handshaker = (struct lq_handshaker){.port = port,
                                         .shared_target = SIZE_MAX,
                                         .evictions = evictions,
                                         .security = security,
                                         .on_progress = on_progress,
                                         .context = context};
    lq_list_init(&handshaker->added);
    lq_list_init(&handshaker->returned);
    lq_list_init(&handshaker->authenticated);
    lq_list_init(&handshaker->anonymous);
    lq_handshake_scheduler_init(&handshaker->scheduler, lq_clock_wall_us());
    for (int i = 0; i < LQ_PENDING_STATES; i++) {
        lq_list_init(&handshaker->pending[i]);
    }
    LQ_CHECK(pthread_mutex_init(&handshaker->mutex, NULL) == 0);
    LQ_CHECK(uv_async_init(security->timer.loop, &handshaker->async, on_returned) == 0);
    error = start_thread(handshaker);
    if (error != 0) {
        lq_log(LQ_LOG_ERROR, "cannot start a thread for handshakes",
               LQ_TEXT("reason", lq_thread_error_text(error)));
        uv_close((uv_handle_t *)&handshaker->async, on_closed);
        return NULL;
    }
    return handshaker;
}

void lq_handshaker_stop(struct lq_handshaker *handshaker)
{
    struct lq_pending_conn *conn;
    if (handshaker == NULL) {
        return;
    }
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    handshaker->is_stopping = true;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    LQ_CHECK(eventfd_write(handshaker->wakeup_fd, 1) == 0);
    LQ_CHECK(pthread_join(handshaker->thread, NULL) == 0);
    lq_list_splice(&handshaker->returned, &handshaker->added);
    lq_list_splice(&handshaker->returned, &handshaker->authenticated);
    lq_list_splice(&handshaker->returned, &handshaker->anonymous);
    for (int i = 0; i < LQ_PENDING_STATES; i++) {
        lq_list_splice(&handshaker->returned, &handshaker->pending[i]);
    }
    while ((conn = pop_conn(&handshaker->returned)) != NULL) {
        free_conn(handshaker, conn);
    }
    uv_close((uv_handle_t *)&handshaker->async, on_closed);
}
