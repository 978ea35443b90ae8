/* The life cycle of a request. A request is created from a frame, queued in the scheduler
 * (lq_request.c), submitted to the backend (lq_request_submit.c), answered once, and freed.
 *
 * Between submission and answer, an acquire may wait for its lock. Such an acquire is called
 * "open". The wait ends with a grant, a timeout or a cancel. If these race, the backend picks one
 * and answers exactly once.
 *
 * Each connection may have only a limited number of unanswered requests. Cancels do not count
 * toward that limit. */
#include "lq_check.h"
#include "lq_limits.h"
#include "lq_request.h"
#include "lq_session_hub_impl.h"

/* ---- Responding. */

static void end_wait(struct lq_hub *hub, struct lq_request *request)
{
    if (lq_deadline_is_running(&request->wait)) {
        lq_deadlines_remove_exact(&hub->waits, &request->wait, request->wait_ms);
    }
}

/* Stops a request's wait timer, and makes the request unreachable for a cancel. */
static void close_request(struct lq_hub *hub, struct lq_request *request)
{
    end_wait(hub, request);
    if (request->is_open) {
        lq_requests_unindex(hub, request);
        request->is_open = false;
    }
}

/* Removes a request from its session and from all lists after its final answer. */
static void detach(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_session *session = request->session;
    close_request(hub, request);
    lq_list_remove(&request->in_session);
    if (request->list_len > 0) {
        lq_request_drop_list(request);
    }
    if (session != NULL) {
        request->session = NULL;
        session->n_changes -= lq_op_is_change(request->frame_op);
        lq_session_request_done(session);
    }
}

/* Returns true if `session`, which may be NULL, can still send responses. */
static bool can_respond(const struct lq_session *session)
{
    return session != NULL && lq_session_can_respond(session);
}

bool lq_request_can_respond(const struct lq_request *request)
{
    return can_respond(request->session);
}

/* Returns the response opcode for `kind`, or 0 if the kind needs special handling. */
static uint8_t answer_op(enum lq_answer_kind kind)
{
    switch (kind) {
    case LQ_ANSWER_GRANTED:
        return LQ_OP_ACQUIRE;
    case LQ_ANSWER_TIMEOUT:
    case LQ_ANSWER_CANCELLED:
        return LQ_OP_TIMEOUT;
    case LQ_ANSWER_RELEASED:
        return LQ_OP_RELEASE;
    case LQ_ANSWER_RENEWED:
        return LQ_OP_RENEW;
    case LQ_ANSWER_UNCHANGED:
        return LQ_OP_EXTEND_ONLY;
    case LQ_ANSWER_NOT_HELD:
        return LQ_OP_NOT_HELD;
    case LQ_ANSWER_ABANDONED:
        return LQ_OP_ABANDON;
    case LQ_ANSWER_SUPERSEDED:
    case LQ_ANSWER_BUSY:
    case LQ_ANSWER_FOUND:
    case LQ_ANSWER_RESERVATION:
    case LQ_ANSWER_OPEN:
    case LQ_ANSWER_WITHDRAWN:
    case LQ_ANSWER_REFUSED:
    case LQ_ANSWER_TOO_LONG:
    case LQ_ANSWER_QUARANTINED:
    case LQ_ANSWER_OVERDUE:
    case LQ_ANSWER_LOST:
        break;
    }
    return 0;
}

/* Returns the reason to report for a rejected request. Without LQ_PROBE_3_NONCE, a client gets
 * LQ_REASON_QUARANTINE only in response to WHO and RUN, and otherwise LQ_REASON_NO_LEADER. */
static enum lq_wire_reason reason_of(const struct lq_request *request, enum lq_answer_kind kind)
{
    bool supports_quarantine =
        request->op == LQ_OP_WHO || request->op == LQ_OP_RUN || request->session->has_probed_3;
    return kind == LQ_ANSWER_SUPERSEDED                           ? LQ_REASON_SUPERSEDED
           : kind == LQ_ANSWER_TOO_LONG                           ? LQ_REASON_RANGE
           : kind == LQ_ANSWER_QUARANTINED && supports_quarantine ? LQ_REASON_QUARANTINE
                                                                  : LQ_REASON_NO_LEADER;
}

static void put_answer(const struct lq_request *request, const struct lq_answer *answer)
{
    uint8_t op = answer_op(answer->kind);
    if (answer->kind == LQ_ANSWER_CANCELLED && request->cancel_reason != LQ_REASON_NONE) {
        lq_session_refuse(request->session, request, (enum lq_wire_reason)request->cancel_reason);
    } else if (answer->kind == LQ_ANSWER_GRANTED && request->count > 0) {
        lq_request_put_slots(request, answer->token);
    } else if (answer->kind == LQ_ANSWER_BUSY && answer->cause == LQ_REASON_OTHER_POOL &&
               request->frame_op == LQ_OP_POOL) {
        lq_request_put_mismatch(request);
    } else if (answer->kind == LQ_ANSWER_BUSY) {
        lq_session_put_busy(request->session,
                            &(struct lq_frame){.op = request->frame_op,
                                               .owner = request->owner,
                                               .key = request->key,
                                               .key_len = request->key_len},
                            answer->cause);
    } else if (op != 0) {
        bool is_grant = answer->kind == LQ_ANSWER_GRANTED;
        lq_session_put(request->session,
                       &(struct lq_frame){.op = op,
                                          .owner = request->owner,
                                          .token = is_grant ? answer->token : request->token,
                                          .key = request->key,
                                          .key_len = request->key_len});
    } else if (answer->kind == LQ_ANSWER_FOUND) {
        lq_request_put_found(request);
    } else {
        lq_session_refuse(request->session, request, reason_of(request, answer->kind));
    }
}

/* Starts the wait of an acquire. The session may have started to close since the request was decoded.
 * In that case the request is scheduled for cancellation. */
static void open_request(struct lq_hub *hub, struct lq_request *request)
{
    request->is_open = true;
    lq_deadlines_begin_exact(&hub->waits, &request->wait, hub->now_ms, request->wait_ms);
    lq_requests_index(hub, request);
    lq_silence_track(request);
    if (request->session->state != LQ_SESSION_OPEN) {
        lq_list_remove(&request->in_session);
        lq_list_append(&request->session->requests, &request->in_session);
        lq_session_schedule_progress(request->session);
    }
}

static void on_open(struct lq_hub *hub, struct lq_request *request)
{
    if (request->is_cancelled) {
        return;
    }
    if (!request->is_open) {
        open_request(hub, request);
    }
    lq_margin_track(hub, request);
}

/* Aborts the session of a request whose outcome is unknown. There is no response for that case; the
 * client infers it from the closed connection. */
static void on_unknown(const struct lq_request *request)
{
    struct lq_session *session = (request->undoes != NULL ? request->undoes : request)->session;
    if (can_respond(session)) {
        lq_session_abort(session);
    }
}

/* Returns true if `answer` is a grant that must be released instead of delivered. There are two
 * cases:
 * - The session can no longer send responses.
 * - The acquire had to wait, and meanwhile the client sent EOF or otherwise ended the session. The
 *   server cannot tell a closed connection from a half-closed one. The client may therefore be
 *   dead, and delivering the grant would leave the key locked. */
static bool is_undeliverable(const struct lq_request *request, const struct lq_answer *answer)
{
    const struct lq_session *session = request->session;
    return answer->kind == LQ_ANSWER_GRANTED &&
           (!can_respond(session) || (request->was_queued && lq_session_is_drained(session)));
}

/* Records an outcome in the latency histograms, or in the state of an operator's request. */
static void record_outcome(struct lq_hub *hub, const struct lq_answer *answer)
{
    const struct lq_request *request = answer->request;
    struct lq_hub_counters *counters = &hub->counters;
    bool is_granted = answer->kind == LQ_ANSWER_GRANTED;
    if (request->op == LQ_OP_ACQUIRE && (is_granted || request->frame_op != LQ_OP_LINK)) {
        lq_histogram_add(is_granted ? &counters->until_granted : &counters->until_not_granted,
                         1000 * (hub->now_ms - request->submitted_ms));
    } else if (request->operation != NULL) {
        lq_operator_request_complete(answer);
    }
}

/* Releases a lock that was granted too late. The client had half-closed its connection, so the
 * server was already canceling the acquire. The client will get a TIMEOUT response, which promises
 * that the acquire does not hold the lock. That response must therefore wait until the release
 * completes. */
static void begin_undo(struct lq_hub *hub, struct lq_request *acquire, uint64_t token)
{
    struct lq_frame grant = {
        .op = LQ_OP_RELEASE, .token = token, .key = acquire->key, .key_len = acquire->key_len};
    close_request(hub, acquire);
    lq_requests_release_unsent(acquire->session, &grant)->undoes = acquire;
}

static void finish_undo(struct lq_hub *hub, const struct lq_answer *release)
{
    struct lq_request *acquire = release->request->undoes;
    if (release->kind == LQ_ANSWER_RELEASED || release->kind == LQ_ANSWER_NOT_HELD) {
        put_answer(acquire, &(struct lq_answer){.kind = LQ_ANSWER_TIMEOUT});
    } else {
        on_unknown(acquire);
    }
    detach(hub, acquire);
    lq_request_free(hub, acquire);
}

/* Sends the response and frees the request. An undeliverable grant is released instead. */
static void on_final_answer(struct lq_hub *hub, const struct lq_answer *answer)
{
    struct lq_request *request = answer->request;
    struct lq_session *session = request->session;
    bool is_lost = is_undeliverable(request, answer);
    record_outcome(hub, answer);
    if (can_respond(session) && is_lost) {
        begin_undo(hub, request, answer->token);
        return;
    }
    if (request->undoes != NULL) {
        finish_undo(hub, answer);
    } else if (request->frame_op == LQ_OP_WATCH) {
        lq_watch_on_answer(request, answer->kind);
    } else if (can_respond(session) &&
               !(request->is_silent && answer->kind == LQ_ANSWER_CANCELLED)) {
        put_answer(request, answer);
    }
    detach(hub, request);
    if (is_lost) {
        request->op = LQ_OP_RELEASE;
        request->token = answer->token;
        request->cancel_reason = LQ_REASON_NONE;
        hub->counters.taken_back++;
        lq_requests_add_orphan(hub, request);
        return;
    }
    lq_request_free(hub, request);
}

/* An acquire that is still open has only left its queue early. It gets its response when its wait
 * ends, in lq_requests_cancel. */
static void on_cancelled(struct lq_hub *hub, struct lq_request *request)
{
    if (request->is_open && request->margin_state == LQ_MARGIN_LEAVING) {
        request->margin_state = LQ_MARGIN_LEFT;
        return;
    }
    on_final_answer(hub, &(struct lq_answer){.request = request, .kind = LQ_ANSWER_CANCELLED});
}

/* Handles an acquire that ended before it reached the lock table. A TIMEOUT response would wrongly
 * imply that the key is held. So if the client supports FAILED frames, it gets one. */
static void on_withdrawn(struct lq_hub *hub, struct lq_request *request)
{
    if (request->cancel_reason == LQ_REASON_NONE && lq_request_supports_failed(request)) {
        request->cancel_reason = LQ_REASON_NO_LEADER;
    }
    on_cancelled(hub, request);
}

static void on_answer(struct lq_hub *hub, const struct lq_answer *answer)
{
    switch (answer->kind) {
    case LQ_ANSWER_OPEN:
        on_open(hub, answer->request);
        break;
    case LQ_ANSWER_CANCELLED:
        on_cancelled(hub, answer->request);
        break;
    case LQ_ANSWER_WITHDRAWN:
        on_withdrawn(hub, answer->request);
        break;
    case LQ_ANSWER_OVERDUE:
        hub->counters.overdue++;
        on_unknown(answer->request);
        break;
    case LQ_ANSWER_LOST:
        hub->counters.lost += !answer->request->is_overdue;
        on_unknown(answer->request); /* the session sends no responses after this */
        on_final_answer(hub, answer);
        break;
    case LQ_ANSWER_GRANTED:
    case LQ_ANSWER_TIMEOUT:
    case LQ_ANSWER_BUSY:
    case LQ_ANSWER_SUPERSEDED:
    case LQ_ANSWER_ABANDONED:
    case LQ_ANSWER_RELEASED:
    case LQ_ANSWER_RENEWED:
    case LQ_ANSWER_UNCHANGED:
    case LQ_ANSWER_NOT_HELD:
    case LQ_ANSWER_FOUND:
    case LQ_ANSWER_RESERVATION:
    case LQ_ANSWER_REFUSED:
    case LQ_ANSWER_TOO_LONG:
    case LQ_ANSWER_QUARANTINED:
        on_final_answer(hub, answer);
        break;
    }
}

void lq_requests_take_answers(struct lq_hub *hub)
{
    struct lq_answer answer;
    while (hub->backend->ops->take(hub->backend, &answer)) {
        on_answer(hub, &answer);
    }
}

/* ---- Canceling. */

void lq_requests_cancel(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_session *session = request->session;
    lq_list_remove(&request->in_session);
    lq_list_append(&session->cancelling, &request->in_session);
    if (request->is_cancelled) {
        return;
    }
    request->is_cancelled = true;
    end_wait(hub, request);
    /* Remove the acquire from the index, so that a second CANCEL with the same owner and key finds
     * the next acquire. */
    lq_requests_unindex(hub, request);
    request->is_open = false;
    if (request->margin_state == LQ_MARGIN_LEFT) {
        on_cancelled(hub, request);
    } else if (request->margin_state != LQ_MARGIN_LEAVING) {
        hub->backend->ops->cancel(hub->backend, request);
        lq_requests_take_answers(hub);
    }
}

/* Executes a CANCEL frame. Does nothing if no waiting acquire matches, because the acquire to be
 * canceled must then have been answered already. */
static void execute_cancel(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_request *named = lq_requests_find_waiting(hub, request);
    if (named != NULL) {
        lq_requests_cancel(hub, named);
    }
    lq_request_free(hub, request);
}

void lq_requests_execute(struct lq_hub *hub, struct lq_request *request)
{
    if (request->op == LQ_OP_CANCEL) {
        execute_cancel(hub, request);
        return;
    }
    request->submitted_ms = hub->now_ms;
    if (request->cancel_reason != LQ_REASON_NONE) { /* a new ACL denied it while it was queued */
        on_cancelled(hub, request);
        return;
    }
    if (lq_request_is_revoked(request)) {
        on_answer(hub, &(struct lq_answer){.request = request,
                                           .kind = lq_request_revoked_answer(request)});
        return;
    }
    hub->backend->ops->submit(hub->backend, request);
    lq_requests_take_answers(hub);
}

void lq_requests_time_out(struct lq_hub *hub)
{
    for (int i = 0; i < LQ_ITERATION_TIMEOUTS && lq_deadlines_first_ms(&hub->waits) <= hub->now_ms;
         i++) {
        struct lq_request *request =
            LQ_CONTAINER(lq_deadlines_first(&hub->waits), struct lq_request, wait);
        if (!lq_margin_advance(hub, request)) {
            lq_requests_cancel(hub, request);
        } else if (request->margin_state == LQ_MARGIN_LEAVING) {
            hub->backend->ops->cancel(hub->backend, request);
            lq_requests_take_answers(hub);
        }
    }
}

uint64_t lq_requests_cancel_all(struct lq_session *session, uint64_t budget)
{
    while (budget > 0 && !lq_list_is_empty(&session->requests)) {
        struct lq_request *request =
            LQ_CONTAINER(session->requests.next, struct lq_request, in_session);
        budget--;
        if (request->op == LQ_OP_ACQUIRE && request->is_open) {
            bool should_fail_over = lq_session_should_fail_over(session);
            request->cancel_reason = should_fail_over ? LQ_REASON_STOPPING : LQ_REASON_NONE;
            request->is_silent = session->error != 0 && !should_fail_over;
            request->keeps_position = !session->silence.cannot_resume;
            lq_requests_cancel(session->hub, request);
        } else {
            lq_list_remove(&request->in_session);
            lq_list_append(&session->cancelling, &request->in_session);
        }
    }
    return budget;
}
