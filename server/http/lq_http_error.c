#include "lq_http_error.h"

#include "lq_http_json.h"

#include <stdarg.h>
#include <stdio.h>

static const struct lq_http_status statuses[] = {
    [LQ_HTTP_OK] = {200, "OK", "ok"},
    [LQ_HTTP_INVALID] = {400, "Bad Request", "invalid"},
    [LQ_HTTP_UNAUTHENTICATED] = {401, "Unauthorized", "unauthenticated"},
    [LQ_HTTP_DENIED] = {403, "Forbidden", "denied"},
    [LQ_HTTP_FOREIGN_HOST] = {403, "Forbidden", "host"},
    [LQ_HTTP_NEEDS_TLS] = {403, "Forbidden", "tls"},
    [LQ_HTTP_NOT_FOUND] = {404, "Not Found", "not_found"},
    [LQ_HTTP_METHOD] = {405, "Method Not Allowed", "method"},
    [LQ_HTTP_TIMEOUT] = {408, "Request Timeout", "request_timeout"},
    [LQ_HTTP_HELD] = {409, "Conflict", "held"},
    [LQ_HTTP_NOT_HELD] = {409, "Conflict", "not_held"},
    [LQ_HTTP_BODY_TOO_LARGE] = {413, "Content Too Large", "too_large"},
    [LQ_HTTP_TARGET_TOO_LONG] = {414, "URI Too Long", "uri_too_long"},
    [LQ_HTTP_CONTENT_TYPE] = {415, "Unsupported Media Type", "content_type"},
    [LQ_HTTP_BUSY] = {429, "Too Many Requests", "busy"},
    [LQ_HTTP_HEAD_TOO_LARGE] = {431, "Request Header Fields Too Large", "headers_too_large"},
    [LQ_HTTP_UNSUPPORTED] = {501, "Not Implemented", "unsupported"},
    [LQ_HTTP_UNAVAILABLE] = {503, "Service Unavailable", "unavailable"},
    [LQ_HTTP_UNKNOWN] = {504, "Gateway Timeout", "unknown"},
};

_Static_assert(sizeof statuses / sizeof *statuses == LQ_HTTP_CODES, "every code has a status");

const struct lq_http_status *lq_http_status_of(enum lq_http_code code)
{
    return &statuses[code];
}

static void make_printable(char *text)
{
    for (; *text != '\0'; text++) {
        if (*text < ' ' || *text > '~') {
            *text = '?';
        }
    }
}

bool lq_http_fail(struct lq_http_error *ret_error, enum lq_http_code code, const char *field,
                  const char *format, ...)
{
    va_list arguments;
    *ret_error = (struct lq_http_error){.code = code};
    (void)snprintf(ret_error->field, sizeof ret_error->field, "%.*s", LQ_HTTP_FIELD_SIZE - 1,
                   field);
    va_start(arguments, format);
    (void)vsnprintf(ret_error->message, sizeof ret_error->message, format, arguments);
    va_end(arguments);
    make_printable(ret_error->field);
    make_printable(ret_error->message);
    return false;
}

json_t *lq_http_error_json(const struct lq_http_error *error)
{
    json_t *body = json_object();
    lq_http_json_set(body, "error", json_string(statuses[error->code].code));
    lq_http_json_set(body, "message", json_string(error->message));
    if (error->field[0] != '\0') {
        lq_http_json_set(body, "field", json_string(error->field));
    }
    if (error->reason != NULL) {
        lq_http_json_set(body, "reason", json_string(error->reason));
    }
    return body;
}
