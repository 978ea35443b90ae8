/* The holders of a shared lock (a semaphore or a read lock). Each holder has requested a maximum
 * number of holders (its limit), which is at least 2. The lowest of these limits applies. A lock
 * can have up to 65,535 holders, so a hash map finds them by token, and heaps track the earliest
 * expiry and the lowest limit. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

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
    *shared = (struct lq_shared_holders){.token = token};
    lq_list_init(&shared->sharers);
    lq_heap_init(&shared->ends);
    lq_heap_init(&shared->limits);
    lock->shared = shared;
    lock->is_shared = true;
}

void lq_shared_holders_end(struct lq_lock *lock)
{
    struct lq_shared_holders *shared = lock->shared;
    LQ_CHECK(lq_list_is_empty(&shared->sharers));
    lq_heap_done(&shared->ends);
    lq_heap_done(&shared->limits);
    lq_free(shared);
    lock->is_shared = false;
    lock->grant = (struct lq_grant){0};
    lq_deadline_init(&lock->grant.lease);
}

struct lq_sharer *lq_sharer_new(struct lq_lock *lock, uint32_t name)
{
    struct lq_sharer *sharer = lq_malloc(sizeof *sharer);
    *sharer = (struct lq_sharer){
        .lock = lock, .name = name, .by_end.place = LQ_HEAP_OUT, .by_limit.place = LQ_HEAP_OUT};
    lq_deadline_init(&sharer->grant.lease);
    return sharer;
}

void lq_shared_holders_add(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    const struct lq_grant *grant = &sharer->grant;
    lq_list_append(&shared->sharers, &sharer->in_shared);
    shared->count++;
    lq_heap_insert(&shared->ends, &sharer->by_end, grant->lease.end_ms);
    lq_heap_insert(&shared->limits, &sharer->by_limit, grant->limit);
    lq_map_insert(&table->by_token, &sharer->by_token, lq_map_hash_u64(grant->token));
    if (!table->is_standalone) {
        lq_map_insert(&table->by_command, &sharer->by_command,
                      hash_command(grant->node, grant->seq));
    }
    table->state_bytes += LQ_SHARER_BYTES;
    lq_digest_grant_add(table, grant);
}

void lq_shared_holders_remove(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    lq_digest_grant_remove(table, &sharer->grant);
    table->state_bytes -= LQ_SHARER_BYTES;
    if (!table->is_standalone) {
        lq_map_remove(&table->by_command, &sharer->by_command);
    }
    lq_map_remove(&table->by_token, &sharer->by_token);
    lq_heap_remove(&shared->limits, &sharer->by_limit);
    lq_heap_remove(&shared->ends, &sharer->by_end);
    lq_list_remove(&sharer->in_shared);
    shared->count--;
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
