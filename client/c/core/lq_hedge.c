#include "lq_hedge.h"

#include "lq_core_impl.h"
#include "lq_router.h"

/* ---- When to send another attempt. */

void lq_hedge_record_response(struct lq_core *core, const struct lq_connection *connection,
                              const struct lq_operation *request, uint64_t now_ms)
{
    uint64_t took_ms = now_ms - request->encoded_ms, *usual_ms;
    bool has_waited = request->step == LQ_OP_ACQUIRE && request->wait_ms > 0;
    bool is_upper_bound = has_waited || core->stall_end_ms > request->encoded_ms;

    if (connection->address == SIZE_MAX || request->step == LQ_OP_PING) {
        return;
    }
    usual_ms = &core->selection.response_ms[connection->address];
    *usual_ms = is_upper_bound ? lq_earlier(*usual_ms, took_ms) : took_ms;
}

static uint64_t scale(uint64_t duration_ms, double factor)
{
    return (uint64_t)((double)duration_ms * factor);
}

/* Returns whether the request has borrowed the connection of waiting acquires. */
static bool is_among_waits(const struct lq_connection *connection)
{
    return connection->kind == LQ_CONNECTION_WAITING && connection->n_sent_acquires > 0;
}

/* Returns the delay that spaces out the attempts of a request, as long as it has time to spare. */
static uint64_t backoff_ms(const struct lq_operation *request, uint64_t left_ms)
{
    const struct lq_operation *oldest;

    if (!lq_hedge_has_attempts(request)) {
        return 0;
    }
    oldest = LQ_CONTAINER(request->hedge.attempts.next, struct lq_operation, all);
    return lq_earlier(scale(request->encoded_ms - oldest->encoded_ms, LQ_HEDGE_BACKOFF_FACTOR),
                      scale(left_ms, LQ_HEDGE_BACKOFF_FRACTION));
}

/* Returns when to hedge even though the server is ready and responds to pings. */
static uint64_t hedge_ms(const struct lq_core *core, const struct lq_operation *request)
{
    size_t address = request->connection->address;
    uint64_t usual_ms = address == SIZE_MAX ? 0 : core->selection.response_ms[address];
    uint64_t left_ms =
        lq_operation_time_left_ms(request, lq_later(request->step_by_ms, request->overtime_ms));
    double fraction =
        request->overtime_ms != 0 ? LQ_HEDGE_RENEWAL_FRACTION : LQ_HEDGE_SLOW_FRACTION;
    uint64_t slow_ms = lq_earlier(scale(usual_ms, LQ_HEDGE_SLOW_FACTOR), scale(left_ms, fraction));
    /* A single address leads to another server only if it is a load balancer. That chance is worth
     * taking early for a release that will not continue in the background. */
    bool has_alternative =
        core->selection.n > 1 || is_among_waits(request->connection) || request->hedge.awaits_all;
    uint64_t min_ms = has_alternative ? 0 : LQ_REQUEST_TIMEOUT_MS;

    return request->encoded_ms + lq_later(lq_later(min_ms, slow_ms), backoff_ms(request, left_ms));
}

static void hedge(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_connection *connection = request->connection;
    struct lq_operation *attempt = lq_connection_leave_placeholder(request);

    attempt->hedge.request = request;
    lq_list_append(&request->hedge.attempts, &attempt->all);
    connection->n_awaited++;
    lq_phase_move(&request->phase, LQ_PHASE_QUEUED);
    request->failures_seen = core->selection.failures;
    lq_operation_renumber(core, request);
    lq_operation_set_timer(core, request);
    if (core->selection.n > 1 || !is_among_waits(connection)) {
        lq_router_avoid(core, connection);
        lq_router_drain(core, connection, now_ms);
    }
    lq_router_enqueue(core, request);
}

void lq_hedge_tick(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_connection *connection = request->connection;
    uint64_t at_ms = hedge_ms(core, request);

    request->outcome.why = LQ_WHY_RESPONSE_TIMEOUT;
    if (now_ms >= at_ms || lq_connection_is_failing(connection, now_ms)) {
        hedge(core, request, now_ms);
        return;
    }
    if (now_ms >= connection->heard_ms + LQ_RESPONSE_TIMEOUT_MIN_MS) {
        lq_connection_ping(core, connection, now_ms);
    }
    request->failover_ms = lq_earlier(at_ms, now_ms + LQ_RESPONSE_TIMEOUT_MIN_MS);
    lq_operation_set_timer(core, request);
    lq_router_settle(core, connection, now_ms);
}

/* ---- How earlier attempts end. */

struct lq_operation *lq_hedge_resolve(struct lq_core *core, struct lq_operation *answered,
                                      const struct lq_frame *response, uint64_t now_ms)
{
    struct lq_operation *request = answered->hedge.request;

    if (request == NULL || (request->hedge.awaits_all && response->op == LQ_OP_NOT_HELD)) {
        return answered;
    }
    lq_router_withdraw(core, request, now_ms);
    request->retry_ms = 0;
    request->op = answered->op;
    request->encoded_ms = answered->encoded_ms;
    request->requested_ms = answered->requested_ms;
    lq_operation_free(core, answered);
    return request;
}

void lq_hedge_drop_attempts(struct lq_core *core, struct lq_operation *request)
{
    while (lq_hedge_has_attempts(request)) {
        struct lq_operation *attempt =
            LQ_CONTAINER(lq_list_take(&request->hedge.attempts), struct lq_operation, all);

        request->hedge.has_unknown = true;
        attempt->hedge.request = NULL;
        attempt->connection->n_awaited--;
        lq_router_settle(core, attempt->connection, core->now_ms);
    }
}

void lq_hedge_end_placeholder(struct lq_core *core, struct lq_operation *placeholder,
                              enum loquet_result result)
{
    struct lq_operation *request = placeholder->hedge.request;

    lq_operation_free(core, placeholder);
    if (request == NULL) {
        return;
    }
    request->hedge.has_unknown |= result == LOQUET_INDETERMINATE;
    if (request->phase == LQ_PHASE_PAUSED && !lq_hedge_has_attempts(request)) {
        lq_operation_resume(core, request);
    }
}
