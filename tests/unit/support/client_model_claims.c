/* Models how servers execute claims, including attempts that arrive late or twice. Checks how the
 * client uses them (docs/internals/protocol.md, "Rules for claims"). The servers never lose a record, so each
 * call has at most one waiter or grant. */
#include "client_invariants.h"
#include "lq_check.h"

static struct call *call_of_claim(const struct lq_claim *claim)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        if (lq_claim_is_set(&model.calls[i].claim) &&
            lq_claim_matches(&model.calls[i].claim, claim)) {
            return &model.calls[i];
        }
    }
    return NULL;
}

/* ---- The servers. */

static struct call *call_of_frame(const struct lq_frame *frame)
{
    struct call *call = call_of_claim(&frame->claim);

    LQ_CHECK(call != NULL); /* checked when the client sent the frame */
    return call;
}

static void fail_waiter(struct call *call, uint8_t reason)
{
    const struct lq_frame frame = about(call);

    call->waiting = false;
    send_failed(&model.conns[call->conn], call->op, &frame, reason);
}

/* Removes the waiter, and ends the grant, of the attempts before `claim`. */
static void end_earlier(struct call *call, const struct lq_claim *claim)
{
    MUST(!call->told, "a grant was superseded or abandoned after it was delivered");
    if (call->waiting) {
        fail_waiter(call, LQ_REASON_SUPERSEDED);
    }
    call->released = call->token != 0;
    call->recorded = claim->attempt;
}

void execute_claim(int index, const struct lq_frame *frame)
{
    struct call *call = call_of_frame(frame);
    bool is_latest = frame->claim.attempt > call->recorded;
    bool needs_list =
        frame->op == LQ_OP_POOL && frame->has_list && frame->list_len == 0 && chance(2);

    if (is_latest && !needs_list) {
        end_earlier(call, &frame->claim);
        execute_acquire(index, frame);
    } else if (index != NO_CONN) {
        send_failed(&model.conns[index], frame->op, frame,
                    is_latest ? LQ_REASON_NEEDS_LIST : LQ_REASON_SUPERSEDED);
    }
}

void serve_claim(int index, const struct lq_frame *frame)
{
    if (delay_request(frame)) {
        model.conns[index].broken = true;
        return;
    }
    if (chance(25)) { /* a proxy has sent a copy on another connection, and dropped the response */
        call_of_frame(frame)->was_copied = true;
        execute_claim(NO_CONN, frame);
    }
    execute_claim(index, frame);
}

void serve_abandon(struct conn *conn, const struct lq_frame *frame)
{
    struct call *call = call_of_frame(frame);

    end_earlier(call, &frame->claim);
    call->abandon_seen = true;
    respond(conn, LQ_OP_ABANDON, frame, 0);
}

void remove_silent_waiters(void)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        if (call->waiting && is_acquire(call->op) && chance(500)) {
            fail_waiter(call, LQ_REASON_SILENT);
        }
    }
}

/* ---- The client. */

/* Returns the connection on which the client still awaits the response to the call, or NULL. */
static const struct conn *awaited_on(const struct call *call)
{
    const struct conn *conn = call->begun && !call->answered ? &model.conns[call->wire_conn] : NULL;

    return conn != NULL && conn->number == call->wire_number && lq_core_is_open(conn->connection)
               ? conn
               : NULL;
}

bool is_unknown(const struct call *call)
{
    return lq_claim_is_set(&call->claim) && (call->was_unknown || (call->begun && !call->answered));
}

void check_attempt(struct call *call, const struct lq_frame *frame)
{
    MUST(lq_claim_is_valid(&frame->claim), "an invalid claim");
    MUST(call_of_claim(&frame->claim) == (lq_claim_is_set(&call->claim) ? call : NULL),
         "a claim must belong to exactly one call");
    MUST(frame->claim.attempt == call->claim.attempt + 1, "a wrong attempt number");
    MUST(frame->claim.attempt == 1U + call->was_asked || call->params.wait_ms > 0,
         "two attempts without a wait");
    MUST(call->delivered_ms == 0, "an attempt follows a grant");
    MUST(awaited_on(call) == NULL, "an attempt was superseded before it was given up");
    call->was_unknown = is_unknown(call);
    call->claim = frame->claim;
    call->attempted_ms = model.now_ms;
    call->begun = false;
    if (call->params.is_unlimited) {
        MUST(model.now_ms < call->deadline_ms, "an attempt was sent after its deadline");
        call->by_ms += model.now_ms + call->params.wait_ms - call->deadline_ms;
        call->deadline_ms = model.now_ms + call->params.wait_ms;
    }
}

void note_continued_waits(void)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        const struct conn *conn = awaited_on(call);
        bool is_due = model.now_ms >= call->attempted_ms + call->params.wait_ms / 2;
        if (!call->params.is_unlimited || call->done || conn == NULL) {
            continue;
        }
        if (call->request->outcome.owner == call->owner) {
            call->is_postponed |= is_due && lq_connection_is_suspended(conn->connection);
            MUST(!is_due || call->is_postponed || call->given_up || shut,
                 "an unlimited wait was not continued");
            continue;
        }
        MUST(is_due, "an unlimited wait was continued too early");
        call->owner = call->request->outcome.owner;
        call->was_unknown = call->answered = true; /* as after F 14 */
        call->begun = call->is_postponed = false;
        model.n_continued++;
    }
}

void check_abandon(const struct lq_frame *frame)
{
    const struct call *call = call_of_claim(&frame->claim);

    MUST(call != NULL && call->done && !call->told,
         "the claim of a live call or lock was abandoned");
    MUST(is_unknown(call) || call->owes_abandon, "a definite outcome was abandoned");
    MUST(frame->claim.attempt == call->claim.attempt, "an abandon must name the last attempt");
}

void check_claim_outcome(struct call *call, const struct lq_operation_outcome *outcome)
{
    bool is_canceled = call->given_up || shut;

    call->done_ms = model.now_ms;
    call->owes_abandon = outcome->is_abandoned;
    if (!is_unknown(call) || call->delivered_ms != 0) {
        return;
    }
    MUST(outcome->result == LOQUET_INDETERMINATE ||
             (is_canceled &&
              (outcome->why == LQ_WHY_CANCELED || outcome->why == LQ_WHY_CLIENT_CLOSING)),
         "an unknown attempt was reported as definite");
    MUST(outcome->is_abandoned, "an unknown attempt was neither superseded nor abandoned");
    MUST(call->params.wait_ms == 0 || is_canceled || !call->begun || call->answered ||
             model.now_ms >= call->deadline_ms,
         "a wait ended early instead of superseding its attempt");
}

/* Checks that a wait on a server that is not ready moves to one that is. */
static void check_moved(const struct call *call, const struct conn *conn)
{
    uint64_t doubted_ms = lq_later(conn->unready_ms, call->attempted_ms) + LQ_DOUBT_AFTER_MS;

    MUST(conn->connection->is_doubted || model.now_ms < doubted_ms + LATE_MS,
         "a server that is not ready is not in doubt");
    for (size_t i = 0; i < model.n_addresses; i++) {
        MUST(model.ready_from_ms[i] == UINT64_MAX ||
                 model.now_ms <
                     lq_later(doubted_ms, model.ready_from_ms[i]) + LQ_BACKOFF_MAX_MS + LATE_MS,
             "a wait stayed on a server that is not ready");
    }
}

/* Checks a connection on which nothing has arrived since the call's attempt was written. */
static void check_early_doubt(const struct call *call, const struct lq_connection *connection)
{
    uint64_t trip_ms = lq_later(connection->probe_ms, connection->latest_ms);
    uint64_t patience_ms = lq_later(LQ_EARLY_DOUBT_AFTER_MS, LQ_DOUBT_ROUND_TRIPS * trip_ms);

    MUST(connection->is_doubted ||
             model.now_ms < call->attempted_ms + LQ_EARLY_PING_AFTER_MS + patience_ms + 2 * LATE_MS,
         "a server that ignores the early ping is not in doubt");
}

void check_waiting_claims(void)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *call = &model.calls[i];
        const struct conn *conn = awaited_on(call);
        if (conn == NULL || call->done || !lq_claim_is_set(&call->claim) ||
            call->params.wait_ms == 0) {
            continue;
        }
        MUST(model.now_ms <=
                 lq_later(conn->wrote_ms + LQ_WAIT_PING_AFTER_MS, conn->full_until_ms) + LATE_MS,
             "a waiting claim was silent");
        if (model.n_addresses > 1 && conn->connection->heard_ms < call->attempted_ms) {
            check_early_doubt(call, conn->connection);
        }
        if (model.fault_free && conn->unready) {
            check_moved(call, conn);
        }
    }
}

void check_abandoned(void)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *call = &model.calls[i];
        if (call->owes_abandon && model.faulty_ms < call->done_ms && model.n_outages == 0) {
            MUST(call->abandon_seen, "an abandon never reached a working server");
            model.n_abandoned++;
        }
        model.n_superseded += call->was_unknown && call->told;
    }
}
