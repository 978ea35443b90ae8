/* Locks and their holders. A lock has either one exclusive holder or some shared holders. It is
 * created by its first grant, and deleted when it has neither holders nor waiters. Only a reservation
 * makes waiters wait for a lock without a holder. Such a lock is *vacant*, and is stored as a shared
 * lock. With each change, this file also updates the table's maps, heaps, state size and digest, so
 * that they stay consistent. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_hash.h"
#include "lq_mem.h"
#include "lq_slots.h"
#include "lq_table_impl.h"

#include <string.h>

uint64_t lq_key_hash(const struct lq_table *table, const uint8_t *key, size_t key_len)
{
    return lq_hash_keyed(key, key_len, table->secret);
}

uint64_t lq_lock_hash(const struct lq_map_node *node, const void *table)
{
    const struct lq_lock *lock = LQ_CONTAINER(node, const struct lq_lock, by_key);
    return lq_key_hash(table, lock->key, lock->key_len);
}

struct lq_lock *lq_lock_find(const struct lq_table *table, const uint8_t *key, size_t key_len,
                             uint64_t key_hash)
{
    struct lq_map_node *node = lq_map_chain(&table->locks, key_hash);
    for (; node != NULL; node = node->next) {
        struct lq_lock *lock = LQ_CONTAINER(node, struct lq_lock, by_key);
        if (lock->key_len == key_len && memcmp(lock->key, key, key_len) == 0) {
            return lock;
        }
    }
    return NULL;
}

static uint64_t lock_bytes(const struct lq_lock *lock)
{
    return LQ_LOCK_BYTES + (uint64_t)lock->key_len;
}

/* ---- Grants. */

static uint64_t next_token(struct lq_table *table)
{
    LQ_CHECK(table->last_token < UINT64_MAX); /* tokens must never wrap around */
    return ++table->last_token;
}

/* Initializes a grant with the next fencing token, starts its lease and emits LQ_OUTCOME_GRANTED.
 */
static void begin_grant(struct lq_apply *apply, struct lq_grant *grant,
                        const struct lq_grantee *grantee)
{
    struct lq_table *table = apply->table;
    uint64_t now_ms = apply->stamp->time_ms;
    grant->token = next_token(table);
    grant->owner = grantee->owner;
    grant->incarnation = grantee->origin.incarnation;
    grant->seq = grantee->seq;
    grant->granted_ms = table->level == LQ_LEVEL_BASE ? LQ_NEVER : now_ms;
    grant->node = grantee->origin.node;
    lq_grant_set_length(grant, grantee->length);
    grant->limit = grantee->demand.limit;
    grant->claim = grantee->claim;
    grant->is_immune = false;
    lq_deadlines_begin(&table->leases, &grant->lease, now_ms, grantee->length);
    for (uint32_t i = 1; i < grantee->demand.count; i++) {
        lq_outcomes_add(apply->outcomes, (struct lq_outcome){.kind = LQ_OUTCOME_SLOT,
                                                             .slot = grantee->demand.slots[i],
                                                             .lease_ms = i,
                                                             .origin = grantee->origin,
                                                             .seq = grantee->seq});
    }
    lq_outcomes_add(apply->outcomes,
                    (struct lq_outcome){.kind = LQ_OUTCOME_GRANTED,
                                        .slot = lq_grant_slot_number(grant),
                                        .lease_ms = lq_deadline_ms(grantee->length),
                                        .origin = grantee->origin,
                                        .seq = grantee->seq,
                                        .token = grant->token,
                                        .stamp_ms = now_ms});
    lq_monitor_granted(apply, grant, grantee);
    lq_grant_report(apply, grant, LQ_GRANT_BEGAN);
}

static void add_sharer(struct lq_apply *apply, struct lq_lock *lock,
                       const struct lq_grantee *grantee)
{
    struct lq_sharer *sharer = lq_sharer_new(lock, grantee->name, &grantee->demand);
    begin_grant(apply, &sharer->grant, grantee);
    lq_shared_holders_add(apply->table, sharer);
}

static void remove_sharer(struct lq_table *table, struct lq_grant *grant)
{
    lq_deadlines_remove(&table->leases, &grant->lease, grant->length);
    lq_shared_holders_remove(table, LQ_CONTAINER(grant, struct lq_sharer, grant));
}

static void begin_shared(struct lq_table *table, struct lq_lock *lock, uint64_t token)
{
    lq_shared_holders_begin(lock, token);
    table->digest += lq_digest_shared_lock(lock);
}

/* Grants a lock that has no holder to `grantee`. */
static void occupy(struct lq_apply *apply, struct lq_lock *lock, const struct lq_grantee *grantee)
{
    struct lq_table *table = apply->table;
    if (grantee->demand.limit == 1 && grantee->demand.pool == 0) {
        lock->name = grantee->name;
        begin_grant(apply, &lock->grant, grantee);
        lq_claims_add_grant(table, &lock->grant);
        lq_digest_grant_add(table, &lock->grant);
    } else {
        begin_shared(table, lock, table->last_token + 1);
        add_sharer(apply, lock, grantee);
    }
    lq_list_append(&table->in_order, &lock->in_order);
}

static void remove_exclusive(struct lq_table *table, struct lq_lock *lock)
{
    lq_digest_grant_remove(table, &lock->grant);
    lq_claims_remove_grant(table, &lock->grant);
    lq_deadlines_remove(&table->leases, &lock->grant.lease, lock->grant.length);
    lq_name_drop(table, lock->name);
}

/* Prepares a lock that is exclusive or vacant for `occupy`, or for its deletion. */
static void clear(struct lq_table *table, struct lq_lock *lock)
{
    lq_lock_will_change(table, lock);
    lq_lock_will_move(table, lock);
    lq_list_remove(&lock->in_order);
    if (lock->is_shared) {
        table->digest -= lq_digest_shared_lock(lock);
        lq_shared_holders_end(lock);
    } else {
        remove_exclusive(table, lock);
    }
}

/* Adds a holder to a shared lock. The caller has taken its reference to its name. */
static void join(struct lq_apply *apply, struct lq_lock *lock, const struct lq_grantee *grantee)
{
    if (lq_lock_is_vacant(lock)) {
        clear(apply->table, lock);
        occupy(apply, lock, grantee);
    } else {
        add_sharer(apply, lock, grantee);
    }
}

/* ---- Locks. */

/* Difference in size between two classes of locks. It is finer than the granularity of malloc, so
 * rounding a lock up to its class costs no memory. */
#define CLASS_BYTES 8

/* Number of freed locks that each free list keeps for reuse: those of a few log entries. Sanitized
 * builds keep none, so that any use after free is detected. */
#ifdef LOQUET_FREES_ALL
#define KEEP_LOCKS 0
#else
#define KEEP_LOCKS 4096
#endif

/* Returns the size class of a lock. Class 0 is the structure itself, and each further class adds
 * CLASS_BYTES for the key. */
static size_t class_of(size_t key_len)
{
    size_t size = offsetof(struct lq_lock, key) + key_len;
    return (size + CLASS_BYTES - 1 - sizeof(struct lq_lock)) / CLASS_BYTES;
}

static size_t class_size(size_t size_class)
{
    return sizeof(struct lq_lock) + size_class * CLASS_BYTES;
}

void lq_lock_freelists_init(struct lq_table *table)
{
    for (size_t i = 0; i < LQ_LOCK_SIZE_CLASSES; i++) {
        lq_freelist_init(&table->lock_freelists[i], class_size(i), KEEP_LOCKS);
    }
}

static struct lq_lock *allocate_lock(struct lq_table *table, size_t key_len)
{
    size_t size_class = class_of(key_len);
    return size_class < LQ_LOCK_SIZE_CLASSES ? lq_freelist_get(&table->lock_freelists[size_class])
                                             : lq_malloc(class_size(size_class));
}

static void free_lock(struct lq_table *table, struct lq_lock *lock)
{
    size_t size_class = class_of(lock->key_len);
    if (size_class < LQ_LOCK_SIZE_CLASSES) {
        lq_freelist_put(&table->lock_freelists[size_class], lock);
    } else {
        lq_free(lock);
    }
}

struct lq_lock *lq_lock_new(struct lq_table *table, const uint8_t *key, uint16_t key_len,
                            uint64_t key_hash)
{
    struct lq_lock *lock = allocate_lock(table, key_len);
    *lock = (struct lq_lock){.key_len = key_len,
                             .may_have_pool =
                                 table->pools.count > 0 &&
                                 lq_pool_state_find(table, key, key_len, key_hash) != NULL};
    lq_deadline_init(&lock->grant.lease);
    lq_list_init(&lock->in_order);
    memcpy(lock->key, key, key_len);
    lq_map_insert(&table->locks, &lock->by_key, key_hash);
    table->state_bytes += lock_bytes(lock);
    return lock;
}

static void delete_lock(struct lq_table *table, struct lq_lock *lock)
{
    LQ_CHECK(lock->queue == NULL);
    clear(table, lock);
    table->state_bytes -= lock_bytes(lock);
    lq_map_remove(&table->locks, &lock->by_key);
    free_lock(table, lock);
}

void lq_lock_create_and_grant(struct lq_apply *apply, const struct lq_grantee *grantee)
{
    const struct lq_command *command = apply->command;
    lq_name_hold(apply->table, grantee->name);
    occupy(apply, lq_lock_new(apply->table, command->key, command->key_len, apply->key_hash),
           grantee);
}

struct lq_lock *lq_lock_create_vacant(struct lq_apply *apply)
{
    struct lq_table *table = apply->table;
    struct lq_lock *lock =
        lq_lock_new(table, apply->command->key, apply->command->key_len, apply->key_hash);
    begin_shared(table, lock, next_token(table)); /* no grant has it; it only sorts the lock */
    lq_list_append(&table->in_order, &lock->in_order);
    return lock;
}

void lq_lock_grant(struct lq_apply *apply, struct lq_lock *lock, const struct lq_grantee *grantee)
{
    lq_lock_will_change(apply->table, lock);
    lq_name_hold(apply->table, grantee->name);
    join(apply, lock, grantee);
    lq_queue_reindex(apply->table, lock); /* the acquire may have passed a queue */
}

struct lq_lock *lq_lock_settle(struct lq_table *table, struct lq_lock *lock)
{
    if (lock->queue == NULL && lq_lock_is_vacant(lock)) {
        delete_lock(table, lock);
        return NULL;
    }
    lq_queue_reindex(table, lock);
    return lock;
}

void lq_lock_admit(struct lq_apply *apply, struct lq_lock *lock, uint32_t max)
{
    struct lq_table *table = apply->table;
    uint16_t slots[LQ_POOL_COUNT_MAX];
    struct lq_waiter *waiter;
    lq_queue_drop_closed(table, lock);
    for (uint32_t n = 0; n < max && (waiter = lq_queue_next(table, lock, slots)) != NULL;) {
        if (waiter->origin->is_open) {
            struct lq_grantee grantee = lq_queue_take(table, waiter, slots);
            join(apply, lock, &grantee);
            n += grantee.demand.count;
            table->extra_work++;
        } else {
            lq_queue_drop_run(table, waiter);
        }
        lq_queue_drop_closed(table, lock);
    }
    (void)lq_lock_settle(table, lock);
}

void lq_lock_end_grant(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant)
{
    struct lq_table *table = apply->table;
    uint32_t max = LQ_ADMIT_INLINE;
    lq_queue_drop_closed(table, lock);
    lq_monitor_ending(apply, grant);
    if (!lq_grant_has_ended(grant)) {
        lq_grant_report(apply, grant, LQ_GRANT_ENDS);
    }
    if (lock->is_shared) {
        lq_lock_will_change(table, lock);
        remove_sharer(table, grant);
    } else if (lock->queue == NULL) {
        delete_lock(table, lock);
        return;
    } else if (lock->may_have_pool) {
        uint64_t token = grant->token;
        lq_lock_will_change(table, lock);
        remove_exclusive(table, lock);
        begin_shared(table, lock, token);
    } else { /* the first waiter qualifies, so the lock need not be vacant in between */
        struct lq_grantee first = lq_queue_take(table, lq_queue_first(lock->queue), NULL);
        clear(table, lock);
        occupy(apply, lock, &first);
        max--;
    }
    lq_lock_admit(apply, lock, max);
}

void lq_lock_replace_grant(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant,
                           const struct lq_grantee *grantee)
{
    struct lq_table *table = apply->table;
    LQ_CHECK(grantee->demand.limit == grant->limit && !lq_grant_has_ended(grant));
    lq_monitor_ending(apply, grant);
    lq_grant_report(apply, grant, LQ_GRANT_ENDS);
    lq_name_hold(table, grantee->name);
    if (lock->is_shared) {
        lq_lock_will_change(table, lock);
        remove_sharer(table, grant);
        add_sharer(apply, lock, grantee);
    } else {
        clear(table, lock);
        occupy(apply, lock, grantee);
    }
    lq_queue_reindex(table, lock);
}

void lq_lock_expire_sharers(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant)
{
    struct lq_table *table = apply->table;
    uint64_t now_ms = apply->stamp->time_ms;
    uint32_t n_expired = lq_shared_holders_expired(lock->shared, now_ms);
    lq_lock_will_change(table, lock);
    if (table->level >= LQ_LEVEL_KEY_EXPIRY && n_expired > 1) {
        uint32_t n_before = lock->shared->count;
        lq_monitor_ending(apply, grant);
        lq_shared_holders_end_up_to(table, lock, now_ms);
        if (lock->shared->count < n_before) {
            lq_grant_report(apply, grant, LQ_GRANT_ENDS);
        }
        remove_sharer(table, grant);
        lq_lock_admit(apply, lock, LQ_ADMIT_INLINE);
        return;
    }
    for (; n_expired > 1; n_expired--) {
        lq_monitor_ending(apply, grant);
        remove_sharer(table, grant);
        table->extra_work++;
        grant = lq_grant_expired(lock, now_ms);
    }
    lq_lock_end_grant(apply, lock, grant);
}

void lq_lock_renew(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant,
                   uint16_t length)
{
    struct lq_table *table = apply->table;
    bool is_shortened = lq_deadline_end(apply->stamp->time_ms, length) < grant->lease.end_ms &&
                        lq_grant_is_foreign(apply, grant);
    lq_grant_will_change(table, lock, grant);
    lq_monitor_renewing(apply, grant, length);
    lq_digest_grant_remove(table, grant);
    lq_deadlines_remove(&table->leases, &grant->lease, grant->length);
    lq_grant_set_length(grant, length);
    lq_deadlines_begin(&table->leases, &grant->lease, apply->stamp->time_ms, length);
    lq_digest_grant_add(table, grant);
    if (lock->is_shared) {
        lq_shared_holders_renewed(LQ_CONTAINER(grant, struct lq_sharer, grant));
    }
    if (is_shortened) {
        lq_monitor_shortened(apply, grant);
    }
    lq_grant_report(apply, grant, is_shortened ? LQ_GRANT_SHORTENED : LQ_GRANT_RENEWED);
    lq_queue_reindex(table, lock);
}
