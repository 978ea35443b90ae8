#include "lq_query_url.h"

#include "lq_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The characters that need no percent-encoding (RFC 3986, section 2.3). */
#define UNRESERVED "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

struct lq_query lq_query_of(enum lq_locks_json_route route, const char *key)
{
    static const char *const paths[] = {[LQ_LOCKS_JSON_PAGE] = "/v1/locks",
                                        [LQ_LOCKS_JSON_LOCK] = "/v1/lock",
                                        [LQ_LOCKS_JSON_HISTORY] = "/v1/history",
                                        [LQ_LOCKS_JSON_ACTIVITY] = "/v1/activity",
                                        [LQ_LOCKS_JSON_GRANTS] = "/v1/grants",
                                        [LQ_LOCKS_JSON_REVOCATIONS] = "/v1/revocations",
                                        [LQ_LOCKS_JSON_RESERVATIONS] = "/v1/reservations",
                                        [LQ_LOCKS_JSON_RUNS] = "/v1/runs"};
    struct lq_query query = {.route = route, .key = key};

    (void)snprintf(query.path, sizeof query.path, "%s", paths[route]);
    lq_query_text(&query, "key", key);
    return query;
}

void lq_query_text(struct lq_query *query, const char *name, const char *value)
{
    size_t len = strlen(query->path);
    char *to = query->path + len;

    if (value == NULL || value[0] == '\0') {
        return;
    }
    LQ_CHECK(strlen(name) + 2 + 3 * strlen(value) < sizeof query->path - len);
    to = stpcpy(stpcpy(stpcpy(to, strchr(query->path, '?') == NULL ? "?" : "&"), name), "=");
    for (; *value != '\0'; value++) {
        if (strchr(UNRESERVED, *value) != NULL) {
            *to++ = *value;
        } else {
            to += snprintf(to, sizeof "%00", "%%%02X", (uint8_t)*value);
        }
    }
    *to = '\0';
}

void lq_query_number(struct lq_query *query, const char *name, uint64_t value)
{
    char text[sizeof "18446744073709551615"];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    lq_query_text(query, name, value == 0 ? NULL : text);
}
