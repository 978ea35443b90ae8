/* Fuzzes the HTTP parser with the lenient rules of the admin port, and the decoding of targets. A
 * request must not depend on how its bytes are split, and must stay within the limits. */
#include "lq_check.h"
#include "lq_heap.h"
#include "lq_http_parser.h"
#include "lq_http_target.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static const struct lq_http_rules rules = {.target_max = 100,
                                           .fields_max = 8,
                                           .body_max = 50,
                                           .framing_max = 400,
                                           .target_advice = "",
                                           .body_advice = "",
                                           .is_lenient = true};

/* Returns the length of the request, or 0 if it is incomplete or invalid. */
static size_t parse(struct lq_http_parser *parser, const uint8_t *bytes, size_t len, size_t step)
{
    for (size_t at = 0; at < len; at += step) {
        struct lq_http_error error;
        size_t used = 0;
        enum lq_http_parsed parsed =
            lq_http_parser_feed(parser, bytes + at, lq_earlier(step, len - at), &used, &error);
        if (parsed == LQ_HTTP_PARSED_REQUEST) {
            return at + used;
        }
        if (parsed == LQ_HTTP_PARSED_BAD || parsed == LQ_HTTP_PARSED_PROBE) {
            LQ_CHECK(error.code != LQ_HTTP_OK && error.message[0] != '\0');
            break;
        }
    }
    return 0;
}

static void decode(struct lq_http_span span)
{
    while (span.len > 0) {
        size_t before = span.len;
        uint8_t byte = 0;
        LQ_CHECK(lq_http_span_decode(&span, ' ', &byte) || byte == '%');
        LQ_CHECK(span.len < before);
    }
}

static void compare(struct lq_http_request one, struct lq_http_request other)
{
    struct lq_http_target target;
    struct lq_http_span name, value;
    LQ_CHECK(strlen(one.target) <= rules.target_max && one.body_len <= rules.body_max);
    LQ_CHECK(strcmp(one.target, other.target) == 0 && one.body_len == other.body_len);
    LQ_CHECK(memcmp(one.body, other.body, one.body_len) == 0);
    lq_http_target_split(one.target, &target);
    decode(target.path);
    while (lq_http_query_next(&target.query, &name, &value)) {
        decode(name);
        decode(value);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_http_parser *whole = lq_http_parser_new(&rules), *split = lq_http_parser_new(&rules);
    size_t used = parse(whole, bytes, len, len);
    LQ_CHECK(parse(split, bytes, len, 1) == used);
    if (used > 0) {
        compare(lq_http_parser_request(whole), lq_http_parser_request(split));
    }
    lq_http_parser_free(whole);
    lq_http_parser_free(split);
    return 0;
}
