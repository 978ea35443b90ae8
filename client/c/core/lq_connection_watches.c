#include "lq_connection_watches.h"

#include "lq_core_impl.h"
#include "lq_mem.h"

#include <string.h>

struct unwatch {
    struct lq_list link;
    uint64_t id;
    uint16_t key_len;
    uint8_t key[];
};

/* ---- Live watches. */

void lq_connection_attach_watch(struct lq_core *core, struct lq_connection *connection,
                                struct lq_client_watch *watch, uint64_t id)
{
    watch->phase = LQ_CLIENT_WATCH_LIVE;
    watch->connection = connection;
    watch->id = id;
    watch->live_ms = core->now_ms;
    lq_list_append(&connection->watches[lq_connection_bucket(id)], &watch->link);
    connection->n_watches++;
    core->n_live_watches++;
}

void lq_connection_detach_watch(struct lq_core *core, struct lq_client_watch *watch)
{
    lq_list_remove(&watch->link);
    watch->connection->n_watches--;
    watch->connection = NULL;
    core->n_live_watches--;
}

void lq_connection_pause_watch(struct lq_core *core, struct lq_client_watch *watch)
{
    bool was_stable =
        watch->connection != NULL && core->now_ms >= watch->live_ms + LQ_BACKOFF_MAX_MS;
    uint64_t pause_ms = 0;

    if (was_stable) {
        watch->backoff_ms = 0;
    } else {
        pause_ms = lq_server_selection_backoff(&core->selection, &watch->backoff_ms);
    }
    if (watch->connection != NULL) {
        lq_connection_detach_watch(core, watch);
    }
    watch->phase = LQ_CLIENT_WATCH_PAUSED;
    lq_heap_insert(&core->paused_watches, &watch->timer, core->now_ms + pause_ms);
}

void lq_connection_evict_watches(struct lq_core *core, struct lq_connection *connection)
{
    for (size_t i = 0; i < LQ_CONNECTION_BUCKETS && connection->n_watches > 0; i++) {
        while (!lq_list_is_empty(&connection->watches[i])) {
            struct lq_client_watch *watch =
                LQ_CONTAINER(connection->watches[i].next, struct lq_client_watch, link);
            lq_connection_unwatch(connection, watch->id, watch->key, watch->key_len);
            lq_connection_pause_watch(core, watch);
        }
    }
}

struct lq_client_watch *lq_connection_find_watch(struct lq_connection *connection,
                                                 const struct lq_frame *frame)
{
    struct lq_list *list = &connection->watches[lq_connection_bucket(frame->owner)];

    for (struct lq_list *at = list->next; at != list; at = at->next) {
        struct lq_client_watch *watch = LQ_CONTAINER(at, struct lq_client_watch, link);
        if (watch->id == frame->owner && watch->key_len == frame->key_len &&
            memcmp(watch->key, frame->key, frame->key_len) == 0) {
            return watch;
        }
    }
    return NULL;
}

/* ---- UNWATCH frames. */

void lq_connection_unwatch(struct lq_connection *connection, uint64_t id, const uint8_t *key,
                           uint16_t key_len)
{
    struct unwatch *unwatch;

    if (!lq_connection_is_connected(connection) || connection->is_expired) {
        return;
    }
    unwatch = lq_malloc(sizeof *unwatch + key_len);
    unwatch->id = id;
    unwatch->key_len = key_len;
    memcpy(unwatch->key, key, key_len);
    lq_list_append(&connection->unwatches, &unwatch->link);
}

void lq_connection_put_unwatches(struct lq_connection *connection)
{
    while (!lq_list_is_empty(&connection->unwatches)) {
        struct unwatch *unwatch = LQ_CONTAINER(connection->unwatches.next, struct unwatch, link);
        const struct lq_frame frame = {.op = LQ_OP_UNWATCH,
                                       .owner = unwatch->id,
                                       .key = unwatch->key,
                                       .key_len = unwatch->key_len};
        if (!lq_connection_put_control(connection, &frame)) {
            return;
        }
        lq_list_remove(&unwatch->link);
        lq_free(unwatch);
    }
}

void lq_connection_drop_unwatches(struct lq_connection *connection)
{
    while (!lq_list_is_empty(&connection->unwatches)) {
        lq_free(LQ_CONTAINER(lq_list_take(&connection->unwatches), struct unwatch, link));
    }
}
