/* Assigns queued requests to channels (connections to servers).
 *
 * Normally a request goes to a channel of its own kind (lq_channel_pool.h). There are three
 * exceptions:
 * - An unanswered acquire is unknown, so it is held back from a channel that has been quiet. The channel
 *   is pinged first, and one PING serves all acquires. If the response does not arrive within the
 *   stagger, other connections are tried as well (lq_channel_failure.c).
 * - If the client may not open another connection, the request shares the least loaded one.
 * - A renewal does not wait for the common channel to be dialed if another channel is open. */
#include "lq_channel_pool.h"
#include "lq_check.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"
#include "lq_mem.h"
#include "lq_stagger.h"

#include <stdlib.h>

static enum lq_channel_kind kind_of(const struct lq_operation *request)
{
    bool waits = request->step == LQ_OP_ACQUIRE && request->wait_ms > 0;
    return waits ? LQ_CHANNEL_WAITING : LQ_CHANNEL_COMMON;
}

/* ---- Whether a channel may take a request. */

static bool supports(const struct lq_channel *channel, const struct lq_operation *request)
{
    unsigned level = lq_operation_required_level(request);

    if (level > 0) {
        return channel->level >= level;
    }
    return channel->level != LQ_SERVER_NO_INFO || !lq_operation_needs_extensions(request) ||
           LQ_PLANTED(LQ_PLANT_CLIENT_S_TO_ALL);
}

/* Returns whether the request must stay queued although the channel has room for it. */
static bool is_barred(struct lq_core *core, const struct lq_channel *channel,
                      struct lq_operation *request)
{
    if (core->has_conflict && lq_operation_needs_one_instance(request)) {
        return true;
    }
    if (request->step == LQ_OP_ABANDON && !lq_operation_is_foreign(request, channel)) {
        return !lq_attempts_fit(&request->attempts, channel); /* another server may fit */
    }
    if (lq_operation_is_foreign(request, channel) && channel->instance == 0) {
        return true; /* a node may learn its instance ID after the handshake */
    }
    request->is_unsupported = !supports(channel, request) ||
                              lq_operation_is_foreign(request, channel) ||
                              !lq_attempts_fit(&request->attempts, channel);
    core->has_unsupported |= request->is_unsupported;
    return request->is_unsupported;
}

/* Returns whether the request must wait for the response to a PING, and if so sends the PING. */
static bool hold_back(struct lq_core *core, struct lq_channel *channel,
                      const struct lq_operation *request)
{
    uint64_t now_ms = core->now_ms;

    if (request->step != LQ_OP_ACQUIRE || !lq_channel_is_stale(channel, now_ms) ||
        request->step_by_ms < now_ms + LQ_QUIET_RTTS * channel->rtt_ms) {
        return false;
    }
    if (channel->liveness != LQ_LIVENESS_QUIET) {
        lq_channel_ping(core, channel, now_ms);
        channel->liveness = LQ_LIVENESS_QUIET;
        lq_stagger_start(core, channel, now_ms);
        lq_channel_pool_refresh(core, channel);
    }
    core->is_held_back[kind_of(request)] = true;
    return true;
}

/* ---- Choosing a channel. */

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
        channel->due_ms = core->now_ms; /* an idle channel closes at once */
        lq_channel_pool_refresh(core, channel);
    }
    return NULL;
}

/* Returns the rank of a channel for sharing; the lowest is best. A channel whose PING is pending
 * comes first, so that one PING is enough, and the common channel comes last. */
static size_t load_of(const struct lq_channel *channel)
{
    if (channel->kind == LQ_CHANNEL_COMMON) {
        return SIZE_MAX;
    }
    return channel->liveness == LQ_LIVENESS_QUIET
               ? 0
               : 1 + channel->n_queued + channel->n_sent_acquires;
}

static struct lq_channel *least_loaded(struct lq_core *core)
{
    struct lq_channel *best = NULL;

    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_channel *channel = LQ_CONTAINER(at, struct lq_channel, link);
        if (lq_channel_is_usable(channel) && !channel->is_full &&
            (best == NULL || load_of(channel) < load_of(best))) {
            best = channel;
        }
    }
    return best;
}

static bool is_scarce(const struct lq_core *core)
{
    return core->now_ms < core->scarce_until_ms;
}

static struct lq_channel *channel_for_wait(struct lq_core *core)
{
    struct lq_channel *channel = channel_with_room(core);

    if (channel != NULL || core->n_dialing[LQ_CHANNEL_WAITING] > 0) {
        return channel;
    }
    if (is_scarce(core)) {
        return least_loaded(core);
    }
    channel = lq_channel_pool_is_at_limit(core) ? least_loaded(core) : NULL;
    return channel == core->common ? NULL : channel;
}

/* ---- Assigning. */

static void assign_request(struct lq_core *core, struct lq_channel *channel,
                           struct lq_operation *request)
{
    lq_list_remove(&request->link);
    core->n_queued_waits -= kind_of(request) == LQ_CHANNEL_WAITING;
    lq_channel_queue(channel, request);
    lq_channel_pool_set_idle(core, channel, false);
    lq_channel_pool_refresh(core, channel);
}

static uint64_t number_at(const struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_operation, link)->number;
}

static int by_number(const void *a, const void *b)
{
    uint64_t first = number_at(*(struct lq_list *const *)a);
    uint64_t second = number_at(*(struct lq_list *const *)b);

    return (first > second) - (first < second);
}

/* Restores the submission order of a queue. */
static void sort_queue(struct lq_core *core, enum lq_channel_kind kind)
{
    struct lq_list *queue = &core->queues[kind], **links;
    size_t n = 0;

    for (const struct lq_list *at = queue->next; at != queue; at = at->next) {
        n++;
    }
    links = lq_calloc(n + 1, sizeof(struct lq_list *));
    for (size_t i = 0; i < n; i++) {
        links[i] = lq_list_take(queue);
    }
    qsort(links, n, sizeof(struct lq_list *), by_number);
    for (size_t i = 0; i < n; i++) {
        lq_list_append(queue, links[i]);
    }
    lq_free(links);
    core->is_unsorted[kind] = false;
}

static void assign_common(struct lq_core *core)
{
    struct lq_list *queue = &core->queues[LQ_CHANNEL_COMMON], *at = queue->next;
    struct lq_channel *channel = core->common;

    if (channel == NULL && at != queue && is_scarce(core)) {
        channel = least_loaded(core);
    }
    if (channel == NULL || channel->phase != LQ_CHANNEL_OPEN) {
        return;
    }
    if (core->is_unsorted[LQ_CHANNEL_COMMON]) {
        sort_queue(core, LQ_CHANNEL_COMMON);
        at = queue->next;
    }
    while (at != queue) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
        at = at->next;
        if (!is_barred(core, channel, request) && !hold_back(core, channel, request)) {
            assign_request(core, channel, request);
        }
    }
}

static void assign_waits(struct lq_core *core)
{
    struct lq_list *queue = &core->queues[LQ_CHANNEL_WAITING], *at = queue->next;
    struct lq_channel *channel;

    while (at != queue && (channel = channel_for_wait(core)) != NULL) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
        at = at->next;
        if (is_barred(core, channel, request)) {
            continue;
        }
        if (hold_back(core, channel, request)) {
            return;
        }
        if (core->is_unsorted[LQ_CHANNEL_WAITING]) {
            sort_queue(core, LQ_CHANNEL_WAITING);
            at = queue->next;
        } else {
            assign_request(core, channel, request);
        }
    }
}

void lq_channel_pool_assign(struct lq_core *core)
{
    core->is_held_back[LQ_CHANNEL_COMMON] = core->is_held_back[LQ_CHANNEL_WAITING] = false;
    assign_common(core);
    assign_waits(core);
}

void lq_channel_pool_borrow(struct lq_core *core, struct lq_operation *request)
{
    struct lq_channel *best = NULL;

    for (struct lq_list *at = core->open.next; at != &core->open && request->channel == NULL;
         at = at->next) {
        struct lq_channel *channel = LQ_CONTAINER(at, struct lq_channel, link);
        if (lq_channel_is_usable(channel) && !channel->is_full && supports(channel, request) &&
            channel->address == core->dial.at &&
            (best == NULL || channel->heard_ms > best->heard_ms)) {
            best = channel;
        }
    }
    if (best != NULL) {
        assign_request(core, best, request);
    }
}

/* ---- The queues. */

/* Inserts a request into its queue in submission order. A request that is requeued from a channel
 * gets its original position, because a release must not overtake an earlier renewal.
 * Thousands may be requeued at once, so they are appended, and sorted when they can be sent. */
static void insert(struct lq_core *core, struct lq_operation *request)
{
    enum lq_channel_kind kind = kind_of(request);
    struct lq_list *queue = &core->queues[kind];

    core->is_unsorted[kind] |= queue->prev != queue && number_at(queue->prev) > request->number;
    lq_list_append(queue, &request->link);
    if (kind == LQ_CHANNEL_WAITING) {
        core->n_queued_waits++;
        lq_tls_backoff_limit_jitter(core, request);
    }
}

/* Makes the attempts that are in progress give way sooner, if a queued request is short of time. */
static void shorten_staggers(struct lq_core *core, const struct lq_operation *request)
{
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_channel *channel = LQ_CONTAINER(at, struct lq_channel, link);
        if (lq_stagger_shorten(core, channel, request->step_by_ms)) {
            lq_channel_pool_refresh(core, channel);
        }
    }
}

void lq_channel_pool_enqueue(struct lq_core *core, struct lq_operation *request)
{
    LQ_CHECK(request->phase == LQ_PHASE_QUEUED && request->channel == NULL);
    insert(core, request);
    if (request->step != LQ_OP_ACQUIRE || kind_of(request) == LQ_CHANNEL_WAITING ||
        !core->is_held_back[LQ_CHANNEL_COMMON]) {
        lq_channel_pool_assign(core);
    }
    if (request->channel == NULL) {
        shorten_staggers(core, request);
    }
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

/* ---- Changes in a channel's state that move requests. */

void lq_core_full(struct lq_core *core, struct lq_channel *channel)
{
    channel->is_full = true;
    if (channel->kind == LQ_CHANNEL_WAITING) {
        lq_channel_pool_requeue_unsent(core, channel);
    }
    lq_channel_pool_refresh(core, channel);
    lq_channel_pool_assign(core);
}

void lq_core_writable(struct lq_core *core, struct lq_channel *channel)
{
    if (channel->phase != LQ_CHANNEL_CLOSED && channel->is_full) {
        channel->is_full = false;
        lq_channel_pool_refresh(core, channel);
        lq_channel_pool_assign(core);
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
