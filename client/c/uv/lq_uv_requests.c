/* The API calls of the libuv client that submit a request. */
#include "lq_api_args.h"
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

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
    bool has_blocking_options = known.cancel != NULL || known.on_lost != NULL;

    if (problem == NULL && has_blocking_options) {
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

void lq_uv_submit_ping(struct loquet_uv_wait *wait)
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
    lq_uv_submit_ping(wait);
}
