/* Part of fuzz_client.c: observers, and the frames that servers send for watches. */
#ifndef LQ_FUZZ_CLIENT_WATCHES_H
#define LQ_FUZZ_CLIENT_WATCHES_H

#include "client_calls.h"
#include "fuzz_input.h"
#include "lq_client_watch.h"

#include <string.h>

#define SEEN_WATCHES 4

/* The latest WATCH frames that the client has written. */
static struct lq_frame seen_watches[SEEN_WATCHES];
static uint8_t seen_keys[SEEN_WATCHES][LQ_KEY_MAX];
static size_t n_seen_watches;

static inline void remember_watch(const struct lq_frame *frame)
{
    size_t at = n_seen_watches++ % SEEN_WATCHES;

    seen_watches[at] = *frame;
    seen_watches[at].key = memcpy(seen_keys[at], frame->key, frame->key_len);
}

/* Returns an event or a FAILED frame for one of those watches, or else an instance ID. */
static inline struct lq_frame watch_response(struct input *input)
{
    uint8_t which = take(input), number = take(input);
    struct lq_frame frame;

    if (n_seen_watches == 0 || which % 8 == 7) {
        return (struct lq_frame){.op = LQ_OP_INSTANCE, .owner = number % 3};
    }
    frame = seen_watches[(n_seen_watches - 1 - which / 64U % n_seen_watches) % SEEN_WATCHES];
    frame.op = which % 8 == 6 ? LQ_OP_FAILED : LQ_OP_WATCH;
    frame.failed_op = LQ_OP_WATCH;
    frame.code = number % 16;
    frame.instance = 1 + which / 8 % 2;
    frame.revision = number;
    frame.holders = which / 16 % 2;
    frame.value = (const uint8_t *)"\n";
    frame.value_len = which / 32 % 2;
    return frame;
}

/* Starts or stops the observer of a call's key. */
static inline void toggle_observer(struct call *call)
{
    if (call->observer != NULL) {
        lq_client_watch_free(core, call->observer);
        call->observer = NULL;
    } else if (call->params.key_len > 0) {
        call->observer = lq_client_watch_observe(core, &call->params, now_ms);
        call->observed.holder.is_known = false;
    }
}

/* Checks that observers never go backwards without a reset. */
static inline void take_news(void)
{
    struct lq_client_watch *watch;
    struct lq_key_state state;

    while ((watch = lq_core_take_news(core)) != NULL) {
        struct lq_key_state *last = &((struct call *)watch->user)->observed;
        while (lq_client_watch_read(core, watch, &state) == LQ_NEWS_EVENT) {
            LQ_CHECK(!last->holder.is_known || state.is_reset ||
                     (state.instance == last->instance && state.revision > last->revision));
            *last = state;
        }
    }
}

#endif
