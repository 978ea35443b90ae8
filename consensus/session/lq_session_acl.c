/* Rights of a session's client. They are checked here, at the client's own node, before a frame
 * becomes a request: nothing that lacks one reaches the log. */
#include "lq_hub_impl.h"
#include "lq_request.h"

void lq_session_set_names(struct lq_session *session, const char *names)
{
    size_t len = 0;
    while (names[len] != '\0' && names[len] != ' ') {
        len++;
    }
    session->names = names;
    lq_caller_drop(session->caller);
    session->caller = lq_caller_new((const uint8_t *)names, len, NULL, 0);
}

static struct lq_need need_of(uint8_t op, const uint8_t *key, size_t key_len)
{
    return (struct lq_need){.right = op == LQ_OP_WHO ? LQ_RIGHT_SEE : LQ_RIGHT_LOCK,
                            .kind = LQ_NEED_KEY,
                            .key = key,
                            .key_len = key_len};
}

static bool has(const struct lq_session *session, const struct lq_need *need)
{
    const struct lq_acl *rights = session->hub->rights;
    return rights == NULL || session->names == NULL || lq_acl_allow(rights, session->names, need);
}

static void report(const struct lq_session *session, const struct lq_need *need)
{
    const struct lq_hub_options *options = &session->hub->options;
    if (options->on_denied != NULL) {
        options->on_denied(session->link, need);
    }
}

bool lq_session_may(const struct lq_session *session, const struct lq_frame *frame)
{
    struct lq_need need = need_of(frame->op, frame->key, frame->key_len);
    return frame->op == LQ_OP_CANCEL || has(session, &need);
}

bool lq_session_deny(struct lq_session *session, const struct lq_frame *frame)
{
    struct lq_need need = need_of(frame->op, frame->key, frame->key_len);
    if (lq_op_is_change(frame->op) && session->n_changes > 0) {
        return false;
    }
    report(session, &need);
    session->knows_f = session->knows_f || lq_request_is_new(frame->op);
    if (session->knows_f) {
        lq_session_refuse_frame(session, frame, LQ_REASON_NO_RIGHT);
    } else if (frame->op == LQ_OP_ACQUIRE) {
        lq_session_put_busy(session, frame);
    } else {
        lq_session_end(session, LQ_WIRE_NO_RIGHT);
    }
    return true;
}

/* ---- Other rights. */

void lq_hub_set_rights(struct lq_hub *hub, const struct lq_acl *rights)
{
    hub->rights = rights;
    for (struct lq_list *at = hub->sessions.next; at != &hub->sessions; at = at->next) {
        struct lq_session *session = LQ_CONTAINER(at, struct lq_session, in_hub);
        if (session->state == LQ_SESSION_OPEN && session->n_open > 0) {
            session->n_unchecked = session->n_open;
            lq_session_schedule_progress(session);
        }
    }
}

/* What was looked at goes to the end of the list, so no place in it has to outlive a turn. */
uint64_t lq_session_check_waits(struct lq_session *session, uint64_t budget)
{
    for (; budget > 0 && session->n_unchecked > 0; budget--, session->n_unchecked--) {
        struct lq_list *member = lq_list_take(&session->requests);
        struct lq_request *request;
        struct lq_need need;
        if (member == NULL) {
            continue;
        }
        lq_list_append(&session->requests, member);
        request = LQ_CONTAINER(member, struct lq_request, in_session);
        need = need_of(request->op, request->key, request->key_len);
        if (request->op == LQ_OP_ACQUIRE && request->is_open && !has(session, &need)) {
            report(session, &need);
            request->dismissal = LQ_REASON_NO_RIGHT;
            lq_requests_cancel(session->hub, request);
        }
    }
    if (session->n_unchecked > 0) {
        lq_session_schedule_progress(session);
    }
    return budget;
}
