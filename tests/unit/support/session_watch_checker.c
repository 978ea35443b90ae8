#include "session_watch_checker.h"

#include "lq_check.h"
#include "lq_limits.h"

#include <stdlib.h>
#include <string.h>

struct lq_tracked_watch {
    uint64_t id;
    uint8_t mode;
    uint8_t key[LQ_KEY_MAX];
    uint16_t key_len;
    bool is_reused;    /* several requests have this ID and key, so their responses are ambiguous */
    bool is_unwatched; /* an UNWATCH was sent, but may not have been executed yet */
    bool has_ended;
    uint64_t revision; /* of the latest event; 0 before the first */
    uint16_t n_holders, value_len;
    /* `revision` and the sum of the holders' tokens when the server was last idle. */
    uint64_t idle_revision, idle_tokens;
};

void lq_tracked_watches_done(struct lq_tracked_watches *watches)
{
    free(watches->items);
}

static struct lq_tracked_watch *find(const struct lq_tracked_watches *watches,
                                     const struct lq_frame *frame)
{
    for (size_t i = 0; i < watches->n; i++) {
        struct lq_tracked_watch *watch = &watches->items[i];
        if (watch->id == frame->owner && watch->key_len == frame->key_len &&
            memcmp(watch->key, frame->key, frame->key_len) == 0) {
            return watch;
        }
    }
    return NULL;
}

void lq_tracked_watches_request(struct lq_tracked_watches *watches, const struct lq_frame *frame)
{
    struct lq_tracked_watch *watch = find(watches, frame);
    if (watch != NULL && frame->op == LQ_OP_UNWATCH) {
        watch->is_unwatched = true;
    } else if (watch != NULL) {
        watch->is_reused = true;
    } else if (frame->op == LQ_OP_WATCH) {
        watches->items = reallocarray(watches->items, watches->n + 1, sizeof *watches->items);
        LQ_CHECK(watches->items != NULL);
        watch = &watches->items[watches->n++];
        *watch = (struct lq_tracked_watch){
            .id = frame->owner, .mode = frame->mode, .key_len = frame->key_len};
        memcpy(watch->key, frame->key, frame->key_len);
    }
}

static const char *check_event(struct lq_tracked_watch *watch, const struct lq_frame *event)
{
    if (event->revision <= watch->revision) {
        return "event does not increase the revision";
    }
    if (watch->revision != 0 && watch->mode != LQ_WATCH_CHANGES) {
        return "event that the mode excludes";
    }
    watch->revision = event->revision;
    watch->n_holders = event->holders;
    watch->value_len = event->value_len;
    return NULL;
}

const char *lq_tracked_watches_response(struct lq_tracked_watches *watches,
                                        const struct lq_frame *frame)
{
    struct lq_tracked_watch *watch = find(watches, frame);
    bool is_event = frame->op == LQ_OP_WATCH;
    if (watch == NULL || (watch->has_ended && !watch->is_reused)) {
        return "response matches no watch";
    }
    if (is_event && frame->revision < watches->revision) {
        return "revision goes backwards on a connection";
    }
    watches->revision = is_event ? frame->revision : watches->revision;
    watch->has_ended = !is_event || watch->mode == LQ_WATCH_ONCE;
    if (watch->is_reused) {
        return NULL;
    }
    if ((watch->mode > LQ_WATCH_ONCE) != (!is_event && frame->code == LQ_REASON_RANGE)) {
        return "LQ_REASON_RANGE is missing or unjustified for a watch";
    }
    return is_event ? check_event(watch, frame) : NULL;
}

bool lq_tracked_watches_are_starting(const struct lq_tracked_watches *watches)
{
    for (size_t i = 0; i < watches->n; i++) {
        const struct lq_tracked_watch *watch = &watches->items[i];
        if (watch->is_reused || (watch->revision == 0 && !watch->has_ended)) {
            return true;
        }
    }
    return false;
}

/* Compares the watch's latest event with the holders whose lease is running now. */
static const char *check_current(struct lq_tracked_watch *watch, const struct lq_rig *rig)
{
    struct lq_holder holder;
    uint64_t tokens = 0;
    uint16_t n_holders = 0, value_len = 0;
    for (size_t i = 0;
         lq_table_holder(lq_in_memory_table(rig->backend), watch->key, watch->key_len, i, &holder);
         i++) {
        if (holder.end_ms > rig->now_ms) {
            value_len = n_holders++ == 0 ? holder.value_len : value_len;
            tokens += holder.token;
        }
    }
    if (n_holders != watch->n_holders || value_len != watch->value_len) {
        return "latest event is out of date";
    }
    if (watch->revision == watch->idle_revision && tokens != watch->idle_tokens) {
        return "change of holders caused no event";
    }
    watch->idle_revision = watch->revision;
    watch->idle_tokens = tokens;
    return NULL;
}

const char *lq_tracked_watches_check_idle(struct lq_tracked_watches *watches,
                                          const struct lq_rig *rig)
{
    const char *fault = NULL;
    for (size_t i = 0; i < watches->n && fault == NULL; i++) {
        struct lq_tracked_watch *watch = &watches->items[i];
        watch->has_ended = watch->has_ended || watch->is_unwatched;
        if (watch->has_ended || watch->is_reused) {
            continue;
        }
        if (watch->revision == 0) {
            fault = "watch has no first event";
        } else if (watch->mode == LQ_WATCH_CHANGES) {
            fault = check_current(watch, rig);
        }
    }
    return fault;
}
