/* Checks responses to WHO, the query for a key's holders. Each response must describe the key's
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
    *query = (struct sim_who_query){.us = sim_now(checks->sim),
                                    .now_ms = model->time_ms,
                                    .key = key,
                                    .index = command->index,
                                    .n_holders = (uint32_t)lock->n_holders,
                                    .n_waiters = (uint32_t)lock->n_waiters};
    if (command->index < lock->n_holders) {
        query->holder = lock->holders[command->index];
        query->limit = sim_model_limit(lock);
    }
}

static bool is_about(uint64_t reported_ms, uint64_t actual_ms)
{
    return reported_ms <= actual_ms + LATE_MS && actual_ms <= reported_ms + LATE_MS;
}

/* Returns whether the response matches the model's state recorded for this query. */
static bool matches(const struct sim_who_query *query, const struct lq_frame *response)
{
    uint64_t left_ms =
        query->holder.end_ms > query->now_ms ? query->holder.end_ms - query->now_ms : 0;
    if (response->holders != query->n_holders || response->waiters != query->n_waiters) {
        return false;
    }
    if (query->limit == 0) {
        return true; /* there is no holder at that index, so the other fields are unused */
    }
    return response->limit == query->limit && is_about(response->lease_ms, left_ms) &&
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
            matches(query, response)) {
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
    return response->slot == sim_requests_acquire(checks, acquire)->slot &&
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
