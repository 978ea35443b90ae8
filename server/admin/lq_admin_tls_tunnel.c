/* HTTPS support. libmicrohttpd gets one end of a socket pair, and a tunnel relays bytes between the
 * other end and the TLS stream. libmicrohttpd's own TLS is not used because it would verify
 * certificates on the event loop, with different rules than the other ports, and could not share
 * the port with plain-text health probes.
 *
 * A tunnel closes when libmicrohttpd has closed its end and the client has received all output. It
 * also closes if the client's connection breaks or times out, or if the client does not read the
 * remaining output in time. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_mem.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Maximum chunks relayed in each direction per event loop iteration. */
#define CHUNKS_MAX 8

struct side {
    struct lq_stream stream;
    uv_poll_t poll;
    bool has_ended; /* nothing more will be read from this side */
    size_t at, len; /* the range of `bytes` not yet written to the other side */
    uint8_t bytes[16384];
};

struct lq_admin_tunnel {
    struct lq_admin *admin;
    struct lq_list in_tunnels;
    struct lq_admin_conn *conn; /* NULL once libmicrohttpd has closed its end */
    uv_timer_t timer;           /* limits how long the tunnel outlives `conn` */
    bool is_protected;          /* once detached: whether `conn` was protected from eviction */
    unsigned n_open;            /* open libuv handles */
    struct side client, daemon;
};

static void on_closed(uv_handle_t *handle)
{
    struct lq_admin_tunnel *tunnel = handle->data;
    if (--tunnel->n_open == 0) {
        lq_free(tunnel);
    }
}

static void close_side(struct side *side)
{
    if (side->poll.data != NULL) {
        uv_close((uv_handle_t *)&side->poll, on_closed);
    }
    side->stream.ops->close(&side->stream);
}

void lq_admin_tunnel_close(struct lq_admin_tunnel *tunnel)
{
    if (tunnel->conn != NULL) {
        tunnel->conn->tunnel = NULL;
    }
    lq_security_broken(tunnel->admin->user.security, LQ_PORT_ADMIN, &tunnel->client.stream);
    lq_list_remove(&tunnel->in_tunnels);
    tunnel->admin->n_tunnels--;
    uv_close((uv_handle_t *)&tunnel->timer, on_closed);
    close_side(&tunnel->client);
    close_side(&tunnel->daemon);
}

/* ---- Relaying. */

/* Copies bytes from `from` to `to`. Returns false if `to` can no longer be written. */
static bool relay(struct side *from, struct side *to)
{
    for (int i = 0; i < CHUNKS_MAX && !from->has_ended; i++) {
        enum lq_stream_result result = LQ_STREAM_OK;
        size_t len = 0;
        if (from->len == 0) {
            from->at = 0;
            result =
                from->stream.ops->read(&from->stream, from->bytes, sizeof from->bytes, &from->len);
        }
        if (result == LQ_STREAM_EOF || result == LQ_STREAM_BROKEN) {
            from->has_ended = true;
            to->stream.ops->shutdown(&to->stream);
        }
        if (result != LQ_STREAM_OK) {
            break;
        }
        result = to->stream.ops->write(
            &to->stream, &(struct lq_view){from->bytes + from->at, from->len}, 1, &len);
        from->at += len;
        from->len -= len;
        if (result != LQ_STREAM_OK) {
            return result == LQ_STREAM_BLOCKED;
        }
    }
    return true;
}

static void on_event(uv_poll_t *poll, int status, int events);

static void update_poll(struct side *side, const struct side *other)
{
    bool reads = !side->has_ended && side->len == 0;
    bool writes = !other->has_ended && (other->len > 0 || other->stream.has_input);
    LQ_CHECK(uv_poll_start(&side->poll, (reads ? UV_READABLE : 0) | (writes ? UV_WRITABLE : 0),
                           on_event) == 0);
}

static void on_finished(uv_timer_t *timer)
{
    struct lq_admin_tunnel *tunnel = timer->data;
    lq_admin_tunnel_close(tunnel);
    lq_admin_run(tunnel->admin);
}

/* `status` is ignored, because a socket error shows up in the next read or write. */
static void on_event(uv_poll_t *poll, int status, int events)
{
    struct lq_admin_tunnel *tunnel = poll->data;
    (void)status;
    (void)events;
    if (!relay(&tunnel->client, &tunnel->daemon)) {
        /* libmicrohttpd accepts no more input. Stop reading from the client, but keep the tunnel
         * open, because libmicrohttpd may still send a response. */
        tunnel->client.has_ended = true;
    }
    if (!relay(&tunnel->daemon, &tunnel->client) || tunnel->daemon.has_ended) {
        on_finished(&tunnel->timer);
        return;
    }
    update_poll(&tunnel->client, &tunnel->daemon);
    update_poll(&tunnel->daemon, &tunnel->client);
}

/* ---- Opening and closing. */

static bool open_side(struct lq_admin_tunnel *tunnel, struct side *side)
{
    if (uv_poll_init_socket(tunnel->admin->loop, &side->poll, side->stream.fd) != 0) {
        return false;
    }
    side->poll.data = tunnel;
    tunnel->n_open++;
    return uv_poll_start(&side->poll, UV_READABLE, on_event) == 0;
}

static void attach(struct lq_admin_tunnel *tunnel, struct lq_admin_conn *conn)
{
    const struct lq_identity *identity = lq_tls_identity(&tunnel->client.stream);
    tunnel->conn = conn;
    conn->tunnel = tunnel;
    conn->is_encrypted = true;
    lq_stream_address(tunnel->client.stream.fd, conn->address);
    if (identity != NULL) {
        memcpy(conn->names, identity->names, strlen(identity->names) + 1);
    }
    conn->is_protected = identity != NULL;
    conn->opened_ms = lq_clock_ms();
    lq_admin_conn_allow_eviction(tunnel->admin, conn);
}

void lq_admin_tunnel_open(struct lq_admin *admin, struct lq_stream stream)
{
    struct lq_admin_tunnel *tunnel;
    struct lq_admin_conn *conn;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        stream.ops->close(&stream);
        return;
    }
    tunnel = lq_calloc(1, sizeof *tunnel);
    tunnel->admin = admin;
    tunnel->client.stream = stream;
    tunnel->daemon.stream = lq_stream_of(pair[0]);
    lq_list_append(&admin->tunnels, &tunnel->in_tunnels);
    admin->n_tunnels++;
    LQ_CHECK(uv_timer_init(admin->loop, &tunnel->timer) == 0);
    tunnel->timer.data = tunnel;
    tunnel->n_open = 1;
    conn = lq_admin_conn_add(admin, pair[1]);
    if (conn != NULL && open_side(tunnel, &tunnel->client) && open_side(tunnel, &tunnel->daemon)) {
        attach(tunnel, conn);
    } else {
        lq_admin_tunnel_close(tunnel);
    }
}

void lq_admin_tunnel_detach(struct lq_admin_tunnel *tunnel)
{
    tunnel->is_protected = tunnel->conn->is_protected;
    tunnel->conn = NULL;
    LQ_CHECK(uv_timer_start(&tunnel->timer, on_finished, tunnel->admin->timeout_ms, 0) == 0);
}

void lq_admin_check_certificates(struct lq_admin *admin)
{
    for (struct lq_list *at = admin->tunnels.next, *next; at != &admin->tunnels; at = next) {
        struct lq_admin_tunnel *tunnel = LQ_CONTAINER(at, struct lq_admin_tunnel, in_tunnels);
        next = at->next;
        if (lq_security_recheck(admin->user.security, LQ_PORT_ADMIN, &tunnel->client.stream) !=
            NULL) {
            lq_admin_tunnel_close(tunnel);
        }
    }
    lq_admin_run(admin);
}

void lq_admin_tunnel_flush(struct lq_admin_tunnel *tunnel)
{
    (void)relay(&tunnel->daemon, &tunnel->client);
}

bool lq_admin_tunnels_evict_detached(struct lq_admin *admin)
{
    for (struct lq_list *at = admin->tunnels.next; at != &admin->tunnels; at = at->next) {
        struct lq_admin_tunnel *tunnel = LQ_CONTAINER(at, struct lq_admin_tunnel, in_tunnels);
        char address[LQ_STREAM_ADDRESS];
        if (tunnel->conn != NULL || tunnel->is_protected) {
            continue;
        }
        lq_admin_tunnel_flush(tunnel);
        if (!tunnel->daemon.has_ended) { /* otherwise the client has received all output */
            lq_stream_address(tunnel->client.stream.fd, address);
            lq_eviction_log_record(&admin->evictions, address);
        }
        lq_admin_tunnel_close(tunnel);
        return true;
    }
    return false;
}

void lq_admin_tunnels_stop(struct lq_admin *admin)
{
    while (!lq_list_is_empty(&admin->tunnels)) {
        struct lq_admin_tunnel *tunnel =
            LQ_CONTAINER(admin->tunnels.next, struct lq_admin_tunnel, in_tunnels);
        lq_admin_tunnel_flush(tunnel);
        lq_admin_tunnel_close(tunnel);
    }
}
