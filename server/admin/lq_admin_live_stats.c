/* GET /v1/activity: counters, latencies and hot keys for live displays. openapi.yaml lists every
 * field. */
#include "lq_admin_impl.h"

static json_t *counters_of(const struct lq_monitor_counts *counts)
{
    json_t *object = json_object();
    lq_json_set_number(object, "acquires", counts->acquires);
    lq_json_set_number(object, "grants", counts->grants);
    lq_json_set_number(object, "handovers", counts->handovers);
    lq_json_set_number(object, "releases", counts->releases);
    lq_json_set_number(object, "expiries", counts->expiries);
    lq_json_set_number(object, "forced", counts->forced);
    lq_json_set_number(object, "renewals", counts->renewals);
    lq_json_set_number(object, "late_renewals", counts->late_renewals);
    lq_json_set_number(object, "lost_locks", counts->lost);
    return object;
}

static json_t *numbers_of(const uint64_t *numbers, size_t n)
{
    json_t *array = json_array();
    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(array, json_integer((json_int_t)numbers[i]));
    }
    return array;
}

static json_t *histogram_of(const struct lq_histogram *histogram)
{
    json_t *object = json_object();
    lq_json_set(object, "counts", numbers_of(histogram->counts, LQ_HISTOGRAM_BOUNDS + 1));
    lq_json_set_number(object, "sum_us", histogram->sum_us);
    return object;
}

static json_t *latency_of(const struct lq_node_view *view)
{
    json_t *object = json_object();
    bool is_in_memory = lq_admin_is_in_memory(view);
    lq_json_set(object, "bounds_us", numbers_of(lq_histogram_bounds_us, LQ_HISTOGRAM_BOUNDS));
    lq_json_set(object, "wait", histogram_of(&view->hub.until_granted));
    lq_json_set(object, "commit", is_in_memory ? json_null() : histogram_of(&view->record.commits));
    lq_json_set(object, "journal", is_in_memory ? json_null() : histogram_of(&view->disk.times));
    return object;
}

/* Returns the hot (most often acquired) keys, limited to those that the client may read. */
static json_t *hot_of(const struct lq_node_view *view, const char *names, uint64_t now_ms)
{
    struct lq_hottest hottest = lq_hot_read(view->monitor->hot, now_ms);
    json_t *object = json_object(), *keys = json_array();
    for (size_t i = 0; i < hottest.n; i++) {
        struct lq_need need = {LQ_RIGHT_SEE, LQ_NEED_KEY, hottest.keys[i].key,
                               hottest.keys[i].key_len};
        json_t *key;
        if (!lq_admin_allows(view->security, names, &need)) {
            continue;
        }
        key = json_object();
        lq_admin_set_bytes(key, "key", hottest.keys[i].key, hottest.keys[i].key_len);
        lq_json_set_number(key, "acquires", hottest.keys[i].acquires);
        (void)json_array_append_new(keys, key);
    }
    lq_json_set_number(object, "window_ms",
                       lq_earlier(now_ms - hottest.from_ms, view->now_ms - view->started_ms));
    lq_json_set_bool(object, "exact", hottest.is_exact);
    lq_json_set(object, "keys", keys);
    return object;
}

static json_t *leaders_of(const struct lq_node_view *view)
{
    uint64_t n = view->record.n_leaders;
    json_t *array = json_array();
    for (uint64_t i = n > LQ_LEADER_HISTORY ? n - LQ_LEADER_HISTORY : 0; i < n; i++) {
        const struct lq_leader_change *change = &view->record.leaders[i % LQ_LEADER_HISTORY];
        json_t *object = json_object();
        lq_admin_set_since(object, "ago_ms", change->from_ms, view->now_ms);
        lq_json_set_number(object, "term", change->term);
        lq_admin_set_node(object, "leader", change->leader);
        (void)json_array_append_new(array, object);
    }
    return array;
}

static struct lq_admin_response report_activity(struct lq_admin_job *job,
                                                const struct lq_node_view *view)
{
    struct lq_moment now = lq_admin_now(view);
    struct lq_admin_response response = lq_admin_response_as_of(view, now);
    lq_admin_set_since(response.json, "uptime_ms", view->started_ms, view->now_ms);
    lq_json_set_number(response.json, "keys", view->table.keys);
    lq_json_set_number(response.json, "waiters", view->table.waiters);
    lq_json_set_number(response.json, "connections", view->connections);
    lq_json_set(response.json, "counters", counters_of(&view->monitor->counts));
    lq_json_set(response.json, "latency", latency_of(view));
    lq_json_set(response.json, "hot", hot_of(view, job->names, now.time_ms));
    lq_json_set(response.json, "leaders", leaders_of(view));
    return response;
}

struct lq_admin_response lq_admin_activity(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    return lq_admin_query_end(&query) ? lq_admin_defer(&(struct lq_admin_job){
                                            .step = report_activity, .names = request->names})
                                      : query.fault;
}
