/* Limits on HTTP requests. A function that rejects a request also shuts down its connection. */
#ifndef LQ_ADMIN_INPUT_LIMITS_H
#define LQ_ADMIN_INPUT_LIMITS_H

#include "lq_admin_impl.h"

/* Maximum size of the request line and headers, and maximum number of headers and cookies. The
 * second limit also applies to query parameters. */
#define LQ_ADMIN_HEAD_MAX   16384
#define LQ_ADMIN_FIELDS_MAX 200

/* libmicrohttpd's memory per connection. It must hold the largest request head, a copy of its
 * cookies, 64 bytes per field, and the head of the response. */
#define LQ_ADMIN_CONN_BYTES ((size_t)65536)

/* Checks the URL before libmicrohttpd parses its query. */
void lq_admin_limit_url(struct lq_admin *admin, struct lq_admin_conn *conn, const char *url);

/* Checks the headers, cookies and trailers received so far. Returns false if they were rejected. */
bool lq_admin_limit_headers(struct lq_admin *admin, struct lq_admin_conn *conn,
                            struct MHD_Connection *connection);

/* Rejects a request whose body libmicrohttpd has stopped reading. Call this after every run. Returns
 * true if another run is needed to decide. */
bool lq_admin_limit_stuck(struct lq_admin *admin, struct lq_admin_conn *conn);

/* These functions reject a request whose body is too large, and one that libmicrohttpd is about to
 * close without a response. */
void lq_admin_reject_body(struct lq_admin *admin, struct lq_admin_conn *conn);
void lq_admin_reject_unparsed(struct lq_admin *admin, struct lq_admin_conn *conn);

#endif
