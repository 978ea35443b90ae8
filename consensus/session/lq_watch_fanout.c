/* Sends the events that follow a watch's first one.
 *
 * Changed keys take turns, so a hot key does not starve the others. A key's watches are sorted by
 * the time of their latest event. Those that have missed a change are therefore at the front, and
 * each is served before any is served again.
 *
 * Events yield to responses in two ways. Only a few sessions at a time may await a write because of
 * events, so responses never queue behind thousands of writes. And a session's output holds only a
 * few KiB of events. Its other due watches are blocked until those have been written. */
#include "lq_limits.h"
#include "lq_session_hub_impl.h"
#include "lq_watch.h"

/* Number of watches that a key or a session serves in one turn. */
#define TURN_WATCHES 16

/* Copying and writing this many bytes costs about one unit of work. */
#define WORK_BYTES 256

/* ---- Flow control. */

/* Events alone must not reach `unread_max`, at which a slow reader would be disconnected. */
static bool has_room(const struct lq_session *session)
{
    return session->watches.event_bytes <
           lq_earlier(LQ_WATCH_UNREAD_BYTES, session->hub->options.unread_max / 4 + 1);
}

static void unblock_if_room(struct lq_session *session)
{
    struct lq_session_watches *watches = &session->watches;
    if (!lq_list_is_empty(&watches->blocked) && has_room(session) &&
        lq_list_is_empty(&watches->in_unblocked)) {
        lq_list_append(&session->hub->watches.unblocked, &watches->in_unblocked);
    }
}

void lq_watches_on_written(struct lq_session *session, size_t len)
{
    struct lq_session_watches *watches = &session->watches;
    if (watches->bytes_left > len) {
        watches->bytes_left -= len;
    } else if (watches->bytes_left > 0) {
        watches->bytes_left = watches->event_bytes = 0;
        unblock_if_room(session);
    }
}

void lq_watches_on_untouched(struct lq_session *session)
{
    session->hub->watches.n_await_write -= session->watches.awaits_write;
    session->watches.awaits_write = false;
}

/* Sends a due watch its event, unless the watch has to end. Returns the work done. */
static uint64_t notify(struct lq_watch *watch)
{
    struct lq_session *session = watch->session;
    struct lq_session_watches *watches = &session->watches;
    bool was_touched = !lq_list_is_empty(&session->in_touched);
    bool is_doubtful = watches->n_unchecked > 0 || session->state != LQ_SESSION_OPEN;
    size_t len = 0;
    if (!is_doubtful || !lq_watch_end_if_due(watch)) {
        len = lq_watch_put_event(watch);
        watches->event_bytes += len;
        watches->bytes_left = session->out.unread;
    }
    if (!was_touched && !lq_list_is_empty(&session->in_touched)) {
        watches->awaits_write = true;
        session->hub->watches.n_await_write++;
    }
    return 1 + len / WORK_BYTES;
}

/* ---- Turns. Each function returns the work done. */

static struct lq_watch *first_in(const struct lq_list *queue)
{
    return LQ_CONTAINER(queue->next, struct lq_watch, in_queue);
}

static uint64_t serve_session(struct lq_session *session)
{
    struct lq_list *blocked = &session->watches.blocked;
    uint64_t work = 1;
    for (int i = 0; i < TURN_WATCHES && !lq_list_is_empty(blocked) && has_room(session); i++) {
        work += notify(first_in(blocked));
    }
    unblock_if_room(session);
    return work;
}

/* Returns the watch of `key` that has missed a change and waited longest, or NULL. */
static struct lq_watch *next_due(const struct lq_watched_keys *keys,
                                 const struct lq_watched_key *key)
{
    struct lq_watch *due = NULL;
    for (enum lq_key_change_kind kind = 0; kind < LQ_KEY_CHANGE_KINDS; kind++) {
        struct lq_watch *first =
            lq_list_is_empty(&key->watches[kind]) ? NULL : first_in(&key->watches[kind]);
        bool is_behind =
            first != NULL && first->seen_at < lq_watched_key_changed_at(keys, key, kind);
        if (is_behind && (due == NULL || first->seen_at < due->seen_at)) {
            due = first;
        }
    }
    return due;
}

static uint64_t notify_or_block(struct lq_watch *watch)
{
    struct lq_list *blocked = &watch->session->watches.blocked;
    if (lq_list_is_empty(blocked) && has_room(watch->session)) {
        return notify(watch);
    }
    lq_list_remove(&watch->in_queue);
    lq_list_append(blocked, &watch->in_queue);
    return 1;
}

static uint64_t serve_key(struct lq_watched_keys *keys, struct lq_watched_key *key)
{
    struct lq_watch *due = next_due(keys, key);
    uint64_t work = 1;
    key->n_references++; /* its last watch may end */
    for (int i = 0; i < TURN_WATCHES && due != NULL; i++, due = next_due(keys, key)) {
        work += notify_or_block(due);
    }
    if (due == NULL) {
        lq_watched_keys_settle(keys, key);
    }
    lq_watched_key_drop(keys, key);
    return work;
}

bool lq_watches_have_work(const struct lq_hub *hub)
{
    return !lq_list_is_empty(&hub->watches.keys.changed) ||
           !lq_list_is_empty(&hub->watches.unblocked);
}

void lq_watches_fan_out(struct lq_hub *hub)
{
    struct lq_hub_watches *watches = &hub->watches;
    uint64_t work = 0;
    while (work < LQ_ITERATION_WATCH_WORK && watches->n_await_write < LQ_WATCH_WRITES &&
           lq_watches_have_work(hub)) {
        struct lq_list *member = lq_list_take(&watches->unblocked);
        struct lq_watched_key *key;
        if (member != NULL) {
            work += serve_session(LQ_CONTAINER(member, struct lq_session, watches.in_unblocked));
        }
        if ((key = lq_watched_keys_next(&watches->keys)) != NULL) {
            work += serve_key(&watches->keys, key);
        }
    }
}
