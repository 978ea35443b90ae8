/* Formats the head of an HTTP response, for the lock API and the admin API. */
#ifndef LQ_HTTP_HEAD_H
#define LQ_HTTP_HEAD_H

#include "lq_buffer.h"

#include <stdbool.h>

/* The interim response to a request with Expect: 100-continue. */
#define LQ_HTTP_CONTINUE "HTTP/1.1 100 Continue\r\n\r\n"

enum lq_status {
    LQ_STATUS_OK = 200,
    LQ_STATUS_ACCEPTED = 202,
    LQ_STATUS_BAD_REQUEST = 400,
    LQ_STATUS_UNAUTHORIZED = 401,
    LQ_STATUS_FORBIDDEN = 403,
    LQ_STATUS_NOT_FOUND = 404,
    LQ_STATUS_METHOD_NOT_ALLOWED = 405,
    LQ_STATUS_REQUEST_TIMEOUT = 408,
    LQ_STATUS_CONFLICT = 409,
    LQ_STATUS_CONTENT_TOO_LARGE = 413,
    LQ_STATUS_URI_TOO_LONG = 414,
    LQ_STATUS_UNSUPPORTED_MEDIA_TYPE = 415,
    LQ_STATUS_TOO_MANY_REQUESTS = 429,
    LQ_STATUS_HEADERS_TOO_LARGE = 431,
    LQ_STATUS_INTERNAL_SERVER_ERROR = 500,
    LQ_STATUS_SERVICE_UNAVAILABLE = 503,
    LQ_STATUS_GATEWAY_TIMEOUT = 504,
};

void lq_http_add(struct lq_buffer *out, const char *text);

/* Appends at least `width` digits. This takes a fraction of the time of snprintf. */
void lq_http_add_number(struct lq_buffer *out, uint64_t number, unsigned base, size_t width);

/* Appends the status line and the headers that every response has. */
void lq_http_head_begin(struct lq_buffer *out, enum lq_status status, const char *date);

/* Appends a header, unless `value` is NULL or empty. */
void lq_http_head_add(struct lq_buffer *out, const char *name, const char *value);

void lq_http_head_add_content(struct lq_buffer *out, const char *type, uint64_t len);

/* Appends the Connection header, if one is needed, and the empty line. */
void lq_http_head_end(struct lq_buffer *out, bool keeps_alive, bool is_http_1_0);

/* Appends a part of a body whose length is unknown. An empty part ends the body. HTTP/1.0 has no chunks,
 * so there the body ends with the connection. */
void lq_http_add_chunk(struct lq_buffer *out, const void *bytes, size_t len, bool is_http_1_0);

#endif
