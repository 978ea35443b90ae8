#include "lq_session.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_session_hub_impl.h"

#include <string.h>

/* Makes the session one of the connections of the identity that its client's name starts with. */
static void join_identity(struct lq_session *session)
{
    const struct lq_caller *caller = session->caller;
    const uint8_t *name = caller == NULL ? (const uint8_t *)"" : caller->name;
    size_t len = caller == NULL ? 0 : lq_name_known_len(name, caller->len);
    session->identity = lq_client_identity_hold(&session->hub->identities, name, len);
    lq_scheduler_queue_init(&session->queue, &session->identity->scheduler);
    lq_session_count_connection(session);
}

static void leave_identity(struct lq_session *session)
{
    lq_session_uncount_connection(session);
    lq_client_identity_drop(&session->hub->identities, session->identity);
}

struct lq_session *lq_session_new(struct lq_hub *hub, void *link)
{
    struct lq_session *session = lq_calloc(1, sizeof *session);
    session->hub = hub;
    session->link = link;
    session->id = ++hub->last_session_id;
    session->by_stall.place = LQ_HEAP_OUT;
    lq_list_init(&session->in_touched);
    lq_list_init(&session->in_progress);
    lq_list_init(&session->in_stalled);
    lq_list_init(&session->requests);
    lq_list_init(&session->cancelling);
    lq_list_init(&session->silence.in_checks);
    lq_session_watches_init(session);
    lq_list_append(&hub->sessions, &session->in_hub);
    join_identity(session);
    hub->n_sessions++;
    hub->n_responsive++;
    return session;
}

/* Sets the part of the client's name that the server vouches for, and with it the client's
 * identity. Call only before any input. */
static void identify(struct lq_session *session, const char *known, size_t len, const char *address)
{
    LQ_CHECK(session->n_unsubmitted == 0 && session->watches.n_all == 0);
    leave_identity(session);
    lq_caller_drop(session->caller);
    session->caller = lq_caller_new_at(known, len, address);
    join_identity(session);
}

void lq_session_set_client(struct lq_session *session, const char *known)
{
    identify(session, known, strlen(known), "");
}

void lq_session_set_names(struct lq_session *session, const char *names, const char *address)
{
    size_t len = 0;
    while (names[len] != '\0' && names[len] != ' ') {
        len++;
    }
    session->names = names;
    identify(session, names, len, address);
}

void *lq_session_link(const struct lq_session *session)
{
    return session->link;
}

void lq_session_untouch(struct lq_session *session)
{
    lq_list_remove(&session->in_touched);
    lq_watches_on_untouched(session);
}

static bool must_end_wait(struct lq_session *session, struct lq_request *request)
{
    if (!lq_session_reauthorize_wait(session, request)) {
        return request->is_open; /* otherwise lq_requests_execute rejects it */
    }
    return lq_silence_check_wait(request);
}

/* Checks at most `budget` requests, and returns the remaining budget. Each is moved to the end of the
 * list, so the next call can continue at the front without a saved cursor. */
static uint64_t check_waits(struct lq_session *session, uint64_t budget)
{
    for (; budget > 0 && session->n_unchecked > 0; budget--, session->n_unchecked--) {
        struct lq_list *member = lq_list_take(&session->requests);
        struct lq_request *request;
        if (member == NULL) {
            continue;
        }
        lq_list_append(&session->requests, member);
        request = LQ_CONTAINER(member, struct lq_request, in_session);
        if (must_end_wait(session, request)) {
            lq_requests_cancel(session->hub, request);
        }
    }
    if (session->n_unchecked > 0) {
        lq_session_schedule_progress(session);
    }
    return budget;
}

/* ---- Output. */

size_t lq_session_views(const struct lq_session *session, struct lq_view *ret_views, size_t n)
{
    return lq_outbuf_views(&session->out, ret_views, n);
}

void lq_session_wrote(struct lq_session *session, size_t len)
{
    struct lq_hub *hub = session->hub;
    lq_outbuf_wrote(&session->out, &hub->chunks, len);
    hub->unread_total -= len;
    lq_watches_on_written(session, len);
    if (len > 0 && session->out.unread < hub->options.unread_max) {
        lq_session_stop_stall_timer(session); /* the client is reading, so restart the timeout */
    }
    lq_session_update_stall_timer(session);
}

enum lq_session_action lq_session_action(const struct lq_session *session)
{
    if (session->state == LQ_SESSION_ABORTED) {
        return LQ_SESSION_ACTION_ABORT;
    }
    return session->state == LQ_SESSION_FINISHED ? LQ_SESSION_ACTION_CLOSE
                                                 : LQ_SESSION_ACTION_SERVE;
}

/* ---- Ending a session. */

static void finish(struct lq_session *session)
{
    const char *text = lq_wire_error_text(session->error);
    if (session->error != 0) {
        lq_session_put(session, &(struct lq_frame){.op = LQ_OP_ERROR,
                                                   .code = session->error,
                                                   .key = (const uint8_t *)text,
                                                   .key_len = (uint16_t)strlen(text)});
    }
    lq_session_stop_responding(session, LQ_SESSION_FINISHED);
    lq_session_update_stall_timer(session);
    lq_session_free_carry(session);
    lq_session_touch(session);
}

/* Discards the rest of a partially written frame, and subtracts the discarded bytes from
 * `hub->unread_total`. Later unsent frames still use memory, so they are subtracted only when they
 * are freed. */
static void drop_partial_frame(struct lq_session *session)
{
    size_t before = session->out.unread;
    lq_outbuf_drop_partial(&session->out);
    session->hub->unread_total -= before - session->out.unread;
}

void lq_session_closed(struct lq_session *session)
{
    LQ_CHECK(session->state != LQ_SESSION_GONE);
    lq_session_stop_responding(session, LQ_SESSION_GONE);
    session->link = NULL;
    session->hub->n_sessions--;
    lq_session_uncount_connection(session);
    lq_session_untouch(session);
    lq_watches_recheck(session);
    lq_session_update_stall_timer(session);
    drop_partial_frame(session);
    lq_session_free_carry(session);
    lq_session_schedule_progress(session);
}

/* Releases the locks whose grants were still unsent when the connection closed. */
static uint64_t release_unsent_grants(struct lq_session *session, uint64_t budget)
{
    struct lq_hub *hub = session->hub;
    size_t before = session->out.unread;
    struct lq_frame answer;
    while (lq_outbuf_take_grant(&session->out, &hub->chunks, &budget, &answer)) {
        (void)lq_requests_release_unsent(session, &answer);
    }
    hub->unread_total -= before - session->out.unread;
    return budget;
}

static void advance_ending(struct lq_session *session)
{
    if (session->n_pending == 0 && session->watches.n_all == 0) {
        finish(session);
    } else if (!lq_list_is_empty(&session->requests)) {
        /* This event loop iteration used up its work budget before all requests were canceled, so
         * continue later. Once all are canceled, this call is not needed: the session is
         * rescheduled when the backend answers the last request. */
        lq_session_schedule_progress(session);
    }
}

static void advance_gone(struct lq_session *session)
{
    bool is_drained = session->n_pending == 0 && session->n_unsubmitted == 0 &&
                      session->out.unread == 0 && session->watches.n_all == 0;
    if (is_drained) {
        lq_session_free(session);
    } else if (!lq_list_is_empty(&session->requests) || session->out.unread > 0) {
        lq_session_schedule_progress(session);
    }
}

uint64_t lq_session_progress(struct lq_session *session, uint64_t budget)
{
    budget--;
    switch (session->state) {
    case LQ_SESSION_OPEN:
        budget = lq_watches_check(session, check_waits(session, budget));
        lq_session_resume(session);
        if (session->is_draining && session->n_pending == 0) {
            lq_session_end(session, LQ_WIRE_CERTIFICATE);
        }
        break;
    case LQ_SESSION_ENDING:
        budget = lq_watches_check(session, lq_requests_cancel_all(session, budget));
        advance_ending(session);
        break;
    case LQ_SESSION_GONE:
        budget = release_unsent_grants(session, lq_requests_cancel_all(session, budget));
        budget = lq_watches_check(session, budget);
        advance_gone(session);
        break;
    case LQ_SESSION_FINISHED:
    case LQ_SESSION_ABORTED: /* waiting for the I/O layer to call lq_session_closed */
        break;
    }
    return budget;
}

void lq_session_free(struct lq_session *session)
{
    session->hub->unread_total -= session->out.unread;
    lq_list_remove(&session->in_hub);
    lq_session_untouch(session);
    lq_session_watches_done(session);
    lq_list_remove(&session->in_progress);
    lq_list_remove(&session->silence.in_checks);
    lq_session_stop_stall_timer(session);
    lq_outbuf_done(&session->out, &session->hub->chunks);
    lq_session_free_carry(session);
    leave_identity(session);
    lq_caller_drop(session->caller);
    lq_free(session);
}
