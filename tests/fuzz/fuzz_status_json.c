/* Fuzzes the CLI's parser for admin API responses, which may come from any server. An accepted
 * response must be complete and within limits. The first byte selects the HTTP status, and the rest
 * is the body. If the body is a status, its member "others" lists the statuses of further nodes. */
#include "lq_check.h"
#include "lq_init_preflight.h"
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

/* A cluster without a leader is never healthy, and only nodes that responded can form a new one. */
static void try_cluster(const json_t *json)
{
    struct lq_health_node nodes[3] = {0};
    size_t n = 0;
    struct lq_health health;
    struct lq_init_plan plan;
    for (const json_t *next = json; next != NULL && n < 3; n++) {
        nodes[n] = (struct lq_health_node){.admin = "node:7313", .reason = "invalid status"};
        nodes[n].json = lq_reply_status(next, &nodes[n].status) ? next : NULL;
        next = json_array_get(json_object_get(json, "others"), n);
    }
    health = lq_health_of(nodes, n);
    LQ_CHECK(health.leader != 0 || health.n_in_memory == n || json_array_size(health.problems) > 0);
    json_decref(health.problems);
    json_decref(health.notes);
    lq_init_plan(nodes, n, 0, &plan);
    LQ_CHECK(plan.verdict == LQ_INIT_GO || plan.why[0] != '\0');
    for (size_t i = 0; plan.verdict == LQ_INIT_GO && i < plan.n_members; i++) {
        LQ_CHECK(plan.members[i] < n && nodes[plan.members[i]].json != NULL);
    }
}

static void try_status(const json_t *json)
{
    struct lq_reply_status status;
    (void)lq_reply_most_caught_up(json);
    if (lq_reply_status(json, &status)) {
        LQ_CHECK((status.node == 0) == status.is_in_memory);
        LQ_CHECK(status.role != NULL && status.cluster_id != NULL && status.name != NULL);
        LQ_CHECK(status.is_ready || status.not_ready != NULL);
        (void)lq_reply_is_leader(&status);
        try_limits(&(struct lq_health_node){.json = json, .status = status});
        try_cluster(json);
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
