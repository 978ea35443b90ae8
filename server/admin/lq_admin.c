/* Starts, runs and stops the admin API. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_listen_socket.h"
#include "lq_mem.h"

#include <unistd.h>

/* Jobs, and downloads that wait for the disk, are polled at this interval. */
#define POLL_MS 1

/* ---- Work that no socket triggers. */

/* Continues a download or closes a connection that has timed out. Returns when to do so again. */
static uint64_t check_conn(struct lq_admin_conn *conn, uint64_t now_ms)
{
    uint64_t timeout_at_ms = conn->since_ms + conn->admin->timeout_ms;
    if (conn->phase == LQ_ADMIN_DEFERRED) {
        return now_ms + POLL_MS;
    }
    if (timeout_at_ms <= now_ms) {
        if (conn->phase != LQ_ADMIN_WRITING) {
            conn->stream.ops->shutdown(&conn->stream);
        }
        lq_admin_conn_close(conn);
        return LQ_NEVER;
    }
    if (conn->awaits_disk) {
        lq_admin_conn_flush(conn);
        return now_ms + POLL_MS;
    }
    return timeout_at_ms;
}

static void on_timer(uv_timer_t *timer)
{
    lq_admin_wake(LQ_CONTAINER(timer, struct lq_admin, timer));
}

static void on_idle(uv_idle_t *idle)
{
    struct lq_admin *admin = LQ_CONTAINER(idle, struct lq_admin, idle);
    uint64_t now_ms, at_ms = LQ_NEVER;
    LQ_CHECK(uv_idle_stop(idle) == 0);
    lq_admin_jobs_step(admin);
    now_ms = lq_clock_ms();
    for (struct lq_list *at = admin->conns.next, *next; at != &admin->conns; at = next) {
        next = at->next;
        at_ms =
            lq_earlier(at_ms, check_conn(LQ_CONTAINER(at, struct lq_admin_conn, in_conns), now_ms));
    }
    if (admin->accept_again_ms <= now_ms) {
        lq_admin_listen_resume(admin);
    }
    lq_admin_listen_admit(admin);
    at_ms = lq_earlier(at_ms, admin->accept_again_ms);
    if (at_ms != LQ_NEVER) {
        uv_update_time(admin->loop);
        LQ_CHECK(uv_timer_start(&admin->timer, on_timer, at_ms - now_ms, 0) == 0);
    }
}

void lq_admin_wake(struct lq_admin *admin)
{
    LQ_CHECK(uv_idle_start(&admin->idle, on_idle) == 0);
}

void lq_admin_check_certificates(struct lq_admin *admin)
{
    for (struct lq_list *at = admin->conns.next, *next; at != &admin->conns; at = next) {
        struct lq_admin_conn *conn = LQ_CONTAINER(at, struct lq_admin_conn, in_conns);
        next = at->next;
        if (lq_security_recheck(admin->user.security, LQ_PORT_ADMIN, &conn->stream) != NULL) {
            lq_admin_conn_close(conn);
        }
    }
    lq_admin_wake(admin);
}

/* ---- Stopping the admin API. */

static void on_closed(uv_handle_t *handle)
{
    struct lq_admin *admin = handle->data;
    if (--admin->n_open == 0) {
        lq_eviction_done(&admin->anonymous);
        lq_eviction_done(&admin->identified);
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
    /* close the handles before their descriptors */
    close_handle(admin, (uv_handle_t *)&admin->accepting);
    close_handle(admin, (uv_handle_t *)&admin->timer);
    close_handle(admin, (uv_handle_t *)&admin->idle);
    (void)close(admin->fd);
    admin->fd = -1;
    lq_admin_jobs_step(admin);
    while (!lq_list_is_empty(&admin->conns)) {
        lq_admin_conn_close(LQ_CONTAINER(admin->conns.next, struct lq_admin_conn, in_conns));
    }
    lq_handshaker_stop(admin->handshaker);
}

/* ---- Starting the admin API. */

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
    json_set_alloc_funcs(lq_malloc, lq_free); /* these abort instead of returning NULL */
    LQ_CHECK(lq_address_parse(address, &admin->address)); /* validated with the configuration */
    admin->fd = fd;
    lq_listen_log(admin->fd, "listening for admin");
    admin->evictions.port = lq_port_name(LQ_PORT_ADMIN);
    lq_eviction_init(&admin->anonymous, LQ_SHORT_GRACE_MS, lq_clock_wall_us());
    lq_eviction_init(&admin->identified, LQ_SHORT_GRACE_MS, lq_clock_wall_us());
    LQ_CHECK(uv_timer_init(loop, &admin->timer) == 0);
    LQ_CHECK(uv_idle_init(loop, &admin->idle) == 0);
    if (!lq_admin_listen_start(admin)) {
        lq_admin_stop(admin);
        return NULL;
    }
    return admin;
}
