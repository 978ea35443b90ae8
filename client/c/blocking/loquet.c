/* The functions of loquet.h that operate on a client. Those that operate on a ticket are in
 * lq_blocking_lock_handle.c. lq_blocking_client.h explains how threads share a client. */
#include "loquet.h"

#include "lq_api_args.h"
#include "lq_blocking_lock_handle.h"
#include "lq_blocking_observer.h"
#include "lq_check.h"
#include "lq_client_thread.h"
#include "lq_error_class.h"
#include "lq_holder_description.h"
#include "lq_kernel.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_transport.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

const char *loquet_version(void)
{
    return LOQUET_VERSION;
}

uint64_t loquet_now_ms(void)
{
    return lq_time_boottime_ms();
}

const char *loquet_result_text(enum loquet_result result)
{
    switch (result) {
    case LOQUET_ACQUIRED:
        return "acquired";
    case LOQUET_TIMEOUT:
        return "timeout";
    case LOQUET_BUSY:
        return "busy";
    case LOQUET_INDETERMINATE:
        return "indeterminate";
    case LOQUET_CLOSED:
        return "closed";
    case LOQUET_INVALID:
        return "invalid";
    case LOQUET_RELEASED:
        return "released";
    case LOQUET_RENEWED:
        return "renewed";
    case LOQUET_NOT_HELD:
        return "not_held";
    case LOQUET_ALIVE:
        return "alive";
    case LOQUET_DENIED:
        return "denied";
    }
    return "unknown";
}

enum loquet_error loquet_why_error(const struct loquet_why *why)
{
    return lq_error_class_get(why);
}

/* ---- Opening. */

static struct loquet_client *make(struct lq_client_tls *tls)
{
    struct loquet_client *client = lq_calloc(1, sizeof *client);

    lq_client_base_init(&client->base, tls);
    client->n_references = 1;
    LQ_CHECK(pthread_mutex_init(&client->mutex, NULL) == 0);
    LQ_CHECK(pthread_cond_init(&client->changed, NULL) == 0);
    lq_list_init(&client->callers);
    lq_heap_init(&client->sleepers);
    lq_list_init(&client->observers);
    lq_list_init(&client->followers);
    lq_list_init(&client->lost);
    return client;
}

/* Returns NULL, or the reason for a failure. */
static const char *open_wakeups(struct loquet_client *client)
{
    client->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    client->worker_fd = client->wake_fd < 0 ? -1 : eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return client->worker_fd < 0 ? lq_kernel_explain(LQ_KERNEL_EVENTFD, errno) : NULL;
}

static void close_fd(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}

/* Frees the client, except what its observers still need. The mutex must be held. */
static void free_client(struct loquet_client *client)
{
    lq_client_base_done(&client->base);
    close_fd(client->wake_fd);
    close_fd(client->worker_fd);
    lq_heap_done(&client->sleepers);
    (void)pthread_cond_destroy(&client->changed);
    lq_client_unref(client);
}

/* Performs the steps of opening a client that can fail. */
static bool set_up(struct loquet_client *client, const struct loquet_options *options,
                   struct loquet_why *ret_why)
{
    const char *problem = open_wakeups(client);
    int code;

    problem = problem != NULL ? problem : lq_client_base_check(&client->base);
    if (problem != NULL) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE, problem);
        return false;
    }
    if (client->base.driver.transport != NULL) {
        lq_error_class_report(ret_why, LOQUET_ERROR_NONE, "");
    } else if (lq_driver_set_endpoints(&client->base.driver, options->endpoints, ret_why) !=
               LOQUET_ALIVE) {
        return false;
    }
    lq_server_set_use_name(&client->base.driver.cluster, options->name);
    code = lq_client_thread_start(&client->worker, lq_worker_main, client);
    if (code != 0) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE,
                              code == EAGAIN ? "cannot create a thread"
                                             : lq_kernel_explain(LQ_KERNEL_CLONE, code));
    }
    return code == 0;
}

/* Returns the client, or frees it and returns NULL. */
static struct loquet_client *finish_opening(struct loquet_client *client,
                                            const struct loquet_options *options,
                                            struct loquet_why *ret_why)
{
    struct loquet_why unused;

    if (!set_up(client, options, ret_why == NULL ? &unused : ret_why)) {
        lq_client_lock(client);
        free_client(client);
        return NULL;
    }
    return client;
}

struct loquet_client *lq_client_open(const struct loquet_options *options,
                                     struct lq_client_tls *tls, struct loquet_why *ret_why)
{
    return finish_opening(make(tls), options, ret_why);
}

struct loquet_client *loquet_open_transport(struct loquet_transport *transport, const char *name,
                                            struct loquet_why *ret_why)
{
    struct loquet_client *client = make(NULL);

    lq_driver_set_transport(&client->base.driver, transport);
    client = finish_opening(client, &(struct loquet_options){.name = name}, ret_why);
    if (client != NULL) {
        transport->attach(transport, client, lq_ticket_revoke);
    }
    return client;
}

struct loquet_client *loquet_open(const char *endpoints, struct loquet_why *ret_why)
{
    const struct loquet_options options = {.size = sizeof options, .endpoints = endpoints};

    return lq_client_open(&options, NULL, ret_why);
}

void loquet_on_event(struct loquet_client *client, loquet_event_fn *on_event, void *context)
{
    if (!lq_client_is_inherited(client)) {
        lq_client_lock(client);
        lq_reporter_subscribe(&client->base.reporter, on_event, context);
        lq_client_unlock(client);
    }
}

/* ---- Closing. */

/* Waits until all other threads have returned from their calls. */
static void wait_for_callers(struct loquet_client *client)
{
    while (client->n_inside > 0) {
        (void)pthread_cond_wait(&client->changed, &client->mutex);
    }
}

/* Waits for calls in progress, then waits until the grants that no caller received have been
 * released or abandoned. The second wait ends at `client->base.close_by_ms` at the latest. */
static void finish(struct loquet_client *client)
{
    wait_for_callers(client);
    lq_client_base_allow_release(&client->base); /* a term's callback may have taken long */
    while (!lq_core_is_idle(lq_client_base_core(&client->base)) &&
           lq_time_now_ms() < client->base.close_by_ms) {
        if (client->polling) {
            /* The background thread is still polling, but is about to exit. */
            (void)pthread_cond_wait(&client->changed, &client->mutex);
        } else {
            lq_client_poll(client);
        }
    }
}

static void detach_handles(struct loquet_client *client)
{
    while (!lq_list_is_empty(&client->observers)) {
        lq_observer_detach(LQ_CONTAINER(client->observers.next, struct loquet_observer, in_client));
    }
    while (!lq_list_is_empty(&client->base.locks)) {
        lq_ticket_detach(
            LQ_CONTAINER(client->base.locks.next, struct loquet_ticket, lock_state.in_client));
    }
}

/* Rejects new requests, cancels those in progress, and tells the background thread to exit. */
static void shut(struct loquet_client *client)
{
    lq_client_base_shut(&client->base);
    while (lq_list_take(&client->lost) != NULL) { /* no further loss is reported */
    }
    lq_client_iterate(client);
    lq_client_wake_worker(client);
}

/* Closes an inherited client in a forked child. Other threads may have been modifying the client at
 * the fork, so its state cannot be trusted. Only its timer and wakeup descriptors are closed. The
 * memory stays reachable so that leak checkers do not report it. */
static void abandon(struct loquet_client *client)
{
    static _Atomic(struct loquet_client *) last;

    close_fd(client->base.alarm_fd);
    close_fd(client->wake_fd);
    close_fd(client->worker_fd);
    client->abandoned = atomic_exchange(&last, client);
}

void loquet_close(struct loquet_client *client)
{
    if (client == NULL) {
        return;
    }
    if (lq_client_is_inherited(client)) {
        abandon(client);
        return;
    }
    if (client->base.driver.transport != NULL) {
        client->base.driver.transport->detach(client->base.driver.transport, client);
    }
    lq_client_lock(client);
    shut(client);
    finish(client);
    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
    (void)pthread_join(client->worker, NULL); /* also waits for a running callback */
    lq_client_lock(client);
    /* A thread in loquet_ticket_free may have been waiting for a callback to finish. Let that
     * thread return before freeing the client. */
    wait_for_callers(client);
    detach_handles(client);
    free_client(client);
}

/* ---- Calls. */

enum loquet_result loquet_acquire(struct loquet_client *client,
                                  const struct loquet_request *request,
                                  struct loquet_ticket **ret_ticket, struct loquet_why *ret_why)
{
    struct lq_request_params params;
    const char *problem = lq_api_args_read_request(request, lq_time_now_ms(), &params);
    const struct lq_call_context call = {.cancel = request->cancel, .is_legacy = true};

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    return lq_client_acquire(client, params, &call, ret_ticket, ret_why);
}

enum loquet_result loquet_lock(struct loquet_client *client,
                               const struct loquet_lock_request *request,
                               struct loquet_ticket **ret_ticket, struct loquet_why *ret_why)
{
    struct loquet_lock_request known;
    struct lq_request_params params;
    const char *problem = lq_api_args_read_lock(request, lq_time_now_ms(), &known, &params);
    struct lq_call_context call;
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    problem = lq_api_args_read_pool(&known, &client->base.pools, &params);
    if (problem != NULL) {
        return lq_api_args_refuse(problem, ret_why);
    }
    call = (struct lq_call_context){.cancel = known.cancel, .ret_holder = known.holder};
    result = lq_client_acquire(client, params, &call, ret_ticket, ret_why);
    lq_pool_cache_free_request(params.pool);
    return result;
}

enum loquet_result loquet_who(struct loquet_client *client, const char *key, size_t key_len,
                              uint32_t index, struct loquet_holder *ret_holder,
                              struct loquet_why *ret_why)
{
    return loquet_who_items(client, key, key_len, index, ret_holder, NULL, ret_why);
}

/* NOLINTNEXTLINE(readability-function-size): the parameters of loquet_who, and one more */
enum loquet_result loquet_who_items(struct loquet_client *client, const char *key, size_t key_len,
                                    uint32_t index, struct loquet_holder *ret_holder,
                                    struct loquet_items *ret_items, struct loquet_why *ret_why)
{
    struct lq_holder holder;
    struct lq_request_params params =
        lq_api_args_who(key, key_len, index, &holder, lq_time_now_ms());
    enum loquet_result result;

    params.items = ret_items;
    result = lq_client_query(client, &params, ret_holder->size, ret_why);
    if (result == LOQUET_ALIVE) {
        lq_holder_export(&holder, ret_holder);
    }
    return result;
}

enum loquet_result loquet_check(struct loquet_client *client, const char *key, size_t key_len,
                                uint64_t token, struct loquet_token_info *ret_info,
                                struct loquet_why *ret_why)
{
    struct lq_request_params params;
    const char *problem = lq_api_args_read_check(key, key_len, token, lq_time_now_ms(), &params);
    struct lq_operation_outcome outcome;
    enum loquet_result result;

    if (problem == NULL && ret_info != NULL) {
        problem = lq_api_args_check_size(ret_info->size);
    }
    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    lq_client_lock(client);
    result = lq_client_run(client, &params, NULL, &outcome, ret_why);
    lq_client_unlock(client);
    bool is_answered = result == LOQUET_ALIVE || result == LOQUET_NOT_HELD;
    if (ret_info != NULL && is_answered) {
        lq_holder_export_check(&outcome, lq_time_now_ms(), ret_info);
    }
    return result;
}

enum loquet_result loquet_ping(struct loquet_client *client, uint64_t *ret_round_trip_us,
                               struct loquet_why *ret_why)
{
    struct lq_request_params params = {.goal = LQ_GOAL_PING,
                                       .deadline_ms = lq_time_now_ms() + LQ_REQUEST_TIMEOUT_MS};
    struct lq_operation_outcome outcome = {.result = LOQUET_ALIVE};
    uint64_t began_us = 0;

    if (lq_client_base_refuses(&client->base, NULL, ret_why)) {
        return LOQUET_INVALID;
    }
    lq_client_lock(client);
    /* The first ping establishes the connection, and the second is timed. */
    for (int i = 0; i < 2 && outcome.result == LOQUET_ALIVE; i++) {
        began_us = lq_time_now_us();
        (void)lq_client_run(client, &params, NULL, &outcome, ret_why);
    }
    if (outcome.result == LOQUET_ALIVE) {
        *ret_round_trip_us = lq_time_now_us() - began_us;
    }
    lq_client_unlock(client);
    return outcome.result;
}
