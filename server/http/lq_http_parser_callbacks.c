/* Collects the parts of a request as llhttp reports them, and checks them against the rules. */
#include "lq_http_parser_impl.h"

#include <string.h>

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
    [LQ_HEADER_SEC_LOQUET_CLIENT] = "Sec-Loquet-Client",
    [LQ_HEADER_USER_AGENT] = "User-Agent",
};

/* Call it once the target is complete. */
static size_t body_max(const struct lq_http_parser *parser)
{
    const char *large = parser->rules->large_target, *target = (const char *)parser->text.bytes;
    return large != NULL && target != NULL && strncmp(target, large, strlen(large)) == 0
               ? parser->rules->large_body_max
               : parser->rules->body_max;
}

/* ---- Checks. They return false after filling `parser->error`. */

static bool reject_large_body(struct lq_http_parser *parser)
{
    return lq_http_fail(parser->error, LQ_HTTP_BODY_TOO_LARGE, "body",
                        "the request body exceeds %zu bytes%s", body_max(parser),
                        parser->rules->body_advice);
}

bool lq_http_parser_reject_target(struct lq_http_parser *parser)
{
    return lq_http_fail(parser->error, LQ_HTTP_TARGET_TOO_LONG, "key",
                        "the URL exceeds %zu bytes%s", parser->rules->target_max,
                        parser->rules->target_advice);
}

/* Counts one field for each `separator` in `bytes`. */
static bool count_fields(struct lq_http_parser *parser, const char *bytes, size_t len,
                         char separator)
{
    size_t max = parser->rules->fields_max;
    for (size_t i = 0; i < len; i++) {
        parser->n_fields += bytes[i] == separator;
    }
    if (lq_http_parser_has_target(parser)) {
        return parser->n_fields <= max ||
               lq_http_fail(parser->error, LQ_HTTP_HEAD_TOO_LARGE, "headers",
                            "the request has more than %zu headers and cookies", max);
    }
    return parser->n_fields < max ||
           lq_http_fail(parser->error, LQ_HTTP_TARGET_TOO_LONG, "",
                        "the URL has more than %zu query parameters", max);
}

bool lq_http_parser_check_framing(struct lq_http_parser *parser, const char *end)
{
    parser->framing_len += (size_t)(end - parser->unchecked);
    for (; parser->unchecked < end; parser->previous = *parser->unchecked++) {
        char byte = *parser->unchecked;
        bool is_folded = parser->previous == '\n' && (byte == ' ' || byte == '\t');
        if ((parser->previous == '\r') != (byte == '\n') || is_folded) {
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
    if (llhttp->http_minor > 0 && lq_http_parser_header(parser, LQ_HEADER_HOST) == NULL &&
        !parser->rules->is_lenient) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "Host", "the Host header is missing");
    }
    bool has_bad_encoding =
        lq_http_parser_header(parser, LQ_HEADER_TRANSFER_ENCODING) != NULL &&
        (!lq_http_parser_has_header(parser, LQ_HEADER_TRANSFER_ENCODING, "chunked") ||
         llhttp->http_minor == 0 || (llhttp->flags & (F_CHUNKED | F_CONTENT_LENGTH)) != F_CHUNKED);
    if (has_bad_encoding) {
        return lq_http_fail(parser->error, LQ_HTTP_INVALID, "Transfer-Encoding",
                            "Transfer-Encoding must be chunked, with HTTP/1.1 and without "
                            "Content-Length");
    }
    return llhttp->content_length <= body_max(parser) || reject_large_body(parser);
}

/* ---- llhttp's callbacks. They return -1 after filling `parser->error`. */

static int on_url(llhttp_t *llhttp, const char *bytes, size_t len)
{
    struct lq_http_parser *parser = llhttp->data;
    if (len > parser->rules->target_max - parser->text.len &&
        !lq_http_parser_reject_target(parser)) {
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
    if (!lq_http_parser_check_framing(parser, bytes) ||
        (len > body_max(parser) - (parser->text.len - parser->token_at) &&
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

static int pause_after_extension(llhttp_t *llhttp)
{
    (void)llhttp;
    return LLHTTP_VERSION_MAJOR < 9 ? HPE_PAUSED : 0;
}

static int on_message_complete(llhttp_t *llhttp)
{
    struct lq_http_parser *parser = llhttp->data;
    parser->is_complete = true;
    lq_buffer_add(&parser->text, "", 1);
    return HPE_PAUSED;
}

const llhttp_settings_t lq_http_parser_settings = {
    .on_url = on_url,
    .on_url_complete = on_url_complete,
    .on_header_field = on_header_name,
    .on_header_field_complete = on_header_name_complete,
    .on_header_value = on_header_value,
    .on_header_value_complete = on_header_value_complete,
    .on_headers_complete = on_headers_complete,
    .on_chunk_extension_value_complete = pause_after_extension,
    .on_body = on_body,
    .on_message_complete = on_message_complete};
