/* llhttp does the parsing, with two additions:
 * - The method is read here, and llhttp sees POST. An unknown method thus gets 405, and CONNECT and
 *   the methods of other protocols get no special treatment.
 * - Line endings are checked here, because llhttp before version 9 accepts a bare CR or LF and
 *   folded headers, on which it may disagree with a proxy. */
#include "lq_http_parser.h"

#include "lq_buffer.h"
#include "lq_check.h"
#include "lq_heap.h"
#include "lq_mem.h"

#include <llhttp.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The initial size of `text`, which suffices for a typical request. */
#define TEXT_BYTES 512

/* How the first frame of the official clients starts. */
#define PROBE "Ploquet?"

static const char *const header_names[LQ_HEADERS] = {
    [LQ_HEADER_HOST] = "Host",
    [LQ_HEADER_AUTHORIZATION] = "Authorization",
    [LQ_HEADER_CONTENT_TYPE] = "Content-Type",
    [LQ_HEADER_CONTENT_ENCODING] = "Content-Encoding",
    [LQ_HEADER_TRANSFER_ENCODING] = "Transfer-Encoding",
    [LQ_HEADER_EXPECT] = "Expect",
    [LQ_HEADER_LAST_EVENT_ID] = "Last-Event-ID",
    [LQ_HEADER_LOQUET_BY] = "Loquet-By",
    [LQ_HEADER_ORIGIN] = "Origin",
    [LQ_HEADER_SEC_FETCH_SITE] = "Sec-Fetch-Site",
    [LQ_HEADER_USER_AGENT] = "User-Agent",
};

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
    const char *unchecked; /* the first byte that check_framing has not seen */
    struct lq_http_error *error;
};

static const char *header_of(const struct lq_http_parser *parser, size_t header)
{
    size_t at = parser->header_at[header];
    return at == 0 ? NULL : (const char *)parser->text.bytes + at;
}

static bool has_header(const struct lq_http_parser *parser, size_t header, const char *value)
{
    return header_of(parser, header) != NULL && strcasecmp(header_of(parser, header), value) == 0;
}

/* ---- Checks. They return false after filling `parser->error`. */

static bool reject_large_body(struct lq_http_parser *parser)
{
    return lq_http_fail(parser->error, LQ_HTTP_BODY_TOO_LARGE, "body",
                        "the request body exceeds %zu bytes%s", parser->rules->body_max,
                        parser->rules->body_advice);
}

static bool reject_long_target(struct lq_http_parser *parser)
{
    return lq_http_fail(parser->error, LQ_HTTP_TARGET_TOO_LONG, "key",
                        "the URL exceeds %zu bytes%s", parser->rules->target_max,
                        parser->rules->target_advice);
}

static bool has_target(const struct lq_http_parser *parser)
{
    return parser->token_at > 0;
}

/* Counts one field for each `separator` in `bytes`. */
static bool count_fields(struct lq_http_parser *parser, const char *bytes, size_t len,
                         char separator)
{
    size_t max = parser->rules->fields_max;
    for (size_t i = 0; i < len; i++) {
        parser->n_fields += bytes[i] == separator;
    }
    if (has_target(parser)) {
        return parser->n_fields <= max ||
               lq_http_fail(parser->error, LQ_HTTP_HEAD_TOO_LARGE, "headers",
                            "the request has more than %zu headers and cookies", max);
    }
    return parser->n_fields < max ||
           lq_http_fail(parser->error, LQ_HTTP_TARGET_TOO_LONG, "",
                        "the URL has more than %zu query parameters", max);
}

static bool check_framing(struct lq_http_parser *parser, const char *end)
{
    parser->framing_len += (size_t)(end - parser->unchecked);
    for (; parser->unchecked < end; parser->previous = *parser->unchecked++) {
        char byte = *parser->unchecked;
        if ((parser->previous == '\r') != (byte == '\n') ||
            (parser->previous == '\n' && (byte == ' ' || byte == '\t'))) {
            return lq_http_fail(parser->error, LQ_HTTP_INVALID, "",
                                "malformed request: lines must end with CR LF and not be folded");
        }
    }
    return parser->framing_len <= parser->rules->framing_max ||
           lq_http_fail(parser->error, LQ_HTTP_BODY_TOO_LARGE, "body",
                        "the chunk headers and trailers exceed %zu bytes",
                        parser->rules->framing_max);
}

static bool check_head(struct lq_http_parser *parser)
{
    const llhttp_t *llhttp = &parser->llhttp;
    if (llhttp->http_major != 1) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "",
                            "this server supports only HTTP/1.0 and HTTP/1.1");
    }
    if (llhttp->http_minor > 0 && header_of(parser, LQ_HEADER_HOST) == NULL &&
        !parser->rules->is_lenient) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "Host", "the Host header is missing");
    }
    if (header_of(parser, LQ_HEADER_TRANSFER_ENCODING) != NULL &&
        (!has_header(parser, LQ_HEADER_TRANSFER_ENCODING, "chunked") || llhttp->http_minor == 0 ||
         (llhttp->flags & (F_CHUNKED | F_CONTENT_LENGTH)) != F_CHUNKED)) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "Transfer-Encoding",
                            "Transfer-Encoding must be chunked, with HTTP/1.1 and without "
                            "Content-Length");
    }
    return llhttp->content_length <= parser->rules->body_max || reject_large_body(parser);
}

/* ---- llhttp's callbacks. They return -1 after filling `parser->error`. */

static int on_url(llhttp_t *llhttp, const char *bytes, size_t len)
{
    struct lq_http_parser *parser = llhttp->data;
    if (len > parser->rules->target_max - parser->text.len && !reject_long_target(parser)) {
        return -1;
    }
    lq_buffer_add(&parser->text, bytes, len);
    return count_fields(parser, bytes, len, '&') ? 0 : -1;
}

static int end_token(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    lq_buffer_add(&parser->text, "", 1);
    parser->token_at = parser->text.len;
    return 0;
}

static int on_url_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    parser->n_fields = 0;
    return end_token(llhttp);
}

/* Trailers are ignored, so that they cannot replace a header that a proxy has checked. */
static int on_header_name(llhttp_t *llhttp, const char *bytes, size_t len)
{
    struct lq_http_parser *parser = llhttp->data;
    lq_buffer_add(&parser->text, bytes, parser->has_head ? 0 : len);
    return 0;
}

static bool is_named(const char *wanted, const char *name, size_t len)
{
    return strlen(wanted) == len && strncasecmp(wanted, name, len) == 0;
}

static int on_header_name_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    const char *name = (const char *)parser->text.bytes + parser->token_at;
    size_t len = parser->text.len - parser->token_at, header = 0;
    parser->header = LQ_HEADERS;
    parser->is_cookie = is_named("Cookie", name, len);
    parser->n_fields += parser->is_cookie ? 2 : 1; /* the header and its first cookie */
    if (parser->has_head) {
        return 0;
    }
    if (len == 0 || memchr(name, ' ', len) != NULL) {
        (void)lq_http_fail(parser->error, LQ_HTTP_INVALID, "", "malformed header name");
        return -1;
    }
    while (header < LQ_HEADERS && !is_named(header_names[header], name, len)) {
        header++;
    }
    if (header < LQ_HEADERS && parser->header_at[header] != 0) {
        if (!parser->rules->is_lenient || header == LQ_HEADER_TRANSFER_ENCODING) {
            (void)lq_http_fail(parser->error, LQ_HTTP_INVALID, header_names[header],
                               "the header %s occurs more than once", header_names[header]);
            return -1;
        }
        header = LQ_HEADERS;
    }
    parser->header = header;
    parser->text.len = parser->token_at;
    return 0;
}

static int on_header_value(llhttp_t *llhttp, const char *bytes, size_t len)
{
    struct lq_http_parser *parser = llhttp->data;
    lq_buffer_add(&parser->text, bytes, parser->header < LQ_HEADERS ? len : 0);
    return count_fields(parser, bytes, parser->is_cookie ? len : 0, ';') ? 0 : -1;
}

static int on_header_value_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    struct lq_buffer *text = &parser->text;
    if (!count_fields(parser, NULL, 0, 0)) { /* an empty value has no other callback */
        return -1;
    }
    if (parser->header == LQ_HEADERS) {
        return 0;
    }
    while (text->len > parser->token_at &&
           (text->bytes[text->len - 1] == ' ' || text->bytes[text->len - 1] == '\t')) {
        text->len--;
    }
    parser->header_at[parser->header] = parser->token_at;
    return end_token(llhttp);
}

static int on_headers_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    parser->has_head = true;
    parser->keeps_alive = llhttp_should_keep_alive(llhttp) != 0;
    return check_head(parser) ? 0 : -1;
}

static int on_body(llhttp_t *llhttp, const char *bytes, size_t len)
{
    struct lq_http_parser *parser = llhttp->data;
    if (!check_framing(parser, bytes) ||
        (len > parser->rules->body_max - (parser->text.len - parser->token_at) &&
         !reject_large_body(parser))) {
        return -1;
    }
    if (len > 0) {
        parser->unchecked = bytes + len;
        parser->previous = 0;
    }
    lq_buffer_add(&parser->text, bytes, len);
    return 0;
}

static int on_message_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    parser->is_complete = true;
    lq_buffer_add(&parser->text, "", 1);
    return HPE_PAUSED;
}

static const llhttp_settings_t settings = {.on_url = on_url,
                                           .on_url_complete = on_url_complete,
                                           .on_header_field = on_header_name,
                                           .on_header_field_complete = on_header_name_complete,
                                           .on_header_value = on_header_value,
                                           .on_header_value_complete = on_header_value_complete,
                                           .on_headers_complete = on_headers_complete,
                                           .on_body = on_body,
                                           .on_message_complete = on_message_complete};

/* ---- Feeding. */

struct lq_http_parser *lq_http_parser_new(const struct lq_http_rules *rules)
{
    struct lq_http_parser *parser = lq_malloc(sizeof *parser);
    *parser = (struct lq_http_parser){.rules = rules,
                                      .text = {.bytes = lq_malloc(TEXT_BYTES), .cap = TEXT_BYTES},
                                      .header = LQ_HEADERS};
    llhttp_init(&parser->llhttp, HTTP_REQUEST, &settings);
    parser->llhttp.data = parser;
    return parser;
}

void lq_http_parser_free(struct lq_http_parser *parser)
{
    if (parser != NULL) {
        explicit_bzero(parser->text.bytes, parser->text.len); /* it may hold a bearer token */
        lq_buffer_done(&parser->text);
        lq_free(parser);
    }
}

static enum lq_http_parsed read_method(struct lq_http_parser *parser, char byte)
{
    size_t len = parser->method_len;
    bool is_probe = false;
    if (len == 0 && (byte == '\r' || byte == '\n')) {
        return LQ_HTTP_PARSED_MORE; /* some clients send an empty line after a body */
    }
    parser->framing_len++;
    if (byte == ' ' && len > 0) {
        parser->has_method = true;
        LQ_CHECK(llhttp_execute(&parser->llhttp, "POST ", strlen("POST ")) == HPE_OK);
        return LQ_HTTP_PARSED_MORE;
    }
    if (len < LQ_HTTP_METHOD_MAX) {
        parser->method[parser->method_len++] = byte;
        if ((byte >= 'A' && byte <= 'Z') || byte == '-') {
            return LQ_HTTP_PARSED_MORE;
        }
        is_probe = memcmp(parser->method, PROBE, lq_earlier(len + 1, strlen(PROBE))) == 0;
        if (is_probe && len + 1 < strlen(PROBE)) {
            return LQ_HTTP_PARSED_MORE;
        }
    }
    (void)lq_http_fail(parser->error, LQ_HTTP_INVALID, "", "%s",
                       len == 0 && byte == '\x16'
                           ? "this port does not use TLS: use http:// instead of https://"
                           : "this is not an HTTP request; clients of the binary protocol must "
                             "connect to the port of --listen");
    return is_probe ? LQ_HTTP_PARSED_PROBE : LQ_HTTP_PARSED_BAD;
}

/* Passes bytes to llhttp, and leaves `parser->unchecked` after those that it has used. */
static bool execute(struct lq_http_parser *parser, const char *bytes, size_t len)
{
    llhttp_errno_t result;
    parser->unchecked = bytes;
    parser->error->code = LQ_HTTP_OK;
    result = llhttp_execute(&parser->llhttp, bytes, len);
    if (result == HPE_OK || parser->is_complete) {
        return check_framing(parser, result == HPE_OK ? bytes + len
                                                      : llhttp_get_error_pos(&parser->llhttp));
    }
    if (result == HPE_INVALID_URL || result == HPE_INVALID_CONSTANT) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "key",
                            "malformed request line: percent-encode spaces and non-ASCII bytes in "
                            "the URL; with curl, use -G --data-urlencode key=KEY");
    }
    return parser->error->code == LQ_HTTP_OK &&
           lq_http_fail(parser->error, LQ_HTTP_INVALID, "", "malformed request: %s",
                        llhttp_get_error_reason(&parser->llhttp));
}

/* Passes one byte of the head to llhttp, in the form that llhttp's strict mode accepts. */
static bool execute_leniently(struct lq_http_parser *parser, char byte)
{
    char text[sizeof "%ff"] = {byte};
    size_t len = 1;
    if (byte == '\n' && parser->previous != '\r') {
        len = (size_t)snprintf(text, sizeof text, "\r\n");
    } else if ((uint8_t)byte >= 0x80 && !has_target(parser)) {
        len = (size_t)snprintf(text, sizeof text, "%%%02x", (uint8_t)byte);
    }
    return execute(parser, text, len);
}

/* Parses some of the bytes from `*at` to `end`, and advances past them. */
static bool feed_some(struct lq_http_parser *parser, const char **at, const char *end)
{
    size_t len = (size_t)(end - *at);
    if (!parser->has_head) {
        if (parser->framing_len >= LQ_HTTP_HEAD_MAX) {
            return has_target(parser)
                       ? lq_http_fail(parser->error, LQ_HTTP_HEAD_TOO_LARGE, "headers",
                                      "the request line and headers exceed %d bytes",
                                      LQ_HTTP_HEAD_MAX)
                       : reject_long_target(parser);
        }
        if (parser->rules->is_lenient) {
            return execute_leniently(parser, *(*at)++);
        }
        len = lq_earlier(len, LQ_HTTP_HEAD_MAX - parser->framing_len);
    }
    if (!execute(parser, *at, len)) {
        return false;
    }
    *at = parser->unchecked;
    return true;
}

static bool wants_continue(const struct lq_http_parser *parser)
{
    return parser->has_head && !parser->has_continued && parser->llhttp.http_minor > 0 &&
           has_header(parser, LQ_HEADER_EXPECT, "100-continue");
}

enum lq_http_parsed lq_http_parser_feed(struct lq_http_parser *parser, const uint8_t *bytes,
                                        size_t len, size_t *ret_used,
                                        struct lq_http_error *ret_error)
{
    const char *at = (const char *)bytes, *end = at + len;
    LQ_CHECK(!parser->is_complete);
    parser->error = ret_error;
    while (at < end && !parser->has_method) {
        enum lq_http_parsed parsed = read_method(parser, *at++);
        if (parsed != LQ_HTTP_PARSED_MORE) {
            return parsed;
        }
    }
    while (at < end && !parser->is_complete) {
        if (!feed_some(parser, &at, end)) {
            return LQ_HTTP_PARSED_BAD;
        }
    }
    if (parser->is_complete) {
        *ret_used = (size_t)(at - (const char *)bytes);
        return LQ_HTTP_PARSED_REQUEST;
    }
    if (wants_continue(parser)) {
        parser->has_continued = true;
        return LQ_HTTP_PARSED_CONTINUE;
    }
    return LQ_HTTP_PARSED_MORE;
}

struct lq_http_request lq_http_parser_request(const struct lq_http_parser *parser)
{
    const char *text = (const char *)parser->text.bytes;
    struct lq_http_request request = {.method = parser->method,
                                      .target = text,
                                      .body = text + parser->token_at,
                                      .body_len = parser->text.len - 1 - parser->token_at,
                                      .is_http_1_0 = parser->llhttp.http_minor == 0,
                                      .keeps_alive = parser->keeps_alive};
    LQ_CHECK(parser->is_complete);
    for (size_t header = 0; header < LQ_HEADERS; header++) {
        request.headers[header] = header_of(parser, header);
    }
    return request;
}

size_t lq_http_parser_buffered(const struct lq_http_parser *parser)
{
    return parser->text.cap;
}

bool lq_http_parser_is_head(const struct lq_http_parser *parser)
{
    return parser->has_method && strcmp(parser->method, "HEAD") == 0;
}
