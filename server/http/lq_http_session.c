/* The session behind an HTTP connection. A session has one identity, but a proxy may send the
 * requests of several bearer tokens on one connection. The session is therefore replaced when the
 * identity changes, which happens only between requests. */
#include "lq_check.h"
#include "lq_http_impl.h"
#include "lq_mem.h"
#include "lq_session_quota.h"

#include <string.h>

const char *lq_http_conn_names(const struct lq_http_conn *conn)
{
    return conn->bearer != NULL ? conn->bearer->name : conn->certificate_names;
}

void lq_http_session_close(struct lq_http_conn *conn)
{
    if (conn->session != NULL) {
        lq_session_closed(conn->session);
    }
    lq_free(conn->bearer);
    conn->session = NULL;
    conn->bearer = NULL;
    conn->has_name = conn->is_session_ending = false;
}

static bool has_identity(const struct lq_http_conn *conn, const char *name)
{
    if (conn->session == NULL || conn->is_session_ending ||
        (conn->bearer == NULL) != (name == NULL)) {
        return false;
    }
    return name == NULL || strcmp(conn->bearer->name, name) == 0;
}

/* Most HTTP clients connect for each request, so a holder must get through while waiters or idle
 * connections use up the quota. These requests add no lock, and never wait for another client. */
static bool may_exceed_quota(const struct lq_http_conn *conn)
{
    enum lq_http_operation operation = conn->exchange.operation;
    return operation == LQ_HTTP_RENEW || operation == LQ_HTTP_RELEASE ||
           operation == LQ_HTTP_ABANDON;
}

static bool open_session(struct lq_http_conn *conn, const char *name)
{
    if (name != NULL) {
        conn->bearer = lq_calloc(1, sizeof *conn->bearer + strlen(name) + 1);
        memcpy(conn->bearer->name, name, strlen(name));
    }
    conn->session = lq_session_new(conn->http->hub, conn->link);
    lq_session_set_cannot_ping(conn->session);
    if (lq_http_conn_names(conn) != NULL) {
        lq_session_set_names(conn->session, lq_http_conn_names(conn), conn->address);
    } else {
        lq_session_set_client(conn->session, conn->address);
    }
    if (may_exceed_quota(conn)) {
        conn->is_over_quota = lq_session_uncount_if_over_quota(conn->session);
        conn->is_last = conn->is_over_quota || conn->is_excess;
    } else if (!lq_session_check_quota(conn->session)) {
        lq_http_session_close(conn);
        return false;
    }
    /* The probe makes the session give the reason for every refusal. */
    lq_http_session_send(conn, &(struct lq_frame){.op = LQ_OP_PING, .owner = LQ_PROBE_3_NONCE});
    return true;
}

bool lq_http_session_bind(struct lq_http_conn *conn, const char *name,
                          const struct lq_bearer_digest *digest)
{
    LQ_CHECK(conn->phase == LQ_HTTP_READING && conn->grant_len == 0);
    if (conn->is_excess && !may_exceed_quota(conn)) {
        return false;
    }
    if (!has_identity(conn, name)) {
        lq_http_session_close(conn);
        if (!open_session(conn, name)) {
            return false;
        }
    }
    if (conn->bearer != NULL) {
        conn->bearer->digest = *digest;
    }
    return true;
}

/* The session never holds back input, because it has at most one request at a time. */
void lq_http_session_send(struct lq_http_conn *conn, const struct lq_frame *frame)
{
    uint8_t bytes[LQ_FRAME_MAX];
    size_t len = lq_request_encode(frame, bytes, sizeof bytes);
    LQ_CHECK(len > 0);
    for (size_t at = 0; at < len; at += LQ_READ_BYTES) {
        lq_session_input(conn->session, bytes + at, lq_earlier(len - at, LQ_READ_BYTES));
    }
}

size_t lq_http_session_peek(const struct lq_http_conn *conn, struct lq_frame *ret_frame)
{
    struct lq_view view;
    size_t len = 0;
    if (conn->session == NULL || lq_session_views(conn->session, &view, 1) == 0) {
        return 0;
    }
    LQ_CHECK(lq_response_decode(view.bytes, view.len, ret_frame, &len) == LQ_DECODED_FRAME);
    return len;
}
