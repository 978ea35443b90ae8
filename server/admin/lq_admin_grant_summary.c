/* GET /v1/grants: counts the grants that match a key prefix and a holder, with a sample and the
 * largest holders. This is the preview of a bulk release (openapi.yaml). */
#include "lq_admin_grants.h"
#include "lq_holder_name.h"

#include <stdio.h>

#define SAMPLE_MAX  10
#define HOLDERS_MAX 10

/* Maximum number of identities whose grants are counted separately. They are ranked and freed in a
 * single event loop iteration. */
#define IDENTITIES_MAX 2048

static void count_identity(json_t *identities, const struct lq_holder *holder)
{
    char name[UINT8_MAX + 1]; /* jansson takes keys with a length only since 2.14 */
    json_t *count;
    (void)snprintf(name, sizeof name, "%.*s",
                   (int)lq_name_known_len(holder->name, holder->name_len),
                   holder->name == NULL ? "" : (const char *)holder->name);
    count = json_object_get(identities, name);
    if (count != NULL) {
        (void)json_integer_set(count, json_integer_value(count) + 1);
    } else if (json_object_size(identities) < IDENTITIES_MAX) {
        (void)json_object_set_new(identities, name, json_integer(1));
    }
}

static bool count_grant(void *context, const struct lq_grant_match *match)
{
    struct lq_admin_scan *scan = context;
    scan->summary.grants++;
    count_identity(scan->identities, &match->holder);
    if (match->lock_token != scan->last_lock_token) {
        scan->last_lock_token = match->lock_token;
        scan->summary.keys++;
        scan->summary.waiters += match->holder.n_waiters;
        if (json_array_size(scan->rows) < SAMPLE_MAX) {
            (void)lq_admin_add_row(scan->rows, scan->view, match, lq_admin_now(scan->view).time_ms);
        }
    }
    return true;
}

/* Returns the identities with the most grants, largest first. */
static json_t *largest_holders(json_t *identities)
{
    json_t *list = json_array(), *count;
    const char *identity;
    json_object_foreach(identities, identity, count)
    {
        json_int_t grants = json_integer_value(count);
        size_t at = json_array_size(list);
        while (at > 0 && json_integer_value(
                             json_object_get(json_array_get(list, at - 1), "grants")) < grants) {
            at--;
        }
        if (at < HOLDERS_MAX) {
            (void)json_array_insert_new(list, at,
                                        json_pack("{ss? sI}", "identity",
                                                  *identity == '\0' ? NULL : identity, "grants",
                                                  grants));
            (void)json_array_remove(list, HOLDERS_MAX); /* fails if the list is shorter */
        }
    }
    return list;
}

static struct lq_admin_response summarize(struct lq_admin_job *job, const struct lq_node_view *view)
{
    struct lq_admin_scan *scan = job->scan;
    struct lq_admin_response response = {0};
    bool is_done = lq_admin_scan_step(job, view);
    /* Do not stop among the holders of a key, because the next request would count it again. */
    bool must_continue =
        !is_done && (!lq_admin_scan_is_due(scan, view) || scan->grants.next.grant_token != 0);
    if (must_continue) {
        return response;
    }
    response = lq_admin_response_as_of(view, lq_admin_now(view));
    lq_admin_scan_set_table_id(response.json, view);
    lq_admin_set_u64_string(response.json, "up_to", scan->grants.filter.max_token);
    lq_admin_scan_set_next(response.json, is_done ? NULL : &scan->grants.next);
    lq_json_set_number(response.json, "grants", scan->summary.grants);
    lq_json_set_number(response.json, "keys", scan->summary.keys);
    lq_json_set_number(response.json, "waiters", scan->summary.waiters);
    lq_json_set(response.json, "holders", largest_holders(scan->identities));
    lq_json_set(response.json, "locks", json_incref(scan->rows));
    return response;
}

struct lq_admin_response lq_admin_grant_summary(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_scan scan = {.grants.visit = count_grant, .summary = {0}};
    lq_admin_scan_parse(&query, &scan.grants);
    if (!lq_admin_query_end(&query)) {
        return query.fault;
    }
    scan.rows = json_array();
    scan.identities = json_object();
    return lq_admin_scan_defer(&(struct lq_admin_job){.step = summarize}, &scan);
}
