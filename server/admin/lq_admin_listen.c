/* Accepts admin connections and hands them to libmicrohttpd. Accepting is done here so that it can
 * pause at the connection limit or when descriptors run out. New connections then wait in the
 * listen backlog without keeping the event loop busy. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_listen_socket.h"

#include <errno.h>
#include <sys/socket.h>

/* Maximum connections accepted per event loop iteration. */
#define ACCEPTS 16

/* How long to stop accepting after the process runs out of file descriptors. */
#define RETRY_MS 100

/* ---- Accepting. */

static void pause_accepting(struct lq_admin *admin)
{
    admin->is_accepting = false;
    LQ_CHECK(uv_poll_stop(&admin->accepting) == 0);
}

static void on_accept_failed(struct lq_admin *admin, int error)
{
    if (lq_listen_is_exhausted(error)) {
        pause_accepting(admin);
        admin->accept_again_ms = lq_clock_ms() + RETRY_MS;
    }
    /* Any other error concerns only one connection, which died in the backlog. */
}

static bool is_full(const struct lq_admin *admin)
{
    return admin->n_conns >= LQ_ADMIN_CONNS_MAX || admin->n_tunnels >= LQ_ADMIN_CONNS_MAX;
}

static void accept_some(struct lq_admin *admin)
{
    for (int i = 0; i < ACCEPTS; i++) {
        int fd;
        if (is_full(admin)) {
            pause_accepting(admin);
            return;
        }
        fd = accept4(admin->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
            return;
        }
        if (fd < 0) {
            on_accept_failed(admin, errno);
            return;
        }
        if (admin->handshaker != NULL) {
            lq_handshaker_add(admin->handshaker, fd);
        } else {
            (void)lq_admin_conn_add(admin, fd);
        }
    }
}

void lq_admin_listen_admit(struct lq_admin *admin)
{
    struct lq_stream stream;
    while (admin->handshaker != NULL && !is_full(admin) &&
           lq_handshaker_take(admin->handshaker, &stream)) {
        if (stream.tls != NULL) {
            lq_admin_tunnel_open(admin, stream);
        } else {
            (void)lq_admin_conn_add(admin, stream.fd);
        }
    }
    if (!is_full(admin) && admin->accept_again_ms == LQ_NEVER) {
        lq_admin_listen_resume(admin);
    }
}

static void on_handshakes(void *admin)
{
    lq_admin_run(admin);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct lq_admin *admin = LQ_CONTAINER(poll, struct lq_admin, accepting);
    (void)events;
    if (status < 0) { /* libuv stopped polling the socket; retry shortly */
        on_accept_failed(admin, ENOBUFS);
    } else {
        accept_some(admin);
    }
    lq_admin_run(admin);
}

void lq_admin_listen_resume(struct lq_admin *admin)
{
    if (admin->fd >= 0 && !admin->is_accepting) {
        admin->is_accepting = true;
        admin->accept_again_ms = LQ_NEVER;
        LQ_CHECK(uv_poll_start(&admin->accepting, UV_READABLE, on_ready) == 0);
    }
}

bool lq_admin_listen_start(struct lq_admin *admin)
{
    struct lq_security *security = admin->user.security;
    LQ_CHECK(uv_poll_init_socket(admin->loop, &admin->accepting, admin->fd) == 0);
    lq_admin_listen_resume(admin);
    if (security != NULL) {
        admin->handshaker = lq_handshaker_start(security, LQ_PORT_ADMIN, security->handshakes_max,
                                                on_handshakes, admin);
    }
    return security == NULL || admin->handshaker != NULL;
}
