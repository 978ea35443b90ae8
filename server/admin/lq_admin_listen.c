/* Accepts admin connections and hands them to libmicrohttpd. Accepting is done here so that it can
 * pause at the connection limit or when descriptors run out. New connections then wait in the
 * listen backlog without keeping the event loop busy.
 *
 * A waiting connection replaces one that has no certificate and no running job (lq_eviction.h). */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_listen_socket.h"

#include <errno.h>
#include <sys/socket.h>

/* Maximum connections accepted per event loop iteration. */
#define ACCEPTS 16

/* How long to stop accepting when there is no free slot or file descriptor. */
#define RETRY_MS 100

/* ---- Eviction. */

uint64_t lq_admin_evictions(const struct lq_admin *admin)
{
    return admin->evictions.count;
}

/* Evicts connections until `n_waiting` slots are about to become free. Sets the time to try again,
 * in case no connection closes before then. */
static void make_room(struct lq_admin *admin, size_t n_waiting)
{
    uint64_t now_ms = lq_clock_ms(), retry_ms = now_ms + RETRY_MS;
    while (admin->n_closing < lq_earlier(n_waiting, ACCEPTS) && admin->evictable.count > 0) {
        struct lq_evictable *victim = lq_eviction_victim(&admin->evictable);
        struct lq_admin_conn *conn = LQ_CONTAINER(victim, struct lq_admin_conn, in_evictable);
        uint64_t due_ms = lq_eviction_due_ms(&admin->evictable, now_ms);
        if (due_ms > now_ms || admin->n_runs < conn->evictable_run) {
            retry_ms = lq_earlier(retry_ms, lq_later(due_ms, now_ms + 1));
            break;
        }
        lq_eviction_log_record(&admin->evictions, conn->address);
        lq_eviction_evict(&admin->evictable, victim, now_ms);
        lq_admin_conn_shut_down(admin, conn);
    }
    admin->accept_again_ms = retry_ms;
}

/* ---- Accepting. */

static bool is_full(const struct lq_admin *admin)
{
    return admin->n_conns >= admin->user.conns_max || admin->n_tunnels >= admin->user.conns_max;
}

static bool can_accept(const struct lq_admin *admin)
{
    return admin->handshaker == NULL
               ? !is_full(admin)
               : lq_handshaker_count(admin->handshaker) < admin->user.security->handshakes_max;
}

/* Stops accepting until a connection closes or the retry is due, and starts evicting. */
static void wait_for_room(struct lq_admin *admin, size_t n_waiting)
{
    admin->is_accepting = false;
    LQ_CHECK(uv_poll_stop(&admin->accepting) == 0);
    if (admin->handshaker == NULL) {
        make_room(admin, n_waiting);
    } else {
        lq_handshaker_make_room(admin->handshaker, n_waiting);
        admin->accept_again_ms = lq_clock_ms() + RETRY_MS;
    }
}

static void add_plain(struct lq_admin *admin, struct lq_stream stream)
{
    uint64_t opened_ms = lq_stream_last_send_ms(&stream, lq_clock_ms());
    struct lq_admin_conn *conn = lq_admin_conn_add(admin, stream.fd);
    if (conn != NULL) {
        conn->opened_ms = opened_ms;
        lq_admin_conn_allow_eviction(admin, conn);
    }
}

static void accept_some(struct lq_admin *admin)
{
    if (!can_accept(admin)) {
        wait_for_room(admin, lq_later(lq_listen_waiting(admin->fd), 1));
        return;
    }
    for (int i = 0; i < ACCEPTS && can_accept(admin); i++) {
        int fd = accept4(admin->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            /* With any other error, the backlog is empty or one connection died in it. */
            if (lq_listen_is_exhausted(errno)) {
                wait_for_room(admin, lq_listen_waiting(admin->fd));
            }
            return;
        }
        if (admin->handshaker != NULL) {
            lq_handshaker_add(admin->handshaker, fd);
        } else {
            add_plain(admin, lq_stream_of(fd));
        }
    }
}

void lq_admin_listen_admit(struct lq_admin *admin)
{
    struct lq_stream stream;
    while (lq_handshaker_ready(admin->handshaker) > 0) {
        if (admin->n_conns >= admin->user.conns_max ||
            (is_full(admin) && !lq_admin_tunnels_evict_detached(admin))) {
            make_room(admin, lq_handshaker_ready(admin->handshaker));
            return;
        }
        lq_admin_listen_resume(admin);
        if (!lq_handshaker_take(admin->handshaker, &stream)) {
            return;
        }
        if (stream.tls != NULL) {
            lq_admin_tunnel_open(admin, stream);
        } else {
            add_plain(admin, stream);
        }
    }
}

static void on_handshakes(void *admin)
{
    lq_admin_listen_resume(admin);
    lq_admin_run(admin);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct lq_admin *admin = LQ_CONTAINER(poll, struct lq_admin, accepting);
    (void)events;
    if (status < 0) { /* libuv stopped polling the socket; retry shortly */
        wait_for_room(admin, 0);
    } else {
        accept_some(admin);
    }
    lq_admin_run(admin);
}

void lq_admin_listen_resume(struct lq_admin *admin)
{
    admin->accept_again_ms = LQ_NEVER;
    if (admin->fd >= 0 && !admin->is_accepting) {
        admin->is_accepting = true;
        LQ_CHECK(uv_poll_start(&admin->accepting, UV_READABLE, on_ready) == 0);
    }
}

bool lq_admin_listen_start(struct lq_admin *admin)
{
    struct lq_security *security = admin->user.security;
    LQ_CHECK(uv_poll_init_socket(admin->loop, &admin->accepting, admin->fd) == 0);
    lq_admin_listen_resume(admin);
    if (security != NULL) {
        admin->handshaker =
            lq_handshaker_start(security, LQ_PORT_ADMIN, &admin->evictions, on_handshakes, admin);
    }
    return security == NULL || admin->handshaker != NULL;
}
