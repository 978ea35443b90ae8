/* Reads a peer connection and parses its frames in place. The buffer grows only as bytes arrive, so
 * a length prefix alone allocates no memory. */
#include "lq_clock.h"
#include "lq_links_impl.h"

#include <errno.h>
#include <string.h>

/* Read size before the link is up: enough for one HELLO or REFUSAL. */
#define FIRST_BYTES (LQ_MESSAGE_LEN_BYTES + LQ_HELLO_BODY_MAX)

/* Maximum reads on a broken connection, enough to drain the kernel's buffer. */
#define LAST_READS 1024

/* Handles a message on an established link. */
static void handle_message(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    struct lq_links_user *user = &conn->links->user;
    uint32_t node = conn->peer->node;
    bool is_message;
    if (!conn->has_messages && lq_link_handshake_is_refused(conn, body, len)) {
        return;
    }
    if (!conn->has_messages) {
        lq_peer_authorization_announce(conn);
        lq_peer_summary_send(conn);
    }
    conn->has_messages = true;
    if (conn->is_log_deferred) {
        lq_link_handshake_log_up(conn, "nothing");
    }
    user->wake(user->context);
    if (conn->state != LQ_CONN_UP || lq_peer_authorization_receive(conn, body, len) ||
        lq_peer_summary_receive(conn, body, len)) {
        return;
    }
    is_message = user->message(user->context, node, body, len);
    if (!is_message && conn->state == LQ_CONN_UP) {
        lq_conn_end(conn, LQ_END_BAD, "the peer sent an invalid message");
    }
}

static void handle_body(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    if (conn->state == LQ_CONN_UP) {
        handle_message(conn, body, len);
    } else {
        lq_link_handshake_first_message(conn, body, len);
    }
}

static bool accepts_frames(const struct lq_conn *conn)
{
    return conn->state == LQ_CONN_WAITING || conn->state == LQ_CONN_HELLO_SENT ||
           conn->state == LQ_CONN_UP;
}

/* Handles all complete frames in the input buffer, without copying them. */
static void parse_frames(struct lq_conn *conn)
{
    size_t used = 0, len, frame;
    const uint8_t *body;
    enum lq_framed framed = LQ_FRAMED_ONE;
    while (framed == LQ_FRAMED_ONE && accepts_frames(conn)) {
        size_t max = conn->state == LQ_CONN_UP ? LQ_MESSAGE_MAX : LQ_HELLO_BODY_MAX;
        framed = lq_message_unframe(conn->in.bytes + used, conn->in.len - used, max, &body, &len,
                                    &frame);
        if (framed == LQ_FRAMED_ONE) {
            used += frame;
            handle_body(conn, body, len);
        }
    }
    if (framed == LQ_FRAMED_BAD) {
        bool is_tls = conn->state == LQ_CONN_WAITING && conn->in.bytes[0] == LQ_TLS_FIRST_BYTE &&
                      conn->in.bytes[1] == 3;
        lq_conn_end(conn, LQ_END_BAD,
                    is_tls ? "the peer uses TLS, but this node has no certificate"
                           : "the peer sent an invalid frame length");
    } else if (conn->state == LQ_CONN_HELD && conn->in.len > used) {
        lq_conn_end(conn, LQ_END_BAD, "the peer sent more data before its HELLO was accepted");
    }
    conn->in.len -= used;
    if (conn->in.len > 0) {
        memmove(conn->in.bytes, conn->in.bytes + used, conn->in.len);
    } else if (conn->in.cap > 4 * LQ_ITERATION_BYTES) {
        lq_buffer_done(&conn->in);
    }
}

/* Returns the size of the next read, at most `max`. The buffer grows only when received data has
 * filled it. */
static size_t make_room(struct lq_conn *conn, size_t max)
{
    struct lq_buffer *in = &conn->in;
    size_t base = conn->state == LQ_CONN_UP ? LQ_PIECE_BYTES : FIRST_BYTES;
    size_t kept = in->len, room;
    if (in->cap < base) {
        (void)lq_buffer_extend(in, base - kept);
        in->len = kept;
    }
    room = in->cap > in->len ? in->cap - in->len : in->len;
    return room < max ? room : max;
}

static void end_reading(struct lq_conn *conn, enum lq_stream_result result)
{
    int error = errno; /* set by the failed read */
    if (result == LQ_STREAM_EOF) {
        lq_conn_end(conn, LQ_END_CLOSED,
                    conn->state == LQ_CONN_WAITING
                        ? "the peer disconnected in the middle of its HELLO"
                        : "the peer closed the connection");
    } else if (result == LQ_STREAM_BROKEN && !lq_links_tls_end(conn)) {
        lq_conn_end(conn, error == ECONNRESET || error == EPIPE ? LQ_END_RESET : LQ_END_BROKEN,
                    strerror(error));
    }
}

/* Performs one read of at most `max` bytes. Returns the number of bytes read, or 0 if none are
 * available or the connection has ended. Sets `ret_is_drained` if no more data is available now. */
static size_t read_once(struct lq_conn *conn, size_t max, bool *ret_is_drained)
{
    size_t room = make_room(conn, max), len = 0, kept = conn->in.len;
    uint8_t *at = lq_buffer_extend(&conn->in, room);
    enum lq_stream_result result = conn->stream.ops->read(&conn->stream, at, room, &len);
    conn->in.len = kept + len;
    *ret_is_drained = len < room;
    if (len == 0) {
        end_reading(conn, result);
        return 0;
    }
    conn->received_bytes += len;
    if (conn->state == LQ_CONN_LINGERING) {
        conn->in.len = 0;
    } else if (conn->state == LQ_CONN_HELD) {
        lq_conn_end(conn, LQ_END_BAD, "the peer sent more data before its HELLO was accepted");
    } else {
        conn->heard_ms = lq_clock_ms();
        parse_frames(conn);
    }
    return len;
}

void lq_conn_read(struct lq_conn *conn)
{
    bool is_drained = false;
    size_t sum = 0;
    while (conn->state != LQ_CONN_CLOSED && !is_drained && sum < LQ_ITERATION_BYTES) {
        sum += read_once(conn, LQ_ITERATION_BYTES - sum, &is_drained);
    }
    /* While this process was paused, a peer may have connected, sent a HELLO and disconnected
     * again. Read once more to detect the disconnect, so that a closed connection is not accepted
     * as the link to that peer. */
    if (conn->state == LQ_CONN_HELD) {
        (void)read_once(conn, 1, &is_drained);
    }
    while (conn->state != LQ_CONN_CLOSED && conn->stream.has_input) {
        (void)read_once(conn, LQ_ITERATION_BYTES, &is_drained);
    }
}

void lq_conn_read_rest(struct lq_conn *conn)
{
    bool is_drained = false;
    for (int i = 0; i < LAST_READS && conn->state != LQ_CONN_CLOSED && !is_drained; i++) {
        if (read_once(conn, LQ_ITERATION_BYTES, &is_drained) > 0 && conn->stream.tls != NULL) {
            /* with TLS, a short read does not mean that the socket is drained */
            is_drained = false;
        }
    }
    lq_conn_end(conn, LQ_END_BROKEN, "the connection broke");
}
