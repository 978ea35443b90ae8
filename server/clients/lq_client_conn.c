/* Socket I/O for a client connection.
 *
 *    serving --- session finished and flushed ---> lingering --- EOF or timeout ---> closed
 *       +------- broken, unresponsive or stalled ------------------------------------^
 *
 * Sockets are polled level-triggered and written directly, with no queued writes. The server
 * therefore always knows exactly how many bytes the kernel has accepted, which determines whether
 * an undelivered grant can be released. */
#include "lq_check.h"
#include "lq_clients_impl.h"
#include "lq_clock.h"
#include "lq_mem.h"

static void on_event(uv_poll_t *poll, int status, int events);
static void read_up_to(struct lq_client_conn *conn, int n_reads);
static void close_broken(struct lq_client_conn *conn);

/* Maximum number of reads immediately after accepting a connection. */
#define FIRST_READS 4

/* Starts the protocol, and returns false if the connection is over its quota. A client without a
 * certificate can be evicted until it has sent a valid request. */
static bool identify_client(struct lq_client_conn *conn)
{
    const struct lq_identity *identity = lq_tls_identity(&conn->stream);
    char address[LQ_STREAM_ADDRESS];
    lq_stream_address(conn->stream.fd, address);
    if (identity == NULL) {
        lq_eviction_add(&conn->clients->unproven, &conn->in_unproven, address,
                        conn->stream.tls != NULL
                            ? lq_clock_ms()
                            : lq_stream_last_send_ms(&conn->stream, lq_clock_ms()));
    }
    return conn->protocol->open(conn, address, identity == NULL ? NULL : identity->names);
}

/* Excess connections may occupy one in this many of the server's connections. */
#define EXCESS_SHARE 8

/* An excess connection stays open for at most LQ_LINGER_MS, so that the server can read the first
 * frame and respond with the reason. If too many are open, a new one is closed at once. Otherwise
 * an identity that connects quickly enough could still occupy every connection. Returns false if it closed `conn`. */
static bool keep_excess(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    if (clients->n_excess_conns > clients->with.max_conns / EXCESS_SHARE) {
        lq_client_conn_close(conn);
        return false;
    }
    conn->is_excess = true;
    clients->n_excess_conns++;
    conn->linger_until_ms = lq_clock_ms() + LQ_LINGER_MS;
    lq_list_append(&clients->lingering, &conn->in_lingering);
    return true;
}

void lq_client_conn_open(struct lq_listener *listener, struct lq_stream stream)
{
    struct lq_clients *clients = listener->clients;
    struct lq_client_conn *conn = lq_calloc(1, sizeof *conn);
    conn->clients = clients;
    conn->listener = listener;
    conn->protocol = listener->protocol;
    conn->stream = stream;
    if (uv_poll_init_socket(clients->with.loop, &conn->poll, stream.fd) != 0) {
        conn->stream.ops->close(&conn->stream); /* the kernel cannot poll any more descriptors */
        lq_free(conn);
        return;
    }
    lq_stream_limit_unsent(&stream);
    lq_list_init(&conn->in_lingering);
    lq_list_init(&conn->in_watched);
    lq_list_append(&clients->conns, &conn->in_conns);
    clients->n_conns++;
    clients->n_plain_conns += stream.tls == NULL;
    if (!identify_client(conn) && !keep_excess(conn)) {
        return;
    }
    lq_client_conn_serve(conn);
    /* Read from the new connection immediately, so that events are handled in the order they
     * happened. This client's requests or EOF may have arrived before the input that is waiting on
     * other connections. */
    read_up_to(conn, FIRST_READS);
}

static void on_closed(uv_handle_t *handle)
{
    lq_free(LQ_CONTAINER(handle, struct lq_client_conn, poll));
}

void lq_client_conn_close(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    if (uv_is_closing((uv_handle_t *)&conn->poll)) {
        return;
    }
    if (conn->protocol != NULL) {
        conn->protocol->closed(conn);
        conn->protocol = NULL;
    }
    lq_list_remove(&conn->in_conns);
    lq_list_remove(&conn->in_lingering);
    lq_list_remove(&conn->in_watched);
    clients->n_conns--;
    clients->n_excess_conns -= conn->is_excess;
    clients->n_plain_conns -= conn->stream.tls == NULL;
    clients->n_calls++;
    uv_close((uv_handle_t *)&conn->poll, on_closed);
    conn->stream.ops->close(&conn->stream);
    lq_eviction_remove(&clients->unproven, &conn->in_unproven);
    lq_strangers_update(conn, 0);
    lq_listeners_resume(clients);
}

/* ---- Poll events. */

static void set_interest(struct lq_client_conn *conn, int interest)
{
    if (interest == conn->interest) {
        return;
    }
    conn->interest = interest;
    if (interest == 0) {
        LQ_CHECK(uv_poll_stop(&conn->poll) == 0);
        lq_liveness_watch(conn);
    } else {
        LQ_CHECK(uv_poll_start(&conn->poll, interest, on_event) == 0);
    }
}

/* Updates the events to poll for. A disconnect is polled for even while reading is paused, unless
 * the client is known to have half-closed.
 *
 * Input that the TLS layer has already buffered does not make the socket readable. If there is such
 * input, the socket is polled for writability, only to wake the event loop. */
static void update_interest(struct lq_client_conn *conn, bool is_blocked)
{
    int interest = is_blocked ? UV_WRITABLE : 0;
    if (conn->protocol->wants_input(conn)) {
        interest |= UV_READABLE | UV_DISCONNECT | (conn->stream.has_input ? UV_WRITABLE : 0);
    } else if (!conn->is_half_closed) {
        interest |= UV_DISCONNECT;
    }
    set_interest(conn, interest);
}

/* ---- Writing. */

static void linger(struct lq_client_conn *conn)
{
    conn->protocol->closed(conn);
    conn->protocol = NULL;
    conn->stream.ops->shutdown(&conn->stream);
    if (conn->is_eof) { /* no input is left that could cause a reset */
        lq_client_conn_close(conn);
        return;
    }
    if (lq_list_is_empty(&conn->in_lingering)) {
        conn->linger_until_ms = lq_clock_ms() + LQ_LINGER_MS;
        lq_list_append(&conn->clients->lingering, &conn->in_lingering);
    }
    set_interest(conn, UV_READABLE);
}

/* Records that output is unacknowledged, and starts liveness checks on the connection. */
static void expect_ack(struct lq_client_conn *conn)
{
    if (!conn->is_unacked) {
        conn->is_unacked = true;
        conn->unacked_since_ms = uv_now(conn->clients->with.loop);
        lq_liveness_watch(conn);
    }
}

/* Writes pending output with at most one call. `*ret_has_more` reports whether any is left. */
static enum lq_stream_result write_once(struct lq_client_conn *conn, bool *ret_has_more)
{
    struct lq_view views[LQ_STREAM_VIEWS];
    size_t n = conn->protocol->views(conn, views, LQ_STREAM_VIEWS), len = 0;
    enum lq_stream_result result = LQ_STREAM_OK;
    if (n > 0) {
        result = conn->stream.ops->write(&conn->stream, views, n, &len);
        conn->protocol->wrote(conn, len);
        expect_ack(conn);
    }
    *ret_has_more = conn->protocol->views(conn, views, 1) > 0;
    return result;
}

void lq_client_conn_serve(struct lq_client_conn *conn)
{
    enum lq_session_action action = conn->protocol->advance(conn);
    bool has_more = false;
    /* Every session action costs at least one system call, so count it toward the work limit of
     * this event loop iteration. */
    conn->clients->n_calls++;
    if (action == LQ_SESSION_ACTION_ABORT) {
        lq_client_conn_close(conn);
        return;
    }
    if (write_once(conn, &has_more) == LQ_STREAM_BROKEN) {
        close_broken(conn);
        return;
    }
    /* If output is left unsent, the connection needs liveness checks (lq_liveness_watch). write_once
     * has already started them. */
    conn->is_blocked = has_more;
    if (action == LQ_SESSION_ACTION_CLOSE && !has_more) {
        linger(conn);
        return;
    }
    update_interest(conn, has_more);
}

/* ---- Reading. */

/* Reads once and returns true if any data arrived. May close the connection. */
static bool read_once(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    size_t len = 0;
    clients->n_calls++;
    switch (conn->stream.ops->read(&conn->stream, clients->buffer, sizeof clients->buffer, &len)) {
    case LQ_STREAM_OK:
        conn->is_unacked = false;
        conn->protocol->input(conn, clients->buffer, len);
        break;
    case LQ_STREAM_BLOCKED:
        return false;
    case LQ_STREAM_EOF:
        conn->is_eof = conn->is_half_closed = true;
        conn->protocol->on_end(conn, LQ_INPUT_EOF);
        break;
    case LQ_STREAM_BROKEN:
        lq_security_broken(clients->with.security, conn->protocol->port, &conn->stream);
        lq_client_conn_close(conn);
        return false;
    }
    if (!conn->protocol->wants_input(conn) || conn->stream.has_input) {
        update_interest(conn, (conn->interest & UV_WRITABLE) != 0);
    }
    return len > 0;
}

/* Maximum number of 8 KiB reads from a connection that has ended; enough to drain the kernel's
 * receive buffer. */
#define LAST_READS 1024

/* Reads until no input is left, but at most `n_reads` times. If the client has closed or
 * half-closed the connection, its last requests and its EOF are thus handled in the same event loop
 * iteration. No response is written between the first two reads, so that a grant does not go to a
 * client whose EOF directly follows its request. */
static void read_up_to(struct lq_client_conn *conn, int n_reads)
{
    for (int i = 0; i < n_reads && conn->protocol != NULL && conn->protocol->wants_input(conn);
         i++) {
        if (!read_once(conn)) {
            break;
        }
        if (i > 0) {
            lq_clients_flush_if_full(conn->clients);
        }
    }
}

/* Closes a broken connection, after reading the requests that arrived before it broke. */
static void close_broken(struct lq_client_conn *conn)
{
    bool has_more = conn->protocol != NULL;
    if (has_more) {
        conn->protocol->on_end(conn, LQ_INPUT_BROKEN);
    }
    for (int i = 0; i < LAST_READS && has_more && conn->protocol->wants_input(conn); i++) {
        has_more = read_once(conn);
    }
    lq_client_conn_close(conn);
}

/* Processes all the input that one read from the socket delivers. The TLS layer may return that
 * input in several pieces. */
static void read_available(struct lq_client_conn *conn)
{
    while (read_once(conn) && conn->stream.has_input) {
        lq_clients_flush_if_full(conn->clients);
        if (conn->protocol == NULL || !conn->protocol->wants_input(conn)) {
            return;
        }
    }
}

/* Reads and discards input on a lingering connection until the client closes it. */
static void drain(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    size_t len = 0;
    enum lq_stream_result result =
        conn->stream.ops->read(&conn->stream, clients->buffer, sizeof clients->buffer, &len);
    clients->n_calls++;
    if (result == LQ_STREAM_EOF || result == LQ_STREAM_BROKEN) {
        lq_client_conn_close(conn);
    }
}

/* Handles a hangup while reading is paused. The client has either disconnected, or has only
 * half-closed and still reads responses. */
static void on_disconnect(struct lq_client_conn *conn)
{
    if (lq_stream_is_dead(&conn->stream)) {
        close_broken(conn);
        return;
    }
    conn->is_half_closed = true;
    conn->protocol->on_end(conn, LQ_INPUT_HANGUP);
    update_interest(conn, (conn->interest & UV_WRITABLE) != 0);
}

static void on_ready(struct lq_client_conn *conn, int events)
{
    if ((events & UV_WRITABLE) != 0) {
        lq_client_conn_serve(conn);
    }
    bool must_read = conn->protocol != NULL &&
                     ((events & UV_READABLE) != 0 || conn->stream.has_input) &&
                     conn->protocol->wants_input(conn);
    if (must_read) {
        if ((events & UV_DISCONNECT) != 0) {
            read_up_to(conn, LAST_READS);
        } else {
            read_available(conn);
        }
    } else if (conn->protocol != NULL && (events & UV_DISCONNECT) != 0) {
        on_disconnect(conn);
    }
}

static void on_event(uv_poll_t *poll, int status, int events)
{
    struct lq_client_conn *conn = LQ_CONTAINER(poll, struct lq_client_conn, poll);
    lq_clients_flush_if_full(conn->clients);
    if (uv_is_closing((uv_handle_t *)poll)) {
        return; /* lq_clients_flush_if_full has closed this connection */
    }
    if (status < 0) { /* usually a connection reset */
        close_broken(conn);
    } else if (conn->protocol == NULL) {
        drain(conn);
    } else {
        on_ready(conn, events);
    }
}

/* ---- Callbacks of the protocols. */

void lq_client_conn_denied(void *link, const struct lq_need *need)
{
    const struct lq_client_conn *conn = link;
    const char *names = conn->protocol->names(conn);
    char address[LQ_STREAM_ADDRESS];
    LQ_CHECK(names != NULL);
    lq_stream_address(conn->stream.fd, address);
    lq_security_denied(conn->clients->with.security, address, names, need);
}

uint64_t lq_client_conn_round_trip_ms(void *link)
{
    const struct lq_client_conn *conn = link;
    return lq_stream_round_trip_ms(&conn->stream);
}

enum lq_http_delivery lq_client_conn_delivery(void *link)
{
    const struct lq_client_conn *conn = link;
    if (lq_stream_is_dead(&conn->stream)) {
        return LQ_HTTP_RESET;
    }
    return lq_stream_is_all_acknowledged(&conn->stream) ? LQ_HTTP_ACKNOWLEDGED : LQ_HTTP_IN_FLIGHT;
}
