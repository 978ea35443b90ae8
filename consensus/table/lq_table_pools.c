#include "lq_table_pools.h"

#include "lq_check.h"
#include "lq_slots.h"

#include <stdio.h>
#include <string.h>

static const struct lq_pool_state *pool_of(const struct lq_table *table, const uint8_t *key,
                                           size_t key_len)
{
    return table->pools.count == 0
               ? NULL
               : lq_pool_state_find(table, key, key_len, lq_key_hash(table, key, key_len));
}

static struct lq_pool_view view_of(const struct lq_pool_state *pool)
{
    const struct lq_pool_use *largest = lq_pool_use_largest(pool, LQ_USERS_ANY);
    struct lq_pool_view view = {.is_in_use = largest != NULL};
    if (pool == NULL) {
        return view;
    }
    view.n_slots_held = pool->n_slots;
    view.n_reservations = lq_tree_count(&pool->reservations);
    view.size = largest == NULL ? 0 : largest->size;
    view.is_numbered = largest != NULL && lq_pool_use_is_numbered(largest);
    if (pool->list != NULL &&
        (largest == NULL ? pool->list->last_size > 0
                         : lq_item_list_has(pool, largest->size, largest->digest))) {
        view.size = largest == NULL ? pool->list->last_size : largest->size;
        view.list = pool->list->bytes;
        view.list_len = pool->list->ends[view.size - 1];
    }
    return view;
}

struct lq_pool_view lq_table_pool(const struct lq_table *table, const uint8_t *key, size_t key_len)
{
    return view_of(pool_of(table, key, key_len));
}

static bool precedes(const struct lq_idle_pool *a, const struct lq_idle_pool *b)
{
    int order = memcmp(a->key, b->key, a->key_len < b->key_len ? a->key_len : b->key_len);
    return order == 0 ? a->key_len < b->key_len : order < 0;
}

/* Inserts `pool` among the `n` sorted `pools`, of which only the first `max` are kept. */
static void insert_idle(struct lq_idle_pool *pools, size_t n, size_t max, struct lq_idle_pool pool)
{
    size_t at = n < max ? n : max;
    for (; at > 0 && precedes(&pool, &pools[at - 1]); at--) {
        if (at < max) {
            pools[at] = pools[at - 1];
        }
    }
    if (at < max) {
        pools[at] = pool;
    }
}

size_t lq_table_idle_pools(const struct lq_table *table, const uint8_t *prefix, size_t prefix_len,
                           struct lq_idle_pool *ret_pools, size_t max)
{
    const struct lq_item_list *list = NULL;
    size_t n = 0;
    while ((list = lq_item_list_next(table, list)) != NULL) {
        const struct lq_pool_state *pool = list->owner;
        struct lq_idle_pool idle = {.key = pool->key, .key_len = pool->key_len};
        struct lq_pool_view view;
        if (pool->n_holders > 0 || pool->key_len < prefix_len ||
            memcmp(pool->key, prefix, prefix_len) != 0) {
            continue;
        }
        view = view_of(pool);
        if (view.list != NULL) {
            idle.size = view.size;
            idle.n_reserved = pool->is_key_reserved ? view.size : (uint16_t)view.n_reservations;
            insert_idle(ret_pools, n++, max, idle);
        }
    }
    return n;
}

void lq_table_slot_holders(const struct lq_table *table, const uint8_t *key, size_t key_len,
                           struct lq_range slots, struct lq_holder *ret_holders)
{
    const struct lq_lock *lock =
        lq_lock_find(table, key, key_len, lq_key_hash(table, key, key_len));
    memset(ret_holders, 0, slots.max * sizeof *ret_holders);
    if (lock == NULL || !lock->is_shared) {
        return;
    }
    for (struct lq_list *at = lock->shared->sharers.next; at != &lock->shared->sharers;
         at = at->next) {
        const struct lq_grant *grant = &LQ_CONTAINER(at, struct lq_sharer, in_shared)->grant;
        const struct lq_slots *held = lq_grant_slots(grant);
        for (size_t i = 0; held != NULL && held->use != NULL && i < held->count; i++) {
            if (held->numbers[i] >= slots.offset && held->numbers[i] - slots.offset < slots.max) {
                ret_holders[held->numbers[i] - slots.offset] = lq_holder_of(table, grant);
            }
        }
    }
}

const struct lq_reservation *lq_table_reservation(const struct lq_table *table, const uint8_t *key,
                                                  size_t key_len, size_t index)
{
    const struct lq_stored_reservation *stored =
        lq_reservation_at(pool_of(table, key, key_len), index);
    return stored == NULL ? NULL : &stored->fields;
}

const struct lq_reservation *lq_table_next_reservation(const struct lq_table *table,
                                                       const struct lq_reservation *after)
{
    const struct lq_list *next =
        after == NULL
            ? table->reservations.next
            : LQ_CONTAINER(after, const struct lq_stored_reservation, fields)->in_table.next;
    return next == &table->reservations
               ? NULL
               : &LQ_CONTAINER(next, const struct lq_stored_reservation, in_table)->fields;
}

size_t lq_table_count_reservations(const struct lq_table *table)
{
    return table->n_reservations;
}

struct lq_pool_item lq_reservation_item_name(const struct lq_reservation *reservation)
{
    bool is_numbered = reservation->pool == lq_pool_size_digest(reservation->size);
    return (struct lq_pool_item){(const char *)reservation->item,
                                 is_numbered ? 0 : reservation->item_len};
}

/* ---- Explaining a mismatch. The text has room for three items. */

#define NOT_COMPARABLE                                                                             \
    "this list (size %u) cannot be compared with the one in use (size %u), because the server "    \
    "does not know the items of the longer one: "

/* Compares the command's list with the key's, which differ. Returns the length of the text, and the
 * first slot that differs in `ret_slot`. */
static int compare_lists(const struct lq_item_list *list, const struct lq_command *command,
                         char *ret_text, uint16_t *ret_slot)
{
    struct lq_pool_item own, other;
    size_t own_offset = 0, other_offset = 0;
    uint16_t slot = 0;
    for (;; slot++) {
        own = lq_pool_list_next(command->list, command->list_len, &own_offset);
        other = lq_pool_list_next(list->bytes, list->len, &other_offset);
        if (own.len == 0 || own.len != other.len || memcmp(own.text, other.text, own.len) != 0) {
            break;
        }
    }
    *ret_slot = slot;
    return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX,
                    "slot %u is '%.*s' in this list, but '%.*s' in the list that is in use", slot,
                    (int)own.len, own.len == 0 ? "" : own.text, (int)other.len,
                    other.len == 0 ? "" : other.text);
}

/* Explains a mismatch that the names of the items cannot. */
static int compare_sizes(const struct lq_table *table, const struct lq_pool_state *pool,
                         const struct lq_pool_use *largest, const struct lq_command *command,
                         char *ret_text)
{
    bool is_known = command->list_len > 0 || lq_item_list_has(pool, command->limit, command->pool);
    bool may_lack_room = command->limit < largest->size && largest->size <= LQ_LIST_ITEMS_MAX;
    bool is_provable = command->limit > largest->size
                           ? is_known
                           : lq_pool_use_find(pool, command->limit) != NULL ||
                                 lq_item_list_has(pool, largest->size, largest->digest);
    if (lq_pool_use_is_numbered(largest)) {
        return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX,
                        "this pool is a list, but the one in use is only a size (%u)",
                        largest->size);
    }
    if (command->pool == lq_pool_size_digest(command->limit)) {
        return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX,
                        "this pool is only a size, but the one in use is a list (size %u)",
                        largest->size);
    }
    if (is_provable) {
        return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX,
                        "this list differs from the one in use below slot %u",
                        command->limit < largest->size ? command->limit : largest->size);
    }
    if (may_lack_room && lq_table_list_usage(table).is_full) {
        return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX, NOT_COMPARABLE LQ_LISTS_FULL_TEXT,
                        command->limit, largest->size);
    }
    return snprintf(ret_text, LQ_MISMATCH_TEXT_MAX,
                    NOT_COMPARABLE
                    "it has more than %u items or %u bytes, %sor comes from an older client",
                    command->limit, largest->size, LQ_LIST_ITEMS_MAX, LQ_LIST_BYTES_MAX,
                    may_lack_room ? "found the store of lists full, " : "");
}

size_t lq_table_explain_mismatch(const struct lq_table *table, const struct lq_command *command,
                                 char ret_text[LQ_MISMATCH_TEXT_MAX])
{
    const struct lq_pool_state *pool = pool_of(table, command->key, command->key_len);
    const struct lq_pool_use *largest = lq_pool_use_largest(pool, LQ_USERS_ANY);
    const struct lq_stored_reservation *stored;
    uint16_t slot = 0;
    int len;
    if (largest == NULL || lq_pool_agrees(table, pool, command)) {
        return (size_t)snprintf(ret_text, LQ_MISMATCH_TEXT_MAX, "another pool was in use");
    }
    len = command->list_len > 0 && lq_item_list_has(pool, largest->size, largest->digest)
              ? compare_lists(pool->list, command, ret_text, &slot)
              : compare_sizes(table, pool, largest, command, ret_text);
    for (size_t i = 0; (stored = lq_reservation_at(pool, i)) != NULL; i++) {
        if (stored->fields.size > slot) {
            len += snprintf(ret_text + len, LQ_MISMATCH_TEXT_MAX - (size_t)len,
                            "; the reservation of '%.*s' keeps that pool in use",
                            stored->fields.item_len, (const char *)stored->item);
            break;
        }
    }
    LQ_CHECK(len < LQ_MISMATCH_TEXT_MAX);
    return (size_t)len;
}
