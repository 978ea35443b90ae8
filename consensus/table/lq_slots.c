/* A pool may have 65,535 holders, so a tree indexes their slots. Its key is the slot plus 1, and its
 * value is the lease's expiry. Holders that end together thus free their slots without being visited
 * (lq_shared_holders.c). An ended holder leaves the tree when its slot is taken. It keeps the slot's
 * number until it is removed, so that the state digest and snapshots do not depend on the tree. */
#include "lq_slots.h"

#include "lq_planted_faults.h"

static struct lq_slot *slot_of(struct lq_tree_node *node)
{
    return LQ_CONTAINER(node, struct lq_slot, by_number);
}

/* Returns the indexed slot with this number, or NULL. */
static struct lq_slot *find(const struct lq_shared_holders *shared, uint16_t number)
{
    struct lq_tree_node *node = lq_tree_after(&shared->slots, number).first;
    return node != NULL && slot_of(node)->number == number ? slot_of(node) : NULL;
}

/* All holders that have not ended have the same digest, so it is enough to compare one. */
static bool holders_accept(const struct lq_shared_holders *shared, uint64_t ended_ms, uint64_t pool)
{
    struct lq_tree_node *node = shared->slots.root;
    bool is_found = (node != NULL && node->value > ended_ms) ||
                    lq_tree_select(&shared->slots, ended_ms, 0, &node, 1) == 1;
    return !is_found || slot_of(node)->pool == pool;
}

bool lq_slots_accept(const struct lq_lock *lock, uint64_t pool)
{
    const struct lq_queue *queue = lock->queue;
    if (pool == 0) {
        return true;
    }
    if (queue != NULL && queue->n_pooled > 0 && !LQ_PLANTED(LQ_PLANT_WAITING_POOL_IGNORED)) {
        return queue->pool == pool;
    }
    return !lock->is_shared || holders_accept(lock->shared, lock->shared->ended_ms, pool);
}

static void unindex(struct lq_shared_holders *shared, struct lq_slot *slot)
{
    if (slot->is_indexed) {
        lq_tree_remove(&shared->slots, &slot->by_number);
        slot->is_indexed = false;
    }
}

uint16_t lq_slots_take(struct lq_shared_holders *shared)
{
    struct lq_tree_node *ended = lq_tree_first_up_to(&shared->slots, shared->ended_ms);
    uint64_t gap = lq_tree_first_gap(&shared->slots);
    if (LQ_PLANTED(LQ_PLANT_SLOT_BY_COUNT)) {
        return (uint16_t)shared->count;
    }
    if (ended == NULL || gap < ended->key) {
        return (uint16_t)(gap - 1);
    }
    unindex(shared, slot_of(ended));
    return slot_of(ended)->number;
}

bool lq_slots_restore(struct lq_shared_holders *shared, const struct lq_slot *slot, uint64_t end_ms,
                      uint64_t ended_ms)
{
    struct lq_slot *earlier = find(shared, slot->number);
    if (earlier != NULL) {
        if (earlier->by_number.value > ended_ms) {
            return false;
        }
        unindex(shared, earlier);
    }
    return end_ms <= ended_ms || holders_accept(shared, ended_ms, slot->pool);
}

void lq_slots_add(struct lq_table *table, struct lq_sharer *sharer)
{
    struct lq_shared_holders *shared = sharer->lock->shared;
    struct lq_slot *slot = sharer->slot;
    if (sharer->grant.has_slot) {
        lq_tree_insert(&shared->slots, &slot->by_number, slot->number + UINT64_C(1),
                       sharer->grant.lease.end_ms);
        slot->is_indexed = true;
        table->state_bytes += LQ_SLOT_BYTES;
    }
}

void lq_slots_renewed(struct lq_sharer *sharer)
{
    if (sharer->grant.has_slot && sharer->slot->is_indexed) {
        lq_tree_set_value(&sharer->lock->shared->slots, &sharer->slot->by_number,
                          sharer->grant.lease.end_ms);
    }
}

void lq_slots_remove(struct lq_table *table, struct lq_sharer *sharer)
{
    if (sharer->grant.has_slot) {
        unindex(sharer->lock->shared, sharer->slot);
        table->state_bytes -= LQ_SLOT_BYTES;
    }
}
