/* Requests of the libuv client, from the API call to the callback. */
#include "lq_api_args.h"
#include "lq_check.h"
#include "lq_error_class.h"
#include "lq_holder_description.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv.h"

/* ---- Submitting requests. */

static struct loquet_uv_wait *new_wait(struct loquet_uv *client, enum lq_goal goal, void *context)
{
    struct loquet_uv_wait *wait = lq_calloc(1, sizeof *wait);

    wait->client = client;
    wait->goal = goal;
    wait->context = context;
    wait->began_ms = lq_time_now_ms();
    wait->began_us = lq_time_now_us();
    lq_list_init(&wait->in_ticket);
    lq_list_init(&wait->in_refused);
    client->n_waits++;
    return wait;
}

/* Submits a request, or queues it for rejection. `problem` is an error that was already found in
 * its arguments, or NULL. */
static void submit(struct loquet_uv_wait *wait, struct lq_request_params *params,
                   const char *problem)
{
    struct loquet_uv *client = wait->client;

    params->user = wait;
    wait->lease_ms = params->lease_ms;
    if (!lq_client_base_refuses(&client->base, problem, &wait->why)) {
        wait->request = lq_driver_submit(&client->base.driver, params, &wait->why);
    }
    if (wait->request == NULL) {
        lq_list_append(&client->refused, &wait->in_refused);
    }
    lq_uv_wake(client);
}

static struct loquet_uv_wait *acquire(struct loquet_uv_wait *wait, struct lq_request_params *params,
                                      const char *problem, loquet_uv_acquired_fn *on_done)
{
    wait->on_acquired = on_done;
    submit(wait, params, problem);
    /* create no ticket for a rejected request: its key may be invalid */
    if (wait->request != NULL) {
        wait->ticket = lq_uv_ticket_new(wait->client, params->key, params->key_len, 0);
    }
    return wait;
}

struct loquet_uv_wait *loquet_uv_acquire(struct loquet_uv *client,
                                         const struct loquet_request *request,
                                         loquet_uv_acquired_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_ACQUIRE, context);
    struct lq_request_params params;
    const char *problem = lq_api_args_read_request(request, wait->began_ms, &params);

    LQ_CHECK(request->cancel == NULL);
    wait->is_legacy = true;
    return acquire(wait, &params, problem, on_done);
}

static const char *read_lock(struct loquet_uv_wait *wait, const struct loquet_lock_request *request,
                             struct loquet_lock_request *ret_known,
                             struct lq_request_params *ret_params)
{
    const char *problem = lq_api_args_read_lock(request, wait->began_ms, ret_known, ret_params);

    if (problem == NULL && ret_known->holder != NULL) {
        wait->ret_holder = ret_known->holder;
        ret_params->holder = wait->holder = lq_calloc(1, sizeof *wait->holder);
    }
    LQ_CHECK(problem != NULL || ret_known->cancel == NULL);
    return problem;
}

struct loquet_uv_wait *loquet_uv_lock(struct loquet_uv *client,
                                      const struct loquet_lock_request *request,
                                      loquet_uv_acquired_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_ACQUIRE, context);
    struct lq_request_params params = {0};
    struct loquet_lock_request known;
    const char *problem = read_lock(wait, request, &known, &params);

    if (problem == NULL && !lq_uv_is_inherited(client)) {
        problem = lq_api_args_read_pool(&known, &client->base.pools, &params);
    }
    wait->pool = params.pool;
    return acquire(wait, &params, problem, on_done);
}

struct loquet_uv_wait *loquet_uv_lock_all(struct loquet_uv *client,
                                          const struct loquet_lock_request *request,
                                          const struct loquet_keys *keys, loquet_uv_set_fn *on_done,
                                          void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_ACQUIRE, context);
    struct lq_request_params params = {0};
    struct loquet_lock_request known;
    const char *problem = read_lock(wait, request, &known, &params);

    if (problem == NULL) {
        problem = lq_api_args_read_keys(&known, keys, &params, &wait->ret_failed);
    }
    wait->lock_set = params.lock_set;
    wait->on_set = on_done;
    submit(wait, &params, problem);
    return wait;
}

struct loquet_uv_wait *loquet_uv_campaign(struct loquet_uv *client,
                                          const struct loquet_election *election,
                                          loquet_uv_acquired_fn *on_done,
                                          loquet_uv_lost_fn *on_lost, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_ACQUIRE, context);
    struct loquet_election known = {0};
    const char *problem = lq_api_args_read_election(election, &known);
    struct lq_request_params params = lq_api_args_campaign(&known, wait->began_ms);

    if (problem == NULL && (known.cancel != NULL || known.on_lost != NULL)) {
        problem = "an election for libuv must not set cancel or on_lost";
    }
    wait->is_campaign = true;
    wait->on_lost = on_lost;
    return acquire(wait, &params, problem, on_done);
}

void loquet_uv_give_up(struct loquet_uv_wait *wait)
{
    struct loquet_uv *client = wait->client;

    if (wait->request != NULL) {
        lq_core_cancel(lq_client_base_core(&client->base), wait->request, lq_time_now_ms());
        lq_uv_wake(client);
    }
}

/* Submits a request that operates on a ticket. */
static void submit_for_ticket(struct loquet_uv_ticket *ticket, struct loquet_uv_wait *wait,
                              struct lq_request_params *params, const char *problem)
{
    wait->ticket = ticket;
    lq_list_append(&ticket->waits, &wait->in_ticket);
    submit(wait, params, problem);
}

void loquet_uv_release(struct loquet_uv_ticket *ticket, loquet_uv_done_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(ticket->client, LQ_GOAL_RELEASE, context);
    struct lq_request_params params = lq_lock_state_params(&ticket->lock_state, LQ_GOAL_RELEASE,
                                                           wait->began_ms + LQ_REQUEST_TIMEOUT_MS);

    wait->on_done = on_done;
    wait->is_legacy = true;
    params.is_allowed_while_closing &= !ticket->client->handles_closing; /* no I/O follows that */
    lq_client_base_allow_release(&ticket->client->base);
    lq_lock_state_begin_release(&ticket->lock_state, lq_client_base_core(&ticket->client->base));
    submit_for_ticket(ticket, wait, &params, NULL);
}

static struct loquet_uv_wait *renew(struct loquet_uv_ticket *ticket, uint32_t lease_ms,
                                    const char *problem, loquet_uv_done_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(ticket->client, LQ_GOAL_RENEW, context);
    struct lq_request_params params = lq_lock_state_params(&ticket->lock_state, LQ_GOAL_RENEW,
                                                           wait->began_ms + LQ_REQUEST_TIMEOUT_MS);

    wait->on_done = on_done;
    if (lease_ms > 0) {
        params.lease_ms = lease_ms;
    }
    submit_for_ticket(ticket, wait, &params, problem);
    if (wait->request != NULL) {
        lq_lock_state_begin_renewal(&ticket->lock_state, lq_client_base_core(&ticket->client->base),
                                    params.lease_ms, wait->began_ms);
    }
    return wait;
}

void loquet_uv_renew(struct loquet_uv_ticket *ticket, uint32_t lease_s, loquet_uv_done_fn *on_done,
                     void *context)
{
    uint32_t lease_ms = 0;
    const char *problem = lq_api_args_read_lease(lease_s, &lease_ms);

    renew(ticket, lease_ms, problem, on_done, context)->is_legacy = true;
}

void loquet_uv_renew_ms(struct loquet_uv_ticket *ticket, uint32_t lease_ms,
                        loquet_uv_done_fn *on_done, void *context)
{
    (void)renew(ticket, lease_ms, NULL, on_done, context);
}

void loquet_uv_who(struct loquet_uv *client, const char *key, size_t key_len, uint32_t index,
                   loquet_uv_told_fn *on_done, void *context)
{
    loquet_uv_who_items(client, key, key_len, index, NULL, on_done, context);
}

/* NOLINTNEXTLINE(readability-function-size): the parameters of loquet_uv_who, and one more */
void loquet_uv_who_items(struct loquet_uv *client, const char *key, size_t key_len, uint32_t index,
                         struct loquet_items *ret_items, loquet_uv_told_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_WHO, context);
    struct lq_request_params params;

    wait->holder = lq_calloc(1, sizeof *wait->holder);
    wait->on_holder = on_done;
    params = lq_api_args_who(key, key_len, index, wait->holder, wait->began_ms);
    params.items = ret_items;
    submit(wait, &params, NULL);
}

void loquet_uv_check(struct loquet_uv *client, const char *key, size_t key_len, uint64_t token,
                     loquet_uv_checked_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_CHECK, context);
    struct lq_request_params params;
    const char *problem = lq_api_args_read_check(key, key_len, token, wait->began_ms, &params);

    wait->on_checked = on_done;
    submit(wait, &params, problem);
}

void loquet_uv_leader(struct loquet_uv *client, const char *key, size_t key_len,
                      loquet_uv_state_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_WATCH, context);
    struct lq_request_params params;

    wait->state = lq_calloc(1, sizeof *wait->state);
    wait->on_state = on_done;
    params = lq_api_args_watch(key, key_len, wait->state, wait->began_ms);
    submit(wait, &params, NULL);
}

static void submit_ping(struct loquet_uv_wait *wait)
{
    struct lq_request_params params = {.goal = LQ_GOAL_PING,
                                       .deadline_ms = wait->began_ms + LQ_REQUEST_TIMEOUT_MS};

    wait->began_us = lq_time_now_us();
    submit(wait, &params, NULL);
}

void loquet_uv_ping(struct loquet_uv *client, loquet_uv_alive_fn *on_done, void *context)
{
    struct loquet_uv_wait *wait = new_wait(client, LQ_GOAL_PING, context);

    wait->on_alive = on_done;
    submit_ping(wait);
}

/* ---- Completing requests and running their callbacks. */

static enum loquet_result result_of(const struct loquet_uv_wait *wait,
                                    const struct lq_operation_outcome *outcome)
{
    return wait->is_legacy ? outcome->result : lq_api_args_result(outcome);
}

static void end_who(const struct loquet_uv_wait *wait, enum loquet_result result)
{
    struct loquet_holder holder = {.size = sizeof holder};

    lq_holder_export(wait->holder, &holder);
    wait->on_holder(wait->context, result, &holder, &wait->why);
}

static void end_check(const struct loquet_uv_wait *wait, const struct lq_operation_outcome *outcome)
{
    struct loquet_token_info info = {.size = sizeof info};

    lq_holder_export_check(outcome, lq_time_now_ms(), &info);
    wait->on_checked(wait->context, result_of(wait, outcome), &info, &wait->why);
}

static void end_leader(const struct loquet_uv_wait *wait, enum loquet_result result)
{
    struct loquet_state state = {.size = sizeof state};

    lq_holder_export_state(wait->state, &state);
    wait->on_state(wait->context, result, &state, &wait->why);
}

static void deliver_event(const struct loquet_uv_wait *wait,
                          const struct lq_request_params *request)
{
    lq_event_deliver(
        lq_reporter_call_event(&wait->client->base.reporter, request, wait->began_ms, &wait->why));
}

/* Delivers the event for a release or renewal. */
static void report(const struct loquet_uv_wait *wait)
{
    struct lq_request_params request = {
        .goal = wait->goal, .key = wait->key, .key_len = wait->key_len, .token = wait->token};

    if (wait->ticket != NULL) {
        request = lq_lock_state_params(&wait->ticket->lock_state, wait->goal, 0);
    }
    deliver_event(wait, &request);
}

/* Starts renewing the lock of an elected candidate. If its lease has just expired, the loss is
 * reported as usual. */
static void keep_elected(const struct loquet_uv_wait *wait)
{
    uint64_t ends_ms = lq_lock_state_ends_ms(&wait->ticket->lock_state);

    wait->ticket->on_lost = wait->on_lost;
    wait->ticket->context = wait->context;
    LQ_CHECK(lq_lock_state_start_auto_renew(&wait->ticket->lock_state,
                                            lq_client_base_core(&wait->client->base),
                                            lq_earlier(lq_time_now_ms(), ends_ms - 1)));
}

static void end_granted(struct loquet_uv_wait *wait, const struct lq_held_acquire *acquire)
{
    struct loquet_uv_set *set = NULL;

    if (wait->on_set != NULL) {
        set = lq_uv_set_new(wait->client, acquire);
    } else {
        lq_held_acquire_record(acquire, 0, &wait->ticket->lock_state, &wait->ticket->lock_state);
    }
    if (wait->is_campaign) {
        keep_elected(wait);
    }
    for (size_t i = 0; i < lq_held_acquire_count(acquire); i++) {
        const struct lq_request_params lock = lq_held_acquire_lock(acquire, i);
        deliver_event(wait, &lock);
    }
    if (wait->on_set != NULL) {
        wait->on_set(wait->context, LOQUET_ACQUIRED, set, &wait->why);
    } else {
        wait->on_acquired(wait->context, LOQUET_ACQUIRED, wait->ticket, &wait->why);
    }
}

static void end_not_granted(struct loquet_uv_wait *wait, const struct lq_request_params *failed,
                            enum loquet_result result)
{
    if (wait->on_set == NULL || wait->lock_set != NULL) { /* an invalid set has no event */
        deliver_event(wait, failed);
    }
    if (wait->lock_set != NULL) {
        lq_held_set_name_failed(wait->lock_set, &wait->why, wait->ret_failed);
    }
    lq_lock_set_free(wait->lock_set);
    loquet_uv_ticket_free(wait->ticket);
    if (wait->on_set != NULL) {
        wait->on_set(wait->context, result, NULL, &wait->why);
    } else {
        wait->on_acquired(wait->context, result, NULL, &wait->why);
    }
}

static void end_acquire(struct loquet_uv_wait *wait, const struct lq_operation_outcome *outcome)
{
    struct lq_request_params failed, params = {.lease_ms = wait->lease_ms,
                                               .pool = wait->pool,
                                               .lock_set = wait->lock_set,
                                               .holder = wait->holder};
    const struct lq_held_acquire acquire = {&params, outcome, &wait->client->base,
                                            wait->ret_holder};

    if (wait->ticket != NULL) {
        params.key = wait->ticket->lock_state.key;
        params.key_len = wait->ticket->lock_state.key_len;
    }
    wait->request = NULL; /* the event callback may call loquet_uv_give_up */
    failed = lq_held_acquire_explain(&acquire, lq_time_now_ms(), &wait->why);
    if (outcome->result == LOQUET_ACQUIRED) {
        end_granted(wait, &acquire);
    } else {
        end_not_granted(wait, &failed, result_of(wait, outcome));
    }
}

static void end_renewal(struct loquet_uv_wait *wait, struct lq_operation_outcome *outcome)
{
    if (wait->ticket != NULL && wait->request != NULL) {
        lq_lock_state_end_renewal(&wait->ticket->lock_state,
                                  lq_client_base_core(&wait->client->base), wait->lease_ms,
                                  wait->began_ms, outcome);
        if (outcome->why == LQ_WHY_STRAY_RENEWAL) {
            lq_server_set_explain(&wait->client->base.driver.cluster, outcome, &wait->why);
        }
        lq_uv_wake(wait->client);
    }
    report(wait);
}

/* Sends the second ping after the first has succeeded, and returns whether it did. The first ping
 * establishes the connection, and the second is timed. */
static bool ping_again(struct loquet_uv_wait *wait, enum loquet_result result)
{
    if (result != LOQUET_ALIVE || wait->measuring) {
        return false;
    }
    wait->measuring = true;
    submit_ping(wait);
    return true;
}

void lq_uv_wait_end(struct loquet_uv_wait *wait, struct lq_operation_outcome *outcome)
{
    if (wait->goal == LQ_GOAL_PING && ping_again(wait, outcome->result)) {
        return;
    }
    lq_list_remove(&wait->in_ticket);
    wait->client->n_waits--;
    if (wait->request != NULL && lq_client_base_refuses(&wait->client->base, NULL, &wait->why)) {
        /* in a forked child, the response goes only to the parent process */
        outcome->result = LOQUET_INDETERMINATE;
        lq_error_class_set(&wait->why, LOQUET_ERROR_UNKNOWN);
    } else if (wait->request != NULL) {
        lq_server_set_explain(&wait->client->base.driver.cluster, outcome, &wait->why);
    }
    switch (wait->goal) {
    case LQ_GOAL_ACQUIRE:
        end_acquire(wait, outcome);
        break;
    case LQ_GOAL_RELEASE:
        if (wait->ticket != NULL) {
            lq_lock_state_end_release(&wait->ticket->lock_state, outcome);
        }
        report(wait);
        break;
    case LQ_GOAL_RENEW:
        end_renewal(wait, outcome);
        break;
    case LQ_GOAL_WHO:
        end_who(wait, result_of(wait, outcome));
        break;
    case LQ_GOAL_WATCH:
        end_leader(wait, result_of(wait, outcome));
        break;
    case LQ_GOAL_CHECK:
        end_check(wait, outcome);
        break;
    case LQ_GOAL_PING:
        wait->on_alive(wait->context, outcome->result, lq_time_now_us() - wait->began_us,
                       &wait->why);
        break;
    }
    if (wait->on_done != NULL) {
        wait->on_done(wait->context, result_of(wait, outcome), &wait->why);
    }
    lq_free(wait->key);
    lq_free(wait->holder);
    lq_free(wait->state);
    lq_pool_cache_free_request(wait->pool);
    lq_free(wait);
}
