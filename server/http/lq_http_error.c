#include "lq_http_error.h"

#include "lq_http_json.h"
#include "lq_secret.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct lq_http_status statuses[] = {
    [LQ_HTTP_OK] = {LQ_STATUS_OK, "ok"},
    [LQ_HTTP_INVALID] = {LQ_STATUS_BAD_REQUEST, "invalid"},
    [LQ_HTTP_UNAUTHENTICATED] = {LQ_STATUS_UNAUTHORIZED, "unauthenticated"},
    [LQ_HTTP_DENIED] = {LQ_STATUS_FORBIDDEN, "denied"},
    [LQ_HTTP_FOREIGN_HOST] = {LQ_STATUS_FORBIDDEN, "host"},
    [LQ_HTTP_NEEDS_TLS] = {LQ_STATUS_FORBIDDEN, "tls"},
    [LQ_HTTP_NOT_FOUND] = {LQ_STATUS_NOT_FOUND, "not_found"},
    [LQ_HTTP_METHOD] = {LQ_STATUS_METHOD_NOT_ALLOWED, "method"},
    [LQ_HTTP_TIMEOUT] = {LQ_STATUS_REQUEST_TIMEOUT, "request_timeout"},
    [LQ_HTTP_HELD] = {LQ_STATUS_CONFLICT, "held"},
    [LQ_HTTP_NOT_HELD] = {LQ_STATUS_CONFLICT, "not_held"},
    [LQ_HTTP_POOL_MISMATCH] = {LQ_STATUS_CONFLICT, "pool_mismatch"},
    [LQ_HTTP_BODY_TOO_LARGE] = {LQ_STATUS_CONTENT_TOO_LARGE, "too_large"},
    [LQ_HTTP_TARGET_TOO_LONG] = {LQ_STATUS_URI_TOO_LONG, "uri_too_long"},
    [LQ_HTTP_CONTENT_TYPE] = {LQ_STATUS_UNSUPPORTED_MEDIA_TYPE, "content_type"},
    [LQ_HTTP_BUSY] = {LQ_STATUS_TOO_MANY_REQUESTS, "busy"},
    [LQ_HTTP_HEAD_TOO_LARGE] = {LQ_STATUS_HEADERS_TOO_LARGE, "headers_too_large"},
    [LQ_HTTP_UNAVAILABLE] = {LQ_STATUS_SERVICE_UNAVAILABLE, "unavailable"},
    [LQ_HTTP_UNKNOWN] = {LQ_STATUS_GATEWAY_TIMEOUT, "unknown"},
};

_Static_assert(sizeof statuses / sizeof *statuses == LQ_HTTP_CODES, "every code has a status");

const struct lq_http_status *lq_http_status_of(enum lq_http_code code)
{
    return &statuses[code];
}

/* Redacts secrets, and replaces bytes that are not printable ASCII. */
static void sanitize(char *text)
{
    text[lq_secret_redact(text, strlen(text))] = '\0';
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
    sanitize(ret_error->field);
    sanitize(ret_error->message);
    return false;
}

json_t *lq_http_error_json(const struct lq_http_error *error)
{
    json_t *body = json_object();
    lq_json_set(body, "error", json_string(statuses[error->code].code));
    lq_json_set(body, "message", json_string(error->message));
    if (error->field[0] != '\0') {
        lq_json_set(body, "field", json_string(error->field));
    }
    if (error->reason != NULL) {
        lq_json_set(body, "reason", json_string(error->reason));
    }
    return body;
}
