/* Observers of the libuv client. */
#include "lq_api_args.h"
#include "lq_client_watch.h"
#include "lq_error_class.h"
#include "lq_holder_description.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

struct loquet_uv_observer {
    struct loquet_uv *client; /* NULL once the observer has ended */
    struct lq_client_watch *watch;
    loquet_uv_state_fn *on_state;
    void *context;
};

struct loquet_uv_observer *loquet_uv_observe(struct loquet_uv *client, const char *key,
                                             size_t key_len, loquet_uv_state_fn *on_state,
                                             void *context)
{
    struct lq_request_params params = lq_api_args_watch(key, key_len, NULL, 0);
    struct loquet_uv_observer *observer;

    if (client->base.closing || lq_uv_is_inherited(client) ||
        lq_api_args_validate(&params) != NULL) {
        return NULL;
    }
    params.user = observer = lq_malloc(sizeof *observer);
    *observer = (struct loquet_uv_observer){
        .client = client,
        .watch =
            lq_client_watch_observe(lq_client_base_core(&client->base), &params, lq_time_now_ms()),
        .on_state = on_state,
        .context = context};
    lq_uv_wake(client);
    return observer;
}

static void detach(struct loquet_uv_observer *observer)
{
    struct loquet_uv *client = observer->client;

    if (client->in_callback == observer) {
        client->in_callback = NULL;
    }
    lq_client_watch_free(lq_client_base_core(&client->base), observer->watch);
    observer->client = NULL;
    lq_uv_wake(client);
}

void loquet_uv_observer_free(struct loquet_uv_observer *observer)
{
    if (observer != NULL && observer->client != NULL) {
        detach(observer);
    }
    lq_free(observer);
}

/* Runs the callback, if the observer has news. Returns whether it had. */
static bool deliver(struct loquet_uv *client, struct loquet_uv_observer *observer)
{
    struct loquet_state exported = {.size = sizeof exported};
    struct lq_key_state state;
    struct loquet_why why;
    enum loquet_result result = LOQUET_ALIVE;

    switch (lq_client_watch_read(lq_client_base_core(&client->base), observer->watch, &state)) {
    case LQ_NEWS_NONE:
        return false;
    case LQ_NEWS_EVENT:
        lq_holder_export_state(&state, &exported);
        lq_error_class_report(&why, LOQUET_ERROR_NONE, "");
        break;
    case LQ_NEWS_END:
        result = lq_api_args_result(&observer->watch->outcome);
        lq_server_set_explain(&client->base.driver.cluster, &observer->watch->outcome, &why);
        detach(observer);
        break;
    }
    observer->on_state(observer->context, result, &exported, &why);
    return true;
}

void lq_uv_observer_deliver_all(struct loquet_uv *client)
{
    struct lq_client_watch *watch;

    while ((watch = lq_core_take_news(lq_client_base_core(&client->base))) != NULL) {
        client->in_callback = watch->user;
        while (client->in_callback != NULL && deliver(client, client->in_callback)) {
        }
    }
    client->in_callback = NULL;
}
