/* Ends the waits of claims that would probably never receive their grant.
 *
 * - A client of the binary protocol pings while it waits. If it falls silent, its waiters leave their
 *   queues (docs/internals/protocol.md, "Silent waiters").
 * - An HTTP client can neither ping nor learn that this node has lost its quorum. Its outcome is
 *   reported as unknown in that case, so that it sends its next attempt to another node.
 *
 * A session with such a wait is checked periodically. Silence is measured by counting those checks,
 * so a pause of the server does not count against its clients. */
#include "lq_session_hub_impl.h"

#define CHECK_MS 500

static void schedule_check(struct lq_session *session)
{
    session->silence.check_at_ms = session->hub->now_ms + CHECK_MS;
    lq_list_append(&session->hub->silence_checks, &session->silence.in_checks);
}

static uint32_t silence_limit_ms(const struct lq_request *request)
{
    return (uint32_t)lq_later(request->lease_ms / 2, LQ_SILENCE_MIN_MS);
}

/* The first check after the client's last input may follow that input at once, so it does not count. */
static bool was_silent_for(const struct lq_session *session, uint32_t limit_ms)
{
    return (uint64_t)session->silence.n_checks * CHECK_MS >= (uint64_t)limit_ms + CHECK_MS;
}

void lq_session_set_cannot_ping(struct lq_session *session)
{
    session->silence.cannot_ping = true;
}

void lq_session_set_cannot_resume(struct lq_session *session, bool cannot_resume)
{
    session->silence.cannot_resume = cannot_resume;
}

void lq_silence_track(const struct lq_request *request)
{
    struct lq_session_silence *silence = &request->session->silence;
    if (!lq_claim_is_set(&request->claim)) {
        return;
    }
    if (lq_list_is_empty(&silence->in_checks)) {
        silence->limit_ms = UINT32_MAX;
        schedule_check(request->session);
    }
    silence->limit_ms = (uint32_t)lq_earlier(silence->limit_ms, silence_limit_ms(request));
}

bool lq_silence_check_wait(struct lq_request *request)
{
    struct lq_session *session = request->session;
    if (!request->is_open || !lq_claim_is_set(&request->claim) || session->silence.cannot_ping) {
        return false;
    }
    if (!was_silent_for(session, silence_limit_ms(request))) {
        lq_silence_track(request);
        return false;
    }
    request->cancel_reason = LQ_REASON_SILENT;
    request->keeps_position = true;
    return true;
}

/* Only for a session that cannot ping, which has one request at a time. */
static bool has_waiting_claim(const struct lq_session *session)
{
    const struct lq_request *request =
        LQ_CONTAINER(session->requests.next, const struct lq_request, in_session);
    return !lq_list_is_empty(&session->requests) && request->is_open &&
           request->margin_state != LQ_MARGIN_LEFT && lq_claim_is_set(&request->claim) &&
           !session->silence.cannot_resume;
}

static void check(struct lq_session *session)
{
    struct lq_session_silence *silence = &session->silence;
    if (session->state != LQ_SESSION_OPEN || session->n_pending == 0) {
        return;
    }
    schedule_check(session);
    if (silence->cannot_ping) {
        if (!session->hub->backend->is_ready && has_waiting_claim(session)) {
            lq_session_abort(session);
        }
        return;
    }
    /* While the server does not read the connection, pings may be waiting in the socket. */
    silence->n_checks = lq_session_wants_input(session) ? silence->n_checks + 1 : 0;
    if (was_silent_for(session, silence->limit_ms)) {
        silence->limit_ms = UINT32_MAX; /* the waits that remain lower it again */
        lq_session_recheck_waits(session);
    }
}

uint64_t lq_silence_deadline(const struct lq_hub *hub)
{
    const struct lq_list *checks = &hub->silence_checks;
    return lq_list_is_empty(checks)
               ? LQ_NEVER
               : LQ_CONTAINER(checks->next, const struct lq_session, silence.in_checks)
                     ->silence.check_at_ms;
}

void lq_silence_run_checks(struct lq_hub *hub)
{
    for (int i = 0; i < LQ_ITERATION_CLOSE_WORK && lq_silence_deadline(hub) <= hub->now_ms; i++) {
        check(
            LQ_CONTAINER(lq_list_take(&hub->silence_checks), struct lq_session, silence.in_checks));
    }
}
