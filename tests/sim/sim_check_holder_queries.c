/* Checks responses to WHO and DETAILS, the queries for a key's holders. Each response must describe the key's
 * state at some time between request and response. Every WHO query passes through the log as a
 * command. When that command is applied, the checker records the key's state in the reference
 * model, and later compares the response with that record. A token check uses the same command. */
#include "lq_frame.h"
#include "lq_heap.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

/* Tolerance for the durations in a response. They may be measured when the query is applied or when
 * the response is sent. */
#define LATE_MS 5000

/* The command does not tell whose query it is, so it counts for every outstanding check of the key. */
static void record_for_checks(struct sim_checks *checks, uint32_t key)
{
    for (size_t i = 0; i < checks->n_open; i++) {
        struct sim_request *request = sim_requests_at(checks, checks->open[i]);
        const struct sim_model_holder *holder;
        uint64_t left_ms;
        if (request->op != LQ_OP_CHECK || request->key != key) {
            continue;
        }
        holder = sim_model_find(&checks->model.locks[key], request->token);
        if (holder == NULL || holder->end_ms <= checks->model.time_ms) {
            request->was_not_held = true;
            continue;
        }
        /* A lease ends 1 ms after its length, but 0 is never reported for it. */
        left_ms = lq_later(holder->end_ms - checks->model.time_ms - 1, 1);
        request->least_left_ms =
            request->was_held ? lq_earlier(request->least_left_ms, left_ms) : left_ms;
        request->most_left_ms = lq_later(request->most_left_ms, left_ms);
        request->was_held = true;
    }
}

void sim_who_applied(struct sim_checks *checks, const struct lq_command *command)
{
    const struct sim_model *model = &checks->model;
    uint32_t key = sim_key_of(command->key, command->key_len);
    const struct sim_model_lock *lock = &model->locks[key];
    struct sim_who_query *query;
    record_for_checks(checks, key);
    if (checks->n_queries == checks->cap_queries) {
        checks->cap_queries = 2 * checks->cap_queries + 64;
        checks->queries = lq_realloc(checks->queries, checks->cap_queries, sizeof *checks->queries);
    }
    query = &checks->queries[checks->n_queries++];
    *query =
        (struct sim_who_query){.us = sim_now(checks->sim),
                               .now_ms = model->time_ms,
                               .key = key,
                               .index = command->index,
                               .n_holders = (uint32_t)lock->n_holders,
                               .n_waiters = (uint32_t)lock->n_waiters,
                               .has_names = sim_model_knows(lock, sim_model_largest_pool(lock)),
                               .n_reservations = (uint32_t)lock->n_reservations};
    if (command->index < lock->n_reservations) {
        query->reservation = lock->reservations[command->index];
    }
    if (command->index < lock->n_holders) {
        query->holder = lock->holders[command->index];
        query->limit = sim_model_limit(lock);
    }
}

static bool is_about(uint64_t reported_ms, uint64_t actual_ms)
{
    return reported_ms <= actual_ms + LATE_MS && actual_ms <= reported_ms + LATE_MS;
}

/* Returns whether a DETAILS response has these slots, with their true names if `has_names`. */
static bool has_items(const struct lq_frame *response, const struct sim_slots *slots,
                      struct sim_pool pool, bool has_names)
{
    struct lq_reader reader = lq_reader_of(response->items, response->items_len);
    for (size_t i = 0; i < slots->n && response->op == LQ_OP_DETAILS; i++) {
        struct sim_item item =
            has_names ? sim_pool_item(pool.digest, pool.size, slots->at[i]) : (struct sim_item){0};
        uint16_t slot = lq_read_u16(&reader);
        uint8_t len = lq_read_u8(&reader);
        if (reader.left < len || slot != slots->at[i] ||
            !sim_item_equals(&item, lq_read_bytes(&reader, len), len)) {
            return false;
        }
    }
    return reader.left == 0 &&
           (response->op != LQ_OP_DETAILS || response->items_len >= 3 * slots->n);
}

static bool matches_reservation(const struct sim_who_query *query, const struct lq_frame *response)
{
    const struct sim_model_reservation *reservation = &query->reservation;
    struct sim_slots slots = {reservation->slot != LQ_NO_SLOT, {reservation->slot}};
    struct sim_pool pool = reservation->pool;
    return response->limit == 1 && response->lease_ms == UINT32_MAX &&
           is_about(response->held_ms, query->now_ms - reservation->since_ms) &&
           has_items(response, &slots, pool, pool.digest != lq_pool_size_digest(pool.size)) &&
           (response->op == LQ_OP_WHO ||
            sim_item_equals(&reservation->reason, response->reason, response->reason_len));
}

/* Returns whether the response matches the model's state recorded for this query. */
static bool matches(const struct sim_who_query *query, const struct sim_request *request,
                    const struct lq_frame *response)
{
    uint64_t left_ms =
        query->holder.end_ms > query->now_ms ? query->holder.end_ms - query->now_ms : 0;
    /* If a key has no holder, its first reservation appears as one. */
    bool stands_in =
        !request->wants_reservation && query->n_holders == 0 && query->n_reservations > 0;
    if (response->holders != query->n_holders + stands_in ||
        response->waiters != query->n_waiters ||
        (response->op == LQ_OP_DETAILS && response->reservations != query->n_reservations)) {
        return false;
    }
    if (request->wants_reservation || stands_in) {
        return query->index >= (stands_in ? 1 : query->n_reservations) ||
               matches_reservation(query, response);
    }
    if (query->limit == 0) {
        return true; /* there is no holder at that index, so the other fields are unused */
    }
    return response->limit == query->limit && is_about(response->lease_ms, left_ms) &&
           response->reason_len == 0 &&
           has_items(response, &query->holder.slots,
                     (struct sim_pool){query->holder.pool, query->holder.limit},
                     query->has_names) &&
           (response->held_ms == LQ_HELD_UNKNOWN
                ? query->holder.granted_ms == LQ_NEVER
                : query->holder.granted_ms != LQ_NEVER &&
                      is_about(response->held_ms, query->now_ms - query->holder.granted_ms));
}

void sim_checks_who_response(struct sim_checks *checks, uint64_t id,
                             const struct lq_frame *response)
{
    const struct sim_request *request = sim_requests_at(checks, id);
    for (size_t i = checks->n_queries; i > 0 && checks->queries[i - 1].us >= request->sent_us;
         i--) {
        const struct sim_who_query *query = &checks->queries[i - 1];
        if (query->key == request->key && query->index == response->index &&
            matches(query, request, response)) {
            return;
        }
    }
    sim_fail(checks->sim,
             "requests: node %u reports that key %u has %u holders (limit %u) and %u waiters, its "
             "holder %u %" PRIu64 " ms old with %u ms left, which matches no committed state",
             request->node, request->key, response->holders, response->limit, response->waiters,
             response->index, response->held_ms, response->lease_ms);
}

static bool matches_check(struct sim_checks *checks, const struct sim_request *request,
                          const struct lq_frame *response)
{
    const struct sim_request *acquire;
    if (response->is_held == 0) {
        return request->was_not_held && response->lease_ms == 0 && response->slot == LQ_NO_SLOT;
    }
    if (response->is_held != 1 || !request->was_held) {
        return false;
    }
    acquire = sim_requests_at(checks, sim_requests_grant(checks, request->token)->acquire);
    return response->slot == sim_slots_lowest(&sim_requests_acquire(checks, acquire)->slots) &&
           response->lease_ms >= request->least_left_ms &&
           response->lease_ms <= request->most_left_ms;
}

void sim_checks_check_response(struct sim_checks *checks, uint64_t id,
                               const struct lq_frame *response)
{
    const struct sim_request *request = sim_requests_at(checks, id);
    if (!matches_check(checks, request, response)) {
        sim_fail(checks->sim,
                 "checks: node %u reports that token %" PRIu64 " %s key %u (slot %u, %u ms left), "
                 "which matches no state committed during the request",
                 request->node, request->token, response->is_held ? "holds" : "does not hold",
                 request->key, response->slot, response->lease_ms);
    }
}
