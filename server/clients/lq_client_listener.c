/* Accepts client connections. At the connection limit, or when the process runs out of file
 * descriptors, new connections wait in the kernel's backlog instead of being rejected.
 *
 * A waiting connection replaces one that has neither presented a certificate nor sent a valid request
 * (lq_eviction.h), on either port. Other connections are never evicted. */
#include "lq_check.h"
#include "lq_clients_impl.h"
#include "lq_clock.h"
#include "lq_listen_socket.h"
#include "lq_log.h"
#include "lq_session_quota.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Maximum number of connections accepted per event loop iteration. */
#define ACCEPTS 128

/* Backoff after running out of file descriptors. */
#define RETRY_MS 100

#define WARN_MS 10000

static void on_ready(uv_poll_t *poll, int status, int events);

static void pause_accepting(struct lq_listener *listener)
{
    listener->is_paused = true;
    LQ_CHECK(uv_poll_stop(&listener->poll) == 0);
}

static void resume_accepting(struct lq_listener *listener)
{
    if (listener->fd < 0 || !listener->is_paused) {
        return;
    }
    listener->is_paused = false;
    LQ_CHECK(uv_poll_start(&listener->poll, UV_READABLE, on_ready) == 0);
}

void lq_listeners_resume(struct lq_clients *clients)
{
    for (size_t i = 0; i < LQ_LISTENERS; i++) {
        resume_accepting(&clients->listeners[i]);
    }
}

static void on_retry(uv_timer_t *timer)
{
    resume_accepting(LQ_CONTAINER(timer, struct lq_listener, retry));
}

/* Rate-limits warnings about a persistent problem to one every ten seconds. */
static bool may_warn(struct lq_listener *listener)
{
    uint64_t now_ms = lq_clock_ms();
    if (now_ms < listener->next_warn_ms) {
        return false;
    }
    listener->next_warn_ms = now_ms + WARN_MS;
    return true;
}

static void log_full(const struct lq_clients *clients)
{
    const struct lq_ranked *top[LQ_RANKING_TOP_MAX];
    bool has_user = lq_hub_top_identities(clients->with.hub, top, 1) > 0;
    struct lq_log_field end = {.key = NULL};
    const char *advice =
        clients->with.is_limited_by_files
            ? "the open file limit is the cause, not max_connections: raise the hard "
              "limit (ulimit -Hn, LimitNOFILE) and restart, or use fewer connections"
            : "raise max_connections and restart, or use fewer connections";
    lq_log(LQ_LOG_WARN, "all connections taken, further ones wait; see --max-connections",
           LQ_NUMBER("connections", clients->n_conns), LQ_TEXT("advice", advice),
           has_user ? lq_log_bytes("largest_identity", top[0]->name, top[0]->name_len) : end,
           LQ_NUMBER("largest_connections", has_user ? top[0]->count : 0));
}

/* ---- Eviction. */

/* Evicts one unproven connection. Returns false if none has used up its grace period. */
static bool evict(struct lq_listener *listener)
{
    uint64_t now_ms = lq_clock_ms();
    struct lq_evictable *victim = lq_eviction_victim(&listener->clients->unproven);
    struct lq_client_conn *conn;
    char address[LQ_STREAM_ADDRESS];
    if (lq_eviction_due_ms(&listener->clients->unproven, now_ms) > now_ms) {
        return false;
    }
    conn = LQ_CONTAINER(victim, struct lq_client_conn, in_unproven);
    lq_stream_address(conn->stream.fd, address);
    lq_eviction_log_record(&conn->listener->evictions, address);
    lq_eviction_evict(&listener->clients->unproven, victim, now_ms);
    lq_client_conn_close(conn);
    return true;
}

/* Asks the handshakers of both ports to evict up to `n` connections. */
static void evict_handshakes(struct lq_clients *clients, size_t n)
{
    for (size_t i = 0; i < LQ_LISTENERS; i++) {
        if (clients->listeners[i].handshaker != NULL) {
            lq_handshaker_make_room(clients->listeners[i].handshaker, n);
        }
    }
}

static size_t count_all_handshakes(const struct lq_clients *clients)
{
    return lq_handshaker_count(clients->listeners[LQ_LISTENER_BINARY].handshaker) +
           lq_handshaker_count(clients->listeners[LQ_LISTENER_HTTP].handshaker);
}

/* Stops accepting until a connection closes, but at most until `retry_at_ms`. Meanwhile the
 * handshakers evict connections for those in the backlog. */
static void wait_for_room(struct lq_listener *listener, uint64_t retry_at_ms)
{
    uint64_t now_ms = lq_clock_ms();
    if (listener->handshaker != NULL) {
        evict_handshakes(listener->clients, lq_later(lq_listen_waiting(listener->fd), 1));
    }
    pause_accepting(listener);
    if (retry_at_ms != LQ_NEVER) {
        LQ_CHECK(uv_timer_start(&listener->retry, on_retry,
                                lq_later(retry_at_ms, now_ms + 1) - now_ms, 0) == 0);
    }
}

/* Returns whether a connection can be accepted, if necessary after an eviction. `is_waiting` is true
 * if the backlog is known not to be empty. */
static bool make_room(struct lq_listener *listener, bool is_waiting)
{
    struct lq_clients *clients = listener->clients;
    size_t n_handshakes = count_all_handshakes(clients);
    if (n_handshakes < LQ_CLIENT_HANDSHAKES_MAX &&
        clients->n_conns + n_handshakes < clients->with.max_conns) {
        return true;
    }
    if (!is_waiting && lq_listen_waiting(listener->fd) == 0) {
        return false;
    }
    if (n_handshakes >= LQ_CLIENT_HANDSHAKES_MAX) {
        wait_for_room(listener, LQ_NEVER);
        return false;
    }
    if (evict(listener)) {
        return true;
    }
    if (may_warn(listener)) {
        log_full(clients);
    }
    wait_for_room(listener, lq_eviction_due_ms(&listener->clients->unproven, lq_clock_ms()));
    return false;
}

/* ---- Accepting. */

static void on_accept_failed(struct lq_listener *listener, int error)
{
    if (!lq_listen_is_exhausted(error)) {
        return; /* the connection died in the backlog */
    }
    /* Without a free descriptor, accept fails even if the backlog is empty. */
    if (error == EMFILE && lq_listen_waiting(listener->fd) > 0 && evict(listener)) {
        return;
    }
    if (may_warn(listener)) {
        lq_log(LQ_LOG_WARN, "cannot accept connections for now", LQ_TEXT("reason", strerror(error)),
               LQ_NUMBER("connections", listener->clients->n_conns));
    }
    pause_accepting(listener);
    LQ_CHECK(uv_timer_start(&listener->retry, on_retry, RETRY_MS, 0) == 0);
    if (listener->handshaker != NULL) {
        evict_handshakes(listener->clients, lq_listen_waiting(listener->fd));
    }
}

static void admit(struct lq_listener *listener, int fd)
{
    if (listener->handshaker != NULL) {
        lq_handshaker_add(listener->handshaker, fd);
    } else {
        lq_client_conn_open(listener, lq_stream_tcp(fd));
    }
}

static void on_handshake_done(void *context)
{
    struct lq_listener *listener = context;
    struct lq_stream stream;
    while (listener->handshaker != NULL && lq_handshaker_take(listener->handshaker, &stream)) {
        lq_client_conn_open(listener, stream);
        lq_clients_flush_if_full(listener->clients);
    }
    lq_listeners_resume(listener->clients);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct lq_listener *listener = LQ_CONTAINER(poll, struct lq_listener, poll);
    (void)events;
    if (status < 0) { /* libuv stopped polling this descriptor; retry after a backoff */
        on_accept_failed(listener, ENOBUFS);
        return;
    }
    for (int i = 0; i < ACCEPTS; i++) {
        int fd;
        lq_clients_flush_if_full(listener->clients);
        if (listener->fd < 0 || !make_room(listener, i == 0)) {
            return;
        }
        fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
            return;
        }
        if (fd < 0) {
            on_accept_failed(listener, errno);
            return;
        }
        listener->clients->n_calls++;
        admit(listener, fd);
    }
}

void lq_listeners_init(struct lq_clients *clients)
{
    for (size_t i = 0; i < LQ_LISTENERS; i++) {
        struct lq_listener *listener = &clients->listeners[i];
        listener->clients = clients;
        listener->protocol = i == LQ_LISTENER_HTTP ? &lq_http_protocol : &lq_binary_protocol;
        listener->fd = -1;
        listener->evictions.port = lq_port_name(listener->protocol->port);
    }
    lq_eviction_init(&clients->unproven, LQ_GRACE_MS, lq_clock_wall_us());
    for (size_t i = 0; i < LQ_STRANGER_KINDS; i++) {
        lq_eviction_init(&clients->strangers[i], LQ_GRACE_MS, lq_clock_wall_us());
    }
}

bool lq_clients_listen(struct lq_clients *clients, enum lq_listener_kind kind, const char *address)
{
    struct lq_listener *listener = &clients->listeners[kind];
    if (clients->with.security != NULL) {
        listener->handshaker =
            lq_handshaker_start(clients->with.security, listener->protocol->port,
                                &listener->evictions, on_handshake_done, listener);
        if (listener->handshaker == NULL) {
            return false;
        }
    }
    listener->fd = lq_listen_open(address, listener->protocol->option, SOMAXCONN);
    if (listener->fd < 0) {
        return false;
    }
    LQ_CHECK(uv_timer_init(clients->with.loop, &listener->retry) == 0);
    LQ_CHECK(uv_poll_init_socket(clients->with.loop, &listener->poll, listener->fd) == 0);
    listener->is_paused = true;
    resume_accepting(listener);
    lq_listen_address(listener->fd, listener->address);
    lq_listen_log(listener->fd, listener->protocol->log_msg);
    return true;
}

static void stop_listener(struct lq_listener *listener)
{
    lq_handshaker_stop(listener->handshaker);
    listener->handshaker = NULL;
    if (listener->fd < 0) {
        return;
    }
    uv_close((uv_handle_t *)&listener->retry, NULL);
    uv_close((uv_handle_t *)&listener->poll, NULL);
    (void)close(listener->fd);
    listener->fd = -1;
}

void lq_clients_stop_listening(struct lq_clients *clients)
{
    for (size_t i = 0; i < LQ_LISTENERS; i++) {
        stop_listener(&clients->listeners[i]);
    }
}

struct lq_listener_status lq_clients_listener(const struct lq_clients *clients,
                                              enum lq_listener_kind kind)
{
    const struct lq_listener *listener = &clients->listeners[kind];
    return (struct lq_listener_status){.port = listener->protocol->port,
                                       .address = listener->address,
                                       .is_public = lq_listen_is_public(listener->fd),
                                       .evictions = listener->evictions.count};
}
