/* Parameters, progress and state of the admin requests that scan the table for grants. */
#include "lq_admin_grants.h"
#include "lq_mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A request scans for about this long, and the client then continues with another request. Each
 * request checks the ACL again, and the work stops soon after the client does. */
#define REQUEST_MS 500

#define TABLE_ID_SIZE 17

/* ---- Parameters. */

void lq_admin_scan_parse_holder(struct lq_admin_query *query, struct lq_grant_filter *filter)
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, "holder");
    if (given == NULL) {
        return;
    }
    if (given->len == 0 || given->len > LQ_NAME_MAX) {
        lq_admin_query_fail(
            query, LQ_ADMIN_INVALID("holder: expected an identity or a name of 1 to %d bytes",
                                    LQ_NAME_MAX));
        return;
    }
    memcpy(filter->holder, given->value, given->len);
    filter->holder_len = given->len;
}

static void parse_cursor(struct lq_admin_query *query, struct lq_grant_cursor *cursor)
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, "after");
    const char *dash = given == NULL ? NULL : memchr(given->value, '-', given->len);
    size_t len = dash == NULL ? 0 : (size_t)(dash - given->value);
    if (given != NULL &&
        (dash == NULL || !lq_http_decimal(given->value, len, &cursor->lock_token) ||
         !lq_http_decimal(dash + 1, given->len - len - 1, &cursor->grant_token))) {
        lq_admin_query_fail(
            query, LQ_ADMIN_INVALID("after: expected the `next` cursor of the previous response"));
    }
}

/* The nodes of a cluster share one table. An in-memory server starts a new table on each boot. */
static void format_table_id(const struct lq_node_view *view, char ret_id[TABLE_ID_SIZE])
{
    (void)snprintf(ret_id, TABLE_ID_SIZE, "%016" PRIx64,
                   lq_admin_is_in_memory(view) ? view->started_wall_us : view->cluster);
}

static void check_table_id(struct lq_admin_query *query)
{
    const struct lq_admin_parameter *given = lq_admin_query_take(query, "table_id");
    char id[TABLE_ID_SIZE];
    format_table_id(query->request->view, id);
    if (given != NULL && (given->len != strlen(id) || memcmp(given->value, id, given->len) != 0)) {
        lq_admin_query_fail(query, lq_admin_error(LQ_STATUS_CONFLICT, "other_table",
                                                  "the preview came from another server or "
                                                  "cluster, or from before a restart"));
    }
}

void lq_admin_scan_parse(struct lq_admin_query *query, struct lq_grant_scan *scan)
{
    struct lq_grant_filter *filter = &scan->filter;
    uint64_t last_token = query->request->view->table.last_token;
    uint64_t up_to = lq_admin_query_number(query, "up_to", 1, UINT64_MAX);
    filter->prefix_len = lq_admin_query_text(query, "prefix", filter->prefix);
    filter->max_token = up_to == 0 ? last_token : up_to;
    lq_admin_scan_parse_holder(query, filter);
    parse_cursor(query, &scan->next);
    check_table_id(query);
    /* A lagging node would miss grants, and a future token would include future grants. */
    if (up_to > last_token) {
        lq_admin_query_fail(query, lq_admin_error(LQ_STATUS_SERVICE_UNAVAILABLE, "unavailable",
                                                  "token %" PRIu64 " has not been issued, or this "
                                                  "node has not applied it yet",
                                                  up_to));
    }
}

/* ---- Running a scan. */

struct lq_admin_response lq_admin_scan_defer(const struct lq_admin_job *job,
                                             const struct lq_admin_scan *scan)
{
    struct lq_admin_response response = lq_admin_defer(job);
    struct lq_admin_scan *copy = lq_malloc(sizeof *copy);
    *copy = *scan;
    copy->first = scan->grants.next;
    copy->grants.context = copy;
    response.job->scan = copy;
    return response;
}

bool lq_admin_scan_step(struct lq_admin_job *job, const struct lq_node_view *view)
{
    struct lq_admin_scan *scan = job->scan;
    if (scan->started_ms == 0) {
        scan->started_ms = view->now_ms;
    }
    scan->view = view;
    scan->grants.id = job->query.number;
    return lq_grant_scan_step(view->locks, &scan->grants, LQ_ITERATION_SEARCHED);
}

bool lq_admin_scan_is_due(const struct lq_admin_scan *scan, const struct lq_node_view *view)
{
    const struct lq_grant_cursor *next = &scan->grants.next;
    return view->now_ms >= scan->started_ms + REQUEST_MS &&
           (next->lock_token != scan->first.lock_token ||
            next->grant_token != scan->first.grant_token);
}

void lq_admin_scan_set_next(json_t *object, const struct lq_grant_cursor *cursor)
{
    lq_json_set(object, "next",
                cursor == NULL ? json_null()
                               : json_sprintf("%" PRIu64 "-%" PRIu64, cursor->lock_token,
                                              cursor->grant_token));
}

void lq_admin_scan_set_table_id(json_t *object, const struct lq_node_view *view)
{
    char id[TABLE_ID_SIZE];
    format_table_id(view, id);
    lq_json_set_text(object, "table_id", id);
}

void lq_admin_scan_free(struct lq_admin_scan *scan)
{
    if (scan != NULL) {
        json_decref(scan->rows);
        json_decref(scan->identities);
        lq_operator_request_drop(scan->force);
        lq_free(scan);
    }
}
