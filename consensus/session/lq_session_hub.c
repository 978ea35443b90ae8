/* The steps of one event loop iteration, and why they are in this order:
 *
 * 1. Cancel the waiting acquires of ended sessions, so that no lock is granted to a disconnected
 *    client.
 * 2. Run the backend's due work. Lease expiry comes before requests, so that no request sees an
 *    expired holder.
 * 3. Submit the last requests of ended sessions, then cancel their waiting acquires again. This
 *    comes before step 4 because the order of reading may differ from the order of arrival. These
 *    requests and the disconnect may have arrived before another client's release.
 * 4. Submit the other requests (lq_scheduler.h), and continue closing the sessions that are ending
 *    and withdrawing the waiters of silent clients.
 * 5. Time out the acquires whose wait has expired. This comes late, so that a grant wins over a
 *    timeout at the same instant.
 * 6. Run background work.
 * 7. Send watch events. This comes last, so that responses are written first.
 *
 * Every step does a bounded amount of work. If work is left over, lq_hub_deadline requests another
 * iteration as soon as the backend has room for it. */
#include "lq_session_hub.h"

#include "lq_check.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_request.h"
#include "lq_session_hub_impl.h"

/* Number of objects that each free list caches. This is enough for the requests of a busy event
 * loop iteration, and for one response on each of a few hundred connections. */
#define KEEP_REQUESTS 8192
#define KEEP_CHUNKS   512
#define KEEP_CARRIES  512

/* The maximum length of key, value and slots for each size class of requests. The lengths double, so at
 * most half of a long key's space is wasted. */
static const size_t request_key_len[REQUEST_SIZES] = {
    64, 128, 256, 512, LQ_KEY_MAX, LQ_KEY_MAX + LQ_VALUE_MAX + 2 * LQ_POOL_COUNT_MAX};

struct lq_hub *lq_hub_new(const struct lq_hub_options *options, struct lq_backend *backend)
{
    struct lq_hub *hub = lq_calloc(1, sizeof *hub);
    LQ_CHECK(options->requests_max >= 1 && backend->batch_max >= 1);
    hub->options = *options;
    hub->backend = backend;
    hub->is_ready = backend->is_ready;
    hub->level = backend->level;
    hub->instance = backend->instance;
    lq_list_init(&hub->sessions);
    lq_client_identities_init(&hub->identities, hub->options.secret);
    lq_list_init(&hub->touched);
    lq_list_init(&hub->progress);
    lq_scheduler_init(&hub->scheduler);
    lq_list_init(&hub->orphans);
    lq_scheduler_group_init(&hub->orphan_group);
    lq_scheduler_queue_init(&hub->orphan_queue, &hub->orphan_group);
    lq_list_init(&hub->stalled);
    lq_list_init(&hub->unindexed);
    lq_list_init(&hub->silence_checks);
    lq_map_init(&hub->by_owner, lq_request_owner_hash, hub);
    lq_deadlines_init(&hub->waits);
    lq_heap_init(&hub->stalls);
    lq_hub_watches_init(hub);
    for (int i = 0; i < REQUEST_SIZES; i++) {
        lq_freelist_init(&hub->requests[i], offsetof(struct lq_request, key) + request_key_len[i],
                         KEEP_REQUESTS >> i);
    }
    lq_outbuf_freelist_init(&hub->chunks, KEEP_CHUNKS);
    lq_freelist_init(&hub->carries, LQ_SHORT_FRAME_MAX, KEEP_CARRIES);
    return hub;
}

static void free_requests(struct lq_hub *hub, struct lq_list *requests)
{
    struct lq_list *member;
    while ((member = lq_list_take(requests)) != NULL) {
        lq_request_free(hub, LQ_CONTAINER(member, struct lq_request, in_session));
    }
}

/* Frees the queued cancel requests. They belong to no list except those of the scheduler. Every
 * other request is freed through the lists of its session, or through `hub->orphans`. */
static void free_unsubmitted_cancels(struct lq_hub *hub)
{
    struct lq_list *member;
    while ((member = lq_list_take(&hub->scheduler.arrived)) != NULL) {
        struct lq_request *request = LQ_CONTAINER(member, struct lq_request, queued.in_arrived);
        if (lq_list_is_empty(&request->in_session)) {
            lq_request_free(hub, request);
        }
    }
}

static void free_sessions(struct lq_hub *hub)
{
    while (!lq_list_is_empty(&hub->sessions)) {
        struct lq_session *session = LQ_CONTAINER(hub->sessions.next, struct lq_session, in_hub);
        free_requests(hub, &session->requests);
        free_requests(hub, &session->cancelling);
        lq_session_free(session);
    }
}

void lq_hub_free(struct lq_hub *hub)
{
    if (hub == NULL) {
        return;
    }
    free_unsubmitted_cancels(hub);
    free_requests(hub, &hub->orphans);
    free_sessions(hub);
    lq_hub_watches_done(hub);
    lq_client_identities_done(&hub->identities);
    lq_map_done(&hub->by_owner);
    lq_deadlines_done(&hub->waits);
    lq_heap_done(&hub->stalls);
    for (int i = 0; i < REQUEST_SIZES; i++) {
        lq_freelist_done(&hub->requests[i]);
    }
    lq_freelist_done(&hub->chunks);
    lq_freelist_done(&hub->carries);
    lq_free(hub);
}

/* Cancels up to `budget` waiting requests of ended sessions and returns the remaining budget.
 * Visiting a session costs no budget. Otherwise, when thousands of sessions end together, the
 * visits would use up the budget before any request is canceled. */
static uint64_t cancel_ended_waits(struct lq_hub *hub, uint64_t budget)
{
    for (struct lq_list *at = hub->progress.next; at != &hub->progress && budget > 0;
         at = at->next) {
        struct lq_session *session = LQ_CONTAINER(at, struct lq_session, in_progress);
        if (lq_session_is_drained(session)) {
            budget = lq_requests_cancel_all(session, budget);
        }
    }
    return budget;
}

static void progress_sessions(struct lq_hub *hub, uint64_t budget)
{
    uint64_t n_queued_max = hub->scheduler.n + LQ_ITERATION_WORK;
    uint64_t work_max = hub->input_work + LQ_ITERATION_WORK;
    struct lq_list *member;
    while (budget > 0 && hub->scheduler.n < n_queued_max && hub->input_work < work_max &&
           (member = lq_list_take(&hub->progress)) != NULL) {
        budget = lq_session_progress(LQ_CONTAINER(member, struct lq_session, in_progress), budget);
    }
}

/* Rechecks every session when the total of unsent responses crosses its limit in either direction,
 * because some sessions must then pause or may resume. */
static void check_unread_total(struct lq_hub *hub)
{
    bool is_over = hub->unread_total >= hub->options.unread_total_max;
    if (is_over == hub->is_over_total) {
        return;
    }
    hub->is_over_total = is_over;
    for (struct lq_list *at = hub->sessions.next; at != &hub->sessions; at = at->next) {
        struct lq_session *session = LQ_CONTAINER(at, struct lq_session, in_hub);
        lq_session_update_stall_timer(session);
        if (session->out.unread > 0) {
            lq_session_touch(session); /* so that the I/O layer stops or resumes reading */
        }
    }
}

static void start_stall_timers(struct lq_hub *hub)
{
    struct lq_list *member;
    while ((member = lq_list_take(&hub->stalled)) != NULL) {
        lq_heap_insert(&hub->stalls, &LQ_CONTAINER(member, struct lq_session, in_stalled)->by_stall,
                       hub->now_ms + hub->options.unread_timeout_ms);
    }
}

static void abort_stalled(struct lq_hub *hub)
{
    for (int i = 0; i < LQ_ITERATION_CLOSE_WORK && lq_heap_first_ms(&hub->stalls) <= hub->now_ms;
         i++) {
        lq_session_abort(LQ_CONTAINER(lq_heap_first(&hub->stalls), struct lq_session, by_stall));
    }
}

/* Timeouts and closing sessions cancel acquires without passing the scheduler, and a client can
 * cause a million cancellations at once. So they pause while the backend is far over its limit,
 * which leaves half of the headroom to other clients. If those clients keep the backend that busy,
 * cancellations take turns with them. */
static bool has_room_for_cancels(const struct lq_hub *hub)
{
    return hub->backend->ops->room(hub->backend) > -LQ_SCHEDULER_HEADROOM / 2 ||
           hub->n_since_cancels >= LQ_SCHEDULER_TURN;
}

void lq_hub_iterate(struct lq_hub *hub, uint64_t now_ms)
{
    bool may_cancel = has_room_for_cancels(hub);
    uint64_t budget;
    LQ_CHECK(now_ms >= hub->now_ms);
    hub->now_ms = hub->backend->now_ms = now_ms;
    lq_watches_follow_backend(hub); /* a cancel already takes the backend's answers */
    budget = cancel_ended_waits(hub, may_cancel ? LQ_ITERATION_CLOSE_WORK : 0);
    hub->backend->ops->begin(hub->backend, now_ms);
    lq_hub_notify_status(hub);
    lq_watches_follow_backend(hub);
    lq_requests_take_answers(hub);
    if (!lq_list_is_empty(&hub->progress)) {
        lq_requests_submit_ended(hub);
        budget = cancel_ended_waits(hub, budget);
    }
    lq_requests_submit(hub);
    lq_silence_run_checks(hub);
    progress_sessions(hub, budget);
    if (may_cancel) {
        lq_requests_time_out(hub);
        hub->n_since_cancels = 0;
    }
    hub->input_work = 0;
    hub->backend->ops->end(hub->backend);
    lq_requests_take_answers(hub);
    lq_watches_fan_out(hub);
    check_unread_total(hub);
    start_stall_timers(hub);
    abort_stalled(hub);
}

struct lq_session *lq_hub_take_touched(struct lq_hub *hub)
{
    struct lq_session *session;
    if (lq_list_is_empty(&hub->touched)) {
        return NULL;
    }
    session = LQ_CONTAINER(hub->touched.next, struct lq_session, in_touched);
    lq_session_untouch(session);
    return session;
}

uint64_t lq_hub_input_work(const struct lq_hub *hub)
{
    return hub->input_work;
}

uint64_t lq_hub_deadline(const struct lq_hub *hub)
{
    uint64_t deadline = hub->backend->ops->deadline(hub->backend);
    bool may_cancel = has_room_for_cancels(hub);
    bool has_work = lq_scheduler_is_ready(&hub->scheduler, hub->backend->ops->room(hub->backend)) ||
                    (may_cancel && !lq_list_is_empty(&hub->progress)) ||
                    !lq_list_is_empty(&hub->stalled) || !lq_list_is_empty(&hub->touched) ||
                    lq_watches_have_work(hub);
    if (has_work) {
        return 0;
    }
    if (may_cancel) {
        deadline = lq_earlier(deadline, lq_deadlines_first_ms(&hub->waits));
    }
    deadline = lq_earlier(deadline, lq_silence_deadline(hub));
    return lq_earlier(deadline, lq_heap_first_ms(&hub->stalls));
}

void lq_hub_announce_shutdown(struct lq_hub *hub)
{
    hub->is_shutting_down = true;
    lq_hub_notify_status(hub);
    lq_watches_follow_backend(hub);
}

void lq_hub_stop(struct lq_hub *hub)
{
    lq_hub_announce_shutdown(hub);
    for (struct lq_list *at = hub->sessions.next; at != &hub->sessions; at = at->next) {
        lq_session_end(LQ_CONTAINER(at, struct lq_session, in_hub), LQ_WIRE_SHUTTING_DOWN);
    }
}

bool lq_hub_has_stopped(const struct lq_hub *hub)
{
    return hub->n_responsive == 0;
}

uint64_t lq_hub_extra_ms(const struct lq_hub *hub)
{
    return hub->backend->extra_ms;
}

bool lq_hub_is_empty(const struct lq_hub *hub)
{
    return lq_list_is_empty(&hub->sessions) && lq_list_is_empty(&hub->orphans) &&
           hub->scheduler.n == 0;
}

uint64_t lq_hub_n_sessions(const struct lq_hub *hub)
{
    return hub->n_sessions;
}

bool lq_hub_was_pinged(const struct lq_hub *hub, uint64_t nonce)
{
    const struct lq_list *at = hub->sessions.prev;
    for (int i = 0; i < LQ_ITERATION_SEARCHED && at != &hub->sessions; i++, at = at->prev) {
        const struct lq_session *session = LQ_CONTAINER(at, struct lq_session, in_hub);
        if (session->state == LQ_SESSION_OPEN && session->last_nonce == nonce) {
            return true;
        }
    }
    return false;
}

struct lq_hub_counters lq_hub_counters(const struct lq_hub *hub)
{
    return hub->counters;
}
