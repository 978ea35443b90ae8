#include "lq_http_head.h"

#include "lq_check.h"

#include <string.h>

static const char *const phrases[] = {
    [LQ_STATUS_OK] = "OK",
    [LQ_STATUS_ACCEPTED] = "Accepted",
    [LQ_STATUS_BAD_REQUEST] = "Bad Request",
    [LQ_STATUS_UNAUTHORIZED] = "Unauthorized",
    [LQ_STATUS_FORBIDDEN] = "Forbidden",
    [LQ_STATUS_NOT_FOUND] = "Not Found",
    [LQ_STATUS_METHOD_NOT_ALLOWED] = "Method Not Allowed",
    [LQ_STATUS_REQUEST_TIMEOUT] = "Request Timeout",
    [LQ_STATUS_CONFLICT] = "Conflict",
    [LQ_STATUS_CONTENT_TOO_LARGE] = "Content Too Large",
    [LQ_STATUS_URI_TOO_LONG] = "URI Too Long",
    [LQ_STATUS_UNSUPPORTED_MEDIA_TYPE] = "Unsupported Media Type",
    [LQ_STATUS_TOO_MANY_REQUESTS] = "Too Many Requests",
    [LQ_STATUS_HEADERS_TOO_LARGE] = "Request Header Fields Too Large",
    [LQ_STATUS_INTERNAL_SERVER_ERROR] = "Internal Server Error",
    [LQ_STATUS_SERVICE_UNAVAILABLE] = "Service Unavailable",
    [LQ_STATUS_GATEWAY_TIMEOUT] = "Gateway Timeout",
};

void lq_http_add(struct lq_buffer *out, const char *text)
{
    lq_buffer_add(out, text, strlen(text));
}

void lq_http_add_number(struct lq_buffer *out, uint64_t number, unsigned base, size_t width)
{
    char digits[sizeof "18446744073709551615"];
    size_t len = 0;
    do {
        digits[sizeof digits - ++len] = "0123456789abcdef"[number % base];
        number /= base;
    } while (number > 0 || len < width);
    lq_buffer_add(out, digits + sizeof digits - len, len);
}

void lq_http_add_chunk(struct lq_buffer *out, const void *bytes, size_t len, bool is_http_1_0)
{
    if (!is_http_1_0) {
        lq_http_add_number(out, len, 16, 1);
        lq_http_add(out, "\r\n");
    }
    lq_buffer_add(out, bytes, len);
    lq_http_add(out, is_http_1_0 ? "" : "\r\n");
}

void lq_http_head_begin(struct lq_buffer *out, enum lq_status status, const char *date)
{
    LQ_CHECK(status < sizeof phrases / sizeof *phrases && phrases[status] != NULL);
    lq_http_add(out, "HTTP/1.1 ");
    lq_http_add_number(out, status, 10, 1);
    lq_http_add(out, " ");
    lq_http_add(out, phrases[status]);
    lq_http_add(out, "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
    lq_http_head_add(out, "Date", date);
}

void lq_http_head_add(struct lq_buffer *out, const char *name, const char *value)
{
    if (value != NULL && value[0] != '\0') {
        lq_http_add(out, name);
        lq_http_add(out, ": ");
        lq_http_add(out, value);
        lq_http_add(out, "\r\n");
    }
}

void lq_http_head_add_content(struct lq_buffer *out, const char *type, uint64_t len)
{
    lq_http_head_add(out, "Content-Type", type);
    lq_http_add(out, "Content-Length: ");
    lq_http_add_number(out, len, 10, 1);
    lq_http_add(out, "\r\n");
}

void lq_http_head_end(struct lq_buffer *out, bool keeps_alive, bool is_http_1_0)
{
    lq_http_add(out, !keeps_alive  ? "Connection: close\r\n\r\n"
                     : is_http_1_0 ? "Connection: keep-alive\r\n\r\n"
                                   : "\r\n");
}
