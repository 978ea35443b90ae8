/* Checks an acquire against the lock quota and the limits of the table, which the leader supplies
 * with the command. */
#include "lq_acquire_limits.h"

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

enum lq_wire_reason lq_limit_on_holder(const struct lq_apply *apply, const struct lq_lock *lock,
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

enum lq_wire_reason lq_limit_on_waiter(const struct lq_apply *apply, const struct lq_lock *lock,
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

bool lq_limits_allow_replacement(const struct lq_apply *apply, const struct lq_grant *grant,
                                 const struct lq_grantee *grantee)
{
    const struct lq_table *table = apply->table;
    uint32_t name = lq_grant_name(grant);
    bool is_same_identity = usage_of(table, name) == usage_of(table, grantee->name);
    return name == grantee->name ||
           ((is_same_identity || !is_at_quota(apply, grantee)) && has_room(apply, grantee, 0));
}
