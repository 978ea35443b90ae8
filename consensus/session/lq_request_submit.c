/* Submits queued requests to the backend. They wait in the queues of lq_scheduler.h, normally
 * only until the next event loop iteration. */
#include "lq_limits.h"
#include "lq_request.h"
#include "lq_session_hub_impl.h"

/* Submits a request that has left its queue. */
static void submit(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_session *session = request->session;
    hub->n_since_cancels++;
    lq_requests_execute(hub, request);
    if (session == NULL) {
        return;
    }
    session->n_unsubmitted--;
    if (session->is_held_back || session->state == LQ_SESSION_GONE) {
        lq_session_schedule_progress(session);
    }
}

static struct lq_request *request_at(struct lq_list *in_arrived)
{
    return LQ_CONTAINER(in_arrived, struct lq_request, queued.in_arrived);
}

static void dequeue_and_submit(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_session *session = request->session;
    lq_scheduler_remove(&hub->scheduler, session == NULL ? &hub->orphan_queue : &session->queue,
                        &request->queued);
    submit(hub, request);
}

static bool is_overloaded(const struct lq_hub *hub)
{
    return hub->scheduler.n > hub->backend->batch_max ||
           (int64_t)hub->scheduler.n > hub->backend->ops->room(hub->backend);
}

/* Submitting a request can queue a release, which belongs to the next event loop iteration. The
 * loops below therefore count the requests that were queued at their start. */

void lq_requests_submit_ended(struct lq_hub *hub)
{
    struct lq_list *next = hub->scheduler.arrived.next;
    for (uint64_t n = is_overloaded(hub) ? 0 : hub->scheduler.n; n > 0; n--) {
        struct lq_request *request = request_at(next);
        next = next->next;
        if (request->session != NULL && lq_session_ended_by_client(request->session)) {
            dequeue_and_submit(hub, request);
        }
    }
}

static void submit_in_turns(struct lq_hub *hub)
{
    int64_t room = hub->backend->ops->room(hub->backend);
    for (uint32_t n = 0; n < hub->backend->batch_max; n++) {
        struct lq_scheduler_item *item = lq_scheduler_take(&hub->scheduler, room - n);
        if (item == NULL) {
            return;
        }
        hub->counters.overloaded++;
        submit(hub, LQ_CONTAINER(item, struct lq_request, queued));
    }
}

void lq_requests_submit(struct lq_hub *hub)
{
    if (is_overloaded(hub)) {
        submit_in_turns(hub);
        return;
    }
    for (uint64_t n = hub->scheduler.n; n > 0; n--) {
        dequeue_and_submit(hub, request_at(hub->scheduler.arrived.next));
    }
}
