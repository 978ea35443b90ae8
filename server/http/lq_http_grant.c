/* Delivers a grant. Its frame stays in the session, which releases the lock if the connection
 * closes, until the client may have seen the response.
 *
 * A client whose input has ended has either half-closed and awaits the response, or has left. After
 * a stall of the server, the request and the end arrive together in both cases. So the server first
 * writes only bytes that every response starts with. The client's TCP stack acknowledges them after
 * a half-close, and resets the connection after a close. */
#include "lq_http_impl.h"

#define PREFIX_LEN (sizeof "HTTP/1.1 " - 1)

void lq_http_grant_queued(struct lq_http_conn *conn, size_t len)
{
    conn->grant_len = len;
    conn->ack_wait_ms = conn->is_half_closed ? 1 : 0;
}

size_t lq_http_grant_writable(const struct lq_http_conn *conn)
{
    return conn->ack_wait_ms > 0 ? PREFIX_LEN : conn->out.len;
}

void lq_http_grant_wrote(struct lq_http_conn *conn)
{
    if (conn->ack_wait_ms > 0) {
        lq_http_touch(conn);
    } else if (conn->grant_len > 0) {
        lq_session_wrote(conn->session, conn->grant_len);
        conn->grant_len = 0;
    }
}

bool lq_http_grant_awaits_ack(const struct lq_http_conn *conn)
{
    return conn->ack_wait_ms > 0 && conn->out_sent == PREFIX_LEN && conn->phase != LQ_HTTP_ABORTED;
}

void lq_http_grant_check(struct lq_http_conn *conn)
{
    const struct lq_http_options *options = &conn->http->options;
    enum lq_http_delivery delivery = options->delivery(conn->link);
    if (delivery == LQ_HTTP_ACKNOWLEDGED) {
        conn->ack_wait_ms = 0;
    } else if (delivery == LQ_HTTP_RESET || conn->ack_wait_ms > options->unread_timeout_ms / 2) {
        conn->phase = LQ_HTTP_ABORTED;
    }
}
