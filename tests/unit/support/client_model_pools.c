/* Models pools and token checks, and checks how the client reports them (client rules 32 and 33). */
#include "client_invariants.h"

/* ---- The servers. */

static bool is_taken(size_t key, uint16_t slot)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *other = &model.calls[i];
        if (other->key == key && is_held(other) && other->slot == slot) {
            return true;
        }
    }
    return false;
}

uint16_t free_slot(const struct call *call)
{
    uint16_t slot = 0;

    while (call->pool != 0 && is_taken(call->key, slot)) {
        slot++;
    }
    return call->pool != 0 ? slot : LQ_NO_SLOT;
}

bool has_other_pool(const struct call *call)
{
    for (size_t i = 0; call->pool != 0 && i < model.n_calls; i++) {
        const struct call *other = &model.calls[i];
        if (other->key == call->key && (is_held(other) || other->waiting) && other->pool != 0 &&
            other->pool != call->pool) {
            return true;
        }
    }
    return false;
}

void serve_check(struct conn *conn, const struct lq_frame *frame)
{
    const struct call *holder = call_of_token(frame->token);
    struct lq_frame response = *frame;

    response.slot = LQ_NO_SLOT;
    if (holder != NULL && is_held(holder)) {
        response.is_held = 1;
        response.slot = holder->slot;
        response.lease_ms = (uint32_t)(holder->ends_ms - model.now_ms);
    }
    for (size_t i = 0; response.is_held == 1 && i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        if (!call->done && call->request->outcome.owner == frame->owner) {
            call->checked_ends_ms = holder->ends_ms;
        }
    }
    send_frame(conn, response, NULL);
}

/* ---- The client. */

void check_pool_outcome(const struct call *call, const struct lq_operation_outcome *outcome)
{
    if (outcome->result == LOQUET_ACQUIRED) {
        MUST(call->pool == call->params.pool, "the server saw another pool");
        MUST(outcome->slot == call->slot, "the slot is not that of the grant");
        model.n_slots += outcome->slot != LQ_NO_SLOT && outcome->slot > 0;
    } else if (outcome->why == LQ_WHY_POOL_MISMATCH) {
        MUST(call->was_mismatched, "no server reported a mismatch");
        model.n_mismatches++;
    }
}

void check_token_outcome(const struct call *call, const struct lq_operation_outcome *outcome)
{
    MUST(outcome->result != LOQUET_INDETERMINATE, "a check has no effect that could be unknown");
    if (outcome->result == LOQUET_ALIVE) {
        MUST(call->checked_ends_ms != 0, "no server confirmed the token in response to this check");
        MUST(outcome->ends_ms <= call->checked_ends_ms, "a check overestimates the lease");
        MUST(outcome->slot == call->of->slot, "a check reports a wrong slot");
    }
    model.n_checks[0] += outcome->result == LOQUET_NOT_HELD;
    model.n_checks[1] += outcome->result == LOQUET_ALIVE;
}
