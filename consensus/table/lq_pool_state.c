#include "lq_pool_state.h"

#include "lq_mem.h"

#include <string.h>

static struct lq_pool_state *pool_of(const struct lq_map_node *node)
{
    return LQ_CONTAINER(node, struct lq_pool_state, by_key);
}

static uint64_t hash_pool(const struct lq_map_node *node, const void *table)
{
    return lq_key_hash(table, pool_of(node)->key, pool_of(node)->key_len);
}

void lq_pool_states_init(struct lq_table *table)
{
    lq_map_init(&table->pools, hash_pool, table);
    lq_list_init(&table->reservations);
}

static struct lq_pool_use *use_of(struct lq_tree_node *node)
{
    return node == NULL ? NULL : LQ_CONTAINER(node, struct lq_pool_use, by_size);
}

/* Frees a pool with all that it owns, and updates no index of the table. */
static void free_pool(struct lq_map_node *node, void *unused)
{
    struct lq_pool_state *pool = pool_of(node);
    struct lq_tree_node *root;
    (void)unused;
    while ((root = pool->uses.root) != NULL) {
        lq_tree_remove(&pool->uses, root);
        lq_free(use_of(root));
    }
    while ((root = pool->reservations.root) != NULL) {
        lq_tree_remove(&pool->reservations, root);
        lq_free(LQ_CONTAINER(root, struct lq_stored_reservation, by_slot));
    }
    lq_free(pool->list);
    lq_free(pool->key_copy);
    lq_free(pool->held.words);
    lq_free(pool->reserved.words);
    lq_free(pool);
}

static void delete_pool(struct lq_table *table, struct lq_pool_state *pool)
{
    lq_map_remove(&table->pools, &pool->by_key);
    free_pool(&pool->by_key, NULL);
}

void lq_pool_state_discard(struct lq_table *table, const struct lq_lock *lock)
{
    struct lq_pool_state *pool = lq_lock_pool(table, lock);
    if (pool != NULL) {
        delete_pool(table, pool);
    }
}

void lq_pool_states_done(struct lq_table *table)
{
    lq_map_each(&table->pools, free_pool, NULL);
    lq_map_done(&table->pools);
}

struct lq_pool_state *lq_pool_state_find(const struct lq_table *table, const uint8_t *key,
                                         size_t key_len, uint64_t key_hash)
{
    struct lq_map_node *node = lq_map_chain(&table->pools, key_hash);
    for (; node != NULL; node = node->next) {
        struct lq_pool_state *pool = pool_of(node);
        if (pool->key_len == key_len && memcmp(pool->key, key, key_len) == 0) {
            return pool;
        }
    }
    return NULL;
}

/* A new pool refers to `key`. */
static struct lq_pool_state *find_or_add(struct lq_table *table, const uint8_t *key,
                                         uint16_t key_len, uint64_t key_hash)
{
    struct lq_pool_state *pool = lq_pool_state_find(table, key, key_len, key_hash);
    if (pool == NULL) {
        pool = lq_malloc(sizeof *pool);
        *pool = (struct lq_pool_state){.key = key, .key_len = key_len};
        lq_map_insert(&table->pools, &pool->by_key, key_hash);
    }
    return pool;
}

struct lq_pool_state *lq_pool_state_get(struct lq_table *table, const uint8_t *key,
                                        uint16_t key_len)
{
    uint64_t hash = lq_key_hash(table, key, key_len);
    struct lq_pool_state *pool = find_or_add(table, key, key_len, hash);
    struct lq_lock *lock = lq_lock_find(table, key, key_len, hash);
    if (pool->key_copy == NULL) {
        pool->key = pool->key_copy = memcpy(lq_malloc(key_len), key, key_len);
    }
    if (lock != NULL) {
        lock->may_have_pool = true;
    }
    return pool;
}

struct lq_pool_state *lq_lock_get_pool(struct lq_table *table, struct lq_lock *lock)
{
    lock->may_have_pool = true;
    return find_or_add(table, lock->key, lock->key_len,
                       lq_key_hash(table, lock->key, lock->key_len));
}

void lq_pool_state_settle(struct lq_table *table, struct lq_pool_state *pool)
{
    if (pool->uses.root == NULL && pool->list == NULL && pool->reservations.root == NULL) {
        delete_pool(table, pool);
    }
}

/* ---- The pools in use. */

struct lq_pool_use *lq_pool_use_find(const struct lq_pool_state *pool, uint16_t size)
{
    struct lq_pool_use *use =
        pool == NULL ? NULL : use_of(lq_tree_after(&pool->uses, size - UINT64_C(1)).first);
    return use != NULL && use->size == size ? use : NULL;
}

const struct lq_pool_use *lq_pool_use_largest(const struct lq_pool_state *pool,
                                              enum lq_pool_users users)
{
    return pool == NULL ? NULL : use_of(lq_tree_last_above(&pool->uses, users - UINT64_C(1)));
}

const struct lq_pool_use *lq_pool_use_smallest(const struct lq_pool_state *pool,
                                               enum lq_pool_users users)
{
    return pool == NULL ? NULL : use_of(lq_tree_first_above(&pool->uses, users - UINT64_C(1)));
}

struct lq_pool_use *lq_pool_use_take(struct lq_table *table, struct lq_pool_state *pool,
                                     uint16_t size, uint64_t digest)
{
    struct lq_pool_use *use = lq_pool_use_find(pool, size);
    if (use == NULL) {
        use = lq_malloc(sizeof *use);
        *use = (struct lq_pool_use){.owner = pool, .digest = digest, .size = size};
        lq_tree_insert(&pool->uses, &use->by_size, size, LQ_USERS_ANY);
        if (pool->list != NULL && lq_tree_count(&pool->uses) == 1) {
            lq_item_list_use_changed(table, pool->list);
        }
    }
    use->n_users++;
    return use;
}

void lq_pool_use_drop(struct lq_table *table, struct lq_pool_use *use)
{
    struct lq_pool_state *pool = use->owner;
    if (--use->n_users > 0) {
        return;
    }
    lq_tree_remove(&pool->uses, &use->by_size);
    lq_free(use);
    if (pool->list != NULL && pool->uses.root == NULL) {
        lq_item_list_use_changed(table, pool->list);
    }
    lq_pool_state_settle(table, pool);
}
