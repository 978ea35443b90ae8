/* The handshaker thread. A pending connection moves through these states:
 *
 *   HANDSHAKING --- not TLS, or handshake succeeded ----------------> returned to the loop
 *      |----- handshake failed --> REFUSED --- alert due --> ALERTED --+
 *      +----- disconnected, timed out or evicted ----------------------+--> closed
 *
 * Handshakes in progress take priority over new connections. When many clients connect at once,
 * they thus finish one after another, instead of all finishing near the end.
 *
 * Alerts are rate-limited. This slows down a refused client that keeps retrying, and does not
 * affect other clients. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_handshaker_impl.h"
#include "lq_heap.h"
#include "lq_limits.h"

#include <errno.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

/* Handshakes in progress have priority over new ones. But after advancing this many of them, the
 * thread starts one new handshake. */
#define ACTIVE_PER_NEW 8

static void move(struct lq_handshaker *handshaker, struct lq_pending_conn *conn,
                 enum lq_pending_state state, uint64_t deadline_ms)
{
    lq_list_remove(&conn->in_list);
    lq_list_append(&handshaker->pending[state], &conn->in_list);
    conn->state = state;
    conn->deadline_ms = deadline_ms;
}

static void unwatch(struct lq_pending_conn *conn)
{
    if (conn->epoll_fd >= 0) {
        LQ_CHECK(epoll_ctl(conn->epoll_fd, EPOLL_CTL_DEL, conn->stream.fd, NULL) == 0);
        conn->epoll_fd = -1;
    }
}

/* Returns the connection to the event loop, which owns it from now on. */
static void hand_back(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    unwatch(conn);
    lq_list_remove(&conn->in_list);
    handshaker->n_pending--;
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    lq_list_append(&handshaker->returned, &conn->in_list);
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    LQ_CHECK(uv_async_send(&handshaker->async) == 0);
}

static void drop(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    unwatch(conn);
    conn->stream.ops->close(&conn->stream);
    hand_back(handshaker, conn);
}

static void watch(struct lq_handshaker *handshaker, struct lq_pending_conn *conn, int epoll_fd,
                  uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = conn};
    unwatch(conn);
    if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, conn->stream.fd, &event) == 0) {
        conn->epoll_fd = epoll_fd;
    } else {
        drop(handshaker, conn);
    }
}

/* ---- Advancing handshakes when their sockets are ready. */

static void refuse(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = handshaker->alert_at_ms + LQ_ALERT_GAP_MS;
    handshaker->alert_at_ms =
        next_ms < now_ms ? now_ms : lq_earlier(next_ms, now_ms + LQ_ALERT_LATE_MS);
    conn->fault = *lq_tls_fault(&conn->stream);
    move(handshaker, conn, LQ_PENDING_REFUSED, handshaker->alert_at_ms);
    unwatch(conn);
}

static void advance(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    switch (lq_tls_handshake_step(&conn->stream)) {
    case LQ_HANDSHAKE_DONE:
        hand_back(handshaker, conn);
        break;
    case LQ_HANDSHAKE_WANT_READ:
        watch(handshaker, conn, handshaker->active_epoll, EPOLLIN);
        break;
    case LQ_HANDSHAKE_WANT_WRITE:
        watch(handshaker, conn, handshaker->active_epoll, EPOLLOUT);
        break;
    case LQ_HANDSHAKE_FAILED:
        refuse(handshaker, conn);
        break;
    case LQ_HANDSHAKE_CLOSED:
        (void)lq_tls_fail(&conn->fault, 0,
                          "the client disconnected during the handshake; it may not trust this "
                          "server's certificate");
        drop(handshaker, conn);
        break;
    }
}

static void begin(struct lq_handshaker *handshaker, struct lq_pending_conn *conn, uint32_t events)
{
    uint8_t first = 0;
    ssize_t n = recv(conn->stream.fd, &first, 1, MSG_PEEK);
    if (n < 0 && errno == EAGAIN) {
        return;
    }
    if (n == 1 && first != LQ_TLS_FIRST_BYTE) {
        hand_back(handshaker, conn);
    } else if (n != 1 || (events & EPOLLRDHUP) != 0) {
        drop(handshaker, conn); /* the client has disconnected, so skip the cryptography */
    } else {
        lq_tls_accept(&conn->stream, conn->trust, handshaker->port);
        advance(handshaker, conn);
    }
}

static void drain(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    uint8_t bytes[4096];
    ssize_t n = recv(conn->stream.fd, bytes, sizeof bytes, 0);
    if (n == 0 || (n < 0 && errno != EAGAIN)) {
        drop(handshaker, conn);
    }
}

static void serve(struct lq_handshaker *handshaker, int epoll_fd, int max)
{
    struct epoll_event events[ACTIVE_PER_NEW];
    int n = epoll_wait(epoll_fd, events, max, 0);
    for (int i = 0; i < n; i++) {
        struct lq_pending_conn *conn = events[i].data.ptr;
        if (conn->state == LQ_PENDING_ALERTED) {
            drain(handshaker, conn);
        } else if (conn->stream.tls == NULL) {
            begin(handshaker, conn, events[i].events);
        } else {
            advance(handshaker, conn);
        }
    }
}

/* ---- Timeouts and eviction. */

static struct lq_pending_conn *first_in(const struct lq_handshaker *handshaker, int state)
{
    const struct lq_list *list = &handshaker->pending[state];
    return lq_list_is_empty(list) ? NULL
                                  : LQ_CONTAINER(list->next, struct lq_pending_conn, in_list);
}

static bool is_silent(const struct lq_pending_conn *conn)
{
    uint8_t first = 0;
    return conn->stream.tls == NULL &&
           (recv(conn->stream.fd, &first, 1, MSG_PEEK) != 1 || first != LQ_TLS_FIRST_BYTE);
}

static void expire(struct lq_handshaker *handshaker, struct lq_pending_conn *conn, uint64_t now_ms)
{
    switch (conn->state) {
    case LQ_PENDING_HANDSHAKING:
        if (is_silent(conn)) {
            hand_back(handshaker, conn);
            break;
        }
        (void)lq_tls_fail(&conn->fault, 0, "the handshake timed out after %d s",
                          LQ_HANDSHAKE_MS / 1000);
        drop(handshaker, conn);
        break;
    case LQ_PENDING_REFUSED:
        lq_tls_refuse(&conn->stream);
        move(handshaker, conn, LQ_PENDING_ALERTED, now_ms + LQ_LINGER_MS);
        watch(handshaker, conn, handshaker->active_epoll, EPOLLIN);
        break;
    case LQ_PENDING_ALERTED:
        drop(handshaker, conn);
        break;
    }
}

/* Handles connections whose deadline has passed. Returns the poll timeout in ms, or -1. */
static int expire_due(struct lq_handshaker *handshaker)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = LQ_NEVER;
    for (int state = LQ_PENDING_STATES - 1; state >= 0; state--) {
        struct lq_pending_conn *conn;
        while ((conn = first_in(handshaker, state)) != NULL && conn->deadline_ms <= now_ms) {
            expire(handshaker, conn, now_ms);
        }
        next_ms = conn == NULL ? next_ms : lq_earlier(next_ms, conn->deadline_ms);
    }
    return next_ms == LQ_NEVER ? -1 : (int)(next_ms - now_ms);
}

static void make_room(struct lq_handshaker *handshaker)
{
    for (int state = 0; state < LQ_PENDING_STATES && handshaker->n_pending >= handshaker->max;
         state++) {
        struct lq_pending_conn *conn = first_in(handshaker, state);
        if (conn == NULL) {
            continue;
        }
        if (state == LQ_PENDING_REFUSED) {
            lq_tls_refuse(&conn->stream);
        } else if (state == LQ_PENDING_HANDSHAKING) {
            (void)lq_tls_fail(&conn->fault, 0, "evicted as the oldest of %zu pending handshakes",
                              handshaker->max);
        }
        drop(handshaker, conn);
    }
}

/* Picks up the connections that the loop has added. Returns false if the handshaker is stopping. */
static bool accept_added(struct lq_handshaker *handshaker)
{
    struct lq_list added, *member;
    eventfd_t count;
    bool is_stopping;
    (void)eventfd_read(handshaker->wakeup_fd, &count);
    lq_list_init(&added);
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    lq_list_splice(&added, &handshaker->added);
    is_stopping = handshaker->is_stopping;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    while ((member = lq_list_take(&added)) != NULL) {
        struct lq_pending_conn *conn = LQ_CONTAINER(member, struct lq_pending_conn, in_list);
        make_room(handshaker);
        handshaker->n_pending++;
        conn->stream = lq_stream_tcp(conn->stream.fd);
        lq_stream_address(conn->stream.fd, conn->address);
        move(handshaker, conn, LQ_PENDING_HANDSHAKING, lq_clock_ms() + LQ_HANDSHAKE_MS);
        watch(handshaker, conn, handshaker->new_epoll, EPOLLIN | EPOLLRDHUP);
    }
    return !is_stopping;
}

void *lq_handshaker_run(void *context)
{
    struct lq_handshaker *handshaker = context;
    struct pollfd polled[] = {{handshaker->wakeup_fd, POLLIN, 0},
                              {handshaker->active_epoll, POLLIN, 0},
                              {handshaker->new_epoll, POLLIN, 0}};
    (void)pthread_setname_np(pthread_self(), "lq-gate");
    while (accept_added(handshaker)) {
        serve(handshaker, handshaker->active_epoll, ACTIVE_PER_NEW);
        serve(handshaker, handshaker->new_epoll, 1);
        (void)poll(polled, 3, expire_due(handshaker));
    }
    return NULL;
}
