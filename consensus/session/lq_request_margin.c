/* In an overloaded queue, the first waiter is always one whose wait is about to end. Its grant would
 * reach the client after the deadline, and the client would have to report an unknown outcome. So a
 * waiter with another one behind it leaves the queue a margin before its wait ends.
 *
 *   NONE --queued--> UNMEASURED --timer--> MEASURED --timer--> LEAVING --canceled--> LEFT
 *     ^                                       |
 *     +---------- no waiter behind it --------+
 *
 * The request stays open in every state. In NONE, LEAVING and LEFT its timer runs until the end of
 * the wait, so the client sees an ordinary timeout. A grant that beats the cancel is delivered. */
#include "lq_check.h"
#include "lq_session_hub_impl.h"

/* The margin is never more than this fraction of the wait, so a short wait keeps most of its time. */
#define WAIT_DIVISOR 10

/* A grant needs a commit and a round trip, and so does the renewal with which a client restarts its
 * lease after a long wait. The third is for their variation. */
#define EXCHANGES 3

static uint64_t wait_end_ms(const struct lq_request *request)
{
    return request->submitted_ms + request->wait_ms + 1; /* see lq_deadline_end */
}

static uint64_t longest_margin_ms(const struct lq_request *request)
{
    return lq_earlier(request->wait_ms / WAIT_DIVISOR, LQ_MARGIN_MAX_MS);
}

static uint64_t measure_margin_ms(const struct lq_hub *hub, const struct lq_request *request)
{
    void *link = request->session->link;
    uint64_t exchange_ms = hub->backend->commit_ms;
    if (link != NULL && hub->options.round_trip_ms != NULL) {
        exchange_ms += hub->options.round_trip_ms(link);
    }
    return lq_earlier(LQ_MARGIN_MIN_MS + EXCHANGES * exchange_ms, longest_margin_ms(request));
}

/* Enters `state`, and sets the timer to `early_ms` before the end of the wait. */
static void enter(struct lq_hub *hub, struct lq_request *request, enum lq_margin_state state,
                  uint64_t early_ms)
{
    request->margin_state = (uint8_t)state;
    lq_deadlines_remove_exact(&hub->waits, &request->wait, request->wait_ms);
    lq_deadlines_begin_at(&hub->waits, &request->wait, wait_end_ms(request) - early_ms);
}

void lq_margin_track(struct lq_hub *hub, struct lq_request *request)
{
    /* The original protocol promises the whole wait. */
    if (request->was_queued && request->frame_op != LQ_OP_ACQUIRE &&
        request->margin_state == LQ_MARGIN_NONE) {
        enter(hub, request, LQ_MARGIN_UNMEASURED, longest_margin_ms(request));
    }
}

bool lq_margin_advance(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_backend *backend = hub->backend;
    if (request->margin_state == LQ_MARGIN_NONE || wait_end_ms(request) <= hub->now_ms) {
        return false;
    }
    if (request->margin_state == LQ_MARGIN_UNMEASURED) {
        enter(hub, request, LQ_MARGIN_MEASURED, measure_margin_ms(hub, request));
        return true;
    }
    LQ_CHECK(request->margin_state == LQ_MARGIN_MEASURED);
    if (!backend->ops->has_waiter_behind(backend, request)) {
        enter(hub, request, LQ_MARGIN_NONE, 0);
        return true;
    }
    enter(hub, request, LQ_MARGIN_LEAVING, 0);
    return true;
}
