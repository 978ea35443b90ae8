/* Applies ACQUIRE commands. The functions mirror the tables under Acquire, Claims and Links in
 * docs/internals/protocol.md. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_frame.h"
#include "lq_mem.h"
#include "lq_slots.h"

/* ---- The checks against the lock quota and the table's limits. */

/* Returns true if the state can grow by `bytes`, plus the grantee's name and value. */
static bool has_room(const struct lq_apply *apply, const struct lq_grantee *grantee, uint64_t bytes)
{
    return apply->table->state_bytes + bytes + lq_name_added_bytes(apply->table, grantee->name) <=
           apply->stamp->limits.state_bytes;
}

static bool is_at_quota(const struct lq_apply *apply, const struct lq_grantee *grantee)
{
    const struct lq_quota *quota = &apply->stamp->limits.lock_quota;
    const struct lq_ranked *locks;
    if (!lq_quota_is_set(quota) || lq_name_parts_of(apply->table, grantee->name).len == 0) {
        return false;
    }
    locks = &lq_name_of(apply->table, grantee->name)->usage->locks;
    return lq_quota_is_reached(quota, locks->name, locks->name_len,
                               locks->count + grantee->demand.count - 1);
}

static uint64_t claim_bytes(const struct lq_claim *claim, uint64_t bytes)
{
    return lq_claim_is_set(claim) ? bytes : 0;
}

/* Returns what the acquire's lock would add, if `lock` is NULL. */
static uint64_t new_lock_bytes(const struct lq_apply *apply, const struct lq_lock *lock)
{
    return lock == NULL ? LQ_LOCK_BYTES + (uint64_t)apply->command->key_len : 0;
}

static bool is_at_max_keys(const struct lq_apply *apply, const struct lq_lock *lock)
{
    return lock == NULL && apply->table->locks.count >= apply->stamp->limits.keys;
}

/* These functions return the first limit that a new holder or a new waiter would exceed, or
 * LQ_REASON_NONE. For a holder, `lock` is NULL if the key is free. */
static enum lq_wire_reason limit_on_holder(const struct lq_apply *apply, const struct lq_lock *lock,
                                           const struct lq_grantee *grantee)
{
    const struct lq_demand *demand = &grantee->demand;
    bool is_exclusive =
        (lock == NULL || lq_lock_is_vacant(lock)) && demand->limit == 1 && demand->pool == 0;
    uint64_t bytes = new_lock_bytes(apply, lock) + (is_exclusive ? 0 : LQ_SHARER_BYTES) +
                     (demand->pool == 0 ? 0 : (uint64_t)LQ_SLOT_BYTES * demand->count) +
                     claim_bytes(&grantee->claim, LQ_HOLDER_CLAIM_BYTES);
    if (is_at_quota(apply, grantee)) {
        return LQ_REASON_LOCK_QUOTA;
    }
    if (is_at_max_keys(apply, lock)) {
        return LQ_REASON_MAX_KEYS;
    }
    return has_room(apply, grantee, bytes) ? LQ_REASON_NONE : LQ_REASON_MAX_STATE_BYTES;
}

static enum lq_wire_reason limit_on_waiter(const struct lq_apply *apply, const struct lq_lock *lock,
                                           const struct lq_grantee *grantee)
{
    const struct lq_table_limits *limits = &apply->stamp->limits;
    if (is_at_quota(apply, grantee)) {
        return LQ_REASON_LOCK_QUOTA;
    }
    if (is_at_max_keys(apply, lock)) {
        return LQ_REASON_MAX_KEYS;
    }
    if ((lock == NULL || lock->queue == NULL ? 0 : lock->queue->count) >= limits->waiters_per_key) {
        return LQ_REASON_MAX_WAITERS_PER_KEY;
    }
    if (apply->table->waiters.count >= limits->waiters) {
        return LQ_REASON_MAX_WAITERS;
    }
    return has_room(apply, grantee,
                    new_lock_bytes(apply, lock) +
                        lq_waiter_bytes_of(apply->table, apply->command->key_len, grantee->name,
                                           grantee->demand.count) +
                        claim_bytes(&grantee->claim, LQ_WAITER_CLAIM_BYTES))
               ? LQ_REASON_NONE
               : LQ_REASON_MAX_STATE_BYTES;
}

static const struct lq_usage *usage_of(const struct lq_table *table, uint32_t name)
{
    return name == 0 ? NULL : lq_name_of(table, name)->usage;
}

/* Returns true if `grantee` may take the place of `grant`. Only another name or value can exceed a
 * limit. */
static bool limits_allow_replacement(const struct lq_apply *apply, const struct lq_grant *grant,
                                     const struct lq_grantee *grantee)
{
    const struct lq_table *table = apply->table;
    uint32_t name = lq_grant_name(grant);
    bool is_same_identity = usage_of(table, name) == usage_of(table, grantee->name);
    return name == grantee->name ||
           ((is_same_identity || !is_at_quota(apply, grantee)) && has_room(apply, grantee, 0));
}

/* ---- Deciding. */

/* Interns the client's name, so the result is valid only until a name is next interned or dropped. */
static struct lq_grantee grantee_of(const struct lq_apply *apply, uint16_t *slots)
{
    const struct lq_command *command = apply->command;
    struct lq_name_parts parts = {.text = command->name,
                                  .value = command->value,
                                  .value_len = command->value_len,
                                  .len = command->name_len};
    return (struct lq_grantee){.origin = command->origin,
                               .seq = command->seq,
                               .owner = command->owner,
                               .demand = {.pool = command->pool,
                                          .slots = slots,
                                          .limit = command->limit,
                                          .count = lq_command_count(command)},
                               .name = lq_name_find(apply->table, &parts),
                               .length = lq_deadline_length_class(command->lease_ms),
                               .claim = command->claim};
}

/* Queues the acquire. `position` is what it inherits. */
static void enqueue(struct lq_apply *apply, struct lq_lock *lock, struct lq_origin *origin,
                    const struct lq_grantee *grantee, struct lq_position position)
{
    struct lq_table *table = apply->table;
    struct lq_waiter *waiter = lq_malloc(sizeof *waiter);
    bool has_times = table->level >= LQ_LEVEL_MILLISECONDS;
    uint64_t queued_ms = has_times ? apply->stamp->time_ms : LQ_NEVER;
    /* Only a forged snapshot can give a record the number of a waiter. */
    bool needs_arrival = table->level >= LQ_LEVEL_CLAIMS &&
                         (position.arrival == 0 || lq_queue_has_arrival(lock, position.arrival));
    if (needs_arrival) {
        position = (struct lq_position){++table->last_arrival, queued_ms};
    }
    *waiter =
        (struct lq_waiter){.lock = lock,
                           .origin = origin,
                           .seq = grantee->seq,
                           .owner = grantee->owner,
                           .arrival = position.arrival,
                           .queued_ms = queued_ms,
                           .arrived_ms = position.arrival == 0 ? queued_ms : position.arrived_ms,
                           .wait_ms = has_times ? apply->command->wait_ms : 0,
                           .name = grantee->name,
                           .length = grantee->length,
                           .limit = grantee->demand.limit,
                           .claim = grantee->claim,
                           .count = grantee->demand.count};
    lq_queue_add(table, waiter, grantee->demand.pool);
    if (waiter->in_queue.next != &lock->queue->waiters) {
        lq_queue_reindex(table, lock); /* a waiter behind it may have been eligible */
    }
    lq_apply_emit(apply, LQ_OUTCOME_QUEUED);
}

/* Returns true if the acquire can be granted at once, and if so chooses its slots. */
static bool is_admitted(const struct lq_table *table, const struct lq_lock *lock,
                        const struct lq_pool_state *pool, uint64_t arrival,
                        struct lq_demand *demand)
{
    if (lock == NULL) {
        return (pool == NULL && demand->pool == 0) || lq_slots_admit(table, NULL, pool, 0, demand);
    }
    return lq_slots_admit(table, lock, pool, lq_queue_reach_ahead(lock, arrival), demand);
}

/* Emits BUSY. Below feature level 3 the outcome has no cause, because earlier releases must derive
 * the same outcome. */
static void emit_busy(struct lq_apply *apply, enum lq_wire_reason cause)
{
    lq_outcomes_add(apply->outcomes,
                    (struct lq_outcome){.kind = LQ_OUTCOME_BUSY,
                                        .origin = apply->command->origin,
                                        .seq = apply->command->seq,
                                        .cause = apply->table->level < LQ_LEVEL_BUSY_CAUSE
                                                     ? LQ_REASON_NONE
                                                     : cause});
}

/* Grants, queues or refuses the acquire. `lock` is NULL if the key has no holder or waiter. */
static void decide(struct lq_apply *apply, struct lq_lock *lock, struct lq_origin *origin,
                   struct lq_position position)
{
    uint16_t slots[LQ_POOL_COUNT_MAX];
    struct lq_grantee grantee = grantee_of(apply, slots);
    const struct lq_pool_state *pool = lq_apply_pool(apply);
    bool must_wait = !is_admitted(apply->table, lock, pool, position.arrival, &grantee.demand);
    enum lq_wire_reason limit;
    if (apply->command->pool != 0 && !lq_pool_agrees(apply->table, pool, apply->command)) {
        emit_busy(apply, LQ_REASON_OTHER_POOL);
        return;
    }
    if (must_wait && apply->command->wait_ms == 0) {
        lq_apply_emit(apply, LQ_OUTCOME_TIMEOUT);
        return;
    }
    limit =
        must_wait ? limit_on_waiter(apply, lock, &grantee) : limit_on_holder(apply, lock, &grantee);
    if (limit != LQ_REASON_NONE) {
        emit_busy(apply, limit);
        if (position.arrival != 0) {
            lq_claims_record_attempt(apply, position); /* a later attempt may find room */
        }
        return;
    }
    if (apply->command->pool != 0) {
        lq_item_list_learn(apply);
    }
    if (must_wait) {
        enqueue(apply, lock != NULL ? lock : lq_lock_create_vacant(apply), origin, &grantee,
                position);
    } else if (lock == NULL) {
        lq_lock_create_and_grant(apply, &grantee);
    } else {
        lq_lock_grant(apply, lock, &grantee);
    }
}

static bool can_replace(const struct lq_apply *apply, const struct lq_grant *unseen,
                        struct lq_grantee *grantee)
{
    return lq_slots_admit_instead(apply->table, unseen, &grantee->demand) &&
           limits_allow_replacement(apply, unseen, grantee);
}

/* Gives the acquire the place of `unseen`, the grant of an earlier attempt. */
static void take_over(struct lq_apply *apply, struct lq_lock *lock, struct lq_origin *origin,
                      struct lq_grant *unseen)
{
    uint16_t slots[LQ_POOL_COUNT_MAX];
    struct lq_grantee grantee = grantee_of(apply, slots);
    if (can_replace(apply, unseen, &grantee)) {
        lq_item_list_learn(apply);
        lq_lock_replace_grant(apply, lock, unseen, &grantee);
        return;
    }
    lq_lock_end_grant(apply, lock, unseen);
    decide(apply, lq_apply_lock(apply), origin, LQ_NO_POSITION);
}

/* ---- Links. A refused link is no acquire to the monitor: its client acquires that key next. */

/* Like decide, but has one outcome for every refusal, and never queues. */
static void decide_link(struct lq_apply *apply, struct lq_lock *lock, struct lq_position position)
{
    uint16_t slot;
    struct lq_grantee grantee = grantee_of(apply, &slot);
    if (!lq_claims_holds_previous(apply) ||
        !is_admitted(apply->table, lock, lq_apply_pool(apply), position.arrival, &grantee.demand) ||
        limit_on_holder(apply, lock, &grantee) != LQ_REASON_NONE) {
        emit_busy(apply, LQ_REASON_NOT_LINKED);
        return;
    }
    lq_monitor_acquire(apply);
    if (lock == NULL) {
        lq_lock_create_and_grant(apply, &grantee);
    } else {
        lq_lock_grant(apply, lock, &grantee);
    }
}

/* Like take_over. Even a refused link ends `unseen`. Its client will never release that grant, and may
 * now wait for an earlier key, whose holder may wait for this one. */
static void take_over_link(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *unseen)
{
    uint16_t slot;
    struct lq_grantee grantee = grantee_of(apply, &slot);
    if (lq_claims_holds_previous(apply) && can_replace(apply, unseen, &grantee)) {
        lq_monitor_acquire(apply);
        lq_lock_replace_grant(apply, lock, unseen, &grantee);
        return;
    }
    lq_lock_end_grant(apply, lock, unseen);
    decide_link(apply, lq_apply_lock(apply), LQ_NO_POSITION);
}

/* ---- The command. */

static bool needs_list(const struct lq_apply *apply)
{
    const struct lq_command *command = apply->command;
    return command->has_list && command->list_len == 0 &&
           !lq_item_list_has(lq_apply_pool(apply), command->limit, command->pool);
}

void lq_acquire(struct lq_apply *apply, struct lq_origin *origin)
{
    const struct lq_claim *claim = &apply->command->claim;
    struct lq_lock *lock = lq_apply_lock(apply);
    struct lq_claim_state earlier = {0};
    struct lq_grant *unseen;
    if (lq_claim_is_set(claim)) {
        LQ_CHECK(apply->table->level >= LQ_LEVEL_CLAIMS);
        earlier = lq_claims_find(apply, lock);
        if (claim->attempt <= earlier.attempt) {
            lq_apply_emit(apply, LQ_OUTCOME_SUPERSEDED);
            return;
        }
    }
    if (lq_apply_is_too_long(apply)) {
        lq_apply_emit(apply, LQ_OUTCOME_TOO_LONG);
        return;
    }
    if (needs_list(apply)) {
        emit_busy(apply, LQ_REASON_NEEDS_LIST);
        return;
    }
    unseen = claim->attempt > 1 ? lq_claims_supersede(apply, lock, &earlier) : NULL;
    if (unseen == NULL && earlier.waiter != NULL) {
        lock = lq_lock_settle(apply->table, lock);
    }
    if (lq_command_is_link(apply->command)) {
        if (unseen != NULL) {
            take_over_link(apply, lock, unseen);
        } else {
            decide_link(apply, lock, earlier.position);
        }
        return;
    }
    lq_monitor_acquire(apply);
    if (unseen != NULL) {
        take_over(apply, lock, origin, unseen);
    } else {
        decide(apply, lock, origin, earlier.position);
    }
}
