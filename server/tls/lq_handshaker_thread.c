/* The handshaker thread. A pending connection moves through these states:
 *
 *   HANDSHAKING --- not TLS, or handshake succeeded ----------------> returned to the loop
 *      |----- handshake failed --> REFUSED --- alert due --> ALERTED --+
 *      +----- disconnected, timed out or evicted ----------------------+--> closed
 *
 * In state HANDSHAKING, the scheduler (lq_handshake_scheduler.h) decides when a connection gets a
 * TLS session, and whether it is evicted.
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
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

/* Handshakes in progress have priority over new ones. But after advancing this many of them, the
 * thread starts one new handshake. */
#define ACTIVE_PER_NEW 8

/* Maximum number of events per call of epoll_wait. */
#define EVENTS_MAX 64

/* A port is reported as overloaded once its queue has not been empty for OVERLOAD_MS. */
#define OVERLOAD_MS        2000
#define REPORT_INTERVAL_MS 10000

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
    lq_handshake_scheduler_remove(&handshaker->scheduler, &conn->scheduled);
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

/* Polls the connection for `events`. If that fails, drops the connection and returns false. */
static bool watch(struct lq_handshaker *handshaker, struct lq_pending_conn *conn, int epoll_fd,
                  uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = conn};
    unwatch(conn);
    if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, conn->stream.fd, &event) != 0) {
        drop(handshaker, conn);
        return false;
    }
    conn->epoll_fd = epoll_fd;
    return true;
}

/* ---- Overload. */

/* Returns when to call it again, or LQ_NEVER. */
static uint64_t report_overload(struct lq_handshaker *handshaker, uint64_t now_ms)
{
    struct lq_handshake_load load = lq_handshake_scheduler_load(&handshaker->scheduler, now_ms);
    struct lq_overload_report *report = &handshaker->overload;
    uint64_t due_ms = load.n_queued == 0 ? LQ_NEVER
                                         : lq_later(now_ms - load.busy_ms + OVERLOAD_MS,
                                                    handshaker->next_report_ms);
    if (due_ms > now_ms) {
        return due_ms;
    }
    handshaker->next_report_ms = now_ms + REPORT_INTERVAL_MS;
    LQ_CHECK(pthread_mutex_lock(&handshaker->mutex) == 0);
    report->n_queued = load.n_queued;
    report->n_active = load.n_active;
    report->n_abandoned = handshaker->n_abandoned;
    (void)snprintf(report->largest_address, sizeof report->largest_address, "%s",
                   load.largest_address);
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    LQ_CHECK(uv_async_send(&handshaker->async) == 0);
    return handshaker->next_report_ms;
}

/* Drops a connection that was closed or timed out in the queue. That is no fault of the client. */
static void drop_abandoned(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    handshaker->n_abandoned++;
    lq_handshake_scheduler_abandoned(&handshaker->scheduler, &conn->scheduled, lq_clock_ms());
    drop(handshaker, conn);
}

/* ---- Advancing handshakes when their sockets are ready. */

static void refuse(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = handshaker->alert_at_ms + LQ_ALERT_GAP_MS;
    handshaker->alert_at_ms =
        next_ms < now_ms ? now_ms : lq_earlier(next_ms, now_ms + LQ_ALERT_LATE_MS);
    conn->fault = *lq_tls_fault(&conn->stream);
    lq_tls_abandon(&conn->stream, &conn->alert);
    lq_handshake_scheduler_remove(&handshaker->scheduler, &conn->scheduled);
    move(handshaker, conn, LQ_PENDING_REFUSED, handshaker->alert_at_ms);
    unwatch(conn);
}

static void send_alert(struct lq_pending_conn *conn)
{
    if (conn->alert.len > 0) {
        (void)send(conn->stream.fd, conn->alert.bytes, conn->alert.len, MSG_NOSIGNAL);
    }
    (void)shutdown(conn->stream.fd, SHUT_WR);
}

static void wait_for_client(struct lq_handshaker *handshaker, struct lq_pending_conn *conn,
                            uint32_t events)
{
    if (lq_tls_has_responded(&conn->stream)) {
        lq_handshake_scheduler_answered(&handshaker->scheduler, &conn->scheduled, lq_clock_ms());
    }
    (void)watch(handshaker, conn, handshaker->active_epoll, events);
}

/* Returns whether a client that has disconnected may have rejected the certificate, which some do
 * without an alert. If it closed its socket without reading the server's response, its kernel has
 * reset the connection, or has not acknowledged the response. On the admin port, disconnects are
 * routine: the command line dials all nodes, and drops the others once the leader has responded. */
static bool may_distrust(const struct lq_handshaker *handshaker, const struct lq_pending_conn *conn)
{
    return handshaker->port != LQ_PORT_ADMIN && conn->scheduled.stage == LQ_STAGE_ANSWERED &&
           !conn->is_delayed && !lq_stream_is_dead(&conn->stream) &&
           lq_stream_is_all_acknowledged(&conn->stream);
}

/* Advances the handshake. The caller must not use `conn` afterward. */
static void advance(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    switch (lq_tls_handshake_step(&conn->stream)) {
    case LQ_HANDSHAKE_DONE:
        if (lq_tls_identity(&conn->stream) != NULL || conn->trust->clients.n == 0) {
            lq_handshake_scheduler_authenticated(&handshaker->scheduler, &conn->scheduled);
        }
        hand_back(handshaker, conn);
        break;
    case LQ_HANDSHAKE_WANT_READ:
        wait_for_client(handshaker, conn, EPOLLIN);
        break;
    case LQ_HANDSHAKE_WANT_WRITE:
        wait_for_client(handshaker, conn, EPOLLOUT);
        break;
    case LQ_HANDSHAKE_FAILED:
        if (lq_tls_is_canceled(&conn->stream)) {
            drop(handshaker, conn);
        } else {
            refuse(handshaker, conn);
        }
        break;
    case LQ_HANDSHAKE_CLOSED:
        if (may_distrust(handshaker, conn)) {
            (void)lq_tls_fail(
                &conn->fault, 0,
                "the client disconnected during the handshake; it no longer needed the "
                "connection, or may not trust this server's certificate");
        }
        drop(handshaker, conn);
        break;
    }
}

/* Checks the first byte of a silent connection, and queues the connection if it uses TLS. */
static void classify(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    uint8_t first = 0;
    ssize_t n = recv(conn->stream.fd, &first, 1, MSG_PEEK);
    if (n < 0 && errno == EAGAIN) {
        (void)watch(handshaker, conn, handshaker->new_epoll, EPOLLIN);
    } else if (n != 1) {
        drop(handshaker, conn);
    } else if (first != LQ_TLS_FIRST_BYTE) {
        hand_back(handshaker, conn);
    } else if (watch(handshaker, conn, handshaker->new_epoll, EPOLLRDHUP)) {
        lq_handshake_scheduler_enqueue(&handshaker->scheduler, &conn->scheduled);
    }
}

static void start(struct lq_handshaker *handshaker, struct lq_pending_conn *conn)
{
    struct pollfd hangup = {.fd = conn->stream.fd, .events = POLLRDHUP};
    if (poll(&hangup, 1, 0) > 0) {
        drop_abandoned(handshaker, conn); /* the client is gone, so skip the cryptography */
        return;
    }
    conn->is_delayed = lq_handshake_scheduler_load(&handshaker->scheduler, lq_clock_ms()).busy_ms >=
                       LQ_HANDSHAKE_BUSY_MS;
    lq_tls_accept(&conn->stream, conn->trust, handshaker->port);
    lq_tls_set_revocations(&conn->stream, lq_revoked_subjects_set(conn->revoked));
    advance(handshaker, conn);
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
    struct epoll_event events[EVENTS_MAX];
    int n = epoll_wait(epoll_fd, events, max, 0);
    for (int i = 0; i < n; i++) {
        struct lq_pending_conn *conn = events[i].data.ptr;
        if (conn->state == LQ_PENDING_ALERTED) {
            drain(handshaker, conn);
        } else if (lq_handshake_scheduler_is_queued(&conn->scheduled)) {
            drop_abandoned(handshaker, conn); /* it is polled only for a disconnect */
        } else if (conn->stream.tls == NULL) {
            classify(handshaker, conn);
        } else {
            advance(handshaker, conn);
        }
    }
}

/* ---- Timeouts. */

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
            conn->is_silent = true;
            hand_back(handshaker, conn);
        } else if (lq_handshake_scheduler_is_queued(&conn->scheduled)) {
            drop_abandoned(handshaker, conn);
        } else {
            (void)lq_tls_fail(&conn->fault, 0, "the handshake timed out after %d s%s",
                              LQ_HANDSHAKE_MS / 1000,
                              conn->is_delayed ? ", on an overloaded port" : "");
            drop(handshaker, conn);
        }
        break;
    case LQ_PENDING_REFUSED:
        send_alert(conn);
        move(handshaker, conn, LQ_PENDING_ALERTED, now_ms + LQ_LINGER_MS);
        (void)watch(handshaker, conn, handshaker->active_epoll, EPOLLIN);
        break;
    case LQ_PENDING_ALERTED:
        drop(handshaker, conn);
        break;
    }
}

/* Handles connections whose deadline has passed. Returns the next deadline, or LQ_NEVER. */
static uint64_t expire_due(struct lq_handshaker *handshaker)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = LQ_NEVER;
    for (int state = LQ_PENDING_STATES - 1; state >= 0; state--) {
        struct lq_pending_conn *conn;
        while ((conn = first_in(handshaker, state)) != NULL && conn->deadline_ms <= now_ms) {
            expire(handshaker, conn, now_ms);
        }
        next_ms = conn == NULL ? next_ms : lq_earlier(next_ms, conn->deadline_ms);
    }
    return next_ms;
}

/* ---- Eviction. The functions that return a time must be called again at that time. */

static void evict(struct lq_handshaker *handshaker, struct lq_scheduled *victim)
{
    struct lq_pending_conn *conn = LQ_CONTAINER(victim, struct lq_pending_conn, scheduled);
    conn->is_evicted = true;
    drop(handshaker, conn);
}

/* Starts at most one queued handshake, if necessary after an eviction. */
static uint64_t start_next(struct lq_handshaker *handshaker, uint64_t now_ms)
{
    struct lq_schedule schedule = lq_handshake_scheduler_next(&handshaker->scheduler, now_ms);
    if (schedule.evict != NULL) {
        evict(handshaker, schedule.evict);
    }
    if (schedule.start != NULL) {
        start(handshaker, LQ_CONTAINER(schedule.start, struct lq_pending_conn, scheduled));
    }
    return schedule.again_ms;
}

/* Closes one connection whose handshake has failed. Returns false if there is none. */
static bool drop_refused(struct lq_handshaker *handshaker)
{
    struct lq_pending_conn *conn = first_in(handshaker, LQ_PENDING_ALERTED);
    if (conn == NULL) {
        conn = first_in(handshaker, LQ_PENDING_REFUSED);
        if (conn == NULL) {
            return false;
        }
        send_alert(conn);
    }
    drop(handshaker, conn);
    return true;
}

/* Closes as many connections as the event loop has requested. */
static uint64_t make_room(struct lq_handshaker *handshaker, uint64_t now_ms)
{
    while (handshaker->n_pending > handshaker->target) {
        struct lq_schedule schedule;
        if (drop_refused(handshaker)) {
            continue;
        }
        schedule = lq_handshake_scheduler_make_room(&handshaker->scheduler, now_ms);
        if (schedule.evict == NULL) {
            return schedule.again_ms;
        }
        evict(handshaker, schedule.evict);
    }
    return LQ_NEVER;
}

/* ---- The thread's loop. */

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
    handshaker->target = handshaker->shared_target;
    is_stopping = handshaker->is_stopping;
    LQ_CHECK(pthread_mutex_unlock(&handshaker->mutex) == 0);
    while ((member = lq_list_take(&added)) != NULL) {
        struct lq_pending_conn *conn = LQ_CONTAINER(member, struct lq_pending_conn, in_list);
        uint64_t now_ms = lq_clock_ms();
        handshaker->n_pending++;
        conn->stream = lq_stream_tcp(conn->stream.fd);
        lq_stream_address(conn->stream.fd, conn->address);
        move(handshaker, conn, LQ_PENDING_HANDSHAKING, now_ms + LQ_HANDSHAKE_MS);
        lq_handshake_scheduler_add(&handshaker->scheduler, &conn->scheduled, conn->address,
                                   lq_stream_last_send_ms(&conn->stream, now_ms));
        classify(handshaker, conn);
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
        uint64_t now_ms = lq_clock_ms(), next_ms;
        serve(handshaker, handshaker->active_epoll, ACTIVE_PER_NEW);
        serve(handshaker, handshaker->new_epoll, EVENTS_MAX);
        next_ms = make_room(handshaker, now_ms);
        next_ms = lq_earlier(next_ms, expire_due(handshaker));
        next_ms = lq_earlier(next_ms, report_overload(handshaker, now_ms));
        /* This comes last. A new handshake can change the deadlines above, and the result then
         * repeats the loop at once. */
        next_ms = lq_earlier(next_ms, start_next(handshaker, now_ms));
        now_ms = lq_clock_ms();
        (void)poll(polled, 3, next_ms == LQ_NEVER ? -1 : (int)(lq_later(next_ms, now_ms) - now_ms));
    }
    return NULL;
}
