/* Parses one HTTP/1.x request incrementally with llhttp, for the lock API and the admin API. Unless
 * the rules are lenient, anything that a proxy might frame differently is an error. */
#ifndef LQ_HTTP_PARSER_H
#define LQ_HTTP_PARSER_H

#include "lq_http_error.h"
#include "lq_http_limits.h"

#include <stdint.h>

/* The headers that the APIs use. Each may occur only once. */
enum lq_http_header {
    LQ_HEADER_HOST,
    LQ_HEADER_AUTHORIZATION,
    LQ_HEADER_CONTENT_TYPE,
    LQ_HEADER_CONTENT_ENCODING,
    LQ_HEADER_TRANSFER_ENCODING,
    LQ_HEADER_EXPECT,
    LQ_HEADER_LAST_EVENT_ID,
    LQ_HEADER_LOQUET_BY,
    LQ_HEADER_ORIGIN,
    LQ_HEADER_SEC_FETCH_SITE,
    LQ_HEADER_SEC_LOQUET_CLIENT,
    LQ_HEADER_USER_AGENT,
};

#define LQ_HEADERS 12

/* What a port accepts. On every port, the head has at most LQ_HTTP_HEAD_MAX bytes. */
struct lq_http_rules {
    size_t target_max, body_max, framing_max; /* see lq_http_limits.h */
    /* If not NULL, a request whose target starts with this may have a body of `large_body_max`. */
    const char *large_target;
    size_t large_body_max;
    size_t fields_max; /* of query parameters, and of headers, cookies and trailers together */
    const char *target_advice, *body_advice; /* end the messages about these two limits */
    /* Accepts what handwritten probes and scripts send: lines that end with a bare LF, no Host,
     * non-ASCII bytes in the target, and repeated headers, of which the first counts. */
    bool is_lenient;
};

/* A complete request. Its strings belong to the parser. */
struct lq_http_request {
    const char *method;
    const char *target;
    const char *headers[LQ_HEADERS]; /* NULL if absent */
    const char *body;
    size_t body_len;
    bool is_http_1_0;
    bool keeps_alive;
};

enum lq_http_parsed {
    LQ_HTTP_PARSED_MORE,     /* all bytes were used, and the request is incomplete */
    LQ_HTTP_PARSED_CONTINUE, /* like MORE, and the client now waits for 100 Continue */
    LQ_HTTP_PARSED_REQUEST,
    LQ_HTTP_PARSED_BAD,
    LQ_HTTP_PARSED_PROBE, /* the client speaks the binary protocol */
};

struct lq_http_parser;

/* `rules` must outlive the parser. */
struct lq_http_parser *lq_http_parser_new(const struct lq_http_rules *rules);
void lq_http_parser_free(struct lq_http_parser *parser);

/* Parses more input. With REQUEST, `ret_used` is the number of bytes that belong to the request.
 * With BAD and PROBE, `ret_error` is filled. Call it again only after MORE and CONTINUE. */
enum lq_http_parsed lq_http_parser_feed(struct lq_http_parser *parser, const uint8_t *bytes,
                                        size_t len, size_t *ret_used,
                                        struct lq_http_error *ret_error);

/* Returns the request after LQ_HTTP_PARSED_REQUEST. */
struct lq_http_request lq_http_parser_request(const struct lq_http_parser *parser);

/* Returns the memory that the request takes so far. */
size_t lq_http_parser_buffered(const struct lq_http_parser *parser);

/* Returns true if the request, even an incomplete one, has the method HEAD. */
bool lq_http_parser_is_head(const struct lq_http_parser *parser);

#endif
