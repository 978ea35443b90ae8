/* Prefetches the memory that a batch of commands will access. When the table is larger than the CPU
 * cache, each command would otherwise stall several times: on its hash bucket, on the lock, and on
 * the lock's list neighbors. */
#include "lq_mem.h"
#include "lq_table_impl.h"

static void fetch_lock(const struct lq_table *table, uint64_t key_hash)
{
    const struct lq_map_node *node = *lq_map_bucket(&table->locks, key_hash);
    if (node != NULL) {
        /* Include the start of the key. */
        lq_mem_prefetch(LQ_CONTAINER(node, const struct lq_lock, by_key),
                        sizeof(struct lq_lock) + LQ_CACHE_LINE / 2);
    }
}

static void fetch_neighbors(const struct lq_table *table, uint64_t key_hash)
{
    const struct lq_map_node *node = *lq_map_bucket(&table->locks, key_hash);
    const struct lq_lock *lock;
    if (node == NULL) {
        return;
    }
    lock = LQ_CONTAINER(node, const struct lq_lock, by_key);
    __builtin_prefetch(node->next);
    __builtin_prefetch(lock->in_order.next, 1);
    __builtin_prefetch(lock->in_order.prev, 1);
    if (!lock->is_shared) {
        __builtin_prefetch(lock->grant.lease.in_length.next, 1);
        __builtin_prefetch(lock->grant.lease.in_length.prev, 1);
    }
}

void lq_table_prefetch(const struct lq_table *table, struct lq_prefetch *batch)
{
    for (size_t i = 0; i < batch->n; i++) {
        batch->key_hashes[i] = lq_command_hash(table, &batch->commands[i]);
        __builtin_prefetch(lq_map_bucket(&table->locks, batch->key_hashes[i]));
    }
    for (size_t i = 0; i < batch->n; i++) {
        fetch_lock(table, batch->key_hashes[i]);
    }
    for (size_t i = 0; i < batch->n; i++) {
        fetch_neighbors(table, batch->key_hashes[i]);
    }
}

void lq_table_apply_prefetched(struct lq_table *table, const struct lq_prefetch *batch, size_t i,
                               const struct lq_stamp *stamp, struct lq_outcomes *outcomes)
{
    lq_table_apply_hashed(table, &batch->commands[i], batch->key_hashes[i], stamp, outcomes);
}
