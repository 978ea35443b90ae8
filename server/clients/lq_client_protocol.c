/* The two protocols of client connections. With the binary protocol, the connection talks to a
 * session directly. With HTTP, it talks to an lq_http_conn, which has the session. */
#include "lq_clients_impl.h"
#include "lq_clock.h"
#include "lq_frame.h"
#include "lq_session_quota.h"

/* ---- The binary protocol. */

/* Ends the session if the connection is plaintext and TLS is required. */
static bool binary_open(struct lq_client_conn *conn, const char *address, const char *names)
{
    struct lq_security *security = conn->clients->with.security;
    conn->session = lq_session_new(conn->clients->with.hub, conn);
    if (names != NULL) {
        lq_session_set_names(conn->session, names, address);
    } else {
        lq_session_set_client(conn->session, address);
    }
    if (conn->stream.tls == NULL && !lq_security_allows_plain(security)) {
        lq_security_refused(security, LQ_PORT_CLIENT, address, "", "the client did not use TLS");
        lq_session_end(conn->session, LQ_WIRE_NEEDS_TLS);
    }
    return lq_session_check_quota(conn->session);
}

static bool binary_wants_input(const struct lq_client_conn *conn)
{
    return lq_session_wants_input(conn->session);
}

/* A connection proves itself with its first valid frame. */
static void check_first_frame(struct lq_client_conn *conn, const uint8_t *bytes, size_t len)
{
    struct lq_buffer *first = &conn->first_frame;
    struct lq_frame frame;
    size_t used;
    lq_buffer_add(first, bytes, lq_earlier(len, LQ_FRAME_MAX - first->len));
    if (lq_request_decode(first->bytes, first->len, &frame, &used) == LQ_DECODED_FRAME) {
        lq_eviction_authenticated(&conn->clients->unproven, &conn->in_unproven);
        lq_buffer_done(first);
    }
}

static void binary_input(struct lq_client_conn *conn, const uint8_t *bytes, size_t len)
{
    if (lq_eviction_is_member(&conn->in_unproven)) {
        check_first_frame(conn, bytes, len);
    }
    lq_session_input(conn->session, bytes, len);
}

static void binary_on_end(struct lq_client_conn *conn, enum lq_input_end end)
{
    if (end == LQ_INPUT_EOF) {
        lq_session_eof(conn->session);
    } else if (end == LQ_INPUT_BROKEN) {
        lq_session_broken(conn->session);
    }
}

static enum lq_session_action binary_advance(struct lq_client_conn *conn)
{
    return lq_session_action(conn->session);
}

static size_t binary_views(const struct lq_client_conn *conn, struct lq_view *ret_views, size_t n)
{
    return lq_session_views(conn->session, ret_views, n);
}

static void binary_wrote(struct lq_client_conn *conn, size_t len)
{
    lq_session_wrote(conn->session, len);
}

static bool binary_drain(struct lq_client_conn *conn)
{
    return lq_session_drain(conn->session);
}

static void binary_revoke(struct lq_client_conn *conn)
{
    lq_session_revoke(conn->session);
}

static const char *binary_names(const struct lq_client_conn *conn)
{
    const struct lq_identity *identity = lq_tls_identity(&conn->stream);
    return identity == NULL ? NULL : identity->names;
}

static void binary_closed(struct lq_client_conn *conn)
{
    lq_session_closed(conn->session);
    lq_buffer_done(&conn->first_frame);
}

const struct lq_client_protocol lq_binary_protocol = {.port = LQ_PORT_CLIENT,
                                                      .option = "--listen",
                                                      .log_msg = "listening",
                                                      .open = binary_open,
                                                      .wants_input = binary_wants_input,
                                                      .input = binary_input,
                                                      .on_end = binary_on_end,
                                                      .advance = binary_advance,
                                                      .views = binary_views,
                                                      .wrote = binary_wrote,
                                                      .drain = binary_drain,
                                                      .revoke = binary_revoke,
                                                      .names = binary_names,
                                                      .closed = binary_closed};

/* ---- HTTP. */

static bool http_open(struct lq_client_conn *conn, const char *address, const char *names)
{
    struct lq_http_peer peer = {
        .address = address, .names = names, .is_encrypted = conn->stream.tls != NULL};
    conn->http = lq_http_conn_new(conn->clients->with.http, conn, &peer, lq_clock_ms());
    return !lq_http_conn_is_excess(conn->http);
}

static bool http_wants_input(const struct lq_client_conn *conn)
{
    return lq_http_conn_wants_input(conn->http);
}

/* Counts the work of parsing, and updates whether the connection may be evicted. */
static void http_after_parsing(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    clients->n_calls += lq_http_take_work(clients->with.http) / LQ_ITERATION_CALL_COST;
    if (lq_http_conn_is_proven(conn->http)) {
        lq_eviction_authenticated(&clients->unproven, &conn->in_unproven);
        lq_list_remove(&conn->in_lingering); /* an excess connection may await a slow renewal */
    } else if (!lq_eviction_is_member(&conn->in_unproven) &&
               lq_tls_identity(&conn->stream) == NULL) {
        char address[LQ_STREAM_ADDRESS];
        lq_stream_address(conn->stream.fd, address);
        lq_eviction_add(&clients->unproven, &conn->in_unproven, address, lq_clock_ms());
        lq_listeners_resume(clients);
    }
    lq_strangers_update(conn, lq_http_conn_buffered(conn->http));
}

static void http_input(struct lq_client_conn *conn, const uint8_t *bytes, size_t len)
{
    lq_http_conn_input(conn->http, bytes, len, lq_clock_ms());
    http_after_parsing(conn);
}

static void http_on_end(struct lq_client_conn *conn, enum lq_input_end end)
{
    if (end == LQ_INPUT_EOF) {
        lq_http_conn_eof(conn->http, lq_clock_ms());
    } else {
        lq_http_conn_hangup(conn->http, lq_clock_ms());
    }
}

static enum lq_session_action http_advance(struct lq_client_conn *conn)
{
    lq_http_conn_advance(conn->http, lq_clock_ms());
    http_after_parsing(conn);
    return lq_http_conn_action(conn->http);
}

static size_t http_views(const struct lq_client_conn *conn, struct lq_view *ret_views, size_t n)
{
    (void)n;
    ret_views[0] = lq_http_conn_output(conn->http);
    return ret_views[0].len > 0;
}

static void http_wrote(struct lq_client_conn *conn, size_t len)
{
    lq_http_conn_wrote(conn->http, len);
}

static bool http_drain(struct lq_client_conn *conn)
{
    return lq_http_conn_drain(conn->http);
}

static void http_revoke(struct lq_client_conn *conn)
{
    lq_http_conn_revoke(conn->http);
}

static const char *http_names(const struct lq_client_conn *conn)
{
    return lq_http_conn_names(conn->http);
}

static void http_closed(struct lq_client_conn *conn)
{
    lq_http_conn_closed(conn->http);
}

const struct lq_client_protocol lq_http_protocol = {.port = LQ_PORT_HTTP,
                                                    .option = "--http",
                                                    .log_msg = "serving the HTTP lock API",
                                                    .open = http_open,
                                                    .wants_input = http_wants_input,
                                                    .input = http_input,
                                                    .on_end = http_on_end,
                                                    .advance = http_advance,
                                                    .views = http_views,
                                                    .wrote = http_wrote,
                                                    .drain = http_drain,
                                                    .revoke = http_revoke,
                                                    .names = http_names,
                                                    .closed = http_closed};
