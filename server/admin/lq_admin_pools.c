/* GET /v1/pool and /v1/reservations, and the fields about pools and reservations in other responses.
 * openapi.yaml lists every field. */
#include "lq_admin_pools.h"

#include "lq_holder_name.h"
#include "lq_slot.h"

#include <string.h>

static json_t *item_of(struct lq_pool_item item)
{
    return item.len == 0 ? json_null() : json_stringn(item.text, item.len);
}

void lq_admin_set_slots(json_t *object, const struct lq_admin_slots *slots)
{
    json_t *numbers = slots->n == 0 ? json_null() : json_array();
    bool has_names = slots->n > 0;
    json_t *items;
    for (size_t i = 0; i < slots->n; i++) {
        (void)json_array_append_new(numbers, json_integer(slots->numbers[i]));
        has_names = has_names && slots->items[i].len > 0;
    }
    items = has_names ? json_array() : json_null();
    for (size_t i = 0; has_names && i < slots->n; i++) {
        (void)json_array_append_new(items, item_of(slots->items[i]));
    }
    lq_json_set(object, "slots", numbers);
    lq_json_set(object, "items", items);
}

/* ---- Reservations. */

/* The reservation's own Unix time is the second choice, because another node's clock made it. */
static uint64_t age_of(const struct lq_reservation *reservation, const struct lq_node_view *view)
{
    uint64_t age_ms = lq_admin_real_age_ms(view, reservation->since_ms);
    return age_ms != LQ_NEVER ? age_ms
                              : view->wall_ms - lq_earlier(reservation->wall_ms, view->wall_ms);
}

json_t *lq_admin_reservation(const struct lq_reservation *reservation,
                             const struct lq_node_view *view)
{
    json_t *object = json_object();
    lq_admin_set_bytes(object, "item", reservation->item, reservation->item_len);
    lq_json_set_number(object, "slot",
                       reservation->slot == LQ_NO_SLOT ? LQ_NEVER : reservation->slot);
    lq_admin_set_bytes(object, "by", reservation->name,
                       lq_name_len_without_address(reservation->name, reservation->name_len));
    lq_admin_set_bytes(object, "reason", reservation->reason, reservation->reason_len);
    lq_json_set_number(object, "at_ms", reservation->wall_ms);
    lq_json_set_number(object, "ago_ms", age_of(reservation, view));
    return object;
}

void lq_admin_set_reservations(json_t *object, const struct lq_admin_job *job,
                               const struct lq_node_view *view)
{
    size_t n = lq_table_pool(view->locks, job->key, job->key_len).n_reservations;
    json_t *array = json_array();
    for (size_t i = 0; i < n && i < LQ_PAGE_MAX; i++) {
        (void)json_array_append_new(
            array, lq_admin_reservation(
                       lq_table_reservation(view->locks, job->key, job->key_len, i), view));
    }
    lq_json_set_number(object, "reserved", n);
    lq_json_set(object, "reservations", array);
}

/* Like lq_table_next_reservation, for the keys that start with `prefix`. */
static const struct lq_reservation *next_under(const struct lq_table *table, const uint8_t *prefix,
                                               size_t prefix_len, const struct lq_reservation *at)
{
    do {
        at = lq_table_next_reservation(table, at);
    } while (at != NULL && (at->key_len < prefix_len || memcmp(at->key, prefix, prefix_len) != 0));
    return at;
}

size_t lq_admin_count_reservations(const struct lq_table *table, const uint8_t *prefix,
                                   size_t prefix_len)
{
    const struct lq_reservation *at = NULL;
    size_t n = 0;
    while ((at = next_under(table, prefix, prefix_len, at)) != NULL) {
        n++;
    }
    return n;
}

/* The job's key is the prefix. */
static struct lq_admin_response list_reservations(struct lq_admin_job *job,
                                                  const struct lq_node_view *view)
{
    struct lq_admin_response response = lq_admin_response_as_of(view, lq_admin_now(view));
    const struct lq_reservation *at = NULL;
    json_t *rows = json_array();
    size_t total = 0, bytes = 0;
    for (; (at = next_under(view->locks, job->key, job->key_len, at)) != NULL; total++) {
        if (total >= job->range.offset && json_array_size(rows) < job->range.max &&
            bytes < LQ_PAGE_BYTES) {
            json_t *row = lq_admin_reservation(at, view);
            struct lq_holder first;
            (void)lq_table_holder(view->locks, at->key, at->key_len, 0, &first);
            lq_admin_set_lock(row, at->key, at->key_len, &first);
            (void)json_array_append_new(rows, row);
            bytes += (size_t)at->key_len + at->item_len;
        }
    }
    lq_json_set_number(response.json, "total", total);
    lq_json_set(response.json, "reservations", rows);
    return response;
}

struct lq_admin_response lq_admin_reservations(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_job job = {.step = list_reservations};
    job.key_len = lq_admin_query_text(&query, "prefix", job.key);
    job.range.max = lq_admin_query_limit(&query);
    job.range.offset = (size_t)lq_admin_query_number(&query, "offset", 0, LQ_PAGE_OFFSET_MAX);
    return lq_admin_query_end(&query) ? lq_admin_defer(&job) : query.fault;
}

/* ---- Pools. */

void lq_admin_set_pool(json_t *object, const struct lq_admin_job *job,
                       const struct lq_node_view *view)
{
    struct lq_pool_view pool = lq_table_pool(view->locks, job->key, job->key_len);
    json_t *described, *items;
    if (pool.size == 0) {
        lq_json_set(object, "pool", json_null());
        return;
    }
    items = pool.list == NULL ? json_null() : json_array();
    for (size_t at = 0; pool.list != NULL && at < pool.list_len;) {
        (void)json_array_append_new(items,
                                    item_of(lq_pool_list_next(pool.list, pool.list_len, &at)));
    }
    described = json_object();
    lq_json_set_number(described, "size", pool.size);
    lq_json_set(described, "items", items);
    lq_json_set_number(described, "held", pool.n_slots_held);
    lq_json_set(object, "pool", described);
}

void lq_admin_set_idle_pools(json_t *object, const struct lq_table *table, const uint8_t *prefix,
                             size_t prefix_len)
{
    struct lq_idle_pool pools[LQ_PAGE_IDLE_POOLS];
    size_t total = lq_table_idle_pools(table, prefix, prefix_len, pools, LQ_PAGE_IDLE_POOLS);
    json_t *idle = json_object(), *rows = json_array();
    for (size_t i = 0; i < total && i < LQ_PAGE_IDLE_POOLS; i++) {
        json_t *row = json_object();
        lq_admin_set_bytes(row, "key", pools[i].key, pools[i].key_len);
        lq_json_set_number(row, "size", pools[i].size);
        lq_json_set_number(row, "reserved", pools[i].n_reserved);
        (void)json_array_append_new(rows, row);
    }
    lq_json_set_number(idle, "total", total);
    lq_json_set(idle, "pools", rows);
    lq_json_set(object, "idle_pools", idle);
}

static json_t *holder_of_slot(const struct lq_holder *holder, uint64_t now_ms)
{
    json_t *object;
    if (holder->token == 0) {
        return json_null();
    }
    object = json_object();
    lq_admin_set_u64_string(object, "token", holder->token);
    lq_admin_set_client(object, holder->name, holder->name_len);
    lq_admin_set_since(object, "held_ms", holder->granted_ms, now_ms);
    return object;
}

/* Fills in the reservations of `rows`, which are consecutive slots from the job's offset. */
static void add_reservations(json_t *rows, const struct lq_admin_job *job,
                             const struct lq_node_view *view)
{
    const struct lq_reservation *at;
    for (size_t i = 0; (at = lq_table_reservation(view->locks, job->key, job->key_len, i)) != NULL;
         i++) {
        if (at->slot >= job->range.offset && at->slot < job->range.offset + json_array_size(rows)) {
            lq_json_set(json_array_get(rows, at->slot - job->range.offset), "reservation",
                        lq_admin_reservation(at, view));
        }
    }
}

static struct lq_admin_response show_pool(struct lq_admin_job *job, const struct lq_node_view *view)
{
    struct lq_admin_response response = lq_admin_response_as_of(view, lq_admin_now(view));
    struct lq_pool_view pool = lq_table_pool(view->locks, job->key, job->key_len);
    size_t at = lq_pool_list_prefix(pool.list, pool.list_len, (uint16_t)job->range.offset);
    struct lq_holder holders[LQ_PAGE_MAX];
    json_t *rows = json_array();
    lq_table_slot_holders(view->locks, job->key, job->key_len, job->range, holders);
    for (size_t i = 0; i < job->range.max && job->range.offset + i < pool.size; i++) {
        json_t *row = json_object();
        lq_json_set_number(row, "slot", job->range.offset + i);
        lq_json_set(row, "item", item_of(lq_pool_list_next(pool.list, pool.list_len, &at)));
        lq_json_set(row, "holder", holder_of_slot(&holders[i], lq_admin_now(view).time_ms));
        lq_json_set(row, "reservation", json_null());
        (void)json_array_append_new(rows, row);
    }
    add_reservations(rows, job, view);
    lq_admin_set_bytes(response.json, "key", job->key, job->key_len);
    lq_json_set_number(response.json, "size", pool.size);
    lq_json_set_bool(response.json, "numbered", pool.is_numbered);
    lq_json_set(response.json, "slots", rows);
    return response;
}

struct lq_admin_response lq_admin_pool(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_job job = {.step = show_pool};
    job.key_len = lq_admin_query_key(&query, job.key);
    job.range.max = lq_admin_query_limit(&query);
    job.range.offset = (size_t)lq_admin_query_number(&query, "offset", 0, LQ_POOL_SIZE_MAX - 1);
    return lq_admin_query_end(&query) ? lq_admin_defer(&job) : query.fault;
}
