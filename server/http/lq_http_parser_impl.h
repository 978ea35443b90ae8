/* Internals of the HTTP parser. */
#ifndef LQ_HTTP_PARSER_IMPL_H
#define LQ_HTTP_PARSER_IMPL_H

#include "lq_http_parser.h"

#include <llhttp.h>
#include <strings.h>

struct lq_http_parser {
    llhttp_t llhttp;
    const struct lq_http_rules *rules;
    char method[LQ_HTTP_METHOD_MAX + 1];
    size_t method_len;
    /* The target, the values of the headers in `header_at` and the body, each ended by a NUL. */
    struct lq_buffer text;
    size_t header_at[LQ_HEADERS]; /* 0 if the header is absent */
    size_t token_at;    /* the start of the header name, header value or body being read */
    size_t header;      /* the header being read, or LQ_HEADERS for an unused one */
    size_t n_fields;    /* query parameters so far, and then headers, cookies and trailers */
    bool is_cookie;     /* the header being read is Cookie */
    size_t framing_len; /* bytes so far other than body data */
    char previous;      /* the last of them, or 0 after body data */
    bool has_method, has_head, has_continued, is_complete, keeps_alive;
    /* Only during lq_http_parser_feed: */
    const char *unchecked; /* the first byte that lq_http_parser_check_framing has not seen */
    struct lq_http_error *error;
};

static inline const char *lq_http_parser_header(const struct lq_http_parser *parser, size_t header)
{
    size_t at = parser->header_at[header];
    return at == 0 ? NULL : (const char *)parser->text.bytes + at;
}

static inline bool lq_http_parser_has_header(const struct lq_http_parser *parser, size_t header,
                                             const char *value)
{
    return lq_http_parser_header(parser, header) != NULL &&
           strcasecmp(lq_http_parser_header(parser, header), value) == 0;
}

static inline bool lq_http_parser_has_target(const struct lq_http_parser *parser)
{
    return parser->token_at > 0;
}

/* ---- lq_http_parser_callbacks.c. The functions return false after filling `parser->error`. */

extern const llhttp_settings_t lq_http_parser_settings;

/* Checks the line endings and the size of the bytes from `parser->unchecked` to `end`. */
bool lq_http_parser_check_framing(struct lq_http_parser *parser, const char *end);

bool lq_http_parser_reject_target(struct lq_http_parser *parser);

#endif
