/* Models pools and token checks, and checks how the client reports them. */
#include "client_invariants.h"

/* ---- The servers. */

uint8_t free_slots(const struct call *call)
{
    unsigned taken = 0, slots = 0;

    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *other = &model.calls[i];
        taken |= other->key == call->key && is_held(other) ? other->slots : 0;
    }
    for (size_t i = 0; call->pool != 0 && i < call->count; i++) {
        slots |= ~(taken | slots) & ((taken | slots) + 1); /* the lowest bit that is clear */
    }
    return (uint8_t)slots;
}

static uint16_t lowest(uint8_t slots)
{
    return slots != 0 ? (uint16_t)__builtin_ctz(slots) : LQ_NO_SLOT;
}

void set_slots(struct lq_frame *frame, uint8_t slots)
{
    static uint8_t encoded[8][6]; /* a response is encoded later, when it arrives */

    frame->slots = encoded[slots];
    frame->slots_len = 0;
    for (uint8_t left = slots; left != 0; left &= left - 1, frame->slots_len += 2) {
        encoded[slots][frame->slots_len + 1] = (uint8_t)lowest(left);
    }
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
    struct call *call = call_of_owner(frame->owner);
    struct lq_frame response = *frame;

    response.slot = LQ_NO_SLOT;
    if (holder != NULL && is_held(holder)) {
        response.is_held = 1;
        response.slot = lowest(holder->slots);
        response.lease_ms = (uint32_t)(holder->ends_ms - model.now_ms);
        call->checked_ends_ms = lq_later(call->checked_ends_ms, holder->ends_ms);
    }
    send_frame(conn, response, NULL);
}

/* ---- The client. */

void note_token_check(const struct lq_frame *frame)
{
    uint64_t index = frame->owner - MODEL_OWNERS;

    MUST(index < MODEL_ATTEMPTS && model.by_owner[index] == NULL, "a check's owner is not new");
    for (size_t i = 0; i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        if (!call->done && call->request->outcome.owner == frame->owner) {
            model.by_owner[index] = call;
        }
    }
}

void check_pool(struct call *call, const struct lq_frame *frame)
{
    const struct lq_pool_request *pool = &call->pool_request;

    MUST(frame->pool == pool->digest, "a wrong pool");
    MUST((frame->op == LQ_OP_POOL) == (call->params.pool != NULL),
         "exactly the pools must be sent as POOL");
    if (frame->op != LQ_OP_POOL) {
        return;
    }
    MUST(frame->count == pool->count, "a wrong count");
    MUST(frame->has_list == (pool->list != NULL), "a wrong has_list");
    MUST(frame->list_len == (call->was_asked ? pool->list_len : 0),
         "the list must be sent exactly once a server has asked for it");
    MUST(frame->list_len == 0 || memcmp(frame->list, pool->list, pool->list_len) == 0,
         "a wrong list");
    call->has_sent_list = frame->list_len > 0;
}

void check_pool_outcome(const struct call *call, const struct lq_operation_outcome *outcome)
{
    if (outcome->result == LOQUET_ACQUIRED) {
        unsigned slots = 0;
        for (size_t i = 0; i < call->pool_request.count; i++) {
            slots |= 1U << call->pool_request.slots[i];
        }
        MUST(call->pool == call->pool_request.digest, "the server saw another pool");
        MUST(slots == call->slots && outcome->slot == lowest(call->slots),
             "the slots are not those of the grant");
        model.n_counts += call->count > 1;
        model.n_lists += call->has_sent_list;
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
        MUST(outcome->slot == lowest(call->of->slots), "a check reports a wrong slot");
    }
    model.n_checks[0] += outcome->result == LOQUET_NOT_HELD;
    model.n_checks[1] += outcome->result == LOQUET_ALIVE;
}
