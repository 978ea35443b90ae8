/* GET /v1/history: the recent events of one key. openapi.yaml lists every field. */
#include "lq_admin_pools.h"
#include "lq_deadlines.h"
#include "lq_holder_name.h"

static const struct kind {
    const char *name;
    bool was_held, has_ended, has_waited;
} kinds[] = {
    [LQ_EVENT_GRANTED] = {.name = "granted"},
    [LQ_EVENT_GRANTED_AFTER_WAIT] = {.name = "handed_on", .has_waited = true},
    [LQ_EVENT_RELEASED] = {.name = "released", .was_held = true, .has_ended = true},
    [LQ_EVENT_RENEWED] = {.name = "renewed", .was_held = true},
    [LQ_EVENT_CANCELLED] = {.name = "cancelled", .has_waited = true},
    [LQ_EVENT_DROPPED] = {.name = "dropped", .has_waited = true},
    [LQ_EVENT_SUSPENDED] = {.name = "suspended", .has_waited = true},
    [LQ_EVENT_WAITER_SUPERSEDED] = {.name = "superseded", .has_waited = true},
    [LQ_EVENT_WAITER_ABANDONED] = {.name = "abandoned", .has_waited = true},
    [LQ_EVENT_EXPIRED] = {.name = "expired", .was_held = true, .has_ended = true},
    [LQ_EVENT_FORCED] = {.name = "forced", .was_held = true, .has_ended = true},
    [LQ_EVENT_LATE_RENEWAL] = {.name = "late_renewal"},
    [LQ_EVENT_LATE_RELEASE] = {.name = "late_release"},
    [LQ_EVENT_SUPERSEDED] = {.name = "superseded", .was_held = true, .has_ended = true},
    [LQ_EVENT_ABANDONED] = {.name = "abandoned", .was_held = true, .has_ended = true},
    [LQ_EVENT_RELEASED_BY_OTHER] = {.name = "released", .was_held = true, .has_ended = true},
    [LQ_EVENT_RESERVED] = {.name = "reserved"},
    [LQ_EVENT_UNRESERVED] = {.name = "unreserved"},
};

static void set_times(json_t *object, const struct lq_event_fields *fields)
{
    const struct kind *kind = &kinds[fields->kind];
    uint64_t renewed_ms =
        kind->has_ended ? lq_deadline_renewed_ms(fields->since_ms, fields->end_ms, fields->lease_ms)
                        : LQ_NEVER;
    bool is_overdue = kind->has_ended && fields->end_ms <= fields->time_ms;
    lq_json_set_number(object, "lease_ms", fields->lease_ms == 0 ? LQ_NEVER : fields->lease_ms);
    lq_admin_set_since(object, "held_ms", kind->was_held ? fields->since_ms : LQ_NEVER,
                       fields->time_ms);
    lq_admin_set_since(object, "renewed_before_ms", renewed_ms, fields->time_ms);
    lq_admin_set_since(object, "overdue_ms", is_overdue ? fields->end_ms : LQ_NEVER,
                       fields->time_ms);
    lq_admin_set_since(object, "waited_ms", kind->has_waited ? fields->since_ms : LQ_NEVER,
                       fields->time_ms);
}

static void set_slots(json_t *object, const struct lq_event *event)
{
    struct lq_admin_slots slots = {0};
    size_t at = 0;
    while (lq_event_next_slot(event, &at, &slots.numbers[slots.n], &slots.items[slots.n])) {
        slots.n++;
    }
    lq_admin_set_slots(object, &slots);
}

/* Sets the Unix time of what happened `age_ms` ago in real time, which may be LQ_NEVER. */
static void set_at(json_t *object, const struct lq_node_view *view, uint64_t age_ms)
{
    lq_json_set_number(object, "at_ms", age_ms > view->wall_ms ? LQ_NEVER : view->wall_ms - age_ms);
}

static json_t *event_of(const struct lq_node_view *view, const struct lq_event *event,
                        uint64_t now_ms)
{
    const struct lq_event_fields *fields = &event->fields;
    json_t *object = json_object();
    lq_json_set_text(object, "event", kinds[fields->kind].name);
    lq_json_set_number(object, "index", fields->index);
    lq_json_set_number(object, "time_ms", fields->time_ms);
    lq_admin_set_since(object, "ago_ms", fields->time_ms, now_ms);
    set_at(object, view, lq_admin_real_age_ms(view, fields->time_ms));
    if (fields->token == 0) {
        lq_json_set(object, "token", json_null());
    } else {
        lq_admin_set_u64_string(object, "token", fields->token);
    }
    lq_admin_set_client(object, event->name, fields->name_len);
    lq_admin_set_client_node(object, view, fields->node);
    lq_admin_set_bytes(object, "by", event->by,
                       lq_name_len_without_address(event->by, fields->by_len));
    lq_admin_set_bytes(object, "reason", event->reason, fields->reason_len);
    set_slots(object, event);
    set_times(object, fields);
    return object;
}

static json_t *gaps_of(const struct lq_node_view *view, uint64_t now_ms)
{
    const struct lq_monitor *monitor = view->monitor;
    json_t *array = json_array();
    for (size_t i = 0; i < monitor->n_gaps; i++) {
        const struct lq_gap *gap = &monitor->gaps[i];
        json_t *object = json_object();
        lq_json_set_number(object, "index", gap->index);
        lq_admin_set_since(object, "ago_ms", gap->time_ms, now_ms);
        set_at(object, view,
               gap->kind == LQ_GAP_START ? view->now_ms - view->started_ms
                                         : lq_admin_real_age_ms(view, gap->time_ms));
        lq_json_set_text(object, "reason", gap->kind == LQ_GAP_START ? "start" : "snapshot");
        (void)json_array_append_new(array, object);
    }
    return array;
}

static void set_reach(json_t *object, const struct lq_monitor *monitor, uint64_t now_ms)
{
    struct lq_history_reach reach = monitor->history == NULL
                                        ? (struct lq_history_reach){now_ms, now_ms}
                                        : lq_history_reach(monitor->history);
    lq_admin_set_since(object, "reach_ms",
                       reach.all_ms > monitor->from_ms ? reach.all_ms : monitor->from_ms, now_ms);
    lq_admin_set_since(object, "loss_reach_ms",
                       reach.losses_ms > monitor->from_ms ? reach.losses_ms : monitor->from_ms,
                       now_ms);
}

static struct lq_admin_response continue_search(struct lq_admin_job *job,
                                                const struct lq_node_view *view)
{
    const struct lq_history *history = view->monitor->history;
    struct lq_admin_response response = {0};
    struct lq_event event;
    json_t *events;
    if (history != NULL && !lq_history_search_step(&job->search, history, LQ_ITERATION_SEARCHED)) {
        return response;
    }
    response = lq_admin_response_as_of(view, job->as_of);
    events = json_array();
    for (size_t at = 0; lq_history_search_next(&job->search, &at, &event);) {
        (void)json_array_append_new(events, event_of(view, &event, job->as_of.time_ms));
    }
    lq_admin_set_bytes(response.json, "key", job->key, job->key_len);
    lq_json_set_bool(response.json, "enabled", history != NULL);
    lq_json_set_bool(response.json, "more", job->search.has_more);
    set_reach(response.json, view->monitor, job->as_of.time_ms);
    lq_json_set(response.json, "gaps", gaps_of(view, job->as_of.time_ms));
    lq_json_set(response.json, "events", events);
    return response;
}

static struct lq_admin_response start_search(struct lq_admin_job *job,
                                             const struct lq_node_view *view)
{
    job->as_of = lq_admin_now(view);
    job->search.key = job->key;
    job->search.key_len = job->key_len;
    if (view->monitor->history != NULL) {
        lq_history_search_begin(&job->search, view->monitor->history,
                                lq_key_hash(view->locks, job->key, job->key_len));
    }
    job->step = continue_search;
    return continue_search(job, view);
}

struct lq_admin_response lq_admin_history(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_job job = {.step = start_search};
    job.key_len = lq_admin_query_key(&query, job.key);
    job.search.token = lq_admin_query_number(&query, "token", 1, UINT64_MAX);
    job.search.only_losses = lq_admin_query_is(&query, "lost", "false", "true");
    job.search.limit = lq_admin_query_limit(&query);
    return lq_admin_query_end(&query) ? lq_admin_defer(&job) : query.fault;
}
