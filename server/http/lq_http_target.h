/* Splits and decodes the target of an HTTP request, for the lock API and the admin API. */
#ifndef LQ_HTTP_TARGET_H
#define LQ_HTTP_TARGET_H

#include "lq_address.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A part of a target, which is still percent-encoded. */
struct lq_http_span {
    const char *text;
    size_t len;
};

struct lq_http_target {
    char authority[LQ_HOST_MAX + sizeof "[]:65535"]; /* empty unless the target is a whole URL */
    struct lq_http_span path;
    const char *query; /* without the question mark; may be empty */
};

/* The result points into `text`. */
void lq_http_target_split(const char *text, struct lq_http_target *ret_target);

/* Takes the next parameter from `*query`. Returns false if none is left. */
bool lq_http_query_next(const char **query, struct lq_http_span *ret_name,
                        struct lq_http_span *ret_value);

/* Takes one byte from a span that is not empty. `plus` is what a plus sign stands for: a space in a
 * query, and itself in a path. Returns false for an invalid escape, and takes only its percent sign. */
bool lq_http_span_decode(struct lq_http_span *span, char plus, uint8_t *ret_byte);

/* Parses a 64-bit decimal number that consists only of digits, at most 20. */
bool lq_http_decimal(const char *text, size_t len, uint64_t *ret_number);

#endif
