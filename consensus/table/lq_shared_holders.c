/* The holders of a shared lock (a semaphore or a read lock). Each holder has requested a maximum
 * number of holders (its limit), and the lowest of these limits applies. A lock can have up to
 * 65,535 holders, so a command visits only those that it ends. A hash map finds them by token, and two trees
 * order them by expiry and by age.
 *
 * From feature level 3 on, expiry has two steps. An EXPIRE command first advances `ended_ms`, which
 * ends all expired holders at once: they no longer count, block, renew or appear in queries, and
 * their slots are free. It then
 * removes one of them, and further EXPIRE commands remove the rest. Until then, an ended holder
 * counts only toward the state's size. Ended holders never delay a grant, so even an exclusive holder
 * (limit 1) may be stored among them. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_mem.h"
#include "lq_slots.h"
#include "lq_table_impl.h"

#include <string.h>

/* Freeing the slots of this many holders takes about as long as removing one holder. */
#define VACATED_PER_WORK 8

static uint64_t hash_command(uint32_t node, uint64_t seq)
{
    return lq_map_hash_u64(seq ^ ((uint64_t)node << 40));
}

uint64_t lq_sharer_hash_token(const struct lq_map_node *node, const void *table)
{
    (void)table;
    return lq_map_hash_u64(LQ_CONTAINER(node, const struct lq_sharer, by_token)->grant.token);
}

uint64_t lq_sharer_hash_command(const struct lq_map_node *node, const void *table)
{
    const struct lq_sharer *sharer = LQ_CONTAINER(node, const struct lq_sharer, by_command);
    (void)table;
    return hash_command(sharer->grant.node, sharer->grant.seq);
}

void lq_shared_holders_begin(struct lq_lock *lock, uint64_t token)
{
    struct lq_shared_holders *shared = lq_malloc(sizeof *shared);
    *shared = (struct lq_shared_holders){.token = token, .limit = UINT16_MAX};
    lq_list_init(&shared->sharers);
    lock->shared = shared;
    lock->is_shared = true;
}

void lq_shared_holders_end(struct lq_lock *lock)
{
    struct lq_shared_holders *shared = lock->shared;
    LQ_CHECK(lq_list_is_empty(&shared->sharers) && shared->in_snapshot == NULL);
    lq_free(shared);
    lock->is_shared = false;
    lock->grant = (struct lq_grant){0};
    lq_deadline_init(&lock->grant.lease);
}

struct lq_sharer *lq_sharer_new(struct lq_lock *lock, uint32_t name, const struct lq_demand *demand)
{
    bool has_slot = demand->pool != 0;
    size_t slots_len = demand->count * sizeof *demand->slots;
    struct lq_sharer *sharer =
        lq_malloc(sizeof *sharer + (has_slot ? sizeof(struct lq_slots) + slots_len : 0));
    *sharer = (struct lq_sharer){
        .lock = lock, .name = name, .grant = {.is_sharer = true, .has_slot = has_slot}};
    if (has_slot) {
        *lq_sharer_slots(sharer) = (struct lq_slots){.pool = demand->pool, .count = demand->count};
        memcpy(lq_sharer_slots(sharer)->numbers, demand->slots, slots_len);
    }
    lq_deadline_init(&sharer->grant.lease);
    return sharer;
}

static uint8_t count_slots(const struct lq_grant *grant)
{
    return grant->has_slot ? lq_grant_slots(grant)->count : 0;
}

/* The size of a pool bounds its own holder's slots, and not the other holders. */
static uint16_t limit_on_others(const struct lq_grant *grant)
{
    return grant->has_slot ? UINT16_MAX : grant->limit;
}

/* Recomputes the number and the lowest limit of the holders that have not ended. */
static void recount(struct lq_shared_holders *shared)
{
    const struct lq_tree_node *root = shared->ends.root;
    struct lq_tree_tail live =
        shared->ended_ms == 0 && root != NULL
            ? (struct lq_tree_tail){.count = root->count, .min_value = root->min_value}
            : lq_tree_after(&shared->ends, shared->ended_ms);
    shared->count = live.count;
    shared->limit = live.count == 0 ? UINT16_MAX : (uint16_t)live.min_value;
}

static uint32_t count_ended(const struct lq_shared_holders *shared)
{
    return lq_shared_holders_stored(shared) - shared->count;
}

/* Frees the slots of the holders that are about to end. */
static void vacate_up_to(struct lq_table *table, struct lq_shared_holders *shared, uint64_t time_ms)
{
    uint64_t n = 0;
    for (struct lq_tree_node *at = lq_tree_after(&shared->ends, shared->ended_ms).first;
         at != NULL && at->key <= time_ms; at = lq_tree_next(at), n++) {
        lq_slots_vacate(table, LQ_CONTAINER(at, struct lq_sharer, by_end));
    }
    table->extra_work += n / VACATED_PER_WORK;
}

void lq_shared_holders_end_up_to(struct lq_table *table, struct lq_lock *lock, uint64_t time_ms)
{
    struct lq_shared_holders *shared = lock->shared;
    if (lq_lock_pool(table, lock) != NULL) {
        vacate_up_to(table, shared, time_ms);
    }
    table->digest -= table->is_in_memory ? 0 : lq_digest_shared_lock(lock);
    table->n_ended -= count_ended(shared);
    shared->ended_ms = time_ms;
    recount(shared);
    table->n_ended += count_ended(shared);
    table->digest += table->is_in_memory ? 0 : lq_digest_shared_lock(lock);
}

uint32_t lq_shared_holders_expired(const struct lq_shared_holders *shared, uint64_t time_ms)
{
    return lq_shared_holders_stored(shared) - lq_tree_after(&shared->ends, time_ms).count;
}

void lq_shared_holders_renewed(struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    const struct lq_grant *grant = &sharer->grant;
    lq_tree_remove(&shared->ends, &sharer->by_end);
    lq_tree_insert(&shared->ends, &sharer->by_end, grant->lease.end_ms, limit_on_others(grant));
    lq_tree_set_value(&shared->ages, &sharer->by_age, grant->lease.end_ms);
}

void lq_shared_holders_add(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    const struct lq_grant *grant = &sharer->grant;
    lq_list_append(&shared->sharers, &sharer->in_shared);
    lq_tree_insert(&shared->ends, &sharer->by_end, grant->lease.end_ms, limit_on_others(grant));
    lq_tree_insert(&shared->ages, &sharer->by_age, grant->token, grant->lease.end_ms);
    if (lq_grant_has_ended(grant)) {
        table->n_ended++;
    } else {
        lq_slots_hold(table, sharer);
        shared->count++;
        shared->limit = (uint16_t)lq_earlier(shared->limit, limit_on_others(grant));
    }
    lq_map_insert(&table->by_token, &sharer->by_token, lq_map_hash_u64(grant->token));
    if (!table->is_in_memory) {
        lq_map_insert(&table->by_command, &sharer->by_command,
                      hash_command(grant->node, grant->seq));
    }
    table->state_bytes += LQ_SHARER_BYTES + (uint64_t)LQ_SLOT_BYTES * count_slots(grant);
    lq_name_count_slots(table, sharer->name, count_slots(grant));
    lq_claims_add_grant(table, &sharer->grant);
    lq_digest_grant_add(table, grant);
}

void lq_shared_holders_remove(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    lq_sharer_will_leave(table, sharer);
    lq_digest_grant_remove(table, &sharer->grant);
    lq_claims_remove_grant(table, &sharer->grant);
    table->state_bytes -= LQ_SHARER_BYTES + (uint64_t)LQ_SLOT_BYTES * count_slots(&sharer->grant);
    lq_name_uncount_slots(table, sharer->name, count_slots(&sharer->grant));
    if (!table->is_in_memory) {
        lq_map_remove(&table->by_command, &sharer->by_command);
    }
    lq_map_remove(&table->by_token, &sharer->by_token);
    lq_slots_vacate(table, sharer);
    lq_tree_remove(&shared->ages, &sharer->by_age);
    lq_tree_remove(&shared->ends, &sharer->by_end);
    lq_list_remove(&sharer->in_shared);
    if (!lq_grant_has_ended(&sharer->grant)) {
        recount(shared);
    } else {
        table->n_ended--;
        if (count_ended(shared) == 0) {
            lq_shared_holders_end_up_to(table, sharer->lock, 0);
        }
    }
    lq_name_drop(table, sharer->name);
    lq_free(sharer);
}

struct lq_sharer *lq_sharer_find(const struct lq_table *table, const struct lq_lock *lock,
                                 uint64_t token)
{
    struct lq_map_node *node = lq_map_chain(&table->by_token, lq_map_hash_u64(token));
    for (; node != NULL; node = node->next) {
        struct lq_sharer *sharer = LQ_CONTAINER(node, struct lq_sharer, by_token);
        if (sharer->grant.token == token && sharer->lock == lock) {
            return sharer;
        }
    }
    return NULL;
}

struct lq_sharer *lq_sharer_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                       struct lq_origin_id origin, uint64_t seq)
{
    struct lq_map_node *node = lq_map_chain(&table->by_command, hash_command(origin.node, seq));
    for (; node != NULL; node = node->next) {
        struct lq_sharer *sharer = LQ_CONTAINER(node, struct lq_sharer, by_command);
        const struct lq_grant *grant = &sharer->grant;
        if (sharer->lock == lock && grant->seq == seq && grant->node == origin.node &&
            grant->incarnation == origin.incarnation) {
            return sharer;
        }
    }
    return NULL;
}
