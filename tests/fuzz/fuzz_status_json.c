/* Fuzzes the CLI's parser for admin API responses, which may come from any server. An accepted
 * response must be complete and within limits. The first byte selects the HTTP status, and the rest
 * is the body. */
#include "lq_check.h"
#include "lq_limit_report.h"
#include "lq_status_parser.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void try_limits(const struct lq_health_node *node)
{
    struct lq_health health = {.notes = json_array()};
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    LQ_CHECK(stream != NULL);
    lq_limit_report_add(&health, node, 1);
    lq_limit_report_print(stream, node, 1);
    LQ_CHECK(fclose(stream) == 0 && strchr(text, '\x1b') == NULL);
    free(text);
    json_decref(health.notes);
}

static void try_status(const json_t *json)
{
    struct lq_reply_status status;
    (void)lq_reply_most_caught_up(json);
    if (lq_reply_status(json, &status)) {
        LQ_CHECK((status.node == 0) == status.is_standalone);
        LQ_CHECK(status.role != NULL && status.cluster_id != NULL && status.name != NULL);
        LQ_CHECK(status.is_ready || status.not_ready != NULL);
        (void)lq_reply_is_leader(&status);
        try_limits(&(struct lq_health_node){.json = json, .status = status});
    }
}

static void try_members(const json_t *json)
{
    static struct lq_reply_members members;
    if (lq_reply_members(json, &members)) {
        LQ_CHECK(members.n <= LQ_REPLY_MEMBERS_MAX);
        for (size_t i = 0; i < members.n; i++) {
            LQ_CHECK(members.items[i].node != 0 && members.items[i].address != NULL &&
                     members.items[i].role != NULL);
        }
    }
}

static void try_change(long status, const json_t *json)
{
    struct lq_reply_change change = lq_reply_change(status, json);
    bool has_message = change.kind == LQ_REPLY_BUSY || change.kind == LQ_REPLY_REFUSED;
    LQ_CHECK(lq_reply_force(status, json) != LQ_REPLY_FORCE_RELEASED || status == 200);
    LQ_CHECK(has_message == (change.message != NULL));
    LQ_CHECK(change.kind == LQ_REPLY_NOT_LEADER || (change.node == 0 && change.leader == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const long statuses[] = {200, 202, 400, 409, 404, 503, 0, -1};
    json_t *json;
    if (len == 0) {
        return 0;
    }
    json = lq_reply_parse((const char *)bytes + 1, len - 1);
    try_change(statuses[bytes[0] % 8], json);
    if (json != NULL) {
        try_status(json);
        try_members(json);
        json_decref(json);
    }
    return 0;
}
