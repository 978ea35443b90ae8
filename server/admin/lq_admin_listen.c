/* Accepts admin connections. At the connection limit, or when descriptors run out, new connections
 * wait in the listen backlog without keeping the event loop busy.
 *
 * A waiting connection replaces one without a job (lq_eviction.h). The victim has no certificate,
 * unless such connections are down to their reserve. Then it belongs to the identity that has the
 * most connections, so that no client can lock out health probes or other clients. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_listen_socket.h"
#include "lq_log.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

/* Maximum connections accepted per event loop iteration. */
#define ACCEPTS 16

/* How long to stop accepting when there is no free slot or file descriptor. */
#define RETRY_MS 100

/* One in this many connection slots is reserved for clients without a certificate. */
#define ANONYMOUS_SHARE 8

#define WARN_MS 10000

/* ---- Eviction. */

uint64_t lq_admin_evictions(const struct lq_admin *admin)
{
    return admin->evictions.count;
}

void lq_admin_set_evictable(struct lq_admin_conn *conn, bool is_evictable)
{
    struct lq_eviction_set *set =
        conn->names == NULL ? &conn->admin->anonymous : &conn->admin->identified;
    const char *source = conn->names == NULL ? conn->address : conn->names;
    if (!is_evictable) {
        lq_eviction_remove(set, &conn->in_evictable);
    } else if (!lq_eviction_is_member(&conn->in_evictable)) {
        char first[LQ_CERTIFICATE_NAMES_SIZE];
        (void)snprintf(first, sizeof first, "%.*s", (int)strcspn(source, " "), source);
        lq_eviction_add(set, &conn->in_evictable, first, conn->opened_ms);
    }
}

static void log_eviction(struct lq_admin *admin, const struct lq_admin_conn *conn, uint64_t now_ms)
{
    if (conn->names == NULL) {
        lq_eviction_log_record(&admin->evictions, conn->address);
    } else if (now_ms >= admin->next_warn_ms) {
        admin->next_warn_ms = now_ms + WARN_MS;
        lq_log(LQ_LOG_WARN,
               "the admin port is full; closed a connection of the client that has the most",
               LQ_TEXT("identity", lq_eviction_address(&conn->in_evictable)),
               LQ_TEXT("address", conn->address));
    }
}

/* Closes one connection. If none may be evicted yet, sets the time to try again and returns false. */
static bool evict(struct lq_admin *admin)
{
    bool is_reserve = admin->anonymous.count <= admin->user.conns_max / ANONYMOUS_SHARE;
    struct lq_eviction_set *set = is_reserve && admin->identified.count > admin->anonymous.count
                                      ? &admin->identified
                                      : &admin->anonymous;
    uint64_t now_ms = lq_clock_ms(), due_ms = lq_eviction_due_ms(set, now_ms);
    size_t n_conns = admin->n_conns;
    struct lq_admin_conn *conn;
    if (due_ms > now_ms) {
        admin->accept_again_ms = lq_earlier(due_ms, now_ms + RETRY_MS);
        return false;
    }
    conn = LQ_CONTAINER(lq_eviction_victim(set), struct lq_admin_conn, in_evictable);
    lq_admin_conn_serve(conn); /* a request that has already arrived still gets its response */
    if (lq_eviction_is_member(&conn->in_evictable)) {
        log_eviction(admin, conn, now_ms);
        lq_eviction_evict(set, &conn->in_evictable, now_ms);
        conn->stream.ops->shutdown(&conn->stream);
        lq_admin_conn_close(conn);
    } else if (admin->n_conns == n_conns) { /* that request has started a job */
        admin->accept_again_ms = now_ms + 1;
    }
    return admin->n_conns < n_conns;
}

/* ---- Accepting. */

static bool is_full(const struct lq_admin *admin)
{
    return admin->n_conns >= admin->user.conns_max;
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
    admin->accept_again_ms = lq_clock_ms() + RETRY_MS;
    LQ_CHECK(uv_poll_stop(&admin->accepting) == 0);
    if (admin->handshaker != NULL) {
        lq_handshaker_make_room(admin->handshaker, n_waiting);
        return;
    }
    n_waiting = lq_earlier(n_waiting, ACCEPTS);
    while (n_waiting > 0 && evict(admin)) {
        n_waiting--;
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
            lq_admin_conn_open(admin, lq_stream_tcp(fd));
        }
    }
}

void lq_admin_listen_admit(struct lq_admin *admin)
{
    struct lq_stream stream;
    for (int i = 0; i < ACCEPTS && lq_handshaker_ready(admin->handshaker) > 0; i++) {
        if (is_full(admin) && !evict(admin)) {
            return;
        }
        lq_admin_listen_resume(admin);
        lq_admin_wake(admin); /* for the connection's timeout, and for those beyond ACCEPTS */
        if (lq_handshaker_take(admin->handshaker, &stream)) {
            lq_admin_conn_open(admin, stream);
        }
    }
}

static void on_handshakes(void *admin)
{
    lq_admin_listen_resume(admin);
    lq_admin_wake(admin);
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
    lq_admin_wake(admin);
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
