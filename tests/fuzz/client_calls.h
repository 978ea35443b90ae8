/* Part of fuzz_client.c: the requests submitted to the client core, and the invariants that their
 * outcomes must satisfy regardless of what the servers send. */
#ifndef LQ_FUZZ_CLIENT_CALLS_H
#define LQ_FUZZ_CLIENT_CALLS_H

#include "lq_campaign.h"
#include "lq_check.h"
#include "lq_core_impl.h"
#include "lq_error_text.h"
#include "lq_lease.h"
#include "lq_lock_set.h"
#include "lq_run_step.h"

#include <string.h>

#define CALLS_MAX 48

struct call {
    struct lq_request_params params;
    struct lq_pool_request pool;
    struct lq_holder holder;
    struct lq_key_state state;
    uint8_t step[LQ_RUN_LONG_STEP_BYTES];
    struct lq_client_watch *observer; /* of the call's key, or NULL */
    struct lq_key_state observed;
    struct lq_operation *request; /* NULL once the outcome has been collected */
    uint64_t owner;               /* final owner ID, saved with the outcome */
    uint64_t token;               /* token of the acquired lock */
    uint64_t sent_ms, ends_ms;
    struct lq_claim claim; /* of the last attempt that was written completely */
    bool is_acquired, is_auto_renewed;
    uint8_t responses[256]; /* number of responses sent for this call, indexed by opcode */
};

static struct lq_core *core;
static struct call calls[CALLS_MAX];
static struct lq_lease leases[CALLS_MAX];
static struct loquet_items items; /* shared by all holder queries */
static size_t n_calls;
static uint64_t now_ms;

/* Returns the call's current owner ID. An acquire gets a new ID for each attempt. */
static inline uint64_t owner_of(const struct call *call)
{
    return call->request != NULL ? call->request->outcome.owner : call->owner;
}

/* Checks a CLAIM, POOL or ABANDON frame once its last byte is written. Campaigns and sets have
 * several claims, some of which may be abandoned. */
static inline void check_claim(const struct lq_frame *frame)
{
    LQ_CHECK(lq_claim_is_valid(&frame->claim));
    for (size_t i = 0; i < n_calls; i++) {
        struct call *call = &calls[i];
        if (frame->op == LQ_OP_ABANDON) {
            LQ_CHECK(!call->is_acquired || call->params.is_campaign ||
                     call->params.lock_set != NULL ||
                     !lq_claim_matches(&call->claim, &frame->claim));
        } else if (call->params.goal == LQ_GOAL_ACQUIRE && owner_of(call) == frame->owner) {
            LQ_CHECK(call->params.wait_ms > 0 ||
                     frame->claim.attempt == 1U + (frame->list_len > 0));
            LQ_CHECK(frame->list_len == 0 || call->responses[LQ_OP_FAILED] > 0);
            call->claim = frame->claim;
        }
    }
}

/* Turns some calls into pools, checks, runs, watches, campaigns or sets of keys. */
static inline void vary(struct call *call, uint8_t variant)
{
    static const struct lq_lock_set_key keys[] = {{"key", 3}, {"k", 1}, {"a longer key", 12}};
    struct lq_request_params *params = &call->params;

    if (params->goal == LQ_GOAL_ACQUIRE && params->limit == 3 && variant != 3) {
        call->pool = (struct lq_pool_request){.digest = 1,
                                              .count = params->index >= 6 ? 2 : 1,
                                              .list = (const uint8_t *)"a\nb\nc\n",
                                              .list_len = 6};
        params->pool = &call->pool;
    }
    params->items = &items;
    if (params->goal == LQ_GOAL_WHO && variant == 1) {
        params->goal = LQ_GOAL_CHECK;
    } else if (params->goal == LQ_GOAL_WHO && variant == 3) {
        lq_run_step_encode(
            &(struct lq_run_step){.kind = LQ_STEP_BEGIN, .to_ms = 2, .launched_ms = 1}, call->step);
        params->goal = LQ_GOAL_RUN;
        params->value = call->step;
        params->value_len = LQ_RUN_SHORT_STEP_BYTES;
        params->state = &call->state;
    } else if (params->goal == LQ_GOAL_WHO && variant == 2) {
        params->goal = LQ_GOAL_WATCH;
        params->state = &call->state;
    } else if (params->goal == LQ_GOAL_ACQUIRE && variant == 1) {
        params->value = "\n";
        params->value_len = 1;
    } else if (params->goal == LQ_GOAL_ACQUIRE && variant == 2) {
        lq_campaign_prepare(params, now_ms);
    } else if (params->goal == LQ_GOAL_ACQUIRE && variant == 3) {
        lq_lock_set_prepare(lq_lock_set_new(keys, 3), params);
    }
}

static inline bool is_result_of(enum lq_goal goal, enum loquet_result result)
{
    switch (result) {
    case LOQUET_ACQUIRED:
    case LOQUET_TIMEOUT:
    case LOQUET_BUSY:
        return goal == LQ_GOAL_ACQUIRE;
    case LOQUET_RELEASED:
        return goal == LQ_GOAL_RELEASE;
    case LOQUET_RENEWED:
        return goal == LQ_GOAL_RENEW;
    case LOQUET_NOT_HELD:
        return goal == LQ_GOAL_RELEASE || goal == LQ_GOAL_RENEW || goal == LQ_GOAL_CHECK;
    case LOQUET_ALIVE:
        return goal == LQ_GOAL_PING || goal == LQ_GOAL_WHO || goal == LQ_GOAL_WATCH ||
               goal == LQ_GOAL_CHECK || goal == LQ_GOAL_RUN;
    case LOQUET_INVALID:
    case LOQUET_INDETERMINATE:
    case LOQUET_CLOSED:
        return true;
    case LOQUET_DENIED: /* the core never returns this result */
        break;
    }
    return false;
}

static inline void check_slots(const struct call *call, const struct lq_operation_outcome *outcome)
{
    const struct lq_pool_request *pool = call->params.pool;

    if (pool == NULL) {
        LQ_CHECK(call->responses[LQ_OP_ACQUIRE] > 0 && outcome->slot == LQ_NO_SLOT);
        return;
    }
    LQ_CHECK(call->responses[LQ_OP_POOL] > 0);
    LQ_CHECK(outcome->slot == pool->slots[0] && pool->slots[pool->count - 1] < call->params.limit);
    LQ_CHECK(pool->count == 1 || pool->slots[0] < pool->slots[1]);
}

/* Checks that a server response justifies the outcome. These outcomes need no matching response:
 * - INDETERMINATE;
 * - TIMEOUT, BUSY or CLOSED, if the request was never sent or was rejected with FAILED;
 * - TIMEOUT, if the caller canceled and the unknown attempts are abandoned. */
static inline void check_outcome(const struct call *call,
                                 const struct lq_operation_outcome *outcome)
{
    LQ_CHECK(!outcome->is_abandoned || outcome->result == LOQUET_INDETERMINATE ||
             outcome->why == LQ_WHY_CANCELED || outcome->why == LQ_WHY_CLIENT_CLOSING);
    switch (outcome->result) {
    case LOQUET_ACQUIRED:
        check_slots(call, outcome);
        LQ_CHECK(now_ms < outcome->ends_ms && outcome->sent_ms <= now_ms);
        LQ_CHECK(outcome->ends_ms <= outcome->sent_ms + call->params.lease_ms);
        break;
    case LOQUET_TIMEOUT:
        LQ_CHECK(!outcome->maybe_sent || call->responses[LQ_OP_TIMEOUT] > 0 ||
                 outcome->is_abandoned);
        break;
    case LOQUET_BUSY:
        LQ_CHECK(
            !outcome->maybe_sent || call->responses[LQ_OP_BUSY] > 0 ||
            (call->responses[LQ_OP_FAILED] > 0 && lq_reason_is_limit((uint64_t)outcome->code)));
        break;
    case LOQUET_RELEASED:
        LQ_CHECK(call->responses[LQ_OP_RELEASE] > 0);
        break;
    case LOQUET_RENEWED:
        LQ_CHECK(call->responses[LQ_OP_RENEW] > 0 || call->responses[LQ_OP_EXTEND_ONLY] > 0);
        LQ_CHECK(outcome->ends_ms <= outcome->sent_ms + call->params.lease_ms);
        break;
    case LOQUET_NOT_HELD:
        LQ_CHECK(
            call->responses[call->params.goal == LQ_GOAL_CHECK ? LQ_OP_CHECK : LQ_OP_NOT_HELD] > 0);
        break;
    case LOQUET_ALIVE:
        if (call->params.goal == LQ_GOAL_CHECK) {
            LQ_CHECK(call->responses[LQ_OP_CHECK] > 0);
            break;
        }
        if (call->params.goal == LQ_GOAL_RUN) {
            LQ_CHECK(call->responses[LQ_OP_RUN] > 0);
            LQ_CHECK(lq_run_answer_decode(call->state.value, call->state.value_len,
                                          &(struct lq_run_answer){0}));
            break;
        }
        if (call->params.goal == LQ_GOAL_WATCH) {
            LQ_CHECK(call->state.holder.is_known);
            break;
        }
        LQ_CHECK(call->params.goal == LQ_GOAL_WHO ? call->responses[LQ_OP_DETAILS] > 0
                                                  : call->responses[LQ_OP_PING] > 0);
        LQ_CHECK(call->params.goal != LQ_GOAL_WHO || call->holder.is_known);
        break;
    case LOQUET_INDETERMINATE:
        LQ_CHECK(outcome->maybe_sent);
        break;
    case LOQUET_CLOSED:
        LQ_CHECK(call->params.goal != LQ_GOAL_ACQUIRE || !outcome->maybe_sent);
        break;
    case LOQUET_DENIED:
    case LOQUET_INVALID:
        break;
    }
}

/* Checks the outcomes that only a campaign or a set has. Returns false for all others. */
static inline bool check_repeated(const struct call *call,
                                  const struct lq_operation_outcome *outcome)
{
    const struct lq_lock_set *set = call->params.lock_set;

    if (call->params.is_campaign && outcome->result != LOQUET_ACQUIRED) {
        LQ_CHECK(outcome->result == LOQUET_INVALID || outcome->why == LQ_WHY_CANCELED ||
                 outcome->why == LQ_WHY_CLIENT_CLOSING || lq_error_text_is_tls(outcome));
        return true;
    }
    for (size_t i = 0; set != NULL && i < set->n_members; i++) {
        LQ_CHECK(set->members[i].lease.state == LQ_LEASE_FREE && set->failed < set->n_members);
        LQ_CHECK(outcome->result != LOQUET_ACQUIRED || now_ms < set->members[i].grant.ends_ms);
    }
    return set != NULL && set->loss != 0 && outcome->result == LOQUET_NOT_HELD;
}

static inline void take_outcomes(void)
{
    struct lq_operation_outcome outcome;
    struct lq_lease *lease;
    enum loquet_loss loss;
    while (lq_core_take(core, now_ms, &outcome)) {
        struct call *call = outcome.user;
        char text[sizeof((struct loquet_why *)NULL)->text];

        LQ_CHECK(call->request != NULL);
        lq_error_text(&outcome, "a server", text, sizeof text);
        LQ_CHECK(strpbrk(text, "\n\x1b") == NULL);
        call->request = NULL;
        LQ_CHECK(lq_error_text_is_success(outcome.result) == (outcome.why == LQ_WHY_NOTHING));
        if (!check_repeated(call, &outcome)) {
            LQ_CHECK(is_result_of(call->params.goal, outcome.result));
            check_outcome(call, &outcome);
        }
        call->owner = outcome.owner;
        call->is_acquired = outcome.result == LOQUET_ACQUIRED;
        call->token = outcome.token;
        call->sent_ms = outcome.sent_ms;
        call->ends_ms = outcome.ends_ms;
    }
    while ((lease = lq_core_take_lost(core, now_ms, &loss)) != NULL) {
        LQ_CHECK(calls[lease - leases].is_auto_renewed);
        calls[lease - leases].is_auto_renewed = false;
    }
}

#endif
