/* An HTTP connection serves one request at a time, and starts the next one only after the whole
 * response was written. Its memory is therefore bounded, however the client behaves.
 *
 *    READING --- valid request ---> PENDING --- key is held ---> DESCRIBING
 *     ^  |                           |   |                           |
 *     |  +-- other request --+       |   +-- first event --> STREAMING
 *     |                      v       v                           |   |
 *     +---- keep-alive ------+-------+----------- response ------|---+
 *                            v                                   |
 *                         CLOSING <------------------------------+
 *
 * PENDING has no timer, because the session either responds or reports an unknown outcome.
 * DESCRIBING queries the holder for the 409. CLOSING writes the remaining output. A client that does
 * not read its output moves the connection to ABORTED, from any phase. */
#include "lq_check.h"
#include "lq_http_impl.h"
#include "lq_mem.h"

#include <stdio.h>
#include <string.h>

static const struct lq_http_rules rules = {
    .target_max = LQ_HTTP_TARGET_MAX,
    .fields_max = SIZE_MAX,
    .body_max = LQ_HTTP_BODY_MAX,
    .framing_max = LQ_HTTP_FRAMING_MAX,
    .target_advice = "; a key has at most 1024",
    .body_advice = "; key, value and name have at most 1024 each, and for a pool whose items do "
                   "not fit, send its size and look up the slot yourself"};

/* ---- The timer. */

static enum lq_http_timer timer_of(const struct lq_http_conn *conn)
{
    if (conn->out.len > 0 && conn->phase != LQ_HTTP_ABORTED) {
        return lq_http_grant_awaits_ack(conn) ? LQ_HTTP_TIMER_ACK : LQ_HTTP_TIMER_WRITE;
    }
    switch (conn->phase) {
    case LQ_HTTP_READING:
        return conn->parser == NULL ? LQ_HTTP_TIMER_IDLE : LQ_HTTP_TIMER_REQUEST;
    case LQ_HTTP_DESCRIBING:
        return LQ_HTTP_TIMER_DESCRIBE;
    case LQ_HTTP_STREAMING:
        return LQ_HTTP_TIMER_HEARTBEAT;
    case LQ_HTTP_PENDING:
    case LQ_HTTP_CLOSING:
    case LQ_HTTP_ABORTED:
        break;
    }
    return LQ_HTTP_TIMER_NONE;
}

/* Restarts the timer if it has to measure something else. Input alone does not restart it. */
static void update_timer(struct lq_http_conn *conn)
{
    struct lq_http *http = conn->http;
    const uint64_t durations_ms[] = {[LQ_HTTP_TIMER_IDLE] = LQ_HTTP_IDLE_MS,
                                     [LQ_HTTP_TIMER_REQUEST] = LQ_HTTP_REQUEST_MS,
                                     [LQ_HTTP_TIMER_DESCRIBE] =
                                         LQ_HTTP_DESCRIBE_MS + lq_hub_extra_ms(http->hub),
                                     [LQ_HTTP_TIMER_HEARTBEAT] = LQ_HTTP_HEARTBEAT_MS,
                                     [LQ_HTTP_TIMER_WRITE] = http->options.unread_timeout_ms,
                                     [LQ_HTTP_TIMER_ACK] = conn->ack_wait_ms};
    enum lq_http_timer timer = timer_of(conn);
    if (timer == conn->timer) {
        return;
    }
    conn->timer = timer;
    conn->is_due = false;
    if (lq_heap_is_linked(&conn->by_deadline)) {
        lq_heap_remove(&http->timers, &conn->by_deadline);
    }
    if (timer != LQ_HTTP_TIMER_NONE) {
        lq_heap_insert(&http->timers, &conn->by_deadline, http->now_ms + durations_ms[timer]);
    }
}

/* Responds to a request that could not be parsed, and closes. */
static void reject_incomplete(struct lq_http_conn *conn, const struct lq_http_error *error)
{
    conn->exchange = (struct lq_http_exchange){.is_head = lq_http_parser_is_head(conn->parser)};
    lq_http_respond_error(conn, error);
}

static void on_timeout(struct lq_http_conn *conn)
{
    struct lq_http_error error;
    switch (conn->timer) {
    case LQ_HTTP_TIMER_IDLE:
        conn->phase = LQ_HTTP_CLOSING;
        break;
    case LQ_HTTP_TIMER_REQUEST:
        (void)lq_http_fail(&error, LQ_HTTP_TIMEOUT, "", "the request was incomplete after %d s",
                           LQ_HTTP_REQUEST_MS / 1000);
        reject_incomplete(conn, &error);
        break;
    case LQ_HTTP_TIMER_DESCRIBE:
        conn->is_last = true; /* the session still has the query */
        lq_http_respond_held(conn, NULL);
        break;
    case LQ_HTTP_TIMER_HEARTBEAT:
        lq_http_stream_heartbeat(conn);
        break;
    case LQ_HTTP_TIMER_WRITE:
        conn->http->counters.watches -= conn->phase == LQ_HTTP_STREAMING;
        conn->phase = LQ_HTTP_ABORTED;
        break;
    case LQ_HTTP_TIMER_ACK:
        conn->ack_wait_ms *= 2;
        conn->timer = LQ_HTTP_TIMER_NONE; /* so that it starts again */
        break;
    case LQ_HTTP_TIMER_NONE:
        break;
    }
}

/* ---- Input. */

static bool can_parse(const struct lq_http_conn *conn)
{
    return conn->phase == LQ_HTTP_READING && conn->out.len == 0;
}

/* Tells a client of the binary protocol, in that protocol, that it has the wrong port. */
static void reject_probe(struct lq_http_conn *conn)
{
    static const char text[] = "this is the HTTP port of loquetd; connect to its --listen port";
    uint8_t bytes[LQ_FRAME_MAX];
    struct lq_frame error = {.op = LQ_OP_ERROR,
                             .code = LQ_WIRE_UNKNOWN_OP,
                             .key = (const uint8_t *)text,
                             .key_len = sizeof text - 1};
    lq_buffer_add(&conn->out, bytes, lq_response_encode(&error, bytes, sizeof bytes));
    conn->phase = LQ_HTTP_CLOSING;
}

static void start_request(struct lq_http_conn *conn)
{
    struct lq_http_request request = lq_http_parser_request(conn->parser);
    conn->exchange = (struct lq_http_exchange){.started_ms = conn->http->now_ms,
                                               .is_head = lq_http_parser_is_head(conn->parser),
                                               .is_http_1_0 = request.is_http_1_0,
                                               .keeps_alive = request.keeps_alive};
    conn->http->work += request.body_len / LQ_HTTP_BYTES_PER_WORK;
    lq_http_route(conn, &request);
    lq_http_parser_free(conn->parser);
    conn->parser = NULL;
    if (conn->is_half_closed) {
        lq_http_conn_hangup(conn, conn->http->now_ms);
    }
}

/* Parses input up to the end of one request, and returns the number of bytes used. */
static size_t parse(struct lq_http_conn *conn, const uint8_t *bytes, size_t len)
{
    struct lq_http_error error;
    size_t skip = 0, used = 0;
    while (conn->parser == NULL && skip < len && (bytes[skip] == '\r' || bytes[skip] == '\n')) {
        skip++; /* some clients send an empty line after a body */
    }
    if (skip == len) {
        return len;
    }
    if (conn->parser == NULL) {
        conn->parser = lq_http_parser_new(&rules);
    }
    switch (lq_http_parser_feed(conn->parser, bytes + skip, len - skip, &used, &error)) {
    case LQ_HTTP_PARSED_REQUEST:
        start_request(conn);
        return skip + used;
    case LQ_HTTP_PARSED_CONTINUE:
        lq_http_add(&conn->out, LQ_HTTP_CONTINUE);
        break;
    case LQ_HTTP_PARSED_BAD:
        reject_incomplete(conn, &error);
        break;
    case LQ_HTTP_PARSED_PROBE:
        reject_probe(conn);
        break;
    case LQ_HTTP_PARSED_MORE:
        break;
    }
    return len;
}

static void parse_pipelined(struct lq_http_conn *conn)
{
    struct lq_buffer *input = &conn->pipelined;
    size_t used = parse(conn, input->bytes, input->len);
    input->len -= used;
    if (input->len == 0) {
        lq_buffer_done(input);
    } else {
        memmove(input->bytes, input->bytes + used, input->len);
    }
}

bool lq_http_conn_wants_input(const struct lq_http_conn *conn)
{
    return conn->pipelined.len == 0 && !conn->is_eof && conn->phase != LQ_HTTP_CLOSING &&
           conn->phase != LQ_HTTP_ABORTED;
}

void lq_http_conn_input(struct lq_http_conn *conn, const uint8_t *bytes, size_t len,
                        uint64_t now_ms)
{
    size_t used = 0;
    LQ_CHECK(lq_http_conn_wants_input(conn) && len <= LQ_READ_BYTES);
    conn->http->now_ms = now_ms;
    conn->http->work += len / LQ_HTTP_BYTES_PER_WORK / LQ_ITERATION_CALL_COST;
    if (can_parse(conn)) {
        used = parse(conn, bytes, len);
    }
    lq_buffer_add(&conn->pipelined, bytes + used, len - used);
    if (conn->out.len > 0) {
        lq_http_touch(conn);
    }
    update_timer(conn);
}

/* ---- Ending. */

static bool is_waiting(const struct lq_http_conn *conn)
{
    return (conn->phase == LQ_HTTP_PENDING || conn->phase == LQ_HTTP_STREAMING) &&
           conn->exchange.may_wait;
}

void lq_http_conn_hangup(struct lq_http_conn *conn, uint64_t now_ms)
{
    if (!conn->is_half_closed && conn->phase == LQ_HTTP_PENDING) {
        conn->exchange.has_left = now_ms >= conn->exchange.started_ms + LQ_HTTP_HALF_CLOSE_MS;
    }
    conn->is_half_closed = true;
    if (is_waiting(conn)) {
        conn->is_last = true;
        lq_session_end(conn->session, 0);
    }
}

void lq_http_conn_eof(struct lq_http_conn *conn, uint64_t now_ms)
{
    conn->is_eof = true;
    lq_http_conn_hangup(conn, now_ms);
    lq_http_touch(conn);
}

bool lq_http_conn_drain(struct lq_http_conn *conn)
{
    bool is_pending = (conn->phase == LQ_HTTP_PENDING || conn->phase == LQ_HTTP_DESCRIBING) &&
                      conn->exchange.operation != LQ_HTTP_WATCH;
    conn->is_last = conn->is_last || is_pending;
    return is_pending;
}

void lq_http_conn_revoke(struct lq_http_conn *conn)
{
    conn->is_revoked = conn->is_last = true;
    if (conn->session != NULL) {
        lq_session_revoke(conn->session);
    }
    lq_http_touch(conn);
}

/* Closes a connection that will get no further request, or may not execute one. */
static void close_if_finished(struct lq_http_conn *conn)
{
    struct lq_http_error error;
    if (!conn->is_eof && !conn->is_last) {
        return;
    }
    if (conn->parser == NULL) {
        conn->phase = LQ_HTTP_CLOSING;
        return;
    }
    if (conn->is_last) {
        (void)lq_http_fail_for(conn, LQ_REASON_STOPPING, &error);
    } else {
        (void)lq_http_fail(&error, LQ_HTTP_INVALID, "", "the request ended before it was complete");
    }
    reject_incomplete(conn, &error);
}

/* ---- Output. */

void lq_http_conn_advance(struct lq_http_conn *conn, uint64_t now_ms)
{
    conn->http->now_ms = now_ms;
    lq_http_take_outcome(conn);
    if (lq_http_grant_awaits_ack(conn)) {
        lq_http_grant_check(conn);
    }
    update_timer(conn);
    if (conn->is_due) {
        on_timeout(conn);
    }
    if (can_parse(conn) && conn->pipelined.len > 0) {
        parse_pipelined(conn);
    }
    if (can_parse(conn)) {
        close_if_finished(conn);
    }
    update_timer(conn);
}

struct lq_view lq_http_conn_output(const struct lq_http_conn *conn)
{
    return conn->out.len == 0 ? (struct lq_view){0}
                              : (struct lq_view){conn->out.bytes + conn->out_sent,
                                                 lq_http_grant_writable(conn) - conn->out_sent};
}

void lq_http_conn_wrote(struct lq_http_conn *conn, size_t len)
{
    struct lq_frame frame;
    LQ_CHECK(len <= conn->out.len - conn->out_sent);
    if (len > 0) {
        lq_http_grant_wrote(conn);
    }
    conn->out_sent += len;
    if (conn->out_sent < conn->out.len) {
        return;
    }
    lq_buffer_done(&conn->out);
    conn->out_sent = 0;
    update_timer(conn);
    bool has_deferred_work =
        conn->pipelined.len > 0 || conn->is_half_closed || conn->is_last ||
        lq_http_session_peek(conn, &frame) > 0 ||
        (conn->session != NULL && lq_session_action(conn->session) != LQ_SESSION_ACTION_SERVE);
    if (has_deferred_work) {
        lq_http_touch(conn); /* these had to wait for the output */
    }
}

enum lq_session_action lq_http_conn_action(const struct lq_http_conn *conn)
{
    return conn->phase == LQ_HTTP_ABORTED                             ? LQ_SESSION_ACTION_ABORT
           : conn->phase == LQ_HTTP_CLOSING && conn->ack_wait_ms == 0 ? LQ_SESSION_ACTION_CLOSE
                                                                      : LQ_SESSION_ACTION_SERVE;
}

/* ---- Life cycle. */

struct lq_http_conn *lq_http_conn_new(struct lq_http *http, void *link,
                                      const struct lq_http_peer *peer, uint64_t now_ms)
{
    struct lq_http_conn *conn = lq_calloc(1, sizeof *conn);
    conn->http = http;
    conn->link = link;
    conn->certificate_names = peer->names;
    conn->is_encrypted = peer->is_encrypted;
    conn->by_deadline.place = LQ_HEAP_OUT;
    (void)snprintf(conn->address, sizeof conn->address, "%s", peer->address);
    lq_list_init(&conn->in_touched);
    lq_list_init(&conn->in_turns);
    lq_list_append(&http->conns, &conn->in_conns);
    http->counters.connections++;
    http->now_ms = now_ms;
    /* A client with a certificate cannot be evicted, so it counts toward its quota from the start.
     * Other clients count from their first request, when their identity is known. */
    conn->is_excess = peer->names != NULL && !lq_http_session_bind(conn, NULL, NULL);
    update_timer(conn);
    return conn;
}

bool lq_http_conn_is_excess(const struct lq_http_conn *conn)
{
    return conn->is_excess;
}

bool lq_http_conn_is_proven(const struct lq_http_conn *conn)
{
    return conn->is_proven;
}

size_t lq_http_conn_buffered(const struct lq_http_conn *conn)
{
    return conn->pipelined.cap + (conn->parser == NULL ? 0 : lq_http_parser_buffered(conn->parser));
}

void lq_http_conn_closed(struct lq_http_conn *conn)
{
    struct lq_http *http = conn->http;
    http->counters.connections--;
    http->counters.watches -= conn->phase == LQ_HTTP_STREAMING;
    if (lq_heap_is_linked(&conn->by_deadline)) {
        lq_heap_remove(&http->timers, &conn->by_deadline);
    }
    lq_list_remove(&conn->in_conns);
    lq_list_remove(&conn->in_touched);
    lq_list_remove(&conn->in_turns);
    lq_http_session_close(conn);
    lq_http_parser_free(conn->parser);
    lq_free(conn->items);
    lq_buffer_done(&conn->unlisted);
    lq_buffer_done(&conn->pipelined);
    lq_buffer_done(&conn->out);
    lq_free(conn);
}
