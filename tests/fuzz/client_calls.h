/* Part of fuzz_client.c: the requests submitted to the client core, and the invariants that their
 * outcomes must satisfy regardless of what the servers send. */
#ifndef LQ_FUZZ_CLIENT_CALLS_H
#define LQ_FUZZ_CLIENT_CALLS_H

#include "lq_check.h"
#include "lq_core_impl.h"
#include "lq_error_text.h"
#include "lq_lease.h"

#define CALLS_MAX 48

struct call {
    struct lq_request_params params;
    struct lq_holder holder;
    struct lq_operation *request; /* NULL once the outcome has been collected */
    uint64_t owner;               /* final owner ID, saved with the outcome */
    uint64_t token;               /* token of the acquired lock */
    uint64_t sent_ms, ends_ms;
    bool is_acquired, is_auto_renewed;
    uint8_t responses[256]; /* number of responses sent for this call, indexed by opcode */
};

static struct lq_core *core;
static struct call calls[CALLS_MAX];
static struct lq_lease leases[CALLS_MAX];
static size_t n_calls;
static uint64_t now_ms;

/* Returns the call's current owner ID. An acquire gets a new ID after a FAILED response. */
static inline uint64_t owner_of(const struct call *call)
{
    return call->request != NULL ? call->request->outcome.owner : call->owner;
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
        return goal == LQ_GOAL_RELEASE || goal == LQ_GOAL_RENEW;
    case LOQUET_ALIVE:
        return goal == LQ_GOAL_PING || goal == LQ_GOAL_WHO;
    case LOQUET_INVALID:
    case LOQUET_INDETERMINATE:
    case LOQUET_CLOSED:
        return true;
    case LOQUET_DENIED: /* the core never returns this result */
        break;
    }
    return false;
}

/* Checks that a server response justifies the outcome. These outcomes need no matching response:
 * - INDETERMINATE;
 * - TIMEOUT, BUSY or CLOSED, if the request was never sent or was rejected with FAILED. */
static inline void check_outcome(const struct call *call,
                                 const struct lq_operation_outcome *outcome)
{
    switch (outcome->result) {
    case LOQUET_ACQUIRED:
        LQ_CHECK(call->responses[LQ_OP_ACQUIRE] > 0);
        LQ_CHECK(now_ms < outcome->ends_ms && outcome->sent_ms <= now_ms);
        LQ_CHECK(outcome->ends_ms <= outcome->sent_ms + call->params.lease_ms);
        break;
    case LOQUET_TIMEOUT:
        LQ_CHECK(!outcome->maybe_sent || call->responses[LQ_OP_TIMEOUT] > 0);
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
        LQ_CHECK(call->responses[LQ_OP_RENEW] > 0);
        LQ_CHECK(outcome->ends_ms <= outcome->sent_ms + call->params.lease_ms);
        break;
    case LOQUET_NOT_HELD:
        LQ_CHECK(call->responses[LQ_OP_NOT_HELD] > 0);
        break;
    case LOQUET_ALIVE:
        LQ_CHECK(call->responses[call->params.goal == LQ_GOAL_WHO ? LQ_OP_WHO : LQ_OP_PING] > 0);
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

static inline void take_outcomes(void)
{
    struct lq_operation_outcome outcome;
    struct lq_lease *lease;
    enum loquet_loss loss;
    while (lq_core_take(core, now_ms, &outcome)) {
        struct call *call = outcome.user;
        LQ_CHECK(call->request != NULL);
        call->request = NULL;
        LQ_CHECK(is_result_of(call->params.goal, outcome.result));
        LQ_CHECK(lq_error_text_is_success(outcome.result) == (outcome.why == LQ_WHY_NOTHING));
        check_outcome(call, &outcome);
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
