/* The functions of loquet_election.h that read and observe a key. */
#include "lq_blocking_observer.h"

#include "lq_api_args.h"
#include "lq_check.h"
#include "lq_error_class.h"
#include "lq_holder_description.h"
#include "lq_mem.h"
#include "lq_time.h"

enum loquet_result loquet_leader(struct loquet_client *client, const char *key, size_t key_len,
                                 struct loquet_state *ret_state, struct loquet_why *ret_why)
{
    struct lq_key_state state;
    struct lq_request_params params = lq_api_args_watch(key, key_len, &state, lq_time_now_ms());
    enum loquet_result result = lq_client_query(client, &params, ret_state->size, ret_why);

    if (result == LOQUET_ALIVE) {
        lq_holder_export_state(&state, ret_state);
    }
    return result;
}

/* ---- Starting and ending an observer. */

struct loquet_observer *loquet_observe(struct loquet_client *client, const char *key,
                                       size_t key_len, struct loquet_cancel *cancel,
                                       struct loquet_why *ret_why)
{
    struct lq_request_params params = lq_api_args_watch(key, key_len, NULL, 0);
    const char *problem = lq_api_args_validate(&params);
    struct loquet_observer *observer;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return NULL;
    }
    params.user = observer = lq_calloc(1, sizeof *observer);
    observer->client = client;
    observer->cancel = cancel;
    lq_client_lock(client);
    client->n_references++;
    lq_list_append(&client->observers, &observer->in_client);
    observer->watch =
        lq_client_watch_observe(lq_client_base_core(&client->base), &params, lq_time_now_ms());
    lq_client_iterate(client);
    lq_client_unlock(client);
    if (ret_why != NULL) {
        lq_error_class_report(ret_why, LOQUET_ERROR_NONE, "");
    }
    return observer;
}

void lq_observer_detach(struct loquet_observer *observer)
{
    const struct lq_server_set *cluster = &observer->client->base.driver.cluster;

    if (observer->watch->phase == LQ_CLIENT_WATCH_ENDED) {
        observer->result = lq_api_args_result(&observer->watch->outcome);
        lq_server_set_explain(cluster, &observer->watch->outcome, &observer->why);
    }
    lq_client_watch_free(cluster->core, observer->watch);
    lq_list_remove(&observer->in_client);
    observer->watch = NULL;
}

void loquet_observer_free(struct loquet_observer *observer)
{
    struct loquet_client *client = observer == NULL ? NULL : observer->client;

    if (client != NULL && !lq_client_is_inherited(client)) {
        lq_client_lock(client);
        if (observer->watch != NULL) {
            lq_observer_detach(observer);
            lq_client_iterate(client);
            lq_client_ensure_poller(client);
        }
        lq_client_unref(client);
    }
    lq_free(observer);
}

/* ---- Waiting for a state. */

static void explain_timeout(const struct loquet_observer *observer, struct loquet_why *ret_why)
{
    struct lq_operation_outcome outcome = {.result = LOQUET_TIMEOUT};
    const struct lq_client_watch *watch = observer->watch;

    if (watch->request != NULL) {
        lq_core_last_error(watch->request, &outcome);
    }
    if (outcome.why != LQ_WHY_NOTHING) {
        lq_server_set_explain(&observer->client->base.driver.cluster, &outcome, ret_why);
        ret_why->error = LOQUET_ERROR_UNAVAILABLE;
    } else if (watch->phase != LQ_CLIENT_WATCH_LIVE) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE, "no server has responded yet");
    } else if (watch->is_unread) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE,
                              "the endpoints lead to two cluster instances");
    } else {
        lq_error_class_report(ret_why, LOQUET_ERROR_NONE, "");
    }
}

static enum loquet_result await_state(struct loquet_observer *observer, uint64_t until_ms,
                                      struct lq_key_state *ret_state, struct loquet_why *ret_why)
{
    struct loquet_client *client = observer->client;

    while (observer->cancel == NULL || !observer->cancel->fired) {
        switch (
            lq_client_watch_read(lq_client_base_core(&client->base), observer->watch, ret_state)) {
        case LQ_NEWS_EVENT:
            lq_error_class_report(ret_why, LOQUET_ERROR_NONE, "");
            return LOQUET_ALIVE;
        case LQ_NEWS_END:
            lq_observer_detach(observer);
            *ret_why = observer->why;
            return observer->result;
        case LQ_NEWS_NONE:
            break;
        }
        if (lq_time_now_ms() >= until_ms) {
            explain_timeout(observer, ret_why);
            return LOQUET_TIMEOUT;
        }
        lq_client_sleep(client, observer->cancel, until_ms, &observer->sleeper);
    }
    lq_error_class_report(ret_why, LOQUET_ERROR_CANCELED, "the request was canceled");
    return LOQUET_TIMEOUT;
}

enum loquet_result loquet_observer_next(struct loquet_observer *observer, uint64_t timeout_ms,
                                        struct loquet_state *ret_state, struct loquet_why *ret_why)
{
    struct loquet_client *client = observer->client;
    const char *problem = lq_api_args_check_size(ret_state->size);
    struct loquet_why unused, *why = ret_why == NULL ? &unused : ret_why;
    struct lq_key_state state;
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    lq_client_lock(client);
    if (observer->watch == NULL) {
        LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
        *why = observer->why;
        return observer->result;
    }
    result = await_state(observer, lq_client_deadline_ms(timeout_ms), &state, why);
    lq_client_unlock(client);
    if (result == LOQUET_ALIVE) {
        lq_holder_export_state(&state, ret_state);
    }
    return result;
}
