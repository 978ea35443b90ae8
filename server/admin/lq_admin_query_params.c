/* Strict parsing of query parameters. Ignoring a misspelled parameter would silently change the
 * meaning of the query. Only the first error is kept, and an invalid parameter yields its default.
 */
#include "lq_admin_impl.h"
#include "lq_key.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

void lq_admin_query_fail(struct lq_admin_query *query, struct lq_admin_response fault)
{
    if (query->fault.status == 0) {
        query->fault = fault;
    } else {
        json_decref(fault.json);
    }
}

const struct lq_admin_parameter *lq_admin_query_take(struct lq_admin_query *query, const char *name)
{
    const struct lq_admin_parameter *found = NULL;
    for (size_t i = 0; i < query->request->n_parameters; i++) {
        if (strcmp(query->request->parameters[i].name, name) != 0) {
            continue;
        }
        if (found != NULL) {
            lq_admin_query_fail(query, LQ_ADMIN_INVALID("%s: duplicate parameter", name));
        }
        found = &query->request->parameters[i];
        query->taken |= 1U << i;
    }
    return found;
}

uint64_t lq_admin_query_number(struct lq_admin_query *query, const char *name, uint64_t min,
                               uint64_t max)
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, name);
    uint64_t number = 0;
    if (given != NULL &&
        (!lq_http_decimal(given->value, given->len, &number) || number < min || number > max)) {
        lq_admin_query_fail(query,
                            LQ_ADMIN_INVALID("%s: expected an integer from %" PRIu64 " to %" PRIu64,
                                             name, min, max));
        return 0;
    }
    return number;
}

size_t lq_admin_query_limit(struct lq_admin_query *query)
{
    uint64_t limit = lq_admin_query_number(query, "limit", 1, LQ_PAGE_MAX);
    return limit == 0 ? LQ_PAGE_DEFAULT : (size_t)limit;
}

static bool is_word(const struct lq_admin_parameter *given, const char *word)
{
    return given->len == strlen(word) && strncasecmp(given->value, word, given->len) == 0;
}

bool lq_admin_query_is(struct lq_admin_query *query, const char *name, const char *usual,
                       const char *other)
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, name);
    if (given != NULL && !is_word(given, usual) && !is_word(given, other)) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("%s: expected %s or %s", name, usual, other));
    }
    return given != NULL && is_word(given, other);
}

size_t lq_admin_query_text(struct lq_admin_query *query, const char *name,
                           uint8_t ret_text[LQ_KEY_MAX])
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, name);
    if (given == NULL || given->len == 0) {
        return 0;
    }
    if (!lq_key_is_valid((const uint8_t *)given->value, given->len)) {
        lq_admin_query_fail(
            query, LQ_ADMIN_INVALID("%s: expected at most %d bytes of UTF-8 without a line feed",
                                    name, LQ_KEY_MAX));
        return 0;
    }
    memcpy(ret_text, given->value, given->len);
    return given->len;
}

size_t lq_admin_query_key(struct lq_admin_query *query, uint8_t ret_key[LQ_KEY_MAX])
{
    size_t len = lq_admin_query_text(query, "key", ret_key);
    if (len == 0) {
        lq_admin_query_fail(
            query,
            LQ_ADMIN_INVALID("key: required parameter is missing; append ?key=KEY to the path"));
    }
    return len;
}

bool lq_admin_query_end(struct lq_admin_query *query)
{
    for (size_t i = 0; i < query->request->n_parameters; i++) {
        if ((query->taken >> i & 1) == 0) {
            lq_admin_query_fail(query, LQ_ADMIN_INVALID("%s: unknown parameter",
                                                        query->request->parameters[i].name));
        }
    }
    return query->fault.status == 0;
}
