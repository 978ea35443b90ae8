/* Parses the value of a quota option, such as "1000, batch=50000, ops=unlimited". An item without
 * an identity is the default for all other identities. */
#include "lq_holder_name.h"
#include "lq_option_parse.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS ", \t\r\n"
#define DIGITS     "0123456789"
#define LIMIT_MAX  1000000000

/* Buffer size for an item: the longest identity, `=`, the longest limit and a NUL. */
#define ITEM_BYTES (LQ_NAME_MAX + 32)

struct parser {
    struct lq_config_quota result;
    size_t n_overrides;
    bool has_default;
    const char *where;
    struct lq_config_error *error;
};

struct lq_quota lq_config_quota(const struct lq_config_quota *option)
{
    return (struct lq_quota){.limit = option->limit,
                             .overrides_len = option->overrides_len,
                             .overrides = option->overrides};
}

static bool parse_limit(const struct parser *parser, const char *item, const char *text,
                        uint32_t *ret_limit)
{
    bool is_number = text[0] != '\0' && text[strspn(text, DIGITS)] == '\0';
    unsigned long long limit = is_number ? strtoull(text, NULL, 10) : 0;
    /* 0 is rejected because it could mean "none" as well as "unlimited". */
    if (strcmp(text, "unlimited") != 0 && (limit == 0 || limit > LIMIT_MAX)) {
        return lq_config_fail(parser->error,
                              "%s: invalid quota '%s': expected LIMIT or IDENTITY=LIMIT, where "
                              "LIMIT is a number from 1 to %d or the word unlimited",
                              parser->where, item, LIMIT_MAX);
    }
    *ret_limit = is_number ? (uint32_t)limit : LQ_QUOTA_UNLIMITED;
    return true;
}

/* Returns true if `text` is an IP address followed by one of the characters in `suffixes`. */
static bool is_address_with(const char *text, int family, const char *suffixes)
{
    char host[ITEM_BYTES];
    struct in6_addr address;
    size_t len = strcspn(text, suffixes);
    (void)snprintf(host, sizeof host, "%.*s", (int)len, text);
    return text[len] != '\0' && inet_pton(family, host, &address) == 1;
}

/* Returns true if `text` starts with a limit and a semicolon. */
static bool is_limit_with_semicolon(const char *text)
{
    size_t len = strspn(text, DIGITS);
    return (len > 0 && text[len] == ';') || strncmp(text, "unlimited;", strlen("unlimited;")) == 0;
}

/* Returns why no client can have the identity `text`, or NULL if a client can. */
static const char *identity_fault(const char *text)
{
    uint8_t name[LQ_NAME_MAX];
    const char *equals = strchr(text, '=');
    size_t len = strlen(text);
    if (len == 0) {
        return "it is empty";
    }
    if (is_limit_with_semicolon(text) || (equals != NULL && is_limit_with_semicolon(equals + 1))) {
        return "separate the items with commas, not semicolons";
    }
    if (text[0] == '"' || text[0] == '\'') {
        return "write it without quotes";
    }
    if (text[len - 1] == '*') {
        return "patterns are not supported; name each identity";
    }
    if (text[0] == '[' || is_address_with(text, AF_INET, ":/") ||
        is_address_with(text, AF_INET6, "/")) {
        return "write a single address, without brackets, port or prefix length";
    }
    if (lq_name_make((const uint8_t *)text, len, NULL, 0, name) != len ||
        memcmp(name, text, len) != 0) {
        return "it is too long, or is not printable UTF-8 in normal form C";
    }
    return NULL;
}

/* Rewrites an IPv6 address in the form that the server gives the addresses of its clients. */
static void canonicalize_address(char identity[ITEM_BYTES])
{
    struct in6_addr address;
    if (inet_pton(AF_INET6, identity, &address) != 1) {
        return;
    }
    if (IN6_IS_ADDR_V4MAPPED(&address)) {
        (void)inet_ntop(AF_INET, &address.s6_addr[12], identity, ITEM_BYTES);
    } else {
        (void)inet_ntop(AF_INET6, &address, identity, ITEM_BYTES);
    }
}

static bool add_override(struct parser *parser, char identity[ITEM_BYTES], uint32_t limit)
{
    struct lq_config_quota *result = &parser->result;
    struct lq_quota earlier = lq_config_quota(result);
    struct lq_writer writer = lq_writer_of(result->overrides + result->overrides_len,
                                           sizeof result->overrides - result->overrides_len);
    const char *fault = identity_fault(identity);
    if (fault != NULL) {
        return lq_config_fail(parser->error, "%s: invalid identity '%s': %s", parser->where,
                              identity, fault);
    }
    canonicalize_address(identity);
    if (lq_quota_find(&earlier, (const uint8_t *)identity, strlen(identity)) != NULL) {
        return lq_config_fail(parser->error, "%s: '%s' has two quotas", parser->where, identity);
    }
    lq_quota_write_override(&writer, (const uint8_t *)identity, strlen(identity), limit);
    if (writer.failed || ++parser->n_overrides > LQ_QUOTA_OVERRIDES_MAX) {
        return lq_config_fail(parser->error,
                              "%s: too many identities: at most %d fit, in %d bytes; cover the "
                              "others with the default",
                              parser->where, LQ_QUOTA_OVERRIDES_MAX, LQ_QUOTA_BYTES_MAX);
    }
    result->overrides_len = (uint32_t)(sizeof result->overrides - writer.left);
    return true;
}

static bool parse_item(struct parser *parser, const char *text, size_t len)
{
    char item[ITEM_BYTES], *equals;
    uint32_t limit = LQ_QUOTA_UNLIMITED;
    if (len >= sizeof item) {
        return lq_config_fail(parser->error,
                              "%s: '%.40s...' is too long: an identity has at most %d bytes",
                              parser->where, text, LQ_NAME_MAX);
    }
    memcpy(item, text, len);
    item[len] = '\0';
    equals = strrchr(item, '='); /* a name in a certificate may contain `=` */
    if (!parse_limit(parser, item, equals == NULL ? item : equals + 1, &limit)) {
        return false;
    }
    if (equals != NULL) {
        *equals = '\0';
        return add_override(parser, item, limit);
    }
    if (parser->has_default) {
        return lq_config_fail(parser->error,
                              "%s: '%s' is a second default; write IDENTITY=%s to override the "
                              "default for one identity",
                              parser->where, item, item);
    }
    parser->has_default = true;
    parser->result.limit = limit;
    return true;
}

/* Rejects a thousands separator, as in "batch=2,500", which would otherwise give `batch` a quota of 2
 * and all others 500. `item` has `len` bytes and is followed by the rest of the value. */
static bool check_grouping(const struct parser *parser, const char *item, size_t len)
{
    const char *equals = memrchr(item, '=', len), *end = item + len;
    size_t n_digits = equals == NULL ? 0 : strspn(equals + 1, DIGITS);
    bool has_digit_groups = n_digits != 0 && n_digits <= 3 && (*end == ',' || *end == ' ') &&
                            strspn(end + 1, DIGITS) == 3 && strcspn(end + 1, SEPARATORS) == 3;
    if (!has_digit_groups) {
        return true;
    }
    return lq_config_fail(parser->error,
                          "%s: '%.*s' looks like one number: omit the thousands separator, or put "
                          "the default first",
                          parser->where, (int)n_digits + 4, equals + 1);
}

/* Rejects "default=LIMIT" in place of a default, which would leave all clients unlimited. */
static bool check_default(const struct parser *parser)
{
    struct lq_quota quota = lq_config_quota(&parser->result);
    if (parser->has_default ||
        lq_quota_find(&quota, (const uint8_t *)"default", strlen("default")) == NULL) {
        return true;
    }
    return lq_config_fail(parser->error,
                          "%s: write the default without a name, as in 1000,batch=50000. If an "
                          "identity is named 'default', also give a default, such as unlimited",
                          parser->where);
}

bool lq_option_set_quota(struct lq_config_quota *field, const char *value, const char *where,
                         struct lq_config_error *ret_error)
{
    struct parser parser = {.where = where, .error = ret_error};
    value += strspn(value, SEPARATORS);
    while (*value != '\0') {
        size_t len = strcspn(value, SEPARATORS);
        if (!parse_item(&parser, value, len) || !check_grouping(&parser, value, len)) {
            return false;
        }
        value += len + strspn(value + len, SEPARATORS);
    }
    if (!check_default(&parser)) {
        return false;
    }
    *field = parser.result;
    return true;
}
