/* Version probes correct a mistaken fallback to version 1 of the HELLO handshake. A node falls back
 * when its peer closes the connection without replying to a version 2 HELLO. However, the peer may
 * support version 2 and have closed the connection only because it was exiting. The node therefore
 * retries version 2 periodically on a short-lived extra connection, the probe. If the peer replies,
 * the node reestablishes the link with version 2. */
#include "lq_clock.h"
#include "lq_links_impl.h"
#include "lq_log.h"

#include <sys/socket.h>
#include <unistd.h>

/* The interval between probes. It starts short, because one probe is usually enough to show that
 * the peer supports HELLO version 2 after all. It then grows quickly, because each probe adds a
 * line to the log of a peer that supports only version 1. */
#define FIRST_MS 2000
#define LAST_MS  3600000
#define GROWTH   8

void lq_hello_version_probe_schedule(struct lq_links_peer *peer)
{
    struct lq_dialer *dial = &peer->dial;
    uint64_t next_ms = dial->probe_delay_ms * GROWTH;
    dial->probe_delay_ms = dial->probe_delay_ms == 0 ? FIRST_MS
                           : next_ms < LAST_MS       ? next_ms
                                                     : LAST_MS;
    dial->probe_ms = lq_clock_ms() + dial->probe_delay_ms;
    lq_links_wake_at(peer->links, dial->probe_ms);
}

void lq_hello_version_probe_reset(struct lq_links_peer *peer)
{
    peer->dial.probe_ms = peer->dial.probe_delay_ms = 0;
}

uint64_t lq_hello_version_probe_due(const struct lq_links_peer *peer)
{
    return peer->link != NULL && peer->link->fell_back ? peer->dial.probe_ms : LQ_NEVER;
}

/* Opens a probe connection to the remote address of the current link, because the peer is known to
 * be reachable there. */
void lq_hello_version_probe_start(struct lq_links_peer *peer)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    struct lq_conn *conn;
    int fd;
    lq_hello_version_probe_schedule(peer);
    if (getpeername(peer->link->stream.fd, (struct sockaddr *)&address, &len) != 0) {
        return; /* the link has just ended */
    }
    fd = lq_dialer_connect((struct sockaddr *)&address, len);
    if (fd >= 0) {
        conn = lq_conn_new(peer->links, lq_stream_tcp(fd), LQ_CONN_CONNECTING,
                           (struct sockaddr *)&address, len);
        if (conn != NULL) {
            conn->probed_node = peer->node;
        }
    }
}

void lq_hello_version_probe_connected(struct lq_conn *conn)
{
    struct lq_links *links = conn->links;
    lq_conn_move(conn, LQ_CONN_HELLO_SENT, lq_clock_ms() + LQ_HELLO_TIMEOUT_MS);
    links->user.wake(links->user.context);
    if (conn->state == LQ_CONN_HELLO_SENT) {
        lq_link_handshake_send_hello(conn, conn->probed_node);
    }
}

void lq_hello_version_probe_finish(struct lq_conn *conn, const struct lq_hello *hello)
{
    struct lq_links_peer *peer = lq_links_find(conn->links, conn->probed_node);
    bool knows_v2_hello =
        hello != NULL && hello->level >= LQ_LEVEL_HELLO_V2 && hello->from == conn->probed_node;
    lq_conn_close(conn);
    bool has_fallback_link = peer != NULL && peer->link != NULL && peer->link->fell_back;
    if (knows_v2_hello && has_fallback_link) {
        lq_hello_version_probe_reset(peer);
        lq_conn_end(peer->link, LQ_END_CLOSED,
                    "reconnecting, because the peer supports version 2 of the HELLO");
    }
}

void lq_hello_version_probe_respond(struct lq_conn *conn, const struct lq_hello *hello)
{
    struct lq_links_user *user = &conn->links->user;
    conn->hello = *hello;
    user->wake(user->context);
    if (conn->state == LQ_CONN_WAITING && user->can_send_hello(user->context)) {
        lq_link_handshake_send_hello(conn, hello->from);
    }
    if (conn->state == LQ_CONN_WAITING) {
        lq_conn_linger(conn);
    }
}
