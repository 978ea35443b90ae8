/* The end of a channel, and its rest while its server can't decide: what they mean for its
 * requests, and for the address. */
#include "lq_channel_pool.h"
#include "lq_check.h"
#include "lq_core_impl.h"

/* Whether a connection that was idle turned out to be dead when it was used again: it may have been
 * dead for long, which says nothing about its server. */
static bool is_excused(const struct lq_channel *channel, enum lq_why why)
{
    return channel->phase == LQ_CHANNEL_OPEN && channel->is_reused &&
           (why == LQ_WHY_EOF || why == LQ_WHY_BROKEN || why == LQ_WHY_DISMISSED);
}

/* Decides what the loss means for the channel's address. Returns whether it counts as a failure of
 * the address. */
static bool blame(struct lq_core *core, struct lq_channel *channel, enum lq_why why,
                  uint64_t now_ms)
{
    if (is_excused(channel, why)) {
        return false;
    }
    lq_tls_policy_hold_back(core, channel, now_ms);
    if (channel->phase == LQ_CHANNEL_OPEN && channel->has_answered) {
        lq_channel_pool_leave(core, channel);
        return false;
    }
    if (channel->is_aside) {
        lq_dial_failed_at(&core->dial, channel->address);
        core->wants_lookup |= why == LQ_WHY_SILENT;
        return true;
    }
    if (channel->attempt != core->dial.attempt) {
        return false;
    }
    if (lq_dial_failed(&core->dial, now_ms)) {
        core->wants_lookup = true;
        lq_tls_policy_await_leader(core, now_ms);
    }
    return true;
}

/* Moves the channel from all lists to that of the closed ones. */
static void close_channel(struct lq_core *core, struct lq_channel *channel)
{
    if (lq_channel_is_dialling(channel) && !channel->is_aside) {
        core->n_dialling[channel->kind]--;
    }
    lq_channel_pool_set_idle(core, channel, false);
    if (core->common == channel) {
        core->common = NULL;
    }
    channel->phase = LQ_CHANNEL_CLOSED;
    lq_channel_pool_note(core, channel);
    lq_list_remove(&channel->link);
    lq_list_append(&core->closed, &channel->link);
}

/* Ends, or queues again, what was sent on a channel that is closed. */
static void lose_sent(struct lq_core *core, struct lq_channel *channel,
                      const struct lq_fault *fault, uint64_t now_ms)
{
    for (size_t i = 0; i < LQ_CHANNEL_BUCKETS; i++) {
        while (!lq_list_is_empty(&channel->sent[i])) {
            struct lq_operation *request =
                LQ_CONTAINER(channel->sent[i].next, struct lq_operation, link);
            lq_channel_remove(request);
            if (request->role == LQ_OPERATION_GHOST) {
                lq_operation_free(core, request);
            } else if (fault->is_certain) {
                lq_operation_undone(core, request, now_ms, fault);
            } else {
                lq_operation_lost(core, request, now_ms, fault);
            }
        }
    }
}

void lq_channel_pool_tell_queued(struct lq_core *core, const struct lq_fault *fault,
                                 uint64_t now_ms)
{
    for (size_t kind = 0; kind < LQ_CHANNEL_N_KINDS; kind++) {
        struct lq_list *queue = &core->queues[kind], *at = queue->next;
        while (at != queue) {
            struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            at = at->next;
            lq_operation_not_connected(core, request, now_ms, fault);
        }
    }
}

void lq_channel_pool_lose(struct lq_core *core, struct lq_channel *channel, struct lq_fault fault,
                          uint64_t now_ms)
{
    if (channel->phase == LQ_CHANNEL_CLOSED) {
        return;
    }
    fault.address = channel->address;
    if (lq_channel_is_dialling(channel)) {
        lq_tls_policy_note(core, &fault, now_ms);
    }
    fault.is_counted = blame(core, channel, fault.why, now_ms);
    close_channel(core, channel);
    lq_channel_pool_give_back(core, channel);
    lose_sent(core, channel, &fault, now_ms);
    if (fault.is_counted) {
        lq_channel_pool_tell_queued(core, &fault, now_ms);
    }
    lq_channel_pool_assign(core);
}

/* ---- Rest. */

/* Lets a resting channel take the queued requests that are at this step. */
static void give_all(struct lq_core *core, struct lq_channel *channel, enum lq_op step)
{
    struct lq_list *queue = &core->queues[LQ_CHANNEL_COMMON], *at = queue->next;

    while (at != queue) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
        at = at->next;
        if (request->step == step) {
            lq_list_remove(&request->link);
            lq_channel_queue(channel, request);
        }
    }
}

static void rest(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    if (channel->phase == LQ_CHANNEL_GREETING) {
        core->n_dialling[channel->kind]--;
        channel->phase = LQ_CHANNEL_OPEN;
    }
    if (core->common == channel) {
        core->common = NULL;
    }
    lq_channel_pool_set_idle(core, channel, false);
    channel->is_resting = true;
    lq_channel_pool_give_back(core, channel);
    give_all(core, channel, LQ_OP_PING); /* they need no decision */
    if (channel->takes_releases) {
        channel->takes_releases = false;
        give_all(core, channel, LQ_OP_RELEASE);
    }
    lq_channel_pool_settle(core, channel, now_ms);
}

/* Looks at the other connections to the same address. If one server can't decide, all connections
 * to its address rest, unless there is only one address, as several servers may be behind it. One
 * resting connection without requests is enough; others are closed. */
static void compare(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    struct lq_list *at = core->open.next;
    bool is_spare = false;

    while (at != &core->open) {
        struct lq_channel *other = LQ_CONTAINER(at, struct lq_channel, link);
        at = at->next;
        if (other == channel || other->address != channel->address) {
            continue;
        }
        is_spare |= other->is_resting && other->is_idle;
        if (other->phase == LQ_CHANNEL_OPEN && !other->is_resting && core->dial.n > 1) {
            rest(core, other, now_ms);
        }
    }
    if (is_spare && channel->is_idle) {
        lq_channel_pool_drop(core, channel, now_ms);
    }
}

void lq_channel_pool_rest(struct lq_core *core, struct lq_channel *channel, enum lq_why why,
                          uint64_t now_ms)
{
    struct lq_fault fault = {.why = why, .address = channel->address};

    if (!lq_channel_is_connected(channel) || channel->is_resting) {
        return;
    }
    lq_tls_policy_note(core, &fault, now_ms);
    fault.is_counted = blame(core, channel, why, now_ms);
    rest(core, channel, now_ms);
    compare(core, channel, now_ms);
    if (fault.is_counted) {
        lq_channel_pool_tell_queued(core, &fault, now_ms);
    }
    lq_channel_pool_assign(core);
}

void lq_channel_pool_wake(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    if (!channel->is_resting) {
        return;
    }
    lq_channel_pool_set_idle(core, channel, false);
    channel->is_resting = false;
    if (!core->dial.is_proven && channel->address != SIZE_MAX) {
        lq_dial_use(&core->dial, channel->address);
        lq_channel_pool_stop_dialling(core);
    }
    if (channel->address != core->dial.at ||
        (channel->kind == LQ_CHANNEL_COMMON && core->common != NULL)) {
        lq_channel_pool_drain(core, channel, now_ms);
        return;
    }
    channel->attempt = core->dial.attempt;
    if (channel->kind == LQ_CHANNEL_COMMON) {
        core->common = channel;
    }
    lq_channel_pool_settle(core, channel, now_ms);
    lq_channel_pool_assign(core);
}

/* ---- Without a fault. */

void lq_channel_pool_drop(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    struct lq_fault fault = {.why = LQ_WHY_BROKEN, .address = channel->address};

    if (channel->phase == LQ_CHANNEL_CLOSED) {
        return;
    }
    close_channel(core, channel);
    lq_channel_pool_give_back(core, channel);
    lose_sent(core, channel, &fault, now_ms);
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
    lq_channel_pool_give_back(core, channel);
    lq_channel_pool_settle(core, channel, now_ms);
    lq_channel_pool_assign(core);
}

void lq_channel_pool_leave(struct lq_core *core, const struct lq_channel *channel)
{
    if (lq_dial_leave(&core->dial, channel->address)) {
        lq_channel_pool_stop_dialling(core);
    }
}

void lq_channel_pool_stop_dialling(struct lq_core *core)
{
    struct lq_list *at = core->open.next;

    while (at != &core->open) {
        struct lq_channel *other = LQ_CONTAINER(at, struct lq_channel, link);
        at = at->next;
        if (lq_channel_is_dialling(other)) {
            close_channel(core, other);
        }
    }
}

/* ---- Servers that are too old. */

/* Another address whose server may know more; SIZE_MAX: none. A client that keeps locks stays where it
 * is, as looking elsewhere may take long. */
static size_t newer_address(const struct lq_core *core, uint64_t now_ms)
{
    const struct lq_dial *dial = &core->dial;

    for (size_t i = 1; i < dial->n && core->leases.count == 0; i++) {
        size_t address = (dial->at + i) % dial->n;
        uint64_t tried_ms = core->old_ms[address];
        if (tried_ms == 0 || now_ms >= tried_ms + LQ_OLD_MS) {
            return address;
        }
    }
    return SIZE_MAX;
}

void lq_channel_pool_pass_on(struct lq_core *core, uint64_t now_ms)
{
    size_t next;

    if (!core->has_misfits) {
        return;
    }
    core->has_misfits = false;
    next = newer_address(core, now_ms);
    for (size_t kind = 0; kind < LQ_CHANNEL_N_KINDS && next == SIZE_MAX; kind++) {
        struct lq_list *queue = &core->queues[kind], *at = queue->next;
        while (at != queue) {
            struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            at = at->next;
            if (lq_operation_needs_frank(request)) {
                lq_operation_misfits(core, request, now_ms);
            }
        }
    }
    if (next != SIZE_MAX) {
        core->old_ms[next] = now_ms; /* until its server says more */
        lq_dial_try(&core->dial, next);
        lq_channel_pool_stop_dialling(core);
        if (core->common != NULL) {
            lq_channel_pool_drain(core, core->common, now_ms);
        }
        lq_channel_pool_assign(core); /* channels for waits are left there */
    }
}
