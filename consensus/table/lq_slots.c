#include "lq_slots.h"

#include "lq_mem.h"

#include <string.h>

#define WORD_BITS 64U

static uint64_t word_of(const struct lq_slot_set *set, uint32_t index)
{
    return index < set->n_words ? set->words[index] : 0;
}

static uint64_t bit_of(uint32_t slot)
{
    return UINT64_C(1) << (slot % WORD_BITS);
}

void lq_slot_set_add(struct lq_slot_set *set, uint16_t slot)
{
    uint32_t n_words = slot / WORD_BITS + 1;
    if (n_words > set->n_words) {
        set->words = lq_realloc(set->words, n_words, sizeof *set->words);
        memset(set->words + set->n_words, 0, (n_words - set->n_words) * sizeof *set->words);
        set->n_words = n_words;
    }
    set->words[slot / WORD_BITS] |= bit_of(slot);
    while (word_of(set, set->n_full) == UINT64_MAX) {
        set->n_full++;
    }
}

void lq_slot_set_remove(struct lq_slot_set *set, uint16_t slot)
{
    if (lq_slot_set_has(set, slot)) {
        set->words[slot / WORD_BITS] &= ~bit_of(slot);
        set->n_full = (uint32_t)lq_earlier(set->n_full, slot / WORD_BITS);
    }
}

bool lq_slot_set_has(const struct lq_slot_set *set, uint16_t slot)
{
    return (word_of(set, slot / WORD_BITS) & bit_of(slot)) != 0;
}

/* ---- Holders. */

void lq_slots_hold(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_slots *slots = lq_sharer_slots(sharer);
    struct lq_pool_state *pool;
    if (!sharer->grant.has_slot) {
        return;
    }
    pool = lq_lock_get_pool(table, sharer->lock);
    slots->use = lq_pool_use_take(table, pool, sharer->grant.limit, slots->pool);
    if (slots->use->n_holders++ == 0) {
        lq_tree_set_value(&pool->uses, &slots->use->by_size, LQ_USERS_HOLDERS);
    }
    for (size_t i = 0; i < slots->count; i++) {
        lq_slot_set_add(&pool->held, slots->numbers[i]);
    }
    pool->n_holders++;
    pool->n_slots += slots->count;
}

void lq_slots_vacate(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_slots *slots = lq_sharer_slots(sharer);
    struct lq_pool_use *use = sharer->grant.has_slot ? slots->use : NULL;
    if (use == NULL) {
        return;
    }
    for (size_t i = 0; i < slots->count; i++) {
        lq_slot_set_remove(&use->owner->held, slots->numbers[i]);
    }
    use->owner->n_holders--;
    use->owner->n_slots -= slots->count;
    if (--use->n_holders == 0) {
        lq_tree_set_value(&use->owner->uses, &use->by_size, LQ_USERS_ANY);
    }
    slots->use = NULL;
    lq_pool_use_drop(table, use);
}

struct lq_pool_item lq_grant_item(const struct lq_table *table, const struct lq_grant *grant,
                                  size_t index)
{
    const struct lq_slots *slots = lq_grant_slots(grant);
    const struct lq_pool_state *pool = slots != NULL && slots->use != NULL
                                           ? slots->use->owner
                                           : lq_lock_pool(table, lq_grant_lock(grant));
    if (slots == NULL || !lq_item_list_has(pool, grant->limit, slots->pool)) {
        return (struct lq_pool_item){0};
    }
    return lq_item_list_item(pool->list, slots->numbers[index]);
}

uint16_t lq_slots_smallest_limit(const struct lq_table *table, const struct lq_lock *lock)
{
    const struct lq_pool_use *use =
        lq_pool_use_smallest(lq_lock_pool(table, lock), LQ_USERS_HOLDERS);
    return use != NULL && use->size < lock->shared->limit ? use->size : lock->shared->limit;
}

/* ---- Admission. */

uint32_t lq_slots_reach(const struct lq_waiter *waiter)
{
    const struct lq_tree *reservations;
    uint32_t n_reserved;
    if (waiter->use == NULL) {
        return LQ_REACH_ALL;
    }
    reservations = &waiter->use->owner->reservations;
    n_reserved =
        lq_tree_after(reservations, 0).count - lq_tree_after(reservations, waiter->limit).count;
    return waiter->count + n_reserved <= waiter->limit ? waiter->limit : 0;
}

/* Chooses the lowest slots from `first` on that are neither held nor reserved. Returns false if there
 * are too few. */
static bool choose(const struct lq_pool_state *pool, uint32_t first, struct lq_demand *demand)
{
    size_t n = 0;
    first = (uint32_t)lq_later(first, (uint64_t)pool->held.n_full * WORD_BITS);
    for (uint32_t index = first / WORD_BITS; index * WORD_BITS < demand->limit; index++) {
        uint64_t free = ~(word_of(&pool->held, index) | word_of(&pool->reserved, index));
        if (index == first / WORD_BITS) {
            free &= ~(bit_of(first) - 1);
        }
        for (; free != 0; free &= free - 1) {
            uint32_t slot = index * WORD_BITS + (uint32_t)__builtin_ctzll(free);
            if (slot >= demand->limit) {
                return false;
            }
            demand->slots[n] = (uint16_t)slot;
            if (++n == demand->count) {
                return true;
            }
        }
    }
    return false;
}

/* Holders without a pool take no slot, so where there is one, all holders share one capacity. Returns
 * true if that has room for `demand`. */
static bool has_capacity(const struct lq_shared_holders *shared, const struct lq_pool_state *pool,
                         const struct lq_demand *demand)
{
    const struct lq_pool_use *largest = lq_pool_use_largest(pool, LQ_USERS_HOLDERS);
    uint32_t total = shared->count - pool->n_holders + pool->n_slots + demand->count;
    bool fits_own = total <= demand->limit;
    bool fits_largest = largest != NULL && total <= largest->size;
    if (total > shared->limit) {
        return false;
    }
    return demand->pool != 0 ? fits_own || fits_largest
                             : fits_own && (largest == NULL || fits_largest);
}

bool lq_slots_admit(const struct lq_table *table, const struct lq_lock *lock,
                    const struct lq_pool_state *pool, uint32_t ahead, struct lq_demand *demand)
{
    static const struct lq_pool_state no_pool;
    static const struct lq_shared_holders no_holders = {.limit = UINT16_MAX};
    const struct lq_shared_holders *shared = &no_holders;
    pool = pool == NULL ? &no_pool : pool;
    bool is_exclusive = lock != NULL && !lock->is_shared;
    if (pool->is_key_reserved || is_exclusive) {
        return false;
    }
    shared = lock == NULL ? shared : lock->shared;
    bool shares_capacity = demand->pool == 0 || shared->count > pool->n_holders;
    if (table->level < LQ_LEVEL_LISTS) {
        bool must_wait = ahead > 0 || shared->count >= demand->limit ||
                         (lock != NULL && shared->count >= lq_slots_smallest_limit(table, lock));
        if (must_wait) {
            return false;
        }
    } else if (shares_capacity && (ahead > 0 || !has_capacity(shared, pool, demand))) {
        return false;
    }
    return demand->pool == 0 || choose(pool, ahead, demand);
}

bool lq_slots_admit_instead(const struct lq_table *table, const struct lq_grant *grant,
                            struct lq_demand *demand)
{
    const struct lq_slots *slots = lq_grant_slots(grant);
    const struct lq_pool_state *pool = lq_lock_pool(table, lq_grant_lock(grant));
    bool is_reserved = pool != NULL && pool->is_key_reserved;
    if (demand->limit != grant->limit || demand->pool != (slots == NULL ? 0 : slots->pool) ||
        demand->count != (slots == NULL ? 1 : slots->count)) {
        return false;
    }
    for (size_t i = 0; slots != NULL && i < slots->count; i++) {
        is_reserved =
            is_reserved || lq_slot_set_has(&slots->use->owner->reserved, slots->numbers[i]);
        demand->slots[i] = slots->numbers[i];
    }
    bool is_own_slot_lowest = slots != NULL && table->level < LQ_LEVEL_LISTS &&
                              choose(slots->use->owner, 0, demand) &&
                              demand->slots[0] > slots->numbers[0];
    if (is_own_slot_lowest) {
        demand->slots[0] = slots->numbers[0]; /* level 4 gives the lowest, which may be its own */
    }
    return !is_reserved;
}
