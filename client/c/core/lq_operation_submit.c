/* Creates requests and queues them for sending. */

#include "lq_channel_pool.h"
#include "lq_check.h"
#include "lq_client_limits.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_operation.h"

#include <string.h>

static enum lq_op first_step(const struct lq_request_params *params)
{
    switch (params->goal) {
    case LQ_GOAL_ACQUIRE:
        return params->lease_ms > LQ_LEASE_DIRECT_MAX_MS ? LQ_OP_EXTEND : LQ_OP_ACQUIRE;
    case LQ_GOAL_RELEASE:
        return LQ_OP_RELEASE;
    case LQ_GOAL_RENEW:
        return LQ_OP_RENEW;
    case LQ_GOAL_PING:
        return LQ_OP_PING;
    case LQ_GOAL_WHO:
        return LQ_OP_WHO;
    }
    LQ_BUG("invalid request goal");
}

/* Returns whether ACQUIRE and RENEW frames can express the request. They support only exclusive
 * locks, and durations in whole seconds that fit in one byte. */
static bool is_plain(const struct lq_request_params *params)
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

struct lq_operation *lq_operation_begin(struct lq_core *core,
                                        const struct lq_request_params *params,
                                        enum lq_operation_role role, uint64_t now_ms)
{
    bool acquire = params->goal == LQ_GOAL_ACQUIRE;
    uint32_t limit_ms = params->wait_ms == 0 ? LQ_REQUEST_TIMEOUT_MS : params->wait_ms;
    struct lq_operation *request = lq_malloc(sizeof *request + params->key_len);

    LQ_CHECK(params->key_len <= LQ_KEY_MAX && params->wait_ms <= LQ_WAIT_MAX_MS);
    LQ_CHECK(params->lease_ms <= LQ_LEASE_MAX_MS);
    core->now_ms = now_ms;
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
        request->outcome.why = LQ_WHY_CLIENT_CLOSING;
        lq_operation_deliver(core, request, LOQUET_CLOSED);
    } else {
        lq_operation_start(core, request, first_step(params), request->deadline_ms);
    }
    return request;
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
