/* The entry points of the client core, a state machine that does no I/O. */
#include "lq_core.h"

#include "lq_background_release.h"
#include "lq_campaign.h"
#include "lq_channel_pool.h"
#include "lq_channel_watches.h"
#include "lq_check.h"
#include "lq_client_limits.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"
#include "lq_dial_race.h"
#include "lq_key_set.h"
#include "lq_lease.h"
#include "lq_mem.h"
#include "lq_split_brain_guard.h"
#include "lq_stagger.h"

#include <string.h>

struct lq_core *lq_core_new(size_t n_addresses, uint64_t random, struct lq_claim_source claims)
{
    struct lq_core *core = lq_calloc(1, sizeof *core);
    struct lq_list *lists[] = {&core->all,
                               &core->done,
                               &core->lost,
                               &core->open,
                               &core->ready,
                               &core->with_room,
                               &core->closed,
                               &core->lost_members,
                               &core->watches,
                               &core->dormant,
                               &core->news,
                               &core->withheld,
                               &core->deferred_releases,
                               &core->hint_slots.holders,
                               &core->hint_slots.waiting};

    lq_heap_init(&core->operations);
    lq_heap_init(&core->channels);
    lq_heap_init(&core->leases);
    lq_heap_init(&core->due_leases);
    lq_heap_init(&core->paused_watches);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        lq_list_init(lists[i]);
    }
    for (size_t i = 0; i < LQ_CHANNEL_N_KINDS; i++) {
        lq_list_init(&core->queues[i]);
    }
    lq_dial_init(&core->dial, n_addresses, random);
    lq_tls_backoff_reset(core);
    core->first_contact.due_ms = LQ_NEVER;
    core->claims = claims;
    core->nonce = random;
    /* start the owner IDs at random, so that they differ between clients */
    core->owner = lq_dial_random(&core->dial);
    return core;
}

void lq_core_free(struct lq_core *core)
{
    void *io;

    if (core == NULL) {
        return;
    }
    LQ_CHECK(lq_list_is_empty(&core->open) && core->leases.count == 0);
    while (lq_core_next_closed(core, &io) != NULL) {
    }
    while (!lq_list_is_empty(&core->watches)) {
        lq_client_watch_free(core, LQ_CONTAINER(core->watches.next, struct lq_client_watch, all));
    }
    while (!lq_list_is_empty(&core->all)) {
        lq_operation_free(core, LQ_CONTAINER(core->all.next, struct lq_operation, all));
    }
    lq_heap_done(&core->operations);
    lq_heap_done(&core->channels);
    lq_heap_done(&core->leases);
    lq_heap_done(&core->due_leases);
    lq_heap_done(&core->paused_watches);
    lq_free(core->forgotten);
    lq_free(core);
}

static struct lq_channel *channel_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_channel, link);
}

void lq_core_set_name(struct lq_core *core, const char *name)
{
    size_t len = strlen(name);

    LQ_CHECK(strchr(name, '\n') == NULL);
    if (len > LQ_NAME_MAX) {
        len = LQ_NAME_MAX;
        while (len > 0 && ((unsigned char)name[len] & 0xC0) == 0x80) {
            len--; /* do not split a UTF-8 character */
        }
    }
    memcpy(core->name, name, len);
    core->name[len] = '\0';
}

static size_t moved_to(const size_t *moved, size_t address)
{
    return moved == NULL || address == SIZE_MAX ? SIZE_MAX : moved[address];
}

void lq_core_set_addresses(struct lq_core *core, size_t n_addresses, const size_t *moved)
{
    struct lq_list *at = core->open.next;

    lq_first_contact_move(core, moved);
    lq_dial_set(&core->dial, n_addresses, moved_to(moved, core->dial.at));
    lq_tls_backoff_reset(core);
    while (at != &core->open) {
        struct lq_channel *channel = channel_at(at);
        at = at->next;
        channel->address = moved_to(moved, channel->address);
        if (lq_channel_is_dialing(channel) && channel->address == SIZE_MAX) {
            lq_channel_pool_mark_closed(core, channel);
        } else if (lq_channel_is_dialing(channel) && channel->stagger_ms == LQ_NEVER) {
            lq_stagger_start(core, channel, channel->stagger_from_ms); /* it may have rivals now */
            lq_channel_pool_refresh(core, channel);
        }
    }
    for (at = core->all.next; at != &core->all; at = at->next) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, all);
        request->outcome.address = moved_to(moved, request->outcome.address);
        request->outcome.interruption.address =
            moved_to(moved, request->outcome.interruption.address);
        request->failures_seen = core->dial.failures; /* none of the new addresses has been tried */
    }
}

void lq_core_on_notice(struct lq_core *core, lq_core_notice_fn *on_notice, void *context)
{
    core->on_notice = on_notice;
    core->notice_context = context;
}

bool lq_core_wants_lookup(struct lq_core *core)
{
    bool wants = core->wants_lookup;
    core->wants_lookup = false;
    return wants;
}

/* ---- Requests. */

/* Returns whether a request is queued. Watches and cleanup do not count, because they must not delay
 * a call. */
static bool has_queued(const struct lq_core *core)
{
    const struct lq_list *queue = &core->queues[LQ_CHANNEL_COMMON];

    for (struct lq_list *at = queue->prev; at != queue; at = at->prev) {
        const struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
        if (request->role != LQ_OPERATION_WATCH && request->role != LQ_OPERATION_CLEANUP) {
            return true;
        }
    }
    return core->n_queued_waits > 0;
}

struct lq_operation *lq_core_submit(struct lq_core *core, const struct lq_request_params *params,
                                    uint64_t now_ms)
{
    if (!has_queued(core)) { /* no other request is queued, so dial without backoff */
        lq_dial_restart(&core->dial);
    }
    return lq_operation_begin(core, params, LQ_OPERATION_CALLER, now_ms);
}

void lq_core_cancel(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    lq_operation_cancel(core, request, now_ms, now_ms + LQ_CANCEL_MARGIN_MS);
}

void lq_core_cancel_by(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                       uint64_t until_ms)
{
    lq_operation_cancel(core, request, now_ms, until_ms);
}

void lq_core_last_error(const struct lq_operation *request,
                        struct lq_operation_outcome *ret_outcome)
{
    ret_outcome->why = request->outcome.why;
    ret_outcome->error_code = request->outcome.error_code;
    ret_outcome->code = request->outcome.code;
    ret_outcome->address = request->outcome.address;
    ret_outcome->denied = request->outcome.denied;
    ret_outcome->n_stray = request->outcome.n_stray;
}

bool lq_core_is_unsent(const struct lq_operation *request)
{
    return request->phase == LQ_PHASE_QUEUED;
}

static bool continues(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    if (request->key_set != NULL) {
        return lq_key_set_continues(core, request, now_ms);
    }
    return request->is_campaign && lq_campaign_continues(core, request, now_ms);
}

bool lq_core_take(struct lq_core *core, uint64_t now_ms, struct lq_operation_outcome *ret_outcome)
{
    struct lq_list *first;

    core->now_ms = now_ms;
    lq_key_set_check_losses(core, now_ms);
    while ((first = lq_list_take(&core->done)) != NULL) {
        struct lq_operation *request = LQ_CONTAINER(first, struct lq_operation, link);
        core->n_done--;
        lq_operation_conclude(core, request, now_ms);
        if (!continues(core, request, now_ms)) {
            *ret_outcome = request->outcome;
            lq_operation_free(core, request);
            return true;
        }
    }
    return false;
}

void lq_core_shutdown(struct lq_core *core, uint64_t now_ms)
{
    struct lq_list *at;

    if (core->is_shut) {
        return;
    }
    core->is_shut = true;
    lq_first_contact_end(core);
    if (core->n_cleanups > 0) {
        lq_dial_restart(&core->dial); /* a backoff could take most of the remaining time */
    }
    while (core->leases.count > 0) {
        lq_lease_end(core, LQ_CONTAINER(lq_heap_first(&core->leases), struct lq_lease, timer));
    }
    lq_key_set_check_losses(core, now_ms);
    lq_client_watch_end_all(core);
    at = core->all.next;
    while (at != &core->all) { /* the body may free the current request, but no other */
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, all);
        bool is_cleanup = request->role == LQ_OPERATION_CLEANUP;
        at = at->next;
        if (request->goal == LQ_GOAL_ACQUIRE) {
            lq_operation_cancel(core, request, now_ms, now_ms + LQ_CANCEL_MARGIN_MS);
        } else {
            lq_operation_limit_deadline(
                core, request, now_ms + (is_cleanup ? LQ_CLEANUP_RELEASE_MS : LQ_CANCEL_MARGIN_MS));
        }
    }
}

uint64_t lq_core_linger_ms(const struct lq_core *core)
{
    if (core->n_requests > core->n_cleanups || core->leases.count > 0 || core->n_watches > 0 ||
        !lq_list_is_empty(&core->lost)) {
        return LQ_NEVER;
    }
    return core->n_cleanups > 0 ? lq_later(core->linger_ms, 1) : 0;
}

bool lq_core_has_cleanup(const struct lq_core *core)
{
    return core->n_cleanups > 0;
}

bool lq_core_is_idle(const struct lq_core *core)
{
    return lq_core_linger_ms(core) == 0;
}

bool lq_core_is_waiting(const struct lq_core *core)
{
    return core->n_requests > core->n_done || core->n_dialing[LQ_CHANNEL_COMMON] > 0 ||
           core->n_dialing[LQ_CHANNEL_WAITING] > 0;
}

bool lq_core_is_watching(const struct lq_core *core)
{
    return core->n_live_watches > 0;
}

/* ---- Channels. */

struct lq_channel *lq_core_next_dial(struct lq_core *core, uint64_t now_ms, size_t *ret_address)
{
    struct lq_channel *channel;

    core->now_ms = now_ms;
    lq_split_brain_guard_check(core, now_ms);
    lq_channel_pool_refuse_unsupported(core, now_ms);
    do {
        if (now_ms < lq_channel_pool_dial_ms(core)) {
            return NULL;
        }
    } while (lq_dial_race_skip_dial(core, now_ms));
    channel = lq_channel_pool_dial(core, now_ms);
    lq_first_contact_dialed(core, channel->address, now_ms);
    *ret_address = channel->address;
    return channel;
}

void lq_core_lost(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                  enum lq_why why, int code)
{
    core->now_ms = now_ms;
    lq_channel_pool_lose(core, channel, (struct lq_fault){.why = why, .code = code}, now_ms);
}

void lq_core_out_of_descriptors(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                                int code)
{
    const struct lq_fault fault = {.why = LQ_WHY_DIAL, .code = code, .lacks_descriptor = true};

    core->now_ms = now_ms;
    lq_channel_pool_lose(core, channel, fault, now_ms);
}

struct lq_channel *lq_core_next_output(struct lq_core *core)
{
    if (lq_list_is_empty(&core->ready)) {
        return NULL;
    }
    return LQ_CONTAINER(core->ready.next, struct lq_channel, ready);
}

/* Encodes as many of the channel's queued requests as fit. A request whose deadline has passed
 * fails instead of being sent. */
static void encode_queued(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    struct lq_list *at = channel->queued.next;

    lq_channel_begin_output(channel);
    lq_channel_put_unwatches(channel);
    while (at != &channel->queued) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);

        at = at->next;
        if (LQ_PLANTED(LQ_PLANT_CLIENT_FRESH_DEADLINE) && request->step == LQ_OP_ACQUIRE &&
            request->wait_ms > 0) {
            request->step_by_ms = request->deadline_ms = now_ms + request->wait_ms;
            lq_operation_set_timer(core, request);
        }
        if (now_ms >= request->step_by_ms && !LQ_PLANTED(LQ_PLANT_CLIENT_SEND_LATE)) {
            lq_operation_tick(core, request, now_ms);
            continue;
        }
        lq_operation_prepare(core, request, now_ms);
        if (!lq_channel_append(channel, request, now_ms)) {
            break;
        }
    }
}

const uint8_t *lq_core_output(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                              size_t *ret_len)
{
    *ret_len = 0;
    if (!lq_channel_is_connected(channel)) {
        return NULL;
    }
    lq_channel_check(channel);
    channel->encoded_ms = now_ms;
    encode_queued(core, channel, now_ms);
    *ret_len = channel->out_len;
    lq_channel_pool_refresh(core, channel);
    return channel->out;
}

void lq_core_wrote(struct lq_core *core, struct lq_channel *channel, size_t len)
{
    lq_channel_wrote(core, channel, len);
    lq_channel_pool_refresh(core, channel);
}

void lq_core_full(struct lq_core *core, struct lq_channel *channel)
{
    lq_channel_pool_block(core, channel);
}

void lq_core_writable(struct lq_core *core, struct lq_channel *channel)
{
    lq_channel_pool_unblock(core, channel);
}

bool lq_core_is_full(const struct lq_channel *channel)
{
    return lq_channel_is_connected(channel) && channel->is_full;
}

uint8_t *lq_core_input_buffer(struct lq_core *core, struct lq_channel *channel, size_t *ret_cap)
{
    (void)core;
    return lq_channel_input_buffer(channel, ret_cap);
}

bool lq_core_is_open(const struct lq_channel *channel)
{
    return lq_channel_is_connected(channel);
}

bool lq_core_is_closed(const struct lq_channel *channel)
{
    return channel->phase == LQ_CHANNEL_CLOSED;
}

/* Closes all channels once a closing client has no work left. */
static void close_idle(struct lq_core *core)
{
    while (core->is_shut && lq_core_is_idle(core) && !lq_list_is_empty(&core->open)) {
        lq_channel_pool_drop(core, channel_at(core->open.next), 0);
    }
}

struct lq_channel *lq_core_next_closed(struct lq_core *core, void **ret_io)
{
    close_idle(core);
    lq_free(core->forgotten); /* free the channel that the previous call returned */
    core->forgotten = NULL;
    if (lq_list_is_empty(&core->closed)) {
        return NULL;
    }
    core->forgotten = channel_at(lq_list_take(&core->closed));
    *ret_io = core->forgotten->io;
    return core->forgotten;
}

void lq_core_drop_all(struct lq_core *core, uint64_t now_ms)
{
    core->now_ms = now_ms;
    for (struct lq_list *at = core->all.next; at != &core->all; at = at->next) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, all);
        if (request->goal == LQ_GOAL_ACQUIRE) {
            lq_attempts_disown(&request->attempts);
        }
    }
    while (!lq_list_is_empty(&core->open)) {
        lq_channel_pool_drop(core, channel_at(core->open.next), now_ms);
    }
}

void lq_core_set_io(struct lq_channel *channel, void *io)
{
    channel->io = io;
}

void *lq_core_io(const struct lq_channel *channel)
{
    return channel->io;
}

/* ---- Timers. */

void lq_core_tick(struct lq_core *core, uint64_t now_ms)
{
    core->now_ms = now_ms;
    while (lq_heap_first_ms(&core->operations) <= now_ms) {
        lq_operation_tick(
            core, LQ_CONTAINER(lq_heap_first(&core->operations), struct lq_operation, timer),
            now_ms);
    }
    while (lq_heap_first_ms(&core->channels) <= now_ms) {
        lq_channel_pool_tick(
            core, LQ_CONTAINER(lq_heap_first(&core->channels), struct lq_channel, timer), now_ms);
    }
    lq_lease_tick(core, now_ms);
    lq_background_release_tick(core);
    lq_first_contact_tick(core, now_ms);
    lq_client_watch_pass_slots(core); /* a lowered limit expires without a timer */
    while (lq_heap_first_ms(&core->paused_watches) <= now_ms) {
        lq_client_watch_tick(
            core, LQ_CONTAINER(lq_heap_first(&core->paused_watches), struct lq_client_watch, timer),
            now_ms);
    }
}

uint64_t lq_core_timer_ms(const struct lq_core *core)
{
    const uint64_t timers[] = {
        lq_heap_first_ms(&core->operations), lq_heap_first_ms(&core->paused_watches),
        lq_heap_first_ms(&core->channels),   lq_lease_due_ms(core),
        lq_background_release_due_ms(core),  core->first_contact.due_ms};
    uint64_t first_ms = LQ_NEVER;

    for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
        first_ms = lq_earlier(first_ms, timers[i]);
    }
    return first_ms;
}

uint64_t lq_core_due_ms(const struct lq_core *core)
{
    bool must_close = core->is_shut && lq_core_is_idle(core) && !lq_list_is_empty(&core->open);
    bool has_result = !lq_list_is_empty(&core->done) || !lq_list_is_empty(&core->lost) ||
                      !lq_list_is_empty(&core->lost_members) || !lq_list_is_empty(&core->news);

    if (must_close || has_result || core->has_unsupported || core->wants_instance_check ||
        !lq_list_is_empty(&core->ready) || !lq_list_is_empty(&core->closed)) {
        return 0;
    }
    return lq_earlier(lq_core_timer_ms(core), lq_channel_pool_dial_ms(core));
}
