/* The changes of a session that all other files may cause: queueing output, scheduling work, and ending.
 * Each only records something. The work follows in lq_session.c, or in the I/O layer. */
#include "lq_check.h"
#include "lq_session_hub_impl.h"

/* ---- Scheduling work. */

void lq_session_touch(struct lq_session *session)
{
    if (lq_list_is_empty(&session->in_touched) && session->state != LQ_SESSION_GONE) {
        lq_list_append(&session->hub->touched, &session->in_touched);
    }
}

void lq_session_schedule_progress(struct lq_session *session)
{
    if (lq_list_is_empty(&session->in_progress)) {
        lq_list_append(&session->hub->progress, &session->in_progress);
    }
}

void lq_session_recheck_waits(struct lq_session *session)
{
    session->n_unchecked = session->n_pending;
    lq_session_schedule_progress(session);
}

void lq_watches_recheck(struct lq_session *session)
{
    session->watches.n_unchecked = session->watches.n_all;
    if (session->watches.n_unchecked > 0) {
        lq_session_schedule_progress(session);
    }
}

void lq_session_request_done(struct lq_session *session)
{
    LQ_CHECK(session->n_pending > 0);
    session->n_pending--;
    if (session->state != LQ_SESSION_OPEN || session->is_held_back || session->is_draining) {
        lq_session_schedule_progress(session);
    }
}

/* ---- Backpressure. */

bool lq_session_wants_input(const struct lq_session *session)
{
    const struct lq_hub *hub = session->hub;
    if (session->state != LQ_SESSION_OPEN || session->is_held_back ||
        session->out.unread >= hub->options.unread_max) {
        return false;
    }
    return session->out.unread == 0 || !hub->is_over_total;
}

/* Returns true if the session is blocked only because the client is not reading its responses. */
static bool is_stalled(const struct lq_session *session)
{
    const struct lq_hub *hub = session->hub;
    bool is_too_much = session->out.unread >= hub->options.unread_max;
    bool is_last = session->state == LQ_SESSION_FINISHED;
    if (session->state == LQ_SESSION_ABORTED || session->state == LQ_SESSION_GONE) {
        return false;
    }
    return is_too_much || ((is_last || hub->is_over_total) && session->out.unread > 0);
}

void lq_session_stop_stall_timer(struct lq_session *session)
{
    lq_list_remove(&session->in_stalled);
    if (lq_heap_is_linked(&session->by_stall)) {
        lq_heap_remove(&session->hub->stalls, &session->by_stall);
    }
}

/* Updates the stall timer, which aborts a client that is not reading its responses. If the client
 * is not stalled, stops the timer.
 *
 * If the client is stalled, adds the session to hub->stalled, and the next event loop iteration
 * starts the timer. This function cannot start the timer itself, because I/O events carry no
 * timestamp. */
void lq_session_update_stall_timer(struct lq_session *session)
{
    if (!is_stalled(session)) {
        lq_session_stop_stall_timer(session);
    } else if (!lq_heap_is_linked(&session->by_stall) && lq_list_is_empty(&session->in_stalled)) {
        lq_list_append(&session->hub->stalled, &session->in_stalled);
    }
}

/* ---- Output. */

/* A denial, and the reasons that are only for claims, say nothing about the server's capacity or
 * health. BUSY stands for a denial if the client does not support FAILED. A link that fails is
 * followed by an acquire of its key, which counts instead. */
static bool is_busy(const struct lq_frame *answer)
{
    if (answer->code == LQ_REASON_NO_RIGHT || answer->failed_op == LQ_OP_LINK) {
        return false;
    }
    return answer->op == LQ_OP_BUSY ||
           (lq_op_is_acquire(answer->failed_op) && answer->code != LQ_REASON_SUPERSEDED &&
            answer->code != LQ_REASON_SILENT && answer->code != LQ_REASON_OTHER_POOL &&
            answer->code != LQ_REASON_NEEDS_LIST);
}

static void count_answer(struct lq_hub *hub, const struct lq_frame *answer)
{
    hub->counters.granted += lq_op_is_grant(answer->op);
    hub->counters.timeouts += answer->op == LQ_OP_TIMEOUT;
    hub->counters.busy += is_busy(answer);
}

void lq_session_put(struct lq_session *session, const struct lq_frame *answer)
{
    struct lq_hub *hub = session->hub;
    if (!lq_session_can_respond(session)) {
        return;
    }
    hub->unread_total += lq_outbuf_put(&session->out, &hub->chunks, answer);
    count_answer(hub, answer);
    lq_session_update_stall_timer(session);
    lq_session_touch(session);
}

/* Returns the number that identifies the request in a FAILED frame. */
static uint64_t request_id(const struct lq_frame *frame)
{
    switch (frame->op) {
    case LQ_OP_ACQUIRE:
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_CLAIM:
    case LQ_OP_POOL:
    case LQ_OP_LINK:
    case LQ_OP_ABANDON:
    case LQ_OP_WATCH:
    case LQ_OP_CHECK:
    case LQ_OP_RUN:
        return frame->owner;
    case LQ_OP_WHO:
    case LQ_OP_DETAILS:
        return frame->index;
    default:
        return frame->token;
    }
}

void lq_session_refuse_frame(struct lq_session *session, const struct lq_frame *frame,
                             enum lq_wire_reason reason)
{
    lq_session_put(session, &(struct lq_frame){.op = LQ_OP_FAILED,
                                               .failed_op = frame->op,
                                               .code = (uint8_t)reason,
                                               .owner = request_id(frame),
                                               .key = frame->key,
                                               .key_len = frame->key_len});
}

/* ---- Ending. */

void lq_session_stop_responding(struct lq_session *session, enum lq_session_state state)
{
    session->hub->n_responsive -= lq_session_can_respond(session);
    session->state = state;
}

void lq_session_end(struct lq_session *session, uint8_t error)
{
    if (session->state != LQ_SESSION_OPEN) {
        return;
    }
    session->state = LQ_SESSION_ENDING;
    session->error = error;
    lq_watches_recheck(session);
    lq_session_schedule_progress(session);
}

void lq_session_abort(struct lq_session *session)
{
    LQ_CHECK(session->state != LQ_SESSION_ABORTED && session->state != LQ_SESSION_GONE);
    lq_session_stop_responding(session, LQ_SESSION_ABORTED);
    lq_session_update_stall_timer(session);
    lq_session_touch(session);
}
