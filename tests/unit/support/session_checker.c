/* Checks the responses in randomized session tests against the rules of docs/internals/protocol.md. */
#include "session_checker.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_run_step.h"
#include "session_lock_invariants.h"
#include "session_request_tracker.h"

#include <stdlib.h>
#include <string.h>

#define ROUNDS_MAX 1000

struct watched {
    struct lq_rig_client *client;
    struct lq_pending pending;
    size_t n_checked;        /* bytes of the client's responses checked so far */
    bool has_received_error; /* an ERROR frame was received */
    /* The server has at some point postponed reading this client's requests. The timing and order
     * of their responses are therefore not checked. */
    bool was_paused;
    bool is_loss_recorded; /* record_lost has run for the closed connection */
};

struct lq_session_checker {
    struct lq_rig *rig;
    uint64_t requests_max;
    struct watched *clients;
    size_t n_clients;
    uint64_t last_order;
    struct lq_grants grants;
    struct {
        const struct lq_rig_client *client;
        size_t key_at;
        uint16_t key_len;
        uint16_t pool_size; /* 0 without a pool */
        uint64_t order;
    } * granted; /* acquires granted in the current event loop iteration */
    size_t n_granted, cap_granted;
    uint64_t seen[256];
    bool is_stopping;
};

static void *resized(void *memory, size_t count, size_t size)
{
    void *moved = reallocarray(memory, count, size);
    LQ_CHECK(moved != NULL);
    return moved;
}

struct lq_session_checker *lq_session_checker_new(struct lq_rig *rig, uint64_t requests_max)
{
    struct lq_session_checker *watch = resized(NULL, 1, sizeof *watch);
    *watch = (struct lq_session_checker){.rig = rig, .requests_max = requests_max};
    lq_grants_init(&watch->grants);
    return watch;
}

void lq_session_checker_free(struct lq_session_checker *watch)
{
    for (size_t i = 0; i < watch->n_clients; i++) {
        lq_pending_done(&watch->clients[i].pending);
    }
    free(watch->clients);
    free(watch->granted);
    lq_grants_done(&watch->grants);
    free(watch);
}

uint64_t lq_session_checker_seen(const struct lq_session_checker *watch, uint8_t op)
{
    return watch->seen[op];
}

/* ---- Responses. */

static void record_grant(struct lq_session_checker *watch, const struct watched *watched,
                         const struct lq_pending_request *request)
{
    bool is_departing = watched->client->is_eof_delivered || watched->client->session == NULL;
    /* The requests of a client that is disconnecting may run out of order, so they are exempt from
     * the FIFO check. So is a later attempt of a claim, which may return to an earlier position. */
    if (watched->was_paused || request->has_duplicate || is_departing ||
        request->frame.claim.attempt > 1) {
        return;
    }
    if (watch->n_granted == watch->cap_granted) {
        watch->cap_granted = 2 * watch->cap_granted + 16;
        watch->granted = resized(watch->granted, watch->cap_granted, sizeof *watch->granted);
    }
    watch->granted[watch->n_granted].client = watched->client;
    watch->granted[watch->n_granted].key_at = request->key_at;
    watch->granted[watch->n_granted].key_len = request->frame.key_len;
    watch->granted[watch->n_granted].pool_size = request->frame.pool != 0 ? request->limit : 0;
    watch->granted[watch->n_granted++].order = request->order;
}

/* Sets a bit for each slot of a grant. Returns false if the slots do not fit the request. */
static bool read_slots(const struct lq_pending_request *request, const struct lq_frame *answer,
                       uint64_t *slots)
{
    struct lq_reader reader = lq_reader_of(answer->slots, answer->slots_len);
    size_t n = answer->op == LQ_OP_SLOT ? 1 : answer->slots_len / 2;
    for (size_t i = 0, lowest = 0; i < n; i++) {
        size_t slot = answer->op == LQ_OP_SLOT ? answer->slot : lq_read_u16(&reader);
        if (slot < lowest || slot >= request->limit) {
            return false;
        }
        *slots |= UINT64_C(1) << lq_earlier(slot, 63);
        lowest = slot + 1;
    }
    return request->has_duplicate ||
           n == (request->frame.op == LQ_OP_POOL ? request->frame.count : request->frame.pool != 0);
}

static const char *check_grant(struct lq_session_checker *watch, const struct watched *watched,
                               const struct lq_pending_request *request,
                               const struct lq_frame *answer)
{
    struct lq_grant_terms terms = {watch->rig->now_ms, request->lease_ms, request->limit,
                                   request->frame.claim, 0};
    const char *fault = !read_slots(request, answer, &terms.slots)
                            ? "wrong slots"
                            : lq_grants_granted(&watch->grants, answer->token, answer->key,
                                                answer->key_len, &terms);
    record_grant(watch, watched, request);
    if (request->has_duplicate && watched->pending.has_claimed) {
        lq_grants_lost(&watch->grants, answer->token); /* its claim is not known */
    }
    return fault;
}

/* Checks that the client has opted in to this kind of response. */
static const char *check_support(const struct lq_pending *pending, const struct lq_frame *answer)
{
    if (answer->op == LQ_OP_INSTANCE && !pending->supports_instance) {
        return "INSTANCE sent to a client that did not request it";
    }
    if ((answer->op == LQ_OP_INFO && !pending->has_probed) ||
        (answer->op == LQ_OP_FAILED && !pending->supports_failed)) {
        return "INFO or FAILED sent to a client that does not support it";
    }
    if (answer->op == LQ_OP_FAILED && lq_reason_is_limit(answer->code) &&
        !pending->supports_instance) {
        return "a limit was named to a client without the level 3 probe";
    }
    return NULL;
}

/* Checks a response against its request, and records its effect on the locks. */
static const char *check_outcome(struct lq_session_checker *watch, const struct watched *watched,
                                 const struct lq_pending_request *request,
                                 const struct lq_frame *answer)
{
    uint64_t now_ms = watch->rig->now_ms;
    switch ((enum lq_op)answer->op) {
    case LQ_OP_ACQUIRE:
    case LQ_OP_SLOT:
    case LQ_OP_POOL:
        return check_grant(watch, watched, request, answer);
    case LQ_OP_RELEASE:
        lq_grants_released(&watch->grants, answer->token);
        return request->kind == LQ_OP_RELEASE ? NULL
                                              : "release response to a renewal, or out of order";
    case LQ_OP_RENEW:
        lq_grants_renewed(&watch->grants, answer->token, now_ms, request->lease_ms);
        return request->kind == LQ_OP_RENEW ? NULL
                                            : "renewal response to a release, or out of order";
    case LQ_OP_EXTEND_ONLY: /* the lease is unchanged */
        return request->frame.op == LQ_OP_EXTEND_ONLY
                   ? NULL
                   : "EXTEND_ONLY response to another request, or out of order";
    case LQ_OP_TIMEOUT:
    case LQ_OP_BUSY:
        return request->frame.op == LQ_OP_LINK && !request->has_duplicate
                   ? "a link was refused without FAILED"
                   : NULL;
    case LQ_OP_MISMATCH:
    case LQ_OP_NOT_HELD:
    case LQ_OP_PING:
    case LQ_OP_CANCEL:
    case LQ_OP_ERROR:
    case LQ_OP_INFO:
    case LQ_OP_FAILED:
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_CLAIM:
    case LQ_OP_LINK:
    case LQ_OP_ABANDON:
    case LQ_OP_CHECK:
    case LQ_OP_EXTEND:
    case LQ_OP_INSTANCE:
    case LQ_OP_WATCH:
    case LQ_OP_UNWATCH:
        break;
    case LQ_OP_RUN:
        return lq_run_answer_decode(answer->value, answer->value_len, &(struct lq_run_answer){0})
                   ? NULL
                   : "invalid answer to a run";
    case LQ_OP_WHO:
    case LQ_OP_DETAILS: /* pools of different sizes may have more holders than the smallest has slots */
        return !watch->grants.has_pools && request->frame.kind == 0 &&
                       answer->index < answer->holders && answer->holders > answer->limit
                   ? "more holders than the smallest limit"
                   : NULL;
    }
    return NULL;
}

static const char *check_answer(struct lq_session_checker *watch, struct watched *watched,
                                const struct lq_frame *answer)
{
    struct lq_pending_request request;
    const char *fault;
    watch->seen[answer->op]++;
    if (watched->has_received_error) {
        return "response after ERROR";
    }
    if (answer->op == LQ_OP_ERROR) {
        watched->has_received_error = true;
        return answer->code == watched->pending.fault ||
                       (watch->is_stopping && answer->code == LQ_WIRE_SHUTTING_DOWN)
                   ? NULL
                   : "ERROR without a cause";
    }
    /* A watch may be postponed by the limit on requests and then refused, within one iteration. No
     * pending request shows that the acquires after it were postponed too. */
    watched->was_paused |= answer->op == LQ_OP_FAILED && answer->code == LQ_REASON_MAX_WATCHES &&
                           watch->requests_max < lq_rig_defaults().hub.requests_max;
    fault = check_support(&watched->pending, answer);
    if (fault != NULL || answer->op == LQ_OP_INSTANCE) {
        return fault;
    }
    if (answer->op == LQ_OP_INFO) {
        return answer->ready == !watch->is_stopping ? NULL : "INFO reports the wrong readiness";
    }
    if (answer->op == LQ_OP_WATCH || answer->failed_op == LQ_OP_WATCH) {
        return lq_tracked_watches_response(&watched->pending.watches, answer);
    }
    if (!lq_pending_take(&watched->pending, answer, watch->rig->now_ms, &request)) {
        return answer->op == LQ_OP_TIMEOUT ? "TIMEOUT is early or matches no acquire"
                                           : "response matches no request";
    }
    if (!request.has_duplicate &&
        request.is_invalid != (answer->op == LQ_OP_FAILED && answer->code == LQ_REASON_RANGE)) {
        return "LQ_REASON_RANGE is missing, unjustified or out of order";
    }
    return check_outcome(watch, watched, &request, answer);
}

static const char *check_answers(struct lq_session_checker *watch, struct watched *watched)
{
    const struct lq_rig_client *client = watched->client;
    const char *fault = NULL;
    while (fault == NULL && watched->n_checked < client->answers.len) {
        struct lq_frame answer;
        size_t used;
        if (lq_response_decode(client->answers.at + watched->n_checked,
                               client->answers.len - watched->n_checked, &answer,
                               &used) != LQ_DECODED_FRAME) {
            return "malformed response";
        }
        fault = check_answer(watch, watched, &answer);
        watched->n_checked += used;
    }
    return fault;
}

/* ---- Checks at the end of an event loop iteration. */

/* Records which tokens the server may have released when this client's connection closed. A token
 * qualifies if its grant was never written to the client, or if the client had sent a release or
 * renewal for it that got no response. */
static void record_lost(struct lq_session_checker *watch, const struct watched *watched)
{
    const struct lq_rig_client *client = watched->client;
    struct lq_frame answer;
    size_t used;
    for (size_t at = 0; at < client->answers.len; at += used) {
        LQ_CHECK(lq_response_decode(client->answers.at + at, client->answers.len - at, &answer,
                                    &used) == LQ_DECODED_FRAME);
        if (lq_op_is_grant(answer.op) && at >= client->delivered) {
            lq_grants_lost(&watch->grants, answer.token);
        }
    }
    for (size_t i = 0; i < watched->pending.n; i++) {
        lq_grants_lost(&watch->grants, watched->pending.items[i].frame.token);
    }
}

/* Returns true if the server is postponing this client's requests, or did so until this event loop
 * iteration. In that case, the checker cannot tell when a request executes. */
static bool was_held_back(const struct watched *watched)
{
    for (size_t i = 0; i < watched->pending.n; i++) {
        if (lq_pending_is_immediate(&watched->pending.items[i])) {
            return true;
        }
    }
    return lq_tracked_watches_are_starting(&watched->pending.watches) ||
           !lq_session_wants_input(watched->client->session);
}

static bool has_strict_checks(const struct watched *watched)
{
    return watched->client->session != NULL && !watched->was_paused &&
           !watched->has_received_error && watched->pending.fault == 0 &&
           !watched->client->is_eof_delivered;
}

/* Commits and round trips take no time here, so the margin is at most its minimum. */
static bool must_be_queued(const struct lq_pending_request *request, uint64_t now_ms)
{
    uint64_t margin_ms = request->frame.op == LQ_OP_ACQUIRE
                             ? 0
                             : lq_earlier(request->wait_ms / 10, LQ_MARGIN_MIN_MS);
    return request->kind == LQ_OP_ACQUIRE && !request->has_duplicate &&
           (margin_ms == 0 || now_ms + margin_ms < lq_pending_deadline_ms(request));
}

/* Checks FIFO order for each of this client's waiting acquires: no later acquire of the same key
 * may have been granted in this event loop iteration, unless it has a larger pool. */
static const char *check_fifo(const struct lq_session_checker *watch, const struct watched *watched)
{
    for (size_t i = 0; i < watched->pending.n; i++) {
        const struct lq_pending_request *request = &watched->pending.items[i];
        const uint8_t *key = lq_pending_key(&watched->pending, request);
        for (size_t j = 0; j < watch->n_granted && must_be_queued(request, watch->rig->now_ms);
             j++) {
            if (watch->granted[j].key_len == request->frame.key_len &&
                watch->granted[j].order > request->order &&
                (request->frame.pool == 0 || watch->granted[j].pool_size <= request->limit) &&
                memcmp(watch->granted[j].client->requests.at + watch->granted[j].key_at, key,
                       request->frame.key_len) == 0) {
                return "lock granted out of FIFO order";
            }
        }
    }
    return NULL;
}

static const char *check_pending(const struct lq_session_checker *watch,
                                 const struct watched *watched)
{
    uint64_t n_pending = 0;
    for (size_t i = 0; i < watched->pending.n; i++) {
        n_pending += watched->pending.items[i].frame.op != LQ_OP_PING;
        if (watched->pending.items[i].must_cancel) {
            return "CANCEL had no effect";
        }
    }
    return n_pending > watch->requests_max ? "pending requests exceed the limit" : NULL;
}

static const char *check_client(struct lq_session_checker *watch, struct watched *watched)
{
    const char *fault = NULL;
    if (watched->client->session == NULL && !watched->is_loss_recorded) {
        record_lost(watch, watched);
        watched->is_loss_recorded = true;
    }
    if (watched->client->session != NULL && was_held_back(watched)) {
        watched->was_paused = true;
    }
    if (has_strict_checks(watched)) {
        fault = check_fifo(watch, watched);
        fault = fault == NULL ? check_pending(watch, watched) : fault;
    }
    return fault;
}

static void find_clients(struct lq_session_checker *watch)
{
    const struct lq_rig *rig = watch->rig;
    if (watch->n_clients < rig->n_clients) {
        watch->clients = resized(watch->clients, rig->n_clients, sizeof *watch->clients);
        for (size_t i = watch->n_clients; i < rig->n_clients; i++) {
            watch->clients[i] = (struct watched){.client = rig->clients[i]};
            lq_pending_init(&watch->clients[i].pending, rig->clients[i]);
        }
        watch->n_clients = rig->n_clients;
    }
}

/* Checks all requests and responses of the latest event loop iteration. */
static const char *check_iteration(struct lq_session_checker *watch)
{
    const char *fault = NULL;
    for (size_t i = 0; i < watch->n_clients; i++) {
        lq_pending_read(&watch->clients[i].pending, watch->rig->now_ms, &watch->last_order,
                        &watch->grants);
    }
    for (size_t i = 0; i < watch->n_clients && fault == NULL; i++) {
        fault = check_answers(watch, &watch->clients[i]);
    }
    for (size_t i = 0; i < watch->n_clients && fault == NULL; i++) {
        fault = check_client(watch, &watch->clients[i]);
    }
    return fault != NULL ? fault : lq_grants_check(&watch->grants, watch->rig->now_ms);
}

const char *lq_session_checker_iterate(struct lq_session_checker *watch)
{
    find_clients(watch);
    watch->n_granted = 0;
    lq_rig_iterate(watch->rig);
    return check_iteration(watch);
}

const char *lq_session_checker_stop(struct lq_session_checker *watch)
{
    find_clients(watch);
    watch->n_granted = 0;
    watch->is_stopping = true;
    lq_rig_stop(watch->rig);
    return check_iteration(watch);
}

/* ---- Checks across several event loop iterations. */

/* Checks that, once the hub is idle, the only pending requests are waits that have not expired. */
static const char *check_quiet(const struct lq_session_checker *watch)
{
    for (size_t i = 0; i < watch->n_clients; i++) {
        const struct watched *watched = &watch->clients[i];
        bool is_served =
            watched->client->session != NULL && lq_session_wants_input(watched->client->session);
        if (watched->client->session != NULL && watched->client->is_eof_delivered &&
            watched->pending.n > 0) {
            return "request has no response after EOF";
        }
        for (size_t j = 0; j < watched->pending.n && is_served; j++) {
            const struct lq_pending_request *request = &watched->pending.items[j];
            if (lq_pending_is_immediate(request) && !request->has_duplicate) {
                return "request has no response";
            }
            if (has_strict_checks(watched) && !request->has_duplicate &&
                lq_pending_deadline_ms(request) <= watch->rig->now_ms) {
                return "expired wait has no response";
            }
        }
    }
    return NULL;
}

static const char *check_watches(struct lq_session_checker *watch)
{
    const char *fault = NULL;
    for (size_t i = 0; i < watch->n_clients && fault == NULL; i++) {
        const struct lq_rig_client *client = watch->clients[i].client;
        if (client->session != NULL && lq_session_wants_input(client->session) &&
            client->delivered == client->answers.len) {
            fault = lq_tracked_watches_check_idle(&watch->clients[i].pending.watches, watch->rig);
        }
    }
    return fault;
}

const char *lq_session_checker_run_until_idle(struct lq_session_checker *watch)
{
    const char *fault;
    int n_iterations = 0;
    do {
        fault = lq_session_checker_iterate(watch);
        if (++n_iterations > 100000) {
            return "hub never becomes idle";
        }
    } while (fault == NULL && lq_rig_is_busy(watch->rig));
    fault = fault == NULL ? check_watches(watch) : fault;
    return fault == NULL ? check_quiet(watch) : fault;
}

const char *lq_session_checker_advance(struct lq_session_checker *watch, uint64_t ms)
{
    struct lq_rig *rig = watch->rig;
    uint64_t until_ms = rig->now_ms + ms, deadline_ms;
    const char *fault = NULL;
    while (fault == NULL && (deadline_ms = lq_hub_deadline(rig->hub)) <= until_ms) {
        rig->now_ms = deadline_ms > rig->now_ms ? deadline_ms : rig->now_ms;
        fault = lq_session_checker_run_until_idle(watch);
    }
    rig->now_ms = until_ms;
    return fault == NULL ? lq_session_checker_run_until_idle(watch) : fault;
}

/* Checks a closed connection. After a clean close, every request must have a response. After an
 * ERROR, only waiting acquires may lack one. */
static const char *check_ended(const struct watched *watched)
{
    bool is_bad = watched->pending.fault != 0;
    if (watched->client->end == LQ_RIG_CONNECTED) {
        return "session did not close";
    }
    if (watched->client->end == LQ_RIG_CLOSED && is_bad && !watched->has_received_error) {
        return "malformed frame did not cause an ERROR";
    }
    for (size_t i = 0; i < watched->pending.n && watched->client->end == LQ_RIG_CLOSED; i++) {
        const struct lq_pending_request *request = &watched->pending.items[i];
        bool is_unambiguous = !watched->was_paused && !request->has_duplicate;
        if (!watched->has_received_error || (is_unambiguous && lq_pending_is_immediate(request))) {
            return "request has no response when the connection closes";
        }
    }
    return NULL;
}

const char *lq_session_checker_finish(struct lq_session_checker *watch)
{
    struct lq_rig *rig = watch->rig;
    const char *fault;
    int rounds = 0;
    find_clients(watch);
    for (size_t i = 0; i < watch->n_clients; i++) {
        if (rig->clients[i]->session != NULL) {
            lq_rig_send_eof(rig->clients[i]);
            lq_rig_set_window(rig->clients[i], LQ_RIG_OPEN_WINDOW);
        }
    }
    do { /* repeat, because an expiry may grant the lock to a waiter, whose lease must expire too */
        fault = lq_session_checker_advance(watch, 1000 * (LQ_SECONDS_MAX + UINT64_C(1)));
    } while (fault == NULL && lq_hub_deadline(rig->hub) != UINT64_MAX && ++rounds < ROUNDS_MAX);
    for (size_t i = 0; i < watch->n_clients && fault == NULL; i++) {
        fault = check_ended(&watch->clients[i]);
    }
    if (fault == NULL &&
        (lq_hub_n_sessions(rig->hub) > 0 || lq_hub_input_work(rig->hub) > 0 ||
         lq_hub_counters(rig->hub).watches > 0 || lq_hub_deadline(rig->hub) != UINT64_MAX)) {
        fault = "hub is not empty at the end";
    }
    if (fault == NULL && (lq_rig_counts(rig).keys > 0 || lq_rig_counts(rig).waiters > 0 ||
                          lq_rig_counts(rig).state_bytes > 0)) {
        fault = "lock table is not empty at the end";
    }
    return fault;
}
