#include "lq_http_target.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

void lq_http_target_split(const char *text, struct lq_http_target *ret_target)
{
    size_t len;
    ret_target->authority[0] = '\0';
    if (text[0] != '/' && strstr(text, "://") != NULL) {
        text = strstr(text, "://") + strlen("://");
        len = strcspn(text, "/?");
        (void)snprintf(ret_target->authority, sizeof ret_target->authority, "%.*s", (int)len, text);
        text += len;
    }
    len = strcspn(text, "?");
    ret_target->path = (struct lq_http_span){text, len};
    ret_target->query = text + len + (text[len] == '?');
}

bool lq_http_query_next(const char **query, struct lq_http_span *ret_name,
                        struct lq_http_span *ret_value)
{
    const char *at = *query + strspn(*query, "&");
    size_t len = strcspn(at, "&"), name_len = strcspn(at, "=&");
    size_t value_at = name_len + (name_len < len);
    *ret_name = (struct lq_http_span){at, name_len};
    *ret_value = (struct lq_http_span){at + value_at, len - value_at};
    *query = at + len;
    return len > 0;
}

bool lq_http_span_decode(struct lq_http_span *span, char plus, uint8_t *ret_byte)
{
    char first = span->text[0];
    bool is_escape = first == '%' && span->len > 2 &&
                     sodium_hex2bin(ret_byte, 1, span->text + 1, 2, NULL, NULL, NULL) == 0;
    size_t used = is_escape ? 3 : 1;
    if (!is_escape) {
        *ret_byte = (uint8_t)(first == '+' ? plus : first);
    }
    *span = (struct lq_http_span){span->text + used, span->len - used};
    return is_escape || first != '%';
}

bool lq_http_decimal(const char *text, size_t len, uint64_t *ret_number)
{
    uint64_t number = 0;
    if (len == 0 || len >= sizeof "18446744073709551615") {
        return false;
    }
    for (size_t i = 0; i < len; i++) {
        if (text[i] < '0' || text[i] > '9' || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, text[i] - '0', &number)) {
            return false;
        }
    }
    *ret_number = number;
    return true;
}
