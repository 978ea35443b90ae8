/* Accepts connections on the peer port.
 *
 * Until a connection has identified itself with a HELLO, it costs a descriptor and a few bytes. The
 * number of such connections is limited, and new connections evict them (lq_eviction.h). They never
 * displace a connection that has presented a certificate or a HELLO. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_heap.h"
#include "lq_links_impl.h"
#include "lq_listen_socket.h"
#include "lq_log.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Maximum connections accepted per event loop iteration. */
#define ACCEPTS 32

/* Pause after running out of descriptors. */
#define RETRY_MS 100

/* While the port is full, how often to check whether a connection has closed. */
#define FULL_RETRY_MS 10

static void on_ready(uv_poll_t *poll, int status, int events);

/* Stops accepting until `at_ms`, or until the handshaker makes progress. */
static void pause_accepting(struct lq_links *links, uint64_t at_ms)
{
    LQ_CHECK(uv_poll_stop(&links->port) == 0);
    links->port_at_ms = at_ms;
    lq_links_wake_at(links, at_ms);
}

static void on_accept_failed(struct lq_links *links, int error)
{
    if (!lq_listen_is_exhausted(error)) {
        return; /* no connection is pending, or the pending one died before it was accepted */
    }
    if (lq_limiter_allows(&links->refusals, "accept", lq_clock_ms(), LQ_REFUSED_LOG_MS)) {
        lq_log(LQ_LOG_WARN, "cannot accept connections of peers for now",
               LQ_TEXT("reason", strerror(error)));
    }
    pause_accepting(links, lq_clock_ms() + RETRY_MS);
}

bool lq_links_is_public(const struct lq_links *links)
{
    return lq_listen_is_public(links->port_fd);
}

void lq_peer_listener_resume(struct lq_links *links)
{
    if (links->port_fd >= 0) {
        links->port_at_ms = LQ_NEVER;
        LQ_CHECK(uv_poll_start(&links->port, UV_READABLE, on_ready) == 0);
    }
}

/* ---- Eviction. */

uint64_t lq_links_evictions(const struct lq_links *links)
{
    return links->evictions.count;
}

/* Limits the connections that have presented a certificate or a HELLO but are not links. */
static void dismiss_oldest_identified(struct lq_links *links)
{
    struct lq_conn *oldest = NULL;
    unsigned n = 0;
    for (struct lq_list *at = links->conns.prev; at != &links->conns; at = at->prev) {
        struct lq_conn *conn = LQ_CONTAINER(at, struct lq_conn, in_conns);
        if (conn->peer == NULL && !lq_eviction_is_member(&conn->in_anonymous)) {
            oldest = conn;
            n++;
        }
    }
    if (n >= LQ_UNIDENTIFIED_MAX) {
        lq_link_handshake_dismiss(oldest);
    }
}

/* Evicts an anonymous connection, unless its HELLO has just arrived. Either way, the connection
 * leaves `links->anonymous`. May call back into the node. */
static void evict(struct lq_links *links)
{
    struct lq_evictable *victim = lq_eviction_victim(&links->anonymous);
    struct lq_conn *conn = LQ_CONTAINER(victim, struct lq_conn, in_anonymous);
    char host[LQ_ADDRESS_TEXT_SIZE];
    if (conn->state == LQ_CONN_WAITING) {
        lq_conn_read(conn);
        lq_links_schedule(links);
    }
    if (lq_eviction_is_member(victim)) {
        lq_conn_host(conn, host);
        lq_eviction_log_record(&links->evictions, host);
        lq_eviction_evict(&links->anonymous, victim, lq_clock_ms());
        lq_conn_close(conn);
    }
}

/* Returns whether a connection can be accepted, if necessary after an eviction. `is_waiting` is true
 * if the backlog is known not to be empty. May call back into the node. */
static bool make_room(struct lq_links *links, bool is_waiting)
{
    uint64_t now_ms = lq_clock_ms(), due_ms = lq_eviction_due_ms(&links->anonymous, now_ms);
    size_t n_waiting;
    if (links->handshaker != NULL
            ? lq_handshaker_count(links->handshaker) < links->options.security->handshakes_max
            : links->anonymous.count < LQ_UNIDENTIFIED_MAX) {
        return true;
    }
    n_waiting = lq_later(lq_listen_waiting(links->port_fd), is_waiting);
    if (n_waiting == 0) {
        return false;
    }
    if (links->handshaker != NULL) {
        lq_handshaker_make_room(links->handshaker, n_waiting);
        pause_accepting(links, now_ms + RETRY_MS);
        return false;
    }
    if (due_ms > now_ms) {
        pause_accepting(links, lq_earlier(due_ms, now_ms + FULL_RETRY_MS));
        return false;
    }
    evict(links);
    return links->port_fd >= 0;
}

/* ---- Accepting. */

static void admit(struct lq_links *links, struct lq_stream stream)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    if (getpeername(stream.fd, (struct sockaddr *)&address, &len) != 0) {
        stream.ops->close(&stream); /* the connection was reset in the listen backlog */
        return;
    }
    dismiss_oldest_identified(links);
    (void)lq_conn_new(links, stream, LQ_CONN_WAITING, (struct sockaddr *)&address, len);
}

/* A plaintext connection needs no grace period here, because the handshaker has already waited for
 * its first bytes. */
static void on_handshakes(void *context)
{
    struct lq_links *links = context;
    struct lq_stream stream;
    while (links->handshaker != NULL && lq_handshaker_take(links->handshaker, &stream)) {
        admit(links, stream);
        while (links->anonymous.count > LQ_UNIDENTIFIED_MAX) {
            evict(links);
        }
    }
    if (links->port_at_ms != LQ_NEVER) {
        lq_peer_listener_resume(links);
    }
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct lq_links *links = LQ_CONTAINER(poll, struct lq_links, port);
    (void)events;
    if (status < 0) { /* libuv stopped polling the socket; retry shortly */
        on_accept_failed(links, ENOBUFS);
        return;
    }
    for (int i = 0; i < ACCEPTS && make_room(links, i == 0); i++) {
        int fd = accept4(links->port_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            on_accept_failed(links, errno);
            return;
        }
        if (links->handshaker != NULL) {
            lq_handshaker_add(links->handshaker, fd);
        } else {
            admit(links, lq_stream_tcp(fd));
        }
    }
}

bool lq_links_listen(struct lq_links *links, const char *address)
{
    struct lq_security *security = links->options.security;
    LQ_CHECK(links->port_fd < 0);
    if (security != NULL) {
        links->handshaker =
            lq_handshaker_start(security, LQ_PORT_PEER, &links->evictions, on_handshakes, links);
        if (links->handshaker == NULL) {
            return false;
        }
    }
    links->port_fd = lq_listen_open(address, "--peer, or --peer-listen", SOMAXCONN);
    if (links->port_fd < 0) {
        return false;
    }
    LQ_CHECK(uv_poll_init_socket(links->loop, &links->port, links->port_fd) == 0);
    links->n_open++;
    lq_peer_listener_resume(links);
    lq_listen_log(links->port_fd, "listening for peers");
    return true;
}

static void on_closed(uv_handle_t *handle)
{
    lq_links_release(LQ_CONTAINER(handle, struct lq_links, port));
}

void lq_peer_listener_close(struct lq_links *links)
{
    lq_handshaker_stop(links->handshaker);
    links->handshaker = NULL;
    if (links->port_fd >= 0) {
        uv_close((uv_handle_t *)&links->port, on_closed);
        (void)close(links->port_fd);
        links->port_fd = -1;
    }
}
