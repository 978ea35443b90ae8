/* The errors of the HTTP lock API: their statuses, codes and JSON bodies (openapi.json). */
#ifndef LQ_HTTP_ERROR_H
#define LQ_HTTP_ERROR_H

#include "lq_http_head.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

enum lq_http_code {
    LQ_HTTP_OK,
    LQ_HTTP_INVALID,
    LQ_HTTP_UNAUTHENTICATED,
    LQ_HTTP_DENIED,
    LQ_HTTP_FOREIGN_HOST,
    LQ_HTTP_NEEDS_TLS,
    LQ_HTTP_NOT_FOUND,
    LQ_HTTP_METHOD,
    LQ_HTTP_TIMEOUT,
    LQ_HTTP_HELD,
    LQ_HTTP_NOT_HELD,
    LQ_HTTP_POOL_MISMATCH,
    LQ_HTTP_BODY_TOO_LARGE,
    LQ_HTTP_TARGET_TOO_LONG,
    LQ_HTTP_CONTENT_TYPE,
    LQ_HTTP_BUSY,
    LQ_HTTP_HEAD_TOO_LARGE,
    LQ_HTTP_UNAVAILABLE,
    LQ_HTTP_UNKNOWN,
};

#define LQ_HTTP_CODES 19

struct lq_http_status {
    enum lq_status number;
    const char *code; /* the body's `error` field */
};

/* Size of the longest name that an error quotes as its field. */
#define LQ_HTTP_FIELD_SIZE 65

struct lq_http_error {
    enum lq_http_code code;
    char field[LQ_HTTP_FIELD_SIZE]; /* the invalid field, parameter or header; may be empty */
    const char *reason;             /* the limit or the cause of unavailability; may be NULL */
    const char *allow;              /* LQ_HTTP_METHOD: the methods that the path allows */
    char message[400];
};

const struct lq_http_status *lq_http_status_of(enum lq_http_code code);

/* Fills `ret_error`, and always returns false. The field and the message may quote the request:
 * they are truncated, and bytes other than printable ASCII become question marks. */
__attribute__((format(printf, 4, 5))) bool lq_http_fail(struct lq_http_error *ret_error,
                                                        enum lq_http_code code, const char *field,
                                                        const char *format, ...);

/* Returns the body for an error. The caller owns it. */
json_t *lq_http_error_json(const struct lq_http_error *error);

#endif
