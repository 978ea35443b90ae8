/* Starts, runs and stops the admin API.
 *
 * libmicrohttpd runs without its own threads. It keeps its sockets in an epoll descriptor, which
 * the event loop polls. When that descriptor is ready or the timer fires, libmicrohttpd runs once:
 * it reads available input, calls the request handlers (lq_admin_http.c) and writes what it can.
 *
 *   accepted -> request -> response -> request -> ... -> closed by the client
 *                  \          \
 *                   timed out or evicted: the socket is shut down, then libmicrohttpd closes it
 *
 * libmicrohttpd's own timeout counts from the latest byte, so a client could hold a slot by
 * trickling bytes. The timeout here counts from the latest completed response instead. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_listen_socket.h"
#include "lq_log.h"
#include "lq_mem.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- Event loop integration and connection timeouts. */

/* Returns the time at which the oldest connection times out. */
static uint64_t next_timeout_ms(const struct lq_admin *admin)
{
    bool is_full =
        admin->n_conns - admin->n_closing >= admin->user.conns_max && admin->evictable.count == 0;
    if (lq_list_is_empty(&admin->conns)) {
        return LQ_NEVER;
    }
    return LQ_CONTAINER(admin->conns.next, struct lq_admin_conn, in_conns)->since_ms +
           (is_full ? lq_earlier(admin->timeout_ms, LQ_ADMIN_FULL_TIMEOUT_MS) : admin->timeout_ms);
}

static void close_timed_out(struct lq_admin *admin, uint64_t now_ms)
{
    while (next_timeout_ms(admin) <= now_ms) {
        lq_admin_conn_shut_down(admin,
                                LQ_CONTAINER(admin->conns.next, struct lq_admin_conn, in_conns));
    }
}

static void on_timer(uv_timer_t *timer);

static void on_idle(uv_idle_t *idle)
{
    lq_admin_run(LQ_CONTAINER(idle, struct lq_admin, idle));
}

static void arm(struct lq_admin *admin, uint64_t now_ms)
{
    uint64_t at_ms = lq_earlier(next_timeout_ms(admin), admin->accept_again_ms);
    MHD_UNSIGNED_LONG_LONG wait_ms;
    if (MHD_get_timeout(admin->daemon, &wait_ms) == MHD_YES) {
        at_ms = lq_earlier(at_ms, now_ms + wait_ms);
    }
    if (admin->n_jobs > 0 || admin->n_downloads > 0) {
        at_ms = now_ms + 1;
    } else if (admin->may_be_stuck) {
        at_ms = lq_earlier(at_ms, now_ms + 1);
    }
    LQ_CHECK(uv_idle_stop(&admin->idle) == 0);
    LQ_CHECK(uv_timer_stop(&admin->timer) == 0);
    if (at_ms <= now_ms) {
        /* libuv would fire a timer with a delay of 0 again and again, without serving any client. */
        LQ_CHECK(uv_idle_start(&admin->idle, on_idle) == 0);
    } else if (at_ms != LQ_NEVER) {
        uv_update_time(admin->loop);
        LQ_CHECK(uv_timer_start(&admin->timer, on_timer, at_ms - now_ms, 0) == 0);
    }
}

void lq_admin_run(struct lq_admin *admin)
{
    uint64_t now_ms;
    lq_admin_jobs_step(admin);
    lq_admin_conns_run(admin);
    now_ms = lq_clock_ms();
    close_timed_out(admin, now_ms);
    if (admin->accept_again_ms <= now_ms) {
        lq_admin_listen_resume(admin);
    }
    lq_admin_listen_admit(admin);
    arm(admin, now_ms);
}

static void on_timer(uv_timer_t *timer)
{
    lq_admin_run(LQ_CONTAINER(timer, struct lq_admin, timer));
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    lq_admin_run(LQ_CONTAINER(poll, struct lq_admin, poll));
}

/* ---- Stopping the admin API. */

static void on_closed(uv_handle_t *handle)
{
    struct lq_admin *admin = handle->data;
    if (--admin->n_open == 0) {
        lq_eviction_done(&admin->evictable);
        lq_free(admin);
    }
}

static void close_handle(struct lq_admin *admin, uv_handle_t *handle)
{
    handle->data = admin;
    admin->n_open++;
    uv_close(handle, on_closed);
}

void lq_admin_stop(struct lq_admin *admin)
{
    if (admin == NULL) {
        return;
    }
    LQ_CHECK(!admin->is_running);
    /* close the handles before their descriptors */
    close_handle(admin, (uv_handle_t *)&admin->accepting);
    close_handle(admin, (uv_handle_t *)&admin->poll);
    close_handle(admin, (uv_handle_t *)&admin->timer);
    close_handle(admin, (uv_handle_t *)&admin->idle);
    (void)close(admin->fd);
    admin->fd = -1;
    lq_admin_jobs_step(admin);
    lq_admin_conns_run(admin); /* sends the responses of the jobs that were just finished */
    MHD_stop_daemon(admin->daemon);
    LQ_CHECK(admin->n_conns == 0);
    lq_admin_tunnels_stop(admin);
    lq_handshaker_stop(admin->handshaker);
}

/* ---- Starting the admin API. */

static void open_handles(struct lq_admin *admin)
{
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(admin->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    LQ_CHECK(info != NULL && info->epoll_fd >= 0);
    LQ_CHECK(uv_timer_init(admin->loop, &admin->timer) == 0);
    LQ_CHECK(uv_idle_init(admin->loop, &admin->idle) == 0);
    LQ_CHECK(uv_poll_init(admin->loop, &admin->poll, info->epoll_fd) == 0);
    LQ_CHECK(uv_poll_start(&admin->poll, UV_READABLE, on_poll) == 0);
}

bool lq_admin_is_public(const struct lq_admin *admin)
{
    return lq_listen_is_public(admin->fd);
}

struct lq_admin *lq_admin_start(uv_loop_t *loop, int fd, const char *address,
                                const struct lq_admin_user *user)
{
    struct lq_admin *admin = lq_calloc(1, sizeof *admin);
    admin->user = *user;
    admin->loop = loop;
    admin->accept_again_ms = LQ_NEVER;
    admin->timeout_ms = LQ_ADMIN_TIMEOUT_MS;
    lq_list_init(&admin->jobs);
    lq_list_init(&admin->conns);
    lq_list_init(&admin->pending);
    lq_list_init(&admin->tunnels);
    json_set_alloc_funcs(lq_malloc, lq_free); /* these abort instead of returning NULL */
    LQ_CHECK(lq_address_parse(address, &admin->address)); /* validated with the configuration */
    admin->fd = fd;
    lq_listen_log(admin->fd, "listening for admin");
    admin->daemon = lq_admin_http_start(admin);
    if (admin->daemon == NULL) {
        lq_log(LQ_LOG_ERROR, "cannot start the admin interface",
               LQ_TEXT("reason", strerror(errno)));
        (void)close(admin->fd);
        lq_free(admin);
        return NULL;
    }
    admin->evictions.port = lq_port_name(LQ_PORT_ADMIN);
    lq_eviction_init(&admin->evictable, LQ_SHORT_GRACE_MS, lq_clock_wall_us());
    open_handles(admin);
    if (!lq_admin_listen_start(admin)) {
        lq_admin_stop(admin);
        return NULL;
    }
    return admin;
}
