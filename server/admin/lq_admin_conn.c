/* Socket I/O for a connection of the admin port. It serves one request at a time, and at most one
 * per event loop iteration.
 *
 *    READING --- request ---> WRITING --- keep-alive ---> READING
 *       |                     ^  |  |
 *       +--> DEFERRED --------+  |  +-- rejected request --> LINGERING --> closed
 *                                +---------------------------------------> closed
 *
 * A DEFERRED connection is not polled, so its job finishes even if the client leaves. A LINGERING
 * one discards input, because closing with unread input would reset the connection and could destroy
 * the response. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <errno.h>
#include <string.h>

/* ---- Life cycle. */

void lq_admin_conn_open(struct lq_admin *admin, struct lq_stream stream)
{
    const struct lq_identity *identity = lq_tls_identity(&stream);
    struct lq_admin_conn *conn = lq_calloc(1, sizeof *conn);
    if (uv_poll_init_socket(admin->loop, &conn->poll, stream.fd) != 0) {
        stream.ops->close(&stream); /* the kernel cannot poll any more descriptors */
        lq_free(conn);
        return;
    }
    lq_stream_limit_unsent(&stream);
    conn->admin = admin;
    conn->stream = stream;
    conn->names = identity == NULL ? NULL : identity->names;
    conn->since_ms = lq_clock_ms();
    conn->opened_ms =
        stream.tls != NULL ? conn->since_ms : lq_stream_last_send_ms(&stream, conn->since_ms);
    lq_stream_address(stream.fd, conn->address);
    lq_list_append(&admin->conns, &conn->in_conns);
    admin->n_conns++;
    lq_admin_conn_serve(conn);
}

static void on_closed(uv_handle_t *handle)
{
    lq_free(LQ_CONTAINER(handle, struct lq_admin_conn, poll));
}

void lq_admin_conn_close(struct lq_admin_conn *conn)
{
    struct lq_admin *admin = conn->admin;
    lq_admin_job_free(conn->job);
    lq_http_parser_free(conn->parser);
    lq_buffer_done(&conn->in);
    lq_buffer_done(&conn->out);
    lq_admin_set_evictable(conn, false);
    lq_list_remove(&conn->in_conns);
    admin->n_conns--;
    lq_security_broken(admin->user.security, LQ_PORT_ADMIN, &conn->stream);
    uv_close((uv_handle_t *)&conn->poll, on_closed);
    conn->stream.ops->close(&conn->stream);
    lq_admin_listen_resume(admin);
}

/* ---- Reading. */

/* Reads once if no input is left. Returns false at the end of the input. */
static bool fill_input(struct lq_admin_conn *conn)
{
    enum lq_stream_result result = LQ_STREAM_OK;
    if (conn->in_used == conn->in.len) {
        conn->in.len = conn->in_used = 0;
        (void)lq_buffer_extend(&conn->in, LQ_READ_BYTES);
        conn->in.len = 0;
        result =
            conn->stream.ops->read(&conn->stream, conn->in.bytes, LQ_READ_BYTES, &conn->in.len);
    }
    return result == LQ_STREAM_OK || result == LQ_STREAM_BLOCKED;
}

static bool receive(struct lq_admin_conn *conn)
{
    if (!fill_input(conn)) {
        return false;
    }
    if (conn->phase == LQ_ADMIN_LINGERING) {
        conn->in_used = conn->in.len;
    } else if (conn->in_used < conn->in.len) {
        conn->in_used +=
            lq_admin_http_input(conn, conn->in.bytes + conn->in_used, conn->in.len - conn->in_used);
    }
    return true;
}

/* ---- Writing. */

/* Writes once, after fetching the next block of a download or a scrape. Returns false on failure. */
static bool write_output(struct lq_admin_conn *conn)
{
    enum lq_stream_result result;
    size_t len = 0;
    if (conn->out.len == 0 && conn->phase == LQ_ADMIN_WRITING && conn->job != NULL) {
        int error = lq_admin_snapshot_read(conn->job, &conn->out);
        conn->awaits_disk = error == EAGAIN;
        if (error != 0) {
            return conn->awaits_disk;
        }
        conn->since_ms = lq_clock_ms();
    }
    if (conn->out.len == 0 && conn->is_scraping) {
        lq_admin_http_continue(conn);
    }
    if (conn->out.len == 0) {
        return true;
    }
    result = conn->stream.ops->write(
        &conn->stream,
        &(struct lq_view){conn->out.bytes + conn->out_sent, conn->out.len - conn->out_sent}, 1,
        &len);
    conn->out_sent += len;
    if (conn->out_sent == conn->out.len) {
        lq_buffer_done(&conn->out);
        conn->out_sent = 0;
    }
    return result != LQ_STREAM_BROKEN;
}

/* Moves on if the whole response was written. Returns false if the connection has to close. */
static bool end_response(struct lq_admin_conn *conn)
{
    bool is_response_sent = conn->phase == LQ_ADMIN_WRITING && conn->out.len == 0 &&
                            !conn->is_scraping &&
                            (conn->job == NULL || !lq_admin_snapshot_has_more(conn->job));
    if (!is_response_sent) {
        return true;
    }
    lq_admin_job_free(conn->job);
    conn->job = NULL;
    conn->since_ms = lq_clock_ms();
    if (conn->keeps_alive) {
        conn->phase = LQ_ADMIN_READING;
        return true;
    }
    lq_stream_reset_on_close(&conn->stream, false);
    conn->stream.ops->shutdown(&conn->stream);
    conn->phase = LQ_ADMIN_LINGERING;
    return conn->is_rejected || conn->in_used < conn->in.len;
}

/* ---- Events. */

static bool wants_input(const struct lq_admin_conn *conn)
{
    return conn->out.len == 0 &&
           (conn->phase == LQ_ADMIN_READING || conn->phase == LQ_ADMIN_LINGERING);
}

static void on_event(uv_poll_t *poll, int status, int events)
{
    struct lq_admin_conn *conn = LQ_CONTAINER(poll, struct lq_admin_conn, poll);
    (void)status; /* the next read or write reports the error */
    (void)events;
    lq_admin_wake(conn->admin);
    lq_admin_conn_serve(conn);
}

/* Buffered input does not make the socket readable, so writability wakes the event loop for it. */
static void update_interest(struct lq_admin_conn *conn)
{
    bool has_input = conn->in_used < conn->in.len || conn->stream.has_input;
    int interest = wants_input(conn) ? UV_READABLE | (has_input ? UV_WRITABLE : 0) : 0;
    bool has_output = conn->out.len > 0 || (conn->phase == LQ_ADMIN_WRITING && !conn->awaits_disk);
    if (has_output) {
        interest = UV_WRITABLE;
    }
    LQ_CHECK(uv_poll_start(&conn->poll, interest, on_event) == 0);
}

void lq_admin_conn_flush(struct lq_admin_conn *conn)
{
    if (!write_output(conn) || !end_response(conn)) {
        lq_admin_conn_close(conn);
        return;
    }
    lq_admin_set_evictable(conn, conn->job == NULL);
    update_interest(conn);
}

void lq_admin_conn_serve(struct lq_admin_conn *conn)
{
    if (wants_input(conn) && !receive(conn)) {
        lq_admin_conn_close(conn);
    } else {
        lq_admin_conn_flush(conn);
    }
}
