/* Assigns requests to channels (connections to servers), and decides when to dial new ones. */
#include "lq_channel_pool.h"

#include "lq_check.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"
#include "lq_mem.h"

/* ---- Lists and timers. */

static void set_timer(struct lq_core *core, struct lq_channel *channel, uint64_t at_ms)
{
    bool is_set = lq_heap_is_linked(&channel->timer);

    if (at_ms == LQ_NEVER && is_set) {
        lq_heap_remove(&core->channels, &channel->timer);
    } else if (at_ms != LQ_NEVER && is_set) {
        lq_heap_move(&core->channels, &channel->timer, at_ms);
    } else if (at_ms != LQ_NEVER) {
        lq_heap_insert(&core->channels, &channel->timer, at_ms);
    }
}

static uint64_t due_ms(const struct lq_channel *channel)
{
    switch (channel->phase) {
    case LQ_CHANNEL_DIALING:
    case LQ_CHANNEL_PROBING:
        return channel->due_ms;
    case LQ_CHANNEL_OPEN:
        return lq_earlier(channel->check_by_ms == 0 ? LQ_NEVER : channel->check_by_ms,
                          channel->is_idle ? channel->due_ms : lq_channel_silence_ms(channel));
    case LQ_CHANNEL_CLOSED:
        return LQ_NEVER;
    }
    return LQ_NEVER;
}

/* If `belongs` is true, inserts `link` before `list`, unless `link` is already in a list. `list`
 * may be a list head or a member. If `belongs` is false, removes `link` from its list. */
static void list_if(struct lq_list *list, struct lq_list *link, bool belongs)
{
    if (!belongs) {
        lq_list_remove(link);
    } else if (lq_list_is_empty(link)) {
        lq_list_append(list, link);
    }
}

void lq_channel_pool_refresh(struct lq_core *core, struct lq_channel *channel)
{
    bool with_room = channel->kind == LQ_CHANNEL_WAITING && lq_channel_room(channel) > 0;
    bool ready = lq_channel_has_output(channel) && !channel->is_full;

    list_if(&core->ready, &channel->ready, ready);
    /* Busy channels go to the front of the list, so they get new requests first. This lets idle
     * channels stay unused until they time out. */
    list_if(channel->is_idle ? &core->with_room : core->with_room.next, &channel->with_room,
            with_room);
    set_timer(core, channel, due_ms(channel));
}

void lq_channel_pool_set_idle(struct lq_core *core, struct lq_channel *channel, bool idle)
{
    if (idle != channel->is_idle && !channel->is_suspended) {
        core->n_idle += idle ? 1 : (size_t)-1;
    }
    channel->is_idle = idle;
}

/* Updates whether the channel is idle, that is, kept open without requests. Two kinds of channel
 * may stay idle for a while:
 * - a few of the channels for waiting acquires;
 * - channels that are suspended because their server is not ready. The server announces on such a
 *   channel when it is ready again. */
static void update_idleness(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    bool may_idle = channel->kind == LQ_CHANNEL_WAITING || channel->is_suspended;
    bool idle = may_idle && channel->phase == LQ_CHANNEL_OPEN && !lq_channel_is_busy(channel);

    if (idle == channel->is_idle) {
        return;
    }
    lq_channel_pool_set_idle(core, channel, idle);
    if (idle) {
        channel->due_ms = now_ms + LQ_CHANNEL_IDLE_MS;
        /* lq_channel_pool_refresh reinserts the channel at the end of the list */
        lq_list_remove(&channel->with_room);
    }
}

void lq_channel_pool_mark_closed(struct lq_core *core, struct lq_channel *channel)
{
    if (lq_channel_is_dialing(channel) && !channel->is_parked) {
        core->n_dialing[channel->kind]--;
    }
    lq_channel_pool_set_idle(core, channel, false);
    if (core->common == channel) {
        core->common = NULL;
    }
    channel->phase = LQ_CHANNEL_CLOSED;
    lq_channel_pool_refresh(core, channel);
    lq_list_remove(&channel->link);
    lq_list_append(&core->closed, &channel->link);
}

void lq_channel_pool_close_unused(struct lq_core *core, struct lq_channel *channel)
{
    LQ_CHECK(!lq_channel_is_busy(channel));
    if (channel->phase == LQ_CHANNEL_CLOSED) {
        return;
    }
    lq_channel_pool_mark_closed(core, channel);
    for (size_t i = 0; i < LQ_CHANNEL_BUCKETS; i++) {
        while (!lq_list_is_empty(&channel->sent[i])) {
            struct lq_operation *placeholder =
                LQ_CONTAINER(channel->sent[i].next, struct lq_operation, link);

            lq_channel_remove(placeholder);
            lq_operation_free(core, placeholder);
        }
    }
}

void lq_channel_pool_settle(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    if (channel->phase == LQ_CHANNEL_CLOSED) {
        return;
    }
    if (channel->phase == LQ_CHANNEL_OPEN && channel->n_sent == 0 && channel->has_responded) {
        channel->is_reused = true;
    }
    update_idleness(core, channel, now_ms);
    if ((channel->is_draining && !lq_channel_is_busy(channel)) ||
        (channel->is_idle && !channel->is_suspended && core->n_idle > LQ_CHANNEL_IDLE_MAX)) {
        lq_channel_pool_close_unused(core, channel);
        return;
    }
    lq_channel_pool_refresh(core, channel);
}

/* ---- Assigning requests to channels. */

static enum lq_channel_kind kind_of(const struct lq_operation *request)
{
    bool waits = request->step == LQ_OP_ACQUIRE && request->wait_ms > 0;
    return waits ? LQ_CHANNEL_WAITING : LQ_CHANNEL_COMMON;
}

/* Returns the first queued request that the channel's server supports, or NULL. */
static struct lq_operation *first_for(struct lq_core *core, const struct lq_channel *channel)
{
    struct lq_list *queue = &core->queues[channel->kind];

    for (struct lq_list *at = queue->next; at != queue; at = at->next) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
        if (core->has_conflict && request->step == LQ_OP_ACQUIRE) {
            /* The servers may belong to two different clusters, which could both grant the lock.
             * Leave acquires in the queue for now. */
            continue;
        }
        if (channel->has_extensions || !lq_operation_needs_extensions(request) ||
            LQ_PLANTED(LQ_PLANT_CLIENT_S_TO_ALL)) {
            return request;
        }
        core->has_unsupported = true;
    }
    return NULL;
}

static void assign_request(struct lq_core *core, struct lq_channel *channel,
                           struct lq_operation *request)
{
    lq_list_remove(&request->link);
    core->n_queued_waits -= channel->kind == LQ_CHANNEL_WAITING;
    lq_channel_queue(channel, request);
}

static void assign_common(struct lq_core *core)
{
    struct lq_channel *channel = core->common;
    struct lq_operation *request;

    if (channel == NULL || channel->phase != LQ_CHANNEL_OPEN ||
        lq_list_is_empty(&core->queues[LQ_CHANNEL_COMMON])) {
        return;
    }
    while ((request = first_for(core, channel)) != NULL) {
        assign_request(core, channel, request);
    }
    lq_channel_pool_refresh(core, channel);
}

/* Returns a channel to the current address that has room, or NULL. Channels to other addresses are
 * marked as draining along the way. */
static struct lq_channel *channel_with_room(struct lq_core *core)
{
    while (!lq_list_is_empty(&core->with_room)) {
        struct lq_channel *channel =
            LQ_CONTAINER(core->with_room.next, struct lq_channel, with_room);
        if (channel->address == core->dial.at) {
            return channel;
        }
        channel->is_draining = true;
        /* Make the timer expire at once. Use 1, because lq_core_due_ms returns 0 to mean that
         * output is pending. */
        channel->due_ms = 1;
        lq_channel_pool_refresh(core, channel);
    }
    return NULL;
}

void lq_channel_pool_assign(struct lq_core *core)
{
    struct lq_list *queue = &core->queues[LQ_CHANNEL_WAITING];
    struct lq_channel *channel;
    struct lq_operation *request;

    assign_common(core);
    while (!lq_list_is_empty(queue) && (channel = channel_with_room(core)) != NULL &&
           (request = first_for(core, channel)) != NULL) {
        assign_request(core, channel, request);
        lq_channel_pool_set_idle(core, channel, false);
        lq_channel_pool_refresh(core, channel);
    }
}

/* Inserts a request into its queue in submission order. A request that is requeued from a channel
 * gets its original position, because a release must not overtake an earlier renewal. */
static void insert(struct lq_core *core, struct lq_operation *request)
{
    enum lq_channel_kind kind = kind_of(request);
    struct lq_list *queue = &core->queues[kind], *next = queue;

    while (next->prev != queue &&
           LQ_CONTAINER(next->prev, struct lq_operation, link)->number > request->number) {
        next = next->prev;
    }
    lq_list_append(next, &request->link); /* insert before `next` */
    if (kind == LQ_CHANNEL_WAITING) {
        core->n_queued_waits++;
        lq_tls_backoff_limit_jitter(core, request);
    }
}

void lq_channel_pool_enqueue(struct lq_core *core, struct lq_operation *request)
{
    LQ_CHECK(request->phase == LQ_PHASE_QUEUED && request->channel == NULL);
    insert(core, request);
    lq_channel_pool_assign(core);
}

void lq_channel_pool_requeue_unsent(struct lq_core *core, struct lq_channel *channel)
{
    struct lq_list *member;

    while ((member = lq_list_take(&channel->queued)) != NULL) {
        struct lq_operation *request = LQ_CONTAINER(member, struct lq_operation, link);
        request->channel = NULL;
        insert(core, request);
    }
    channel->n_queued = 0;
}

void lq_channel_pool_withdraw(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_channel *channel = request->channel;

    if (channel != NULL) {
        lq_channel_remove(request);
        lq_channel_pool_settle(core, channel, now_ms);
    } else if (!lq_list_is_empty(&request->link)) {
        lq_list_remove(&request->link);
        core->n_queued_waits -= kind_of(request) == LQ_CHANNEL_WAITING;
    }
}

/* ---- Changes in a channel's state, such as a full socket or a response. */

void lq_channel_pool_block(struct lq_core *core, struct lq_channel *channel)
{
    channel->is_full = true;
    if (channel->kind == LQ_CHANNEL_WAITING) {
        lq_channel_pool_requeue_unsent(core, channel);
    }
    lq_channel_pool_refresh(core, channel);
    lq_channel_pool_assign(core);
}

void lq_channel_pool_unblock(struct lq_core *core, struct lq_channel *channel)
{
    if (channel->phase != LQ_CHANNEL_CLOSED && channel->is_full) {
        channel->is_full = false;
        lq_channel_pool_refresh(core, channel);
        lq_channel_pool_assign(core);
    }
}

const struct lq_operation *lq_channel_pool_first_keyed(const struct lq_core *core)
{
    for (size_t kind = 0; kind < LQ_CHANNEL_N_KINDS; kind++) {
        const struct lq_list *queue = &core->queues[kind];
        for (struct lq_list *at = queue->next; at != queue; at = at->next) {
            const struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            if (request->key_len > 0) {
                return request;
            }
        }
    }
    return NULL;
}

void lq_channel_pool_record_response(struct lq_core *core, struct lq_channel *channel)
{
    channel->has_responded = true;
    channel->is_reused = false;
    if (channel->address == core->dial.at && !channel->is_suspended) {
        lq_dial_succeeded(&core->dial);
    }
}

void lq_channel_pool_drain(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    if (channel->phase == LQ_CHANNEL_CLOSED) {
        return;
    }
    channel->is_draining = true;
    if (core->common == channel) {
        core->common = NULL;
    }
    lq_channel_pool_requeue_unsent(core, channel);
    lq_channel_pool_settle(core, channel, now_ms);
    lq_channel_pool_assign(core);
}

void lq_channel_pool_stop_dialing(struct lq_core *core)
{
    struct lq_list *at = core->open.next;

    while (at != &core->open) {
        struct lq_channel *other = LQ_CONTAINER(at, struct lq_channel, link);
        at = at->next;
        if (lq_channel_is_dialing(other)) {
            lq_channel_pool_mark_closed(core, other);
        }
    }
}

void lq_channel_pool_avoid(struct lq_core *core, const struct lq_channel *channel)
{
    if (lq_dial_leave(&core->dial, channel->address)) {
        lq_channel_pool_stop_dialing(core);
    }
}

/* ---- Dialing. */

static bool wants(const struct lq_core *core, enum lq_channel_kind kind)
{
    switch (kind) {
    case LQ_CHANNEL_COMMON:
        return core->common == NULL && !lq_list_is_empty(&core->queues[LQ_CHANNEL_COMMON]);
    case LQ_CHANNEL_WAITING:
        return !core->has_conflict &&
               core->n_queued_waits > core->n_dialing[LQ_CHANNEL_WAITING] * LQ_CHANNEL_WAITS;
    }
    return false;
}

uint64_t lq_channel_pool_dial_ms(const struct lq_core *core)
{
    size_t max = core->dial.is_proven ? LQ_CHANNEL_DIALS : 1;
    size_t n = core->n_dialing[LQ_CHANNEL_COMMON] + core->n_dialing[LQ_CHANNEL_WAITING];
    uint64_t from_ms = core->dial.not_before_ms;

    if (n < max && wants(core, LQ_CHANNEL_COMMON)) {
        return from_ms;
    }
    if (n < max && wants(core, LQ_CHANNEL_WAITING)) {
        return from_ms > core->waits_from_ms ? from_ms : core->waits_from_ms;
    }
    return LQ_NEVER;
}

void lq_channel_pool_count_dial(struct lq_core *core, struct lq_channel *channel)
{
    channel->kind = LQ_CHANNEL_WAITING;
    if (wants(core, LQ_CHANNEL_COMMON) || (core->common == NULL && core->n_queued_waits == 0)) {
        channel->kind = LQ_CHANNEL_COMMON;
        core->common = channel;
    }
    channel->attempt = core->dial.attempt;
    core->n_dialing[channel->kind]++;
}

struct lq_channel *lq_channel_pool_dial(struct lq_core *core, uint64_t now_ms)
{
    struct lq_channel *channel = lq_channel_new(core->dial.at);

    lq_channel_pool_count_dial(core, channel);
    channel->due_ms = now_ms + LQ_DIAL_MS;
    lq_list_append(&core->open, &channel->link);
    set_timer(core, channel, channel->due_ms);
    return channel;
}
