/* The lists of items, and the agreement between pools that they prove (docs/internals/protocol.md, "Lists").
 *
 * The pools that use a key are all prefixes of the largest of them. A request that agrees with that
 * one thus agrees with all, and one list per key is enough: it names the items of every shorter pool.
 * A list belongs to its key, because the digest does not resist forgery, and a client must not be able
 * to rename the items of a key that it may not lock. */
#include "lq_mem.h"
#include "lq_pool_state.h"

#include <string.h>

static struct lq_item_list *list_of(struct lq_tree_node *node)
{
    return node == NULL ? NULL : LQ_CONTAINER(node, struct lq_item_list, by_age);
}

struct lq_pool_item lq_item_list_item(const struct lq_item_list *list, uint16_t slot)
{
    size_t start = slot == 0 ? 0 : list->ends[slot - 1];
    return (struct lq_pool_item){(const char *)list->bytes + start, list->ends[slot] - start - 1};
}

/* ---- Agreement. */

bool lq_item_list_has(const struct lq_pool_state *pool, uint16_t size, uint64_t digest)
{
    struct lq_item_list *list = pool == NULL ? NULL : pool->list;
    if (list == NULL || size > list->size) {
        return false;
    }
    if (list->digests[size - 1] == 0) {
        list->digests[size - 1] = lq_pool_list_digest(list->bytes, list->len, size);
    }
    return list->digests[size - 1] == digest;
}

bool lq_pool_agrees(const struct lq_table *table, const struct lq_pool_state *pool,
                    const struct lq_command *command)
{
    const struct lq_pool_use *largest = lq_pool_use_largest(pool, LQ_USERS_ANY);
    const struct lq_pool_use *same_size = lq_pool_use_find(pool, command->limit);
    if (largest == NULL) {
        return true;
    }
    if (table->level < LQ_LEVEL_LISTS) {
        return largest->digest == command->pool;
    }
    if (same_size != NULL) {
        return same_size->digest == command->pool;
    }
    if (lq_pool_use_is_numbered(largest)) {
        return command->pool == lq_pool_size_digest(command->limit);
    }
    if (command->list_len > 0 && command->limit > largest->size) {
        return lq_pool_list_digest(command->list, command->list_len, largest->size) ==
               largest->digest;
    }
    return lq_item_list_has(pool, largest->size, largest->digest) &&
           lq_item_list_has(pool, command->limit, command->pool);
}

/* ---- Storing lists. */

/* Returns what a list counts toward LQ_LISTS_BYTES_MAX. */
static uint64_t bytes_of(uint16_t key_len, uint16_t size, uint16_t len)
{
    return (uint64_t)key_len + len + size * sizeof(uint64_t);
}

static uint64_t bytes_of_list(const struct lq_item_list *list)
{
    return bytes_of(list->owner->key_len, list->size, list->len);
}

static void link_list(struct lq_lists *lists, struct lq_item_list *list)
{
    bool is_in_use = list->owner->uses.root != NULL;
    lq_tree_insert(&lists->by_age, &list->by_age, ++lists->last_age, is_in_use);
    lists->bytes += bytes_of_list(list);
    lists->n_in_use += is_in_use;
    lists->bytes_in_use += is_in_use ? bytes_of_list(list) : 0;
}

static void unlink_list(struct lq_lists *lists, struct lq_item_list *list)
{
    bool was_in_use = list->by_age.value == 1;
    lq_tree_remove(&lists->by_age, &list->by_age);
    lists->bytes -= bytes_of_list(list);
    lists->n_in_use -= was_in_use;
    lists->bytes_in_use -= was_in_use ? bytes_of_list(list) : 0;
}

/* A list that comes into use keeps its place, so that reading a snapshot leaves the order as it was. */
void lq_item_list_use_changed(struct lq_table *table, struct lq_item_list *list)
{
    struct lq_lists *lists = &table->lists;
    if (list->owner->uses.root == NULL) {
        unlink_list(lists, list);
        link_list(lists, list);
    } else {
        lq_tree_set_value(&lists->by_age, &list->by_age, 1);
        lists->n_in_use++;
        lists->bytes_in_use += bytes_of_list(list);
    }
}

static void store(struct lq_table *table, const struct lq_command *command, uint16_t last_size)
{
    struct lq_pool_state *pool = lq_pool_state_get(table, command->key, command->key_len);
    struct lq_item_list *list =
        lq_calloc(1, sizeof *list + command->limit * (sizeof *list->digests + sizeof *list->ends) +
                         command->list_len);
    size_t offset = 0;
    list->owner = pool;
    list->size = command->limit;
    list->len = command->list_len;
    list->last_size = last_size;
    list->ends = (uint16_t *)(list->digests + list->size);
    list->bytes = memcpy(list->ends + list->size, command->list, list->len);
    for (uint16_t slot = 0; slot < list->size; slot++) {
        (void)lq_pool_list_next(list->bytes, list->len, &offset);
        list->ends[slot] = (uint16_t)offset;
    }
    pool->list = list;
    link_list(&table->lists, list);
    list->bytes_digest = lq_digest_bytes(list->bytes, list->len);
    table->pools_digest += lq_digest_list(list);
}

static void forget(struct lq_table *table, struct lq_item_list *list)
{
    struct lq_pool_state *pool = list->owner;
    table->pools_digest -= lq_digest_list(list);
    unlink_list(&table->lists, list);
    pool->list = NULL;
    lq_free(list);
    lq_pool_state_settle(table, pool);
}

/* Returns true if the command's list fits beside `n` lists of `bytes` in all. */
static bool fits(const struct lq_command *command, uint32_t n, uint64_t bytes)
{
    return n < LQ_LISTS_MAX &&
           bytes + bytes_of(command->key_len, command->limit, command->list_len) <=
               LQ_LISTS_BYTES_MAX;
}

struct lq_list_usage lq_table_list_usage(const struct lq_table *table)
{
    static const struct lq_command largest = {
        .key_len = LQ_KEY_MAX, .limit = LQ_LIST_ITEMS_MAX, .list_len = LQ_LIST_BYTES_MAX};
    const struct lq_lists *lists = &table->lists;
    return (struct lq_list_usage){lists->n_in_use, lists->bytes_in_use,
                                  !fits(&largest, lists->n_in_use, lists->bytes_in_use)};
}

/* Stores the command's list in place of `old`, which may be NULL. Returns false if there is no room. */
static bool replace(struct lq_table *table, const struct lq_command *command,
                    struct lq_item_list *old)
{
    struct lq_lists *lists = &table->lists;
    bool is_old_in_use = old != NULL && old->owner->uses.root != NULL;
    if (!fits(command, lists->n_in_use - is_old_in_use,
              lists->bytes_in_use - (is_old_in_use ? bytes_of_list(old) : 0))) {
        return false;
    }
    if (old != NULL) {
        forget(table, old);
    }
    while (!fits(command, lq_tree_count(&lists->by_age), lists->bytes)) {
        forget(table, list_of(lq_tree_first_up_to(&lists->by_age, 0)));
        table->extra_work++;
    }
    store(table, command, command->limit);
    return true;
}

void lq_item_list_learn(const struct lq_apply *apply)
{
    const struct lq_command *command = apply->command;
    const struct lq_pool_state *pool;
    struct lq_item_list *list;
    uint16_t last_size;
    if (command->pool == 0) {
        return;
    }
    pool = lq_apply_pool(apply);
    list = pool == NULL ? NULL : pool->list;
    last_size = lq_item_list_has(pool, command->limit, command->pool) ? command->limit : 0;
    if (last_size == 0 && command->list_len > 0 && replace(apply->table, command, list)) {
        return;
    }
    if (list != NULL && list->last_size != last_size) {
        apply->table->pools_digest -= lq_digest_list(list);
        list->last_size = last_size;
        apply->table->pools_digest += lq_digest_list(list);
    }
}

bool lq_item_list_restore(struct lq_table *table, const struct lq_command *fields,
                          uint16_t last_size)
{
    const struct lq_pool_state *pool =
        lq_pool_state_find(table, fields->key, fields->key_len, lq_command_hash(table, fields));
    if (pool != NULL || !fits(fields, lq_tree_count(&table->lists.by_age), table->lists.bytes)) {
        return false;
    }
    store(table, fields, last_size);
    return true;
}

const struct lq_item_list *lq_item_list_next(const struct lq_table *table,
                                             const struct lq_item_list *after)
{
    return list_of(after == NULL ? lq_tree_after(&table->lists.by_age, 0).first
                                 : lq_tree_next(&after->by_age));
}
