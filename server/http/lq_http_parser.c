/* llhttp does the parsing, with two additions:
 * - The method is read here, and llhttp sees POST. An unknown method thus gets 405, and CONNECT and
 *   the methods of other protocols get no special treatment.
 * - Line endings are checked here, because llhttp before version 9 accepts a bare CR or LF and
 *   folded headers, on which it may disagree with a proxy. */
#include "lq_check.h"
#include "lq_heap.h"
#include "lq_http_parser_impl.h"
#include "lq_mem.h"

#include <stdio.h>
#include <string.h>

/* The initial size of `text`, which suffices for a typical request. */
#define TEXT_BYTES 512

/* How the first frame of the official clients starts. */
#define PROBE "Ploquet?"

struct lq_http_parser *lq_http_parser_new(const struct lq_http_rules *rules)
{
    struct lq_http_parser *parser = lq_malloc(sizeof *parser);
    *parser = (struct lq_http_parser){.rules = rules,
                                      .text = {.bytes = lq_malloc(TEXT_BYTES), .cap = TEXT_BYTES},
                                      .header = LQ_HEADERS};
    llhttp_init(&parser->llhttp, HTTP_REQUEST, &lq_http_parser_settings);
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
    if (result == HPE_PAUSED && !parser->is_complete) {
        /* After a chunk extension's value, llhttp 8 uses up the semicolon and then expects it. */
        const char *end = llhttp_get_error_pos(&parser->llhttp);
        llhttp_resume(&parser->llhttp);
        LQ_CHECK(end > bytes &&
                 (end[-1] != ';' || llhttp_execute(&parser->llhttp, ";", 1) == HPE_OK));
        return lq_http_parser_check_framing(parser, end);
    }
    if (result == HPE_OK || parser->is_complete) {
        return lq_http_parser_check_framing(
            parser, result == HPE_OK ? bytes + len : llhttp_get_error_pos(&parser->llhttp));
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
    } else if ((uint8_t)byte >= 0x80 && !lq_http_parser_has_target(parser)) {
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
            return lq_http_parser_has_target(parser)
                       ? lq_http_fail(parser->error, LQ_HTTP_HEAD_TOO_LARGE, "headers",
                                      "the request line and headers exceed %d bytes",
                                      LQ_HTTP_HEAD_MAX)
                       : lq_http_parser_reject_target(parser);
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
           lq_http_parser_has_header(parser, LQ_HEADER_EXPECT, "100-continue");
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
        request.headers[header] = lq_http_parser_header(parser, header);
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
