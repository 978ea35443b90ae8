/* Handles request deadlines and cancellation by the caller. */
#include "lq_check.h"
#include "lq_client_limits.h"
#include "lq_core_impl.h"
#include "lq_hedge.h"
#include "lq_operation.h"
#include "lq_router.h"

/* ---- Cancellation. */

/* Sends CANCEL for an acquire that was already sent, and waits until `until_ms` for the response.
 * Used when the acquire reaches its deadline or the caller cancels it. See the "cancel at the
 * deadline" rule in docs/internals/protocol.md. */
static void cancel(struct lq_core *core, struct lq_operation *request, uint64_t until_ms)
{
    LQ_CHECK(request->step == LQ_OP_ACQUIRE);
    lq_connection_cancel(request->connection, request);
    request->outcome.why = LQ_WHY_RESPONSE_TIMEOUT;
    lq_phase_move(&request->phase, LQ_PHASE_CANCELING);
    request->step_by_ms = until_ms;
    lq_operation_set_timer(core, request);
    lq_router_refresh(core, request->connection);
}

/* Completes a canceled acquire that has no ACQUIRE frame in flight: the frame is either unsent or
 * already answered. */
static void end_given_up(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    lq_router_withdraw(core, request, now_ms);
    if (lq_operation_is_querying_holder(request)) {
        lq_operation_end_holder_query(core, request, now_ms);
    } else if (request->step == LQ_OP_RENEW) {
        lq_operation_reject_late_grant(core, request, now_ms);
    } else {
        request->outcome.why = core->is_shut ? LQ_WHY_CLIENT_CLOSING : LQ_WHY_CANCELED;
        lq_operation_finish(core, request, LOQUET_TIMEOUT, now_ms);
    }
}

void lq_core_cancel_by(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                       uint64_t until_ms)
{
    if (request->goal != LQ_GOAL_ACQUIRE || request->is_given_up) {
        return;
    }
    request->is_given_up = true;
    request->deadline_ms = lq_earlier(request->deadline_ms, now_ms);
    switch (request->phase) {
    case LQ_PHASE_QUEUED:
        end_given_up(core, request, now_ms);
        break;
    case LQ_PHASE_SENT:
        if (request->step == LQ_OP_ACQUIRE) {
            /* A non-waiting acquire already has a deadline for its response. Do not wait past that
             * deadline for the response to the CANCEL. */
            cancel(core, request,
                   request->wait_ms == 0 ? lq_earlier(until_ms, request->step_by_ms) : until_ms);
        } else {
            end_given_up(core, request, now_ms);
        }
        break;
    case LQ_PHASE_CANCELING:
        request->step_by_ms = lq_earlier(request->step_by_ms, until_ms);
        lq_operation_set_timer(core, request);
        break;
    case LQ_PHASE_PAUSED:
        if (request->is_campaign) { /* a lock set still awaits its releases */
            lq_operation_resume(core, request);
        }
        break;
    case LQ_PHASE_GRANTED: /* the lock is released later, when lq_operation_conclude runs */
    case LQ_PHASE_DONE:
        break;
    }
}

void lq_core_cancel(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    lq_core_cancel_by(core, request, now_ms, now_ms + LQ_CANCEL_MARGIN_MS);
}

void lq_operation_limit_deadline(struct lq_core *core, struct lq_operation *request, uint64_t by_ms)
{
    if (request->phase != LQ_PHASE_DONE) {
        request->step_by_ms = lq_earlier(request->step_by_ms, by_ms);
        lq_operation_set_timer(core, request);
    }
}

/* ---- Deadlines. */

/* Handles a CANCEL that was not answered in time, by closing the connection. When it closes depends
 * on the case:
 * - If the application canceled the acquire and other requests share the connection, the connection
 *   accepts no new requests and closes once those requests finish.
 * - Otherwise it closes at once (the "cancel at the deadline" rule of docs/internals/protocol.md). */
static void end_margin(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_connection *connection = request->connection;
    bool shared = connection->n_sent + connection->n_queued > 1;

    if (request->is_given_up && shared) {
        (void)lq_connection_leave_placeholder(request);
        lq_router_drain(core, connection, now_ms);
        lq_operation_fail(core, request, now_ms);
    } else {
        lq_router_lose(core, connection, (struct lq_fault){.why = LQ_WHY_RESPONSE_TIMEOUT}, now_ms);
    }
}

/* Queues the next attempt of an unlimited wait. It stays on its connection, because the earlier
 * attempt holds the position in the queue only while its connection is open. If no acquire may be
 * sent there for now, the earlier attempt keeps waiting. */
static void continue_wait(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_connection *connection = request->connection;

    if (lq_connection_is_suspended(connection) || core->has_conflict) {
        request->failover_ms = now_ms + LQ_BACKOFF_MAX_MS;
        lq_operation_set_timer(core, request);
        return;
    }
    lq_connection_leave_placeholder(request)->is_replaced = true;
    lq_phase_move(&request->phase, LQ_PHASE_QUEUED);
    request->failures_seen = core->selection.failures;
    lq_operation_renumber(core, request);
    lq_operation_set_timer(core, request);
    if (connection->is_expired) {
        lq_router_enqueue(core, request);
    } else {
        lq_connection_queue(connection, request);
    }
    lq_router_settle(core, connection, now_ms);
}

/* Handles a sent frame that is still unanswered at its deadline. */
static void end_sent(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_connection *connection = request->connection;

    if (request->step == LQ_OP_ACQUIRE && request->wait_ms > 0) {
        cancel(core, request, now_ms + LQ_DEADLINE_MARGIN_MS);
    } else if (request->step == LQ_OP_ACQUIRE) {
        /* This acquire has a wait of 0, and the server did not respond in time. Disconnect. */
        lq_router_lose(core, connection, (struct lq_fault){.why = LQ_WHY_RESPONSE_TIMEOUT}, now_ms);
    } else if (lq_operation_prolong(request, now_ms)) {
        lq_operation_set_timer(core, request);
    } else {
        /* The server counts as slow only if it had enough time to respond. */
        bool is_slow = now_ms >= request->encoded_ms + LQ_RESPONSE_TIMEOUT_MIN_MS;
        request->outcome.why = LQ_WHY_RESPONSE_TIMEOUT;
        lq_router_withdraw(core, request, now_ms);
        if (is_slow) {
            lq_router_avoid(core, connection);
            lq_router_drain(core, connection, now_ms);
        }
        lq_operation_fail(core, request, now_ms);
    }
}

void lq_operation_tick(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    bool over = now_ms >= request->step_by_ms;

    switch (request->phase) {
    case LQ_PHASE_QUEUED:
        if (over) {
            lq_router_withdraw(core, request, now_ms);
            if (request->outcome.why == LQ_WHY_NOTHING) {
                request->outcome.why = LQ_WHY_NOT_SENT;
                request->outcome.address = core->selection.at;
            }
            lq_operation_fail(core, request, now_ms);
        } else if (request->retry_ms != 0) {
            request->retry_ms = 0;
            lq_operation_start(core, request, request->step, request->step_by_ms);
        }
        break;
    case LQ_PHASE_SENT:
        if (over) {
            end_sent(core, request, now_ms);
        } else if (now_ms >= request->failover_ms && request->step == LQ_OP_ACQUIRE) {
            continue_wait(core, request, now_ms);
        } else if (now_ms >= request->failover_ms) {
            lq_hedge_tick(core, request, now_ms);
        }
        break;
    case LQ_PHASE_CANCELING:
        if (over) {
            end_margin(core, request, now_ms);
        }
        break;
    case LQ_PHASE_PAUSED:
        if (over) {
            lq_hedge_drop_attempts(core, request);
            lq_operation_resume(core, request);
        }
        break;
    case LQ_PHASE_GRANTED:
    case LQ_PHASE_DONE:
        break;
    }
}
