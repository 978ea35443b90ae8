#include "lq_channel_watches.h"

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

void lq_channel_attach_watch(struct lq_core *core, struct lq_channel *channel,
                             struct lq_client_watch *watch, uint64_t id)
{
    watch->phase = LQ_CLIENT_WATCH_LIVE;
    watch->channel = channel;
    watch->id = id;
    watch->live_ms = core->now_ms;
    lq_list_append(&channel->watches[lq_channel_bucket(id)], &watch->link);
    channel->n_watches++;
    core->n_live_watches++;
}

void lq_channel_detach_watch(struct lq_core *core, struct lq_client_watch *watch)
{
    lq_list_remove(&watch->link);
    watch->channel->n_watches--;
    watch->channel = NULL;
    core->n_live_watches--;
}

void lq_channel_pause_watch(struct lq_core *core, struct lq_client_watch *watch)
{
    bool was_stable = watch->channel != NULL && core->now_ms >= watch->live_ms + LQ_BACKOFF_MAX_MS;
    uint64_t pause_ms = 0;

    if (was_stable) {
        watch->backoff_ms = 0;
    } else {
        pause_ms = lq_dial_backoff(&core->dial, &watch->backoff_ms);
    }
    if (watch->channel != NULL) {
        lq_channel_detach_watch(core, watch);
    }
    watch->phase = LQ_CLIENT_WATCH_PAUSED;
    lq_heap_insert(&core->paused_watches, &watch->timer, core->now_ms + pause_ms);
}

void lq_channel_evict_watches(struct lq_core *core, struct lq_channel *channel)
{
    for (size_t i = 0; i < LQ_CHANNEL_BUCKETS && channel->n_watches > 0; i++) {
        while (!lq_list_is_empty(&channel->watches[i])) {
            struct lq_client_watch *watch =
                LQ_CONTAINER(channel->watches[i].next, struct lq_client_watch, link);
            lq_channel_unwatch(channel, watch->id, watch->key, watch->key_len);
            lq_channel_pause_watch(core, watch);
        }
    }
}

struct lq_client_watch *lq_channel_find_watch(struct lq_channel *channel,
                                              const struct lq_frame *frame)
{
    struct lq_list *list = &channel->watches[lq_channel_bucket(frame->owner)];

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

void lq_channel_unwatch(struct lq_channel *channel, uint64_t id, const uint8_t *key,
                        uint16_t key_len)
{
    struct unwatch *unwatch;

    if (!lq_channel_is_connected(channel) || channel->is_expired) {
        return;
    }
    unwatch = lq_malloc(sizeof *unwatch + key_len);
    unwatch->id = id;
    unwatch->key_len = key_len;
    memcpy(unwatch->key, key, key_len);
    lq_list_append(&channel->unwatches, &unwatch->link);
}

void lq_channel_put_unwatches(struct lq_channel *channel)
{
    while (!lq_list_is_empty(&channel->unwatches)) {
        struct unwatch *unwatch = LQ_CONTAINER(channel->unwatches.next, struct unwatch, link);
        const struct lq_frame frame = {.op = LQ_OP_UNWATCH,
                                       .owner = unwatch->id,
                                       .key = unwatch->key,
                                       .key_len = unwatch->key_len};
        if (!lq_channel_put_control(channel, &frame)) {
            return;
        }
        lq_list_remove(&unwatch->link);
        lq_free(unwatch);
    }
}

void lq_channel_drop_unwatches(struct lq_channel *channel)
{
    while (!lq_list_is_empty(&channel->unwatches)) {
        lq_free(LQ_CONTAINER(lq_list_take(&channel->unwatches), struct unwatch, link));
    }
}
