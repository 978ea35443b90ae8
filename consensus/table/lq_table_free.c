/* Frees a lock table, either at once or incrementally while the server keeps serving requests. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_mem.h"
#include "lq_pool_state.h"
#include "lq_table_impl.h"

/* Frees up to `budget` of a lock's shared holders. Returns the unused budget. */
static uint64_t free_sharers(struct lq_lock *lock, uint64_t budget)
{
    struct lq_list *member;
    for (; budget > 0 && lock->is_shared && (member = lq_list_take(&lock->shared->sharers)) != NULL;
         budget--) {
        lq_free(LQ_CONTAINER(member, struct lq_sharer, in_shared));
    }
    return budget;
}

/* Frees up to `budget` of a lock's waiters. Returns the unused budget. */
static uint64_t free_waiters(struct lq_lock *lock, uint64_t budget)
{
    struct lq_list *member;
    for (; budget > 0 && lock->queue != NULL &&
           (member = lq_list_take(&lock->queue->waiters)) != NULL;
         budget--) {
        lq_free(LQ_CONTAINER(member, struct lq_waiter, in_queue));
    }
    return budget;
}

/* Frees a lock whose shared holders and waiters have been freed. */
static void free_lock(struct lq_lock *lock)
{
    if (lock->is_shared) {
        lq_shared_holders_end(lock);
    }
    lq_free(lock->queue);
    lq_free(lock);
}

static void visit_lock(struct lq_map_node *node, void *argument)
{
    struct lq_lock *lock = LQ_CONTAINER(node, struct lq_lock, by_key);
    (void)argument;
    (void)free_sharers(lock, UINT64_MAX);
    free_lock(lock);
}

static void visit_waiter(struct lq_map_node *node, void *argument)
{
    (void)argument;
    lq_free(LQ_CONTAINER(node, struct lq_waiter, by_command));
}

/* Frees the remainder of a table whose locks and waiters have been freed. */
static void free_remainder(struct lq_table *table)
{
    struct lq_list *member;
    while ((member = lq_list_take(&table->origins)) != NULL) {
        lq_free(LQ_CONTAINER(member, struct lq_origin, in_table));
    }
    for (size_t i = 0; i < LQ_LOCK_SIZE_CLASSES; i++) {
        lq_freelist_done(&table->lock_freelists[i]);
    }
    lq_claims_done(table);
    lq_pool_states_done(table);
    lq_run_records_done(&table->runs);
    lq_names_done(&table->names);
    lq_map_done(&table->waiters);
    lq_map_done(&table->by_token);
    lq_map_done(&table->by_command);
    lq_map_done(&table->locks);
    lq_deadlines_done(&table->leases);
    lq_heap_done(&table->contended);
    lq_revocations_done(&table->revocations);
    lq_free(table->former_members);
    lq_free(table->searches);
    lq_free(table->lister);
    lq_free(table);
}

void lq_table_free(struct lq_table *table)
{
    if (table == NULL) {
        return;
    }
    LQ_CHECK(table->snapshot == NULL);
    lq_map_each(&table->waiters, visit_waiter, NULL);
    lq_map_each(&table->locks, visit_lock, NULL);
    free_remainder(table);
}

bool lq_table_free_part(struct lq_table *table, uint64_t budget)
{
    if (table == NULL) {
        return true;
    }
    LQ_CHECK(table->snapshot == NULL);
    while (budget > 0 && !lq_list_is_empty(&table->in_order)) {
        struct lq_lock *lock = lq_lock_of_link(table->in_order.next);
        budget = free_waiters(lock, free_sharers(lock, budget));
        if (budget > 0) {
            lq_list_remove(&lock->in_order);
            lq_pool_state_discard(table, lock);
            free_lock(lock);
            budget--;
        }
    }
    if (lq_names_free_part(&table->names, budget) == 0) {
        return false; /* the budget is used up, so objects may remain */
    }
    free_remainder(table);
    return true;
}
