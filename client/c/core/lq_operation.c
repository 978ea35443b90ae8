#include "lq_operation.h"

#include "lq_channel_pool.h"
#include "lq_check.h"
#include "lq_client_limits.h"
#include "lq_client_planted.h"
#include "lq_core_impl.h"
#include "lq_lease.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <string.h>

/* ---- Timers. */

/* Returns when lq_operation_tick must next run for the request. */
static uint64_t due_ms(const struct lq_operation *request)
{
    switch (request->phase) {
    case LQ_PHASE_QUEUED:
    case LQ_PHASE_CANCELING:
        return request->step_by_ms;
    case LQ_PHASE_SENT:
        return request->step == LQ_OP_ACQUIRE
                   ? request->step_by_ms
                   : lq_earlier(request->step_by_ms, request->failover_ms);
    case LQ_PHASE_GRANTED:
    case LQ_PHASE_DONE:
        return LQ_NEVER;
    }
    return LQ_NEVER;
}

void lq_operation_set_timer(struct lq_core *core, struct lq_operation *request)
{
    uint64_t at_ms = due_ms(request);
    bool is_set = lq_heap_holds(&request->timer);

    if (at_ms == LQ_NEVER && is_set) {
        lq_heap_remove(&core->operations, &request->timer);
    } else if (at_ms != LQ_NEVER && is_set) {
        lq_heap_move(&core->operations, &request->timer, at_ms);
    } else if (at_ms != LQ_NEVER) {
        lq_heap_insert(&core->operations, &request->timer, at_ms);
    }
}

/* ---- Completion. */

static enum lq_op first_step(const struct lq_order *params)
{
    switch (params->goal) {
    case LQ_GOAL_ACQUIRE:
        return params->lease_ms > LQ_LEASE_AT_ONCE_MS ? LQ_OP_EXTEND : LQ_OP_ACQUIRE;
    case LQ_GOAL_RELEASE:
        return LQ_OP_RELEASE;
    case LQ_GOAL_RENEW:
        return LQ_OP_RENEW;
    case LQ_GOAL_PING:
        return LQ_OP_PING;
    case LQ_GOAL_WHO:
        return LQ_OP_WHO;
    }
    LQ_BUG("an order has a goal");
}

/* Returns whether ACQUIRE and RENEW frames can express the request. They support only exclusive
 * locks, and durations in whole seconds that fit in one byte. */
static bool is_plain(const struct lq_order *params)
{
    bool fits = params->lease_ms % 1000 == 0 && params->lease_ms <= LQ_SECONDS_MAX * 1000 &&
                params->wait_ms <= LQ_SECONDS_MAX * 1000 && params->limit <= 1;

    return fits && (params->goal != LQ_GOAL_RENEW || params->lease_ms > 0);
}

void lq_operation_start(struct lq_core *core, struct lq_operation *request, enum lq_op step,
                        uint64_t by_ms)
{
    request->step = step;
    request->step_by_ms = by_ms;
    request->phase = LQ_PHASE_QUEUED;
    request->failures_seen = core->dial.failures;
    lq_operation_set_timer(core, request);
    lq_channel_pool_enqueue(core, request);
}

static void append_done(struct lq_core *core, struct lq_operation *request, enum lq_phase phase)
{
    LQ_CHECK(request->channel == NULL && request->role == LQ_OPERATION_CALLER);
    request->phase = phase;
    lq_operation_set_timer(core, request);
    lq_list_append(&core->done, &request->link);
    core->n_done++;
}

void lq_operation_finish(struct lq_core *core, struct lq_operation *request,
                         enum loquet_result result, uint64_t now_ms)
{
    request->outcome.result = result;
    if (result != LOQUET_ACQUIRED && result != LOQUET_RENEWED) {
        request->outcome.ends_ms = 0;
    }
    switch (request->role) {
    case LQ_OPERATION_CALLER:
        append_done(core, request, LQ_PHASE_DONE);
        return;
    case LQ_OPERATION_LEASE:
        lq_lease_renewal_done(core, request->lease, &request->outcome, now_ms);
        break;
    case LQ_OPERATION_CLEANUP:
        break;
    case LQ_OPERATION_PLACEHOLDER:
        LQ_BUG("nobody waits for a ghost");
    }
    lq_operation_free(core, request);
}

void lq_operation_grant(struct lq_core *core, struct lq_operation *request)
{
    append_done(core, request, LQ_PHASE_GRANTED);
}

struct lq_operation *lq_operation_begin(struct lq_core *core, const struct lq_order *params,
                                        enum lq_operation_role role, uint64_t now_ms)
{
    bool acquire = params->goal == LQ_GOAL_ACQUIRE;
    uint32_t limit_ms = params->wait_ms == 0 ? LQ_TRANSPORT_MS : params->wait_ms;
    struct lq_operation *request = lq_malloc(sizeof *request + params->key_len);

    LQ_CHECK(params->key_len <= LQ_KEY_MAX && params->wait_ms <= LQ_WAIT_MAX_MS);
    LQ_CHECK(params->lease_ms <= LQ_LEASE_MAX_MS);
    if (acquire && params->wait_ms == 0 && LQ_PLANTED(LQ_PLANT_CLIENT_ZERO_FOREVER)) {
        limit_ms = LOQUET_WAIT_MAX;
    }
    *request = (struct lq_operation){
        .timer.place = LQ_HEAP_OUT,
        .role = role,
        .goal = params->goal,
        .number = ++core->n_begun,
        .deadline_ms = acquire ? now_ms + limit_ms : params->deadline_ms,
        .redial_until_ms = params->redial_until_ms,
        .wait_ms = acquire ? params->wait_ms : 0,
        .lease_ms = params->lease_ms,
        .limit = params->limit > 0 ? params->limit : 1,
        .index = params->index,
        .is_plain = is_plain(params),
        .must_shorten =
            params->goal == LQ_GOAL_RENEW && params->lease_ms > 0 && !params->extends_only,
        .holder = params->holder,
        .key_len = (uint16_t)params->key_len,
        .outcome = {.user = params->user,
                    .token = acquire ? 0 : params->token,
                    .owner = acquire ? ++core->owner : 0,
                    .address = SIZE_MAX},
    };
    if (params->key_len > 0) {
        memcpy(request->key, params->key, params->key_len);
    }
    lq_list_init(&request->link);
    lq_list_append(&core->all, &request->all);
    core->n_requests++;
    if (params->goal == LQ_GOAL_PING) {
        request->nonce = ++core->nonce;
    }
    if (params->holder != NULL) {
        *params->holder = (struct lq_holder){.is_known = false};
    }
    if (core->is_shut && role == LQ_OPERATION_CALLER) {
        request->outcome.why = LQ_WHY_SHUT;
        lq_operation_finish(core, request, LOQUET_CLOSED, now_ms);
    } else {
        lq_operation_start(core, request, first_step(params), request->deadline_ms);
    }
    return request;
}

void lq_operation_free(struct lq_core *core, struct lq_operation *request)
{
    LQ_CHECK(request->channel == NULL);
    if (lq_heap_holds(&request->timer)) {
        lq_heap_remove(&core->operations, &request->timer);
    }
    if (request->role != LQ_OPERATION_PLACEHOLDER) {
        lq_list_remove(&request->all);
        core->n_requests--;
    }
    lq_list_remove(&request->link);
    lq_free(request);
}

void lq_operation_disown(struct lq_core *core, struct lq_operation *request)
{
    request->lease = NULL;
    if (request->phase == LQ_PHASE_SENT) {
        lq_list_remove(&request->all);
        core->n_requests--;
        lq_heap_remove(&core->operations, &request->timer);
        lq_channel_make_placeholder(request);
        lq_channel_pool_settle(core, request->channel, request->encoded_ms);
        return;
    }
    if (request->channel != NULL) {
        lq_channel_remove(request);
    }
    lq_operation_free(core, request);
}

/* ---- Sending. */

uint64_t lq_operation_failover_ms(const struct lq_operation *request, uint64_t now_ms)
{
    uint64_t third_ms = (request->step_by_ms - now_ms) / 3;
    return now_ms + (third_ms < LQ_RESPONSE_MIN_MS ? LQ_RESPONSE_MIN_MS : third_ms);
}

void lq_operation_sent(struct lq_core *core, struct lq_operation *request)
{
    struct lq_operation_outcome *outcome = &request->outcome;
    bool is_query = request->step == LQ_OP_EXTEND || request->step == LQ_OP_WHO;

    request->sent_before = outcome->maybe_sent;
    outcome->repeated = outcome->maybe_sent && request->goal != LQ_GOAL_ACQUIRE;
    outcome->maybe_sent |= !is_query;
    outcome->n_stray += lq_operation_can_shorten(request);
    outcome->address = request->channel->address;
    request->phase = LQ_PHASE_SENT;
    request->failover_ms =
        request->is_shortening ? LQ_NEVER : lq_operation_failover_ms(request, request->encoded_ms);
    lq_operation_set_timer(core, request);
}
