/* Turns changes of the lock table into counters and history events. */
#include "lq_table_stats.h"

#include "lq_slots.h"
#include "lq_table_impl.h"

#include <string.h>

void lq_monitor_init(struct lq_monitor *monitor, size_t history_bytes)
{
    *monitor =
        (struct lq_monitor){.history = history_bytes == 0 ? NULL : lq_history_new(history_bytes),
                            .hot = lq_hot_new(),
                            .expired = lq_expired_grants_new()};
}

void lq_monitor_done(struct lq_monitor *monitor)
{
    lq_history_free(monitor->history);
    lq_hot_free(monitor->hot);
    lq_expired_grants_free(monitor->expired);
}

void lq_monitor_attach(struct lq_monitor *monitor, struct lq_table *table, struct lq_gap gap)
{
    table->monitor = monitor;
    monitor->from_ms = table->time_ms;
    monitor->old_index = gap.index;
    memmove(monitor->gaps + 1, monitor->gaps, sizeof monitor->gaps - sizeof gap);
    monitor->gaps[0] = gap;
    monitor->n_gaps += monitor->n_gaps < LQ_MONITOR_GAPS;
}

static bool is_counting(const struct lq_monitor *monitor)
{
    return monitor != NULL && monitor->index > monitor->old_index;
}

static bool is_recording(const struct lq_monitor *monitor)
{
    return monitor != NULL && monitor->history != NULL;
}

/* ---- Events. */

static inline void set_name(struct lq_event *event, const struct lq_table *table, uint32_t number)
{
    const struct lq_name *name = lq_name_of(table, number);
    event->name = name == NULL ? NULL : name->text;
    event->fields.name_len = name == NULL ? 0 : name->len;
}

/* Fills `ret_event` with the effect of the current command on `grant`. */
static inline void describe(const struct lq_apply *apply, const struct lq_grant *grant,
                            enum lq_event_kind kind, struct lq_event *ret_event)
{
    const struct lq_command *command = apply->command;
    const struct lq_lock *lock = lq_grant_lock(grant);
    ret_event->fields = (struct lq_event_fields){.index = apply->table->monitor->index,
                                                 .time_ms = apply->table->time_ms,
                                                 .token = grant->token,
                                                 .since_ms = grant->granted_ms,
                                                 .end_ms = grant->lease.end_ms,
                                                 .lease_ms = lq_deadline_ms(grant->length),
                                                 .node = grant->node,
                                                 .key_len = lock->key_len,
                                                 .by_len = command->name_len,
                                                 .reason_len = command->reason_len,
                                                 .kind = (uint8_t)kind};
    ret_event->key = lock->key;
    ret_event->by = command->name;
    ret_event->reason = command->reason;
    set_name(ret_event, apply->table, lq_grant_name(grant));
}

/* Adds an event about `grant` to the history, with the names that its slots have now. */
static inline void record(const struct lq_table *table, const struct lq_grant *grant,
                          struct lq_event *event, uint64_t key_hash)
{
    const struct lq_slots *slots = lq_grant_slots(grant);
    for (size_t i = 0; slots != NULL && i < slots->count; i++) {
        lq_event_add_slot(event, table->monitor->slots, slots->numbers[i],
                          lq_grant_item(table, grant, i));
    }
    lq_history_add(table->monitor->history, event, key_hash);
}

/* ---- Acquires and grants. */

void lq_monitor_acquire(const struct lq_apply *apply)
{
    struct lq_monitor *monitor = apply->table->monitor;
    if (is_counting(monitor)) {
        monitor->counts.acquires++;
        lq_hot_record(monitor->hot, apply->table->time_ms, apply->command->key,
                      apply->command->key_len, apply->key_hash);
    }
}

void lq_monitor_granted(const struct lq_apply *apply, const struct lq_grant *grant,
                        const struct lq_grantee *grantee)
{
    struct lq_monitor *monitor = apply->table->monitor;
    bool has_waited = grantee->has_waited;
    struct lq_event event;
    if (is_counting(monitor)) {
        monitor->counts.grants++;
        monitor->counts.handovers += has_waited;
    }
    if (is_recording(monitor)) {
        bool is_hashed = apply->command->key_len > 0;
        describe(apply, grant, has_waited ? LQ_EVENT_GRANTED_AFTER_WAIT : LQ_EVENT_GRANTED, &event);
        event.fields.since_ms = has_waited ? grantee->queued_ms : grant->granted_ms;
        event.fields.by_len = event.fields.reason_len = 0;
        record(apply->table, grant, &event,
               is_hashed ? apply->key_hash
                         : lq_key_hash(apply->table, event.key, event.fields.key_len));
    }
}

/* ---- Releases, expiries and cancellations. */

static void count_end(struct lq_monitor_counts *counts, const struct lq_grant *grant,
                      enum lq_event_kind kind, uint64_t now_ms)
{
    if (kind == LQ_EVENT_SUPERSEDED || kind == LQ_EVENT_ABANDONED) {
        counts->superseded += kind == LQ_EVENT_SUPERSEDED;
        counts->abandoned += kind == LQ_EVENT_ABANDONED;
        return; /* no client held this grant, so it has no hold time */
    }
    if (grant->granted_ms != LQ_NEVER) {
        lq_histogram_add(&counts->hold, 1000 * (now_ms - grant->granted_ms));
    }
    if (kind == LQ_EVENT_RELEASED || kind == LQ_EVENT_RELEASED_BY_OTHER) {
        counts->releases++;
    } else if (kind == LQ_EVENT_FORCED) {
        counts->forced++;
    } else {
        counts->expiries++;
        if (lq_grant_lock(grant)->queue != NULL && !lq_grant_has_ended(grant)) {
            lq_histogram_add(&counts->expiry_delay, 1000 * (now_ms - grant->lease.end_ms));
        }
    }
}

/* Returns the event for a grant that the command ends. */
static enum lq_event_kind ending_of(const struct lq_apply *apply, const struct lq_grant *grant)
{
    switch (apply->command->type) {
    case LQ_COMMAND_RELEASE:
        return lq_grant_is_foreign(apply, grant) ? LQ_EVENT_RELEASED_BY_OTHER : LQ_EVENT_RELEASED;
    case LQ_COMMAND_EXPIRE:
        return LQ_EVENT_EXPIRED;
    case LQ_COMMAND_ACQUIRE:
        return LQ_EVENT_SUPERSEDED;
    case LQ_COMMAND_ABANDON:
        return LQ_EVENT_ABANDONED;
    default:
        return LQ_EVENT_FORCED;
    }
}

void lq_monitor_ending(const struct lq_apply *apply, const struct lq_grant *grant)
{
    struct lq_monitor *monitor = apply->table->monitor;
    enum lq_event_kind kind = ending_of(apply, grant);
    struct lq_event event;
    if (is_recording(monitor)) {
        describe(apply, grant, kind, &event);
        record(apply->table, grant, &event, apply->key_hash);
    }
    bool has_expired = kind == LQ_EVENT_EXPIRED ||
                       (kind == LQ_EVENT_FORCED && grant->lease.end_ms <= apply->table->time_ms);
    if (has_expired && monitor != NULL) {
        lq_expired_grants_add(monitor->expired, grant->token, apply->key_hash);
    }
    if (!is_counting(monitor)) {
        return;
    }
    count_end(&monitor->counts, grant, kind, apply->table->time_ms);
    bool is_loss =
        kind == LQ_EVENT_EXPIRED || kind == LQ_EVENT_FORCED || kind == LQ_EVENT_RELEASED_BY_OTHER;
    if (is_loss && monitor->on_loss != NULL) {
        describe(apply, grant, kind, &event);
        monitor->on_loss(monitor->context, &event);
    }
}

/* Records that `waiter` leaves its queue. `by` is the command whose client caused that, or NULL. */
static void record_leaving(const struct lq_table *table, const struct lq_waiter *waiter,
                           enum lq_event_kind kind, const struct lq_command *by)
{
    const struct lq_lock *lock = waiter->lock;
    struct lq_event event;
    if (!is_recording(table->monitor)) {
        return;
    }
    event = (struct lq_event){.fields = {.index = table->monitor->index,
                                         .time_ms = table->time_ms,
                                         .since_ms = waiter->arrived_ms,
                                         .lease_ms = lq_deadline_ms(waiter->length),
                                         .node = waiter->origin->id.node,
                                         .key_len = lock->key_len,
                                         .by_len = by == NULL ? 0 : by->name_len,
                                         .kind = (uint8_t)kind},
                              .key = lock->key,
                              .by = by == NULL ? NULL : by->name};
    set_name(&event, table, waiter->name);
    lq_history_add(table->monitor->history, &event, lq_key_hash(table, lock->key, lock->key_len));
}

/* Returns the event for a waiter that a command of this type removes. */
static enum lq_event_kind leaving_of(uint8_t type)
{
    switch (type) {
    case LQ_COMMAND_SUSPEND:
        return LQ_EVENT_SUSPENDED;
    case LQ_COMMAND_ACQUIRE:
        return LQ_EVENT_WAITER_SUPERSEDED;
    case LQ_COMMAND_ABANDON:
        return LQ_EVENT_WAITER_ABANDONED;
    default:
        return LQ_EVENT_CANCELLED;
    }
}

void lq_monitor_leaving(const struct lq_apply *apply, const struct lq_waiter *waiter)
{
    record_leaving(apply->table, waiter, leaving_of(apply->command->type), apply->command);
}

void lq_monitor_dropping(const struct lq_table *table, const struct lq_waiter *waiter)
{
    record_leaving(table, waiter, LQ_EVENT_DROPPED, NULL);
}

/* ---- Renewals. */

static void count_renewal(struct lq_monitor_counts *counts, const struct lq_grant *grant,
                          uint64_t now_ms)
{
    uint64_t used_ms = now_ms - lq_deadline_start(grant->lease.end_ms, grant->length);
    uint64_t ppm = used_ms * 1000000 / lq_deadline_ms(grant->length);
    counts->renewals++;
    counts->renewed_in[ppm == 0 ? 0 : (ppm - 1) / (1000000 / LQ_MONITOR_TENTHS)]++;
    counts->renewed_sum_ppm += ppm;
}

static bool is_by_holder(const struct lq_event *event)
{
    size_t len = event->fields.name_len;
    return event->fields.by_len == len && (len == 0 || memcmp(event->by, event->name, len) == 0);
}

/* A holder's own renewals are not recorded in the history. They would evict all other events, and
 * the lease's expiry time already implies the last renewal. */
void lq_monitor_renewing(const struct lq_apply *apply, const struct lq_grant *grant,
                         uint16_t length)
{
    struct lq_monitor *monitor = apply->table->monitor;
    struct lq_event event;
    if (is_counting(monitor)) {
        count_renewal(&monitor->counts, grant, apply->table->time_ms);
    }
    if (is_recording(monitor)) {
        describe(apply, grant, LQ_EVENT_RENEWED, &event);
        event.fields.lease_ms = lq_deadline_ms(length);
        if (!is_by_holder(&event)) {
            record(apply->table, grant, &event, apply->key_hash);
        }
    }
}

void lq_monitor_shortened(const struct lq_apply *apply, const struct lq_grant *grant)
{
    struct lq_monitor *monitor = apply->table->monitor;
    struct lq_event event;
    if (is_counting(monitor) && monitor->on_loss != NULL) {
        describe(apply, grant, LQ_EVENT_RENEWED, &event);
        monitor->on_loss(monitor->context, &event);
    }
}

/* ---- Holders that return too late. Their return is what tells a lost lock from a minimum hold. */

/* Returns true if the table still stores the command's grant, if only to remove it later. */
static bool is_stored(const struct lq_apply *apply)
{
    struct lq_lock *lock = lq_apply_lock(apply);
    uint64_t token = apply->command->token;
    if (lock != NULL && lock->is_shared) {
        return lq_sharer_find(apply->table, lock, token) != NULL;
    }
    return lock != NULL && lq_grant_find(apply->table, lock, token) != NULL;
}

/* Returns true if the command is the first for its grant since that expired. A replayed command
 * keeps later ones from being the first, too. */
static bool confirm_loss(const struct lq_apply *apply)
{
    struct lq_monitor *monitor = apply->table->monitor;
    uint64_t token = apply->command->token;
    uint8_t type = apply->command->type;
    /* These come from an operator or a node, and not from the holder. */
    if (type == LQ_COMMAND_FORCE_RELEASE || type == LQ_COMMAND_CONFIRM) {
        return false;
    }
    if (is_stored(apply)) {
        lq_expired_grants_add(monitor->expired, token, apply->key_hash);
    }
    return lq_expired_grants_note_return(monitor->expired, token, apply->key_hash);
}

/* Counts and reports the loss that the command confirms, if any, and records the command. A release
 * is recorded only if it confirms a loss, because most refused releases are just resent ones. */
static void report_late(const struct lq_apply *apply, enum lq_event_kind kind)
{
    struct lq_monitor *monitor = apply->table->monitor;
    const struct lq_command *command = apply->command;
    if (monitor == NULL) {
        return;
    }
    bool is_loss = confirm_loss(apply);
    struct lq_event event = {.fields = {.index = monitor->index,
                                        .time_ms = apply->table->time_ms,
                                        .token = command->token,
                                        .since_ms = LQ_NEVER,
                                        .key_len = command->key_len,
                                        .by_len = command->name_len,
                                        .kind = (uint8_t)kind},
                             .key = command->key,
                             .by = command->name};
    if (is_recording(monitor) && (is_loss || kind == LQ_EVENT_LATE_RENEWAL)) {
        lq_history_add(monitor->history, &event, apply->key_hash);
    }
    if (is_loss && is_counting(monitor)) {
        monitor->counts.lost++;
        if (monitor->on_loss != NULL) {
            monitor->on_loss(monitor->context, &event);
        }
    }
}

void lq_monitor_late_renewal(const struct lq_apply *apply)
{
    struct lq_monitor *monitor = apply->table->monitor;
    /* Do not report a refused renewal of token 0 as a lost lock. Token 0 is never granted. Clients
     * renew it only as a probe, to check a lease length against `max_lease` or to detect a
     * quarantine. */
    if (apply->command->token == 0) {
        return;
    }
    if (is_counting(monitor)) {
        monitor->counts.late_renewals++;
    }
    report_late(apply, LQ_EVENT_LATE_RENEWAL);
}

void lq_monitor_late_release(const struct lq_apply *apply)
{
    report_late(apply, LQ_EVENT_LATE_RELEASE);
}

/* ---- Reservations. */

void lq_monitor_reservation(const struct lq_apply *apply, const struct lq_reservation *reservation,
                            enum lq_reservation_step step)
{
    struct lq_monitor *monitor = apply->table->monitor;
    struct lq_event event;
    if (monitor == NULL) {
        return;
    }
    event = (struct lq_event){
        .fields = {.index = monitor->index,
                   .time_ms = apply->table->time_ms,
                   .since_ms = LQ_NEVER,
                   .key_len = reservation->key_len,
                   .by_len = apply->command->name_len,
                   .reason_len = reservation->reason_len,
                   .kind = step == LQ_RESERVED ? LQ_EVENT_RESERVED : LQ_EVENT_UNRESERVED},
        .key = reservation->key,
        .by = apply->command->name,
        .reason = reservation->reason};
    if (reservation->slot != LQ_NO_SLOT) {
        lq_event_add_slot(&event, monitor->slots, reservation->slot,
                          lq_reservation_item_name(reservation));
    }
    if (is_recording(monitor)) {
        lq_history_add(monitor->history, &event, apply->key_hash);
    }
    if (is_counting(monitor) && monitor->on_loss != NULL) {
        monitor->on_loss(monitor->context, &event);
    }
}

/* ---- Runs. */

void lq_monitor_failed_run(const struct lq_table *table, const struct lq_run_record *record)
{
    struct lq_monitor *monitor = table->monitor;
    if (is_counting(monitor) && monitor->on_failed_run != NULL) {
        monitor->on_failed_run(monitor->context, record);
    }
}
