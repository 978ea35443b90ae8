/* Coordinates the threads that share a client. See lq_blocking_client.h. */
#include "lq_blocking_client.h"

#include "lq_api_args.h"
#include "lq_blocking_lock_handle.h"
#include "lq_blocking_observer.h"
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_time.h"

#include <sys/eventfd.h>
#include <unistd.h>

/* The maximum number of passes in one call of lq_client_iterate. Several may be needed, because
 * delivering outcomes can create more work, such as releasing a late grant. If work remains after
 * the last pass, the alarm timer fires immediately. */
#define ROUNDS_PER_ITERATION 4

void lq_client_lock(struct loquet_client *client)
{
    LQ_CHECK(pthread_mutex_lock(&client->mutex) == 0);
}

/* ---- Wakeups. */

static void write_event(int fd)
{
    LQ_CHECK(eventfd_write(fd, 1) == 0);
}

static void clear_event(int fd)
{
    eventfd_t unused;
    (void)eventfd_read(fd, &unused); /* fails harmlessly if the eventfd is already clear */
}

static void wake_poller(struct loquet_client *client)
{
    if (client->polling && !client->woken) {
        client->woken = true;
        write_event(client->wake_fd);
    }
}

void lq_client_wake_worker(struct loquet_client *client)
{
    if (client->worker_idle) {
        client->worker_idle = false;
        write_event(client->worker_fd);
    } else {
        wake_poller(client); /* the background thread may be blocked in poll */
    }
}

bool lq_client_has_to_poll(const struct loquet_client *client)
{
    const struct lq_core *core = lq_client_base_core(&client->base);

    return !lq_list_is_empty(&client->callers) || lq_core_is_waiting(core) ||
           (lq_core_is_watching(core) && client->watch_from_ms == 0);
}

static struct lq_caller *first_sleeper(const struct loquet_client *client)
{
    return LQ_CONTAINER(lq_heap_first(&client->sleepers), struct lq_caller, timer);
}

void lq_client_ensure_poller(struct loquet_client *client)
{
    if (client->polling) {
        return;
    }
    if (!client->busy) {
        if (lq_client_has_to_poll(client)) {
            lq_client_wake_worker(client);
        }
        return;
    }
    for (struct lq_list *at = client->callers.next; at != &client->callers; at = at->next) {
        struct lq_caller *caller = LQ_CONTAINER(at, struct lq_caller, in_client);
        if (caller->sleeping) { /* a thread with several requests sleeps on only one of them */
            (void)pthread_cond_signal(&caller->outcome_came); /* it takes over the polling */
            return;
        }
    }
    if (client->sleepers.count > 0) {
        (void)pthread_cond_signal(&first_sleeper(client)->outcome_came);
    }
}

void lq_client_unlock(struct loquet_client *client)
{
    lq_client_ensure_poller(client);
    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
}

void lq_client_unref(struct loquet_client *client)
{
    bool is_last = --client->n_references == 0;

    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
    if (is_last) {
        (void)pthread_mutex_destroy(&client->mutex);
        lq_free(client);
    }
}

/* ---- Event loop iterations. */

/* Leaves the sockets to the next caller for a while. Postponing the alarm now and then is cheaper
 * than letting it wake the worker in the middle of a series of calls. */
static void linger(struct loquet_client *client, uint64_t now_ms)
{
    if (client->watch_from_ms <= now_ms + LQ_WATCH_LINGER_MS / 2) {
        if (client->base.alarm_ms == client->watch_from_ms) {
            client->base.alarm_ms = LQ_NEVER;
        }
        client->watch_from_ms = now_ms + LQ_WATCH_LINGER_MS;
    }
}

static void set_alarm(struct loquet_client *client, uint64_t now_ms)
{
    uint64_t due_ms = lq_earlier(lq_driver_due_ms(&client->base.driver), client->base.close_by_ms);

    due_ms = lq_earlier(due_ms, lq_heap_first_ms(&client->sleepers));
    if (client->watch_from_ms != 0) {
        due_ms = lq_earlier(due_ms, client->watch_from_ms);
    }
    lq_client_base_set_alarm(&client->base, due_ms, now_ms);
}

/* Records in the lock's state that a release or renewal is starting. */
static void begin_lock_update(struct loquet_client *client, const struct lq_caller *caller)
{
    struct lq_core *core = lq_client_base_core(&client->base);

    if (caller->goal == LQ_GOAL_RELEASE) {
        lq_client_base_allow_release(&client->base);
        lq_lock_state_begin_release(caller->lock_state, core);
    } else {
        lq_lock_state_begin_renewal(caller->lock_state, core, caller->lease_ms, caller->began_ms);
    }
}

static void end_lock_update(struct loquet_client *client, struct lq_caller *caller)
{
    struct lq_core *core = lq_client_base_core(&client->base);

    if (caller->goal == LQ_GOAL_RELEASE) {
        lq_lock_state_end_release(caller->lock_state, &caller->outcome);
    } else {
        lq_lock_state_end_renewal(caller->lock_state, core, caller->lease_ms, caller->began_ms,
                                  &caller->outcome);
    }
}

void lq_client_wake_caller(struct loquet_client *client, struct lq_caller *caller)
{
    caller->over = true;
    lq_list_remove(&caller->in_client);
    lq_list_remove(&caller->in_cancel);
    if (lq_heap_is_linked(&caller->timer)) {
        lq_heap_remove(&client->sleepers, &caller->timer);
    }
    if (caller->sleeping) {
        (void)pthread_cond_signal(&caller->outcome_came);
    } else if (caller->polling) {
        /* Another thread has read this caller's response, so the caller's own poll would not
         * return. Wake the caller. */
        wake_poller(client);
    }
}

static void deliver(struct loquet_client *client, const struct lq_operation_outcome *outcome)
{
    struct lq_caller *caller = outcome->user;

    if (caller == NULL) {
        return; /* no thread is waiting for this outcome */
    }
    caller->outcome = *outcome;
    if (caller->lock_state != NULL) {
        end_lock_update(client, caller);
    }
    lq_client_wake_caller(client, caller);
}

/* Wakes the threads whose observers have news, or whose sleep is over. */
static void wake_sleepers(struct loquet_client *client)
{
    struct lq_client_watch *watch;

    while ((watch = lq_core_take_news(lq_client_base_core(&client->base))) != NULL) {
        const struct loquet_observer *observer = watch->user;
        if (observer->sleeper != NULL) {
            lq_client_wake_caller(client, observer->sleeper);
        }
    }
    while (client->sleepers.count > 0 &&
           (client->base.closing || lq_heap_first_ms(&client->sleepers) <= lq_time_now_ms())) {
        lq_client_wake_caller(client, first_sleeper(client));
    }
}

void lq_client_iterate(struct loquet_client *client)
{
    struct lq_driver *driver = &client->base.driver;
    struct lq_core *core = driver->cluster.core;
    struct lq_operation_outcome outcome;
    struct lq_lease *lease;
    enum loquet_loss loss;
    bool has_delivered = false;
    uint64_t now_ms;
    int rounds = 0;

    do {
        lq_driver_iterate(driver);
        while (lq_driver_take(driver, &outcome)) {
            deliver(client, &outcome);
            has_delivered = true;
        }
        while ((lease = lq_core_take_lost(core, lq_time_now_ms(), &loss)) != NULL) {
            lq_ticket_lose(LQ_CONTAINER(lease, struct loquet_ticket, lock_state.lease), loss);
        }
        wake_sleepers(client);
    } while (lq_driver_due_ms(driver) == 0 && ++rounds < ROUNDS_PER_ITERATION);
    if (!lq_list_is_empty(&client->lost) || client->base.reporter.n_queued > 0) {
        lq_client_wake_worker(client);
    }
    if (driver->changes != client->polled_changes) {
        wake_poller(client);
    }
    now_ms = lq_time_now_ms();
    if (has_delivered && lq_core_is_watching(core)) {
        linger(client, now_ms);
    } else if (now_ms >= client->watch_from_ms) {
        client->watch_from_ms = 0;
    }
    set_alarm(client, now_ms);
}

void lq_client_poll(struct loquet_client *client)
{
    struct pollfd own[2] = {{.fd = client->wake_fd, .events = POLLIN},
                            {.fd = client->base.alarm_fd, .events = POLLIN}};
    nfds_t n;
    struct pollfd *pollfds = lq_driver_pollfds(&client->base.driver, own, 2, &n);

    client->polling = true;
    client->polled_changes = client->base.driver.changes;
    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
    (void)poll(pollfds, n, -1); /* errors are harmless: lq_client_iterate checks the state again */
    lq_client_lock(client);
    client->polling = false;
    if (client->woken) {
        client->woken = false;
        clear_event(client->wake_fd);
    }
    if (pollfds[1].revents != 0) {
        client->base.alarm_ms = 0; /* the alarm has fired, so set_alarm must rearm it */
    }
    lq_driver_polled(&client->base.driver, 2, n);
    lq_client_iterate(client);
}

/* ---- API calls: submitting a request and waiting for its outcome. */

static void wait_for(struct loquet_client *client, struct lq_caller *caller)
{
    lq_client_enter(client);
    lq_client_iterate(client);
    while (!caller->over) {
        bool has_nothing_to_poll = caller->request == NULL && !client->busy;
        if (client->polling || has_nothing_to_poll) {
            lq_client_ensure_poller(client);
            caller->sleeping = true;
            (void)pthread_cond_wait(&caller->outcome_came, &client->mutex);
            caller->sleeping = false;
        } else {
            caller->polling = true;
            lq_client_poll(client);
            caller->polling = false;
        }
    }
    (void)pthread_cond_destroy(&caller->outcome_came);
    lq_client_leave(client);
}

void lq_client_enter(struct loquet_client *client)
{
    client->n_inside++;
}

void lq_client_leave(struct loquet_client *client)
{
    if (--client->n_inside == 0 && client->base.closing) {
        (void)pthread_cond_broadcast(&client->changed);
    }
}

/* Registers a waiting caller with its client, its cancel handle and its lock. */
static void attach_caller(struct loquet_client *client, struct lq_caller *caller,
                          const struct lq_call_context *call)
{
    lq_list_init(&caller->in_client);
    lq_list_init(&caller->in_cancel);
    if (caller->request != NULL) {
        lq_list_append(&client->callers, &caller->in_client);
    }
    if (call != NULL && call->cancel != NULL) {
        lq_list_append(&call->cancel->callers, &caller->in_cancel);
    }
    if (call != NULL && call->lock_state != NULL) {
        caller->lock_state = call->lock_state;
        begin_lock_update(client, caller);
    }
}

bool lq_client_submit(struct loquet_client *client, struct lq_caller *caller,
                      struct lq_request_params *params, const struct lq_call_context *call,
                      struct loquet_why *ret_why)
{
    *caller = (struct lq_caller){.outcome_came = PTHREAD_COND_INITIALIZER,
                                 .timer.place = LQ_HEAP_OUT,
                                 .goal = params->goal,
                                 .lease_ms = params->lease_ms,
                                 .began_ms = lq_time_now_ms()};
    params->user = caller;
    caller->request = lq_driver_submit(&client->base.driver, params, ret_why);
    if (caller->request != NULL) {
        attach_caller(client, caller, call);
    }
    return caller->request != NULL;
}

void lq_client_await(struct loquet_client *client, struct lq_caller *caller,
                     struct loquet_why *ret_why)
{
    wait_for(client, caller);
    lq_server_set_explain(&client->base.driver.cluster, &caller->outcome, ret_why);
}

enum loquet_result lq_client_run(struct loquet_client *client, struct lq_request_params *params,
                                 const struct lq_call_context *call,
                                 struct lq_operation_outcome *ret_outcome,
                                 struct loquet_why *ret_why)
{
    struct lq_caller caller;
    struct loquet_why unused;

    ret_why = ret_why == NULL ? &unused : ret_why;
    if (!lq_client_submit(client, &caller, params, call, ret_why)) {
        return LOQUET_INVALID;
    }
    lq_client_await(client, &caller, ret_why);
    *ret_outcome = caller.outcome;
    return call != NULL && call->is_legacy ? ret_outcome->result : lq_api_args_result(ret_outcome);
}

enum loquet_result lq_client_query(struct loquet_client *client, struct lq_request_params *params,
                                   size_t size, struct loquet_why *ret_why)
{
    struct lq_operation_outcome outcome;
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, lq_api_args_check_size(size), ret_why)) {
        return LOQUET_INVALID;
    }
    lq_client_lock(client);
    result = lq_client_run(client, params, NULL, &outcome, ret_why);
    lq_client_unlock(client);
    return result;
}

uint64_t lq_client_deadline_ms(uint64_t timeout_ms)
{
    return timeout_ms > UINT64_MAX / 4 ? LQ_NEVER : lq_time_now_ms() + timeout_ms;
}

void lq_client_sleep(struct loquet_client *client, struct loquet_cancel *cancel, uint64_t until_ms,
                     struct lq_caller **ret_sleeper)
{
    struct lq_caller caller = {.outcome_came = PTHREAD_COND_INITIALIZER,
                               .timer.place = LQ_HEAP_OUT};

    attach_caller(client, &caller, &(struct lq_call_context){.cancel = cancel});
    lq_heap_insert(&client->sleepers, &caller.timer, until_ms);
    *ret_sleeper = &caller;
    wait_for(client, &caller);
    *ret_sleeper = NULL;
}

void lq_client_report(struct loquet_client *client, const struct lq_request_params *request,
                      uint64_t began_ms, const struct loquet_why *why)
{
    struct lq_event *event = lq_reporter_call_event(&client->base.reporter, request, began_ms, why);

    if (event != NULL) {
        lq_client_enter(client);
        lq_client_unlock(client);
        lq_event_deliver(event);
        lq_client_lock(client);
        lq_client_leave(client);
    }
}
