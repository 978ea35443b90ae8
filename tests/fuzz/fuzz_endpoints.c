/* Fuzzes the endpoint list parser. An accepted list must survive a round trip through formatting
 * and parsing. A rejected list must produce an error message that fits its buffer. The first byte
 * selects whether the port is optional. */
#include "lq_check.h"
#include "lq_endpoints.h"
#include "lq_mem.h"

#include <stdio.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

#define LIST_MAX (LQ_ENDPOINTS_MAX * (LQ_ENDPOINT_TEXT_MAX + 1))

/* Deliberately smaller than many error messages, to exercise truncation. */
#define REASON_MAX 48

static void check_written(const struct lq_endpoints *endpoints)
{
    static struct lq_endpoints again;
    static char list[LIST_MAX];
    char reason[REASON_MAX];
    size_t len = 0;

    LQ_CHECK(endpoints->n > 0 && endpoints->n <= LQ_ENDPOINTS_MAX);
    for (size_t i = 0; i < endpoints->n; i++) {
        char text[LQ_ENDPOINT_TEXT_MAX];
        lq_endpoints_text(endpoints, i, text, sizeof text);
        len += (size_t)snprintf(list + len, sizeof list - len, "%s%s", i == 0 ? "" : ",", text);
        LQ_CHECK(len < sizeof list);
    }
    LQ_CHECK(lq_endpoints_parse(&again, list, NULL, reason, sizeof reason));
    LQ_CHECK(again.n == endpoints->n);
    for (size_t i = 0; i < again.n; i++) {
        LQ_CHECK(strcmp(again.items[i].host, endpoints->items[i].host) == 0);
        LQ_CHECK(strcmp(again.items[i].port, endpoints->items[i].port) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct lq_endpoints endpoints;
    char reason[REASON_MAX], *text;
    bool is_bare_allowed = len > 0 && bytes[0] % 2 == 1;

    text = lq_malloc(len + 1);
    memcpy(text, len > 0 ? bytes + 1 : bytes, len > 0 ? len - 1 : 0);
    text[len > 0 ? len - 1 : 0] = '\0';
    memset(reason, 'x', sizeof reason);
    if (lq_endpoints_parse(&endpoints, text, is_bare_allowed ? LQ_ENDPOINTS_PORT : NULL, reason,
                           sizeof reason)) {
        check_written(&endpoints);
    } else {
        LQ_CHECK(reason[0] != '\0' && memchr(reason, '\0', sizeof reason) != NULL);
    }
    lq_free(text);
    return 0;
}
