#include "lq_watch.h"

#include "lq_check.h"
#include "lq_hash.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_session_hub_impl.h"

#include <string.h>

static struct lq_table *table_of(const struct lq_hub *hub)
{
    return hub->backend->ops->applied(hub->backend).table;
}

/* ---- The index of watches. Clients choose IDs and keys, so the hash is keyed. */

static uint64_t id_hash(const struct lq_session *session, uint64_t id, uint64_t key_hash)
{
    const uint64_t words[] = {session->id, id, key_hash};
    return lq_hash_keyed(words, sizeof words, session->hub->options.secret);
}

static uint64_t hash_of(const struct lq_map_node *node, const void *context)
{
    const struct lq_watch *watch = LQ_CONTAINER(node, const struct lq_watch, by_id);
    (void)context;
    return id_hash(watch->session, watch->id, watch->key->hash);
}

static struct lq_watch *find(const struct lq_session *session, uint64_t id, const uint8_t *key,
                             size_t key_len)
{
    const struct lq_hub *hub = session->hub;
    uint64_t hash = id_hash(session, id, lq_key_hash(table_of(hub), key, key_len));
    struct lq_map_node *node = lq_map_chain(&hub->watches.by_id, hash);
    for (; node != NULL; node = node->next) {
        struct lq_watch *watch = LQ_CONTAINER(node, struct lq_watch, by_id);
        if (watch->session == session && watch->id == id && watch->key->len == key_len &&
            memcmp(watch->key->bytes, key, key_len) == 0) {
            return watch;
        }
    }
    return NULL;
}

void lq_hub_watches_init(struct lq_hub *hub)
{
    lq_watched_keys_init(&hub->watches.keys);
    lq_map_init(&hub->watches.by_id, hash_of, NULL);
    lq_list_init(&hub->watches.unblocked);
}

void lq_hub_watches_done(struct lq_hub *hub)
{
    lq_watched_keys_detach(table_of(hub));
    lq_watched_keys_done(&hub->watches.keys);
    lq_map_done(&hub->watches.by_id);
}

void lq_session_watches_init(struct lq_session *session)
{
    lq_list_init(&session->watches.all);
    lq_list_init(&session->watches.blocked);
    lq_list_init(&session->watches.in_unblocked);
}

/* ---- Events. */

static enum lq_key_change_kind kind_of(const struct lq_watch *watch)
{
    return watch->mode == LQ_WATCH_FORCED ? LQ_KEY_CHANGE_FORCED : LQ_KEY_CHANGE_ANY;
}

size_t lq_watch_put_event(struct lq_watch *watch)
{
    struct lq_session *session = watch->session;
    struct lq_hub *hub = session->hub;
    struct lq_applied applied = hub->backend->ops->applied(hub->backend);
    struct lq_holder holder = lq_watched_key_state(applied.table, watch->key);
    size_t before = session->out.unread;
    size_t name_len = session->has_probed_3
                          ? holder.name_len
                          : lq_name_len_without_address(holder.name, holder.name_len);
    lq_session_put(session, &(struct lq_frame){.op = LQ_OP_WATCH,
                                               .owner = watch->id,
                                               .instance = applied.instance,
                                               .revision = applied.revision,
                                               .holders = holder.n_holders,
                                               .name_len = (uint8_t)name_len,
                                               .name = holder.name,
                                               .value_len = holder.value_len,
                                               .value = holder.value,
                                               .key = watch->key->bytes,
                                               .key_len = watch->key->len});
    hub->counters.watch_events++;
    watch->seen_at = hub->watches.keys.clock;
    lq_list_remove(&watch->in_queue);
    lq_list_append(&watch->key->watches[kind_of(watch)], &watch->in_queue);
    return session->out.unread - before;
}

/* ---- Ending. */

/* Returns what a watch counts toward `watch_bytes_max`, as if no other watch had its key. */
static uint64_t bytes_of(size_t key_len)
{
    return LQ_WATCH_BYTES + (uint64_t)key_len;
}

static void free_watch(struct lq_watch *watch)
{
    struct lq_session *session = watch->session;
    struct lq_hub *hub = session->hub;
    bool is_counted = watch->mode != LQ_WATCH_ONCE;
    session->watches.n_all--;
    session->watches.n_counted -= is_counted;
    session->identity->n_watches -= is_counted;
    hub->counters.watches -= is_counted;
    hub->counters.watch_bytes -= is_counted ? bytes_of(watch->key->len) : 0;
    lq_list_remove(&watch->in_session);
    lq_list_remove(&watch->in_queue);
    lq_map_remove(&hub->watches.by_id, &watch->by_id);
    lq_watched_key_drop(&hub->watches.keys, watch->key);
    lq_free(watch);
}

static struct lq_watch *first_of(const struct lq_session *session)
{
    return LQ_CONTAINER(session->watches.all.next, struct lq_watch, in_session);
}

void lq_session_watches_done(struct lq_session *session)
{
    while (session->watches.n_all > 0) {
        free_watch(first_of(session));
    }
    lq_list_remove(&session->watches.in_unblocked);
}

void lq_watch_stop(struct lq_session *session, const struct lq_frame *frame)
{
    struct lq_watch *watch = session->watches.n_all == 0
                                 ? NULL
                                 : find(session, frame->owner, frame->key, frame->key_len);
    if (watch != NULL) {
        free_watch(watch);
    }
}

static struct lq_frame frame_of(const struct lq_watch *watch)
{
    return (struct lq_frame){.op = LQ_OP_WATCH,
                             .owner = watch->id,
                             .key = watch->key->bytes,
                             .key_len = watch->key->len};
}

/* Ends a watch with FAILED, or silently if `reason` is LQ_REASON_NONE. */
static void end_watch(struct lq_watch *watch, enum lq_wire_reason reason)
{
    struct lq_frame frame = frame_of(watch);
    if (reason != LQ_REASON_NONE) {
        lq_session_refuse_frame(watch->session, &frame, reason);
    }
    free_watch(watch);
}

/* Returns the reason to send if the server must end `watch`, and otherwise LQ_REASON_NONE. */
static enum lq_wire_reason reason_to_end(const struct lq_watch *watch)
{
    const struct lq_session *session = watch->session;
    struct lq_frame frame = frame_of(watch);
    if (!lq_session_can_respond(session)) {
        return LQ_REASON_NONE;
    }
    if (!lq_session_is_authorized(session, &frame)) {
        lq_session_report_denial(session, &frame);
        return LQ_REASON_NO_RIGHT;
    }
    if (session->hub->watches.outage != LQ_REASON_NONE) {
        return (enum lq_wire_reason)session->hub->watches.outage;
    }
    return session->is_draining || lq_session_should_fail_over(session) ? LQ_REASON_STOPPING
                                                                        : LQ_REASON_NONE;
}

bool lq_watch_end_if_due(struct lq_watch *watch)
{
    enum lq_wire_reason reason = reason_to_end(watch);
    LQ_CHECK(watch->request == NULL);
    if (reason == LQ_REASON_NONE && watch->session->state == LQ_SESSION_OPEN) {
        return false;
    }
    end_watch(watch, reason);
    return true;
}

/* Each visited watch moves to the end of the list, so the next call continues at the front. A
 * STARTING watch is left to lq_watch_on_answer. */
uint64_t lq_watches_check(struct lq_session *session, uint64_t budget)
{
    struct lq_session_watches *watches = &session->watches;
    watches->n_unchecked = lq_earlier(watches->n_unchecked, watches->n_all);
    for (; budget > 0 && watches->n_unchecked > 0; budget--, watches->n_unchecked--) {
        struct lq_watch *watch = first_of(session);
        lq_list_remove(&watch->in_session);
        lq_list_append(&watches->all, &watch->in_session);
        if (watch->request == NULL) {
            (void)lq_watch_end_if_due(watch);
        }
    }
    if (watches->n_unchecked > 0) {
        lq_session_schedule_progress(session);
    }
    return budget;
}

static enum lq_wire_reason outage_of(const struct lq_hub *hub, const struct lq_table *table)
{
    /* A node reports that it is not ready only some time after a quarantine has restarted. */
    if (lq_table_instance(table)->is_quarantined) {
        return LQ_REASON_QUARANTINE;
    }
    if (hub->is_shutting_down) {
        return LQ_REASON_STOPPING;
    }
    return hub->is_ready ? LQ_REASON_NONE : LQ_REASON_NO_LEADER;
}

void lq_watches_follow_backend(struct lq_hub *hub)
{
    struct lq_table *table = table_of(hub);
    bool was_serving = hub->watches.outage == LQ_REASON_NONE;
    lq_watched_keys_attach(&hub->watches.keys, table);
    hub->watches.outage = (uint8_t)outage_of(hub, table);
    if (was_serving && hub->watches.outage != LQ_REASON_NONE) {
        for (struct lq_list *at = hub->sessions.next; at != &hub->sessions; at = at->next) {
            lq_watches_recheck(LQ_CONTAINER(at, struct lq_session, in_hub));
        }
    }
}

/* ---- Starting. */

static bool is_at_limit(const struct lq_session *session, size_t key_len)
{
    const struct lq_hub *hub = session->hub;
    return session->watches.n_counted >= hub->options.watches_per_connection_max ||
           hub->counters.watches >= hub->options.watches_max ||
           (hub->options.watch_bytes_max > 0 &&
            hub->counters.watch_bytes + bytes_of(key_len) > hub->options.watch_bytes_max);
}

void lq_watch_start(struct lq_session *session, const struct lq_frame *frame)
{
    struct lq_hub *hub = session->hub;
    struct lq_table *table = table_of(hub);
    bool is_counted = frame->mode != LQ_WATCH_ONCE;
    struct lq_watch *watch;
    bool is_refused = is_counted && (!lq_session_check_watch_quota(session) ||
                                     is_at_limit(session, frame->key_len));
    if (is_refused) {
        hub->counters.watches_refused++;
        lq_session_refuse_frame(session, frame, LQ_REASON_MAX_WATCHES);
        return;
    }
    lq_watched_keys_attach(&hub->watches.keys, table);
    watch = lq_malloc(sizeof *watch);
    *watch = (struct lq_watch){.session = session,
                               .key = lq_watched_key_hold(table, frame->key, frame->key_len),
                               .request = lq_requests_add(hub, session, frame),
                               .id = frame->owner,
                               .mode = frame->mode};
    lq_list_init(&watch->in_queue);
    lq_list_append(&session->watches.all, &watch->in_session);
    lq_map_insert(&hub->watches.by_id, &watch->by_id, hash_of(&watch->by_id, NULL));
    session->watches.n_all++;
    session->watches.n_counted += is_counted;
    session->identity->n_watches += is_counted;
    hub->counters.watches += is_counted;
    hub->counters.watch_bytes += is_counted ? bytes_of(frame->key_len) : 0;
}

/* Returns the reason to send in place of the first event, or LQ_REASON_NONE. */
static enum lq_wire_reason reason_to_refuse(const struct lq_watch *watch, enum lq_answer_kind kind)
{
    enum lq_wire_reason reason = reason_to_end(watch);
    bool is_elsewhere = reason == LQ_REASON_NO_LEADER || reason == LQ_REASON_STOPPING;
    if (kind == LQ_ANSWER_FOUND) {
        /* A single read that has succeeded is valid, even if the server cannot go on. */
        return watch->mode == LQ_WATCH_ONCE && is_elsewhere ? LQ_REASON_NONE : reason;
    }
    if (reason == LQ_REASON_NONE || is_elsewhere) {
        return kind == LQ_ANSWER_QUARANTINED ? LQ_REASON_QUARANTINE : LQ_REASON_NO_LEADER;
    }
    return reason;
}

void lq_watch_on_answer(struct lq_request *request, enum lq_answer_kind kind)
{
    struct lq_session *session = request->session;
    struct lq_watch *watch = find(session, request->owner, request->key, request->key_len);
    enum lq_wire_reason reason;
    if (watch == NULL || watch->request != request) {
        return; /* the client has ended or replaced the watch */
    }
    watch->request = NULL;
    reason = reason_to_refuse(watch, kind);
    if (reason == LQ_REASON_NONE && lq_session_can_respond(session)) {
        (void)lq_watch_put_event(watch);
    }
    if (reason != LQ_REASON_NONE || watch->mode == LQ_WATCH_ONCE ||
        session->state != LQ_SESSION_OPEN) {
        end_watch(watch, reason);
    }
}
