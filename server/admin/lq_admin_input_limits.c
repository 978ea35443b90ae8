/* Rejects HTTP requests that exceed a limit.
 *
 * libmicrohttpd has only one limit, its memory per connection. When that memory runs out, it may
 * close the connection without a response, even after the request was executed, or stop reading
 * forever. The limits here are therefore far lower, and a rejection is written directly to the
 * socket. */
#include "lq_admin_input_limits.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* libmicrohttpd is considered stuck if it leaves a body unread for this many consecutive runs. It
 * needs far fewer to fill its buffer. */
#define STUCK_RUNS 64

#define TEXT_OF(number) #number
#define TEXT(number)    TEXT_OF(number)

/* `message` must need no escaping in JSON. */
static void reject(struct lq_admin *admin, struct lq_admin_conn *conn, unsigned status,
                   const char *message)
{
    char body[256], text[512];
    int len = snprintf(body, sizeof body,
                       "{\n  \"error\": \"too_large\",\n  \"message\": \"%s\"\n}\n", message);
    len = snprintf(text, sizeof text,
                   "HTTP/1.1 %u %s\r\nConnection: close\r\nContent-Type: application/json\r\n"
                   "Content-Length: %d\r\n\r\n%s",
                   status, MHD_get_reason_phrase_for(status), len, body);
    if (!conn->is_closing) {
        (void)send(conn->fd, text, (size_t)len, MSG_NOSIGNAL);
        lq_admin_conn_shut_down(admin, conn);
    }
}

void lq_admin_limit_url(struct lq_admin *admin, struct lq_admin_conn *conn, const char *url)
{
    size_t n_parameters = 1;
    for (const char *at = strchr(url, '?'); at != NULL && *at != '\0'; at++) {
        n_parameters += *at == '&';
    }
    if (strlen(url) > LQ_ADMIN_HEAD_MAX) {
        reject(admin, conn, MHD_HTTP_URI_TOO_LONG,
               "the URL exceeds " TEXT(LQ_ADMIN_HEAD_MAX) " bytes");
    } else if (n_parameters > LQ_ADMIN_FIELDS_MAX) {
        reject(admin, conn, MHD_HTTP_URI_TOO_LONG,
               "the URL has more than " TEXT(LQ_ADMIN_FIELDS_MAX) " query parameters");
    }
}

static enum MHD_Result add_size(void *context, enum MHD_ValueKind kind, const char *name,
                                size_t name_len, const char *value, size_t len)
{
    (void)kind;
    (void)name;
    (void)value;
    *(size_t *)context += name_len + len;
    return MHD_YES;
}

bool lq_admin_limit_headers(struct lq_admin *admin, struct lq_admin_conn *conn,
                            struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *head =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    size_t len = head == NULL ? 0 : head->header_size;
    int n = MHD_get_connection_values_n(connection, MHD_HEADER_KIND, NULL, NULL) +
            MHD_get_connection_values_n(connection, MHD_COOKIE_KIND, NULL, NULL) +
            MHD_get_connection_values_n(connection, MHD_FOOTER_KIND, add_size, &len);
    if (len > LQ_ADMIN_HEAD_MAX) {
        reject(admin, conn, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
               "the request line and headers exceed " TEXT(LQ_ADMIN_HEAD_MAX) " bytes");
    } else if (n > LQ_ADMIN_FIELDS_MAX) {
        reject(admin, conn, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
               "the request has more than " TEXT(LQ_ADMIN_FIELDS_MAX) " headers and cookies");
    }
    return !conn->is_closing;
}

void lq_admin_reject_body(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    reject(admin, conn, MHD_HTTP_CONTENT_TOO_LARGE,
           "the request body exceeds " TEXT(LQ_ADMIN_BODY_MAX) " bytes");
}

void lq_admin_reject_unparsed(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    reject(admin, conn, MHD_HTTP_BAD_REQUEST, "the request is too large or malformed");
}

bool lq_admin_limit_stuck(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    int n_unread = 0;
    if (!conn->is_in_body || ioctl(conn->fd, FIONREAD, &n_unread) != 0 || n_unread == 0) {
        conn->n_stuck_runs = 0;
        return false;
    }
    if (++conn->n_stuck_runs >= STUCK_RUNS) {
        reject(admin, conn, MHD_HTTP_CONTENT_TOO_LARGE, "a chunk header is too long");
    }
    return true;
}
