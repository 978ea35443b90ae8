/* Wait queues. A waiter leaves its queue when it is granted or canceled. It is also dropped when a
 * log entry bars its origin (the node incarnation that submitted it) from submitting commands. A
 * queue exists only while it has waiters.
 *
 * From feature level 4 on, a queue is sorted by arrival number. A new waiter gets the highest number
 * and is appended, but one that continues an earlier attempt of its claim inherits that attempt's
 * number. Waiters from before level 4 have none, and are ahead of all others. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_mem.h"
#include "lq_slots.h"

/* The position of a waiter with an arrival number is that number plus this offset, which puts it
 * above the positions of waiters without one. */
#define ARRIVAL_POSITIONS (UINT64_C(1) << 62)

/* Hashes the submitting node's id and the sequence number, which identify a waiter's acquire
 * command. Clients do not control sequence numbers, so they cannot provoke collisions. Unkeyed
 * Fibonacci hashing is therefore sufficient. */
static uint64_t hash_command(const struct lq_origin *origin, uint64_t seq)
{
    return lq_map_hash_u64(seq ^ ((uint64_t)origin->id.node << 40));
}

uint64_t lq_waiter_hash(const struct lq_map_node *node, const void *table)
{
    const struct lq_waiter *waiter = LQ_CONTAINER(node, const struct lq_waiter, by_command);
    (void)table;
    return hash_command(waiter->origin, waiter->seq);
}

struct lq_waiter *lq_waiter_find(const struct lq_table *table, const struct lq_origin *origin,
                                 uint64_t seq)
{
    struct lq_map_node *node = lq_map_chain(&table->waiters, hash_command(origin, seq));
    for (; node != NULL; node = node->next) {
        struct lq_waiter *waiter = LQ_CONTAINER(node, struct lq_waiter, by_command);
        if (waiter->origin == origin && waiter->seq == seq) {
            return waiter;
        }
    }
    return NULL;
}

static struct lq_waiter *waiter_of(struct lq_tree_node *node)
{
    return node == NULL ? NULL : LQ_CONTAINER(node, struct lq_waiter, by_arrival);
}

static uint64_t first_expiry_ms(const struct lq_lock *lock)
{
    const struct lq_grant *grant = lq_grant_ends_first(lock);
    return grant == NULL ? LQ_NEVER : grant->lease.end_ms;
}

/* Creates the queue for a lock's first waiter, and adds it to table->contended, which orders the
 * locks with waiters by expiry. */
static void make_queue(struct lq_table *table, struct lq_lock *lock)
{
    struct lq_queue *queue = lq_malloc(sizeof *queue);
    *queue = (struct lq_queue){
        .lock = lock, .by_deadline.place = LQ_HEAP_OUT, .scan_id = table->scan_id};
    lq_list_append(&table->queues, &queue->in_queues);
    lq_list_init(&queue->waiters);
    lq_list_init(&queue->in_admits);
    lq_heap_insert(&table->contended, &queue->by_deadline, first_expiry_ms(lock));
    lock->queue = queue;
}

static void drop_queue(struct lq_table *table, struct lq_lock *lock)
{
    LQ_CHECK(lock->queue->in_snapshot == NULL);
    lq_heap_remove(&table->contended, &lock->queue->by_deadline);
    lq_list_remove(&lock->queue->in_admits);
    lq_list_remove(&lock->queue->in_queues);
    lq_free(lock->queue);
    lock->queue = NULL;
}

/* Returns the first waiter whose arrival number is above `arrival`, or NULL. */
static struct lq_waiter *first_after(const struct lq_queue *queue, uint64_t arrival)
{
    return waiter_of(lq_tree_after(&queue->arrivals, arrival).first);
}

uint32_t lq_queue_reach_ahead(const struct lq_lock *lock, uint64_t arrival)
{
    const struct lq_queue *queue = lock->queue;
    if (queue == NULL) {
        return 0;
    }
    if (lq_queue_first(queue)->arrival == 0) {
        return LQ_REACH_ALL;
    }
    return (uint32_t)(arrival == 0 ? queue->arrivals.root->max_value
                                   : lq_tree_max_before(&queue->arrivals, arrival));
}

void lq_queue_update_reach(struct lq_table *table, struct lq_lock *lock)
{
    struct lq_waiter *waiter = lock->queue == NULL ? NULL : first_after(lock->queue, 0);
    for (; waiter != NULL; waiter = waiter_of(lq_tree_next(&waiter->by_arrival))) {
        lq_tree_set_value(&lock->queue->arrivals, &waiter->by_arrival, lq_slots_reach(waiter));
        table->extra_work++;
    }
}

bool lq_queue_has_arrival(const struct lq_lock *lock, uint64_t arrival)
{
    const struct lq_waiter *found =
        lock->queue == NULL ? NULL : first_after(lock->queue, arrival - 1);
    return found != NULL && found->arrival == arrival;
}

/* Links a waiter into its queue. The waiter behind it gets a new predecessor, and so a new hash in
 * the table's state digest. */
static void link_waiter(struct lq_table *table, struct lq_queue *queue, struct lq_waiter *waiter)
{
    struct lq_waiter *next = NULL;
    if (waiter->arrival == 0) {
        waiter->position = ++queue->last_position;
    } else {
        waiter->position = ARRIVAL_POSITIONS + waiter->arrival;
        next = first_after(queue, waiter->arrival);
        lq_tree_insert(&queue->arrivals, &waiter->by_arrival, waiter->arrival,
                       lq_slots_reach(waiter));
    }
    if (next == NULL) {
        lq_list_append(&queue->waiters, &waiter->in_queue);
        return;
    }
    lq_digest_waiter_remove(table, next);
    lq_list_append(&next->in_queue, &waiter->in_queue);
    lq_digest_waiter_add(table, next);
}

void lq_queue_add(struct lq_table *table, struct lq_waiter *waiter, uint64_t pool)
{
    struct lq_lock *lock = waiter->lock;
    lq_lock_will_change(table, lock);
    if (lock->queue == NULL) {
        make_queue(table, lock);
    }
    if (pool != 0) {
        waiter->use = lq_pool_use_take(table, lq_lock_get_pool(table, lock), waiter->limit, pool);
    }
    link_waiter(table, lock->queue, waiter);
    lock->queue->count++;
    waiter->added_in = table->n_snapshots;
    lq_claims_add_waiter(table, waiter);
    lq_list_append(&waiter->origin->waiters, &waiter->in_origin);
    waiter->origin->n_waiters++;
    lq_map_insert(&table->waiters, &waiter->by_command, hash_command(waiter->origin, waiter->seq));
    table->state_bytes += lq_waiter_bytes_of(table, lock->key_len, waiter->name, waiter->count);
    lq_name_hold(table, waiter->name);
    lq_name_count_slots(table, waiter->name, waiter->count);
    lq_digest_waiter_add(table, waiter);
}

static struct lq_demand demand_of(const struct lq_waiter *waiter, uint16_t *slots)
{
    return (struct lq_demand){.pool = waiter->use == NULL ? 0 : waiter->use->digest,
                              .slots = slots,
                              .limit = waiter->limit,
                              .count = waiter->count};
}

/* Only a waiter that reaches further than all ahead of it can qualify, so the search skips the others.
 */
struct lq_waiter *lq_queue_next(const struct lq_table *table, const struct lq_lock *lock,
                                uint16_t ret_slots[LQ_POOL_COUNT_MAX])
{
    const struct lq_pool_state *pool;
    struct lq_waiter *waiter;
    uint32_t ahead = 0;
    if (lock->queue == NULL || !lock->is_shared) {
        return NULL;
    }
    pool = lq_lock_pool(table, lock);
    waiter = lq_queue_first(lock->queue);
    if (waiter->use != NULL) {
        waiter = waiter_of(lq_tree_first_above(&lock->queue->arrivals, 0));
    }
    for (int i = 0; i < LQ_PASSING_MAX && waiter != NULL; i++) {
        struct lq_demand demand = demand_of(waiter, ret_slots);
        if (lq_slots_admit(table, lock, pool, ahead, &demand)) {
            return waiter;
        }
        ahead = waiter->use == NULL ? LQ_REACH_ALL : waiter->limit;
        waiter = waiter_of(lq_tree_first_above(&lock->queue->arrivals, ahead));
    }
    return NULL;
}

void lq_queue_reindex(struct lq_table *table, struct lq_lock *lock)
{
    struct lq_queue *queue = lock->queue;
    uint16_t slots[LQ_POOL_COUNT_MAX];
    if (queue == NULL) {
        return;
    }
    lq_heap_move(&table->contended, &queue->by_deadline, first_expiry_ms(lock));
    if (lq_queue_next(table, lock, slots) == NULL) {
        lq_list_remove(&queue->in_admits);
    } else if (lq_list_is_empty(&queue->in_admits)) {
        lq_list_append(&table->admits, &queue->in_admits);
    }
}

/* Returns the waiter after `waiter` in the queue, or NULL. Callers need it to update the table's
 * state digest: each waiter's hash depends on its predecessor, so removing `waiter` changes the
 * hash of the next waiter. */
static struct lq_waiter *successor(const struct lq_waiter *waiter)
{
    const struct lq_list *next = waiter->in_queue.next;
    return next == &waiter->lock->queue->waiters ? NULL
                                                 : LQ_CONTAINER(next, struct lq_waiter, in_queue);
}

/* Frees a waiter that has already been removed from its queue and from the digest. */
static void forget_waiter(struct lq_table *table, struct lq_waiter *waiter)
{
    if (waiter->arrival != 0) {
        lq_tree_remove(&waiter->lock->queue->arrivals, &waiter->by_arrival);
    }
    lq_claims_remove_waiter(table, waiter);
    lq_list_remove(&waiter->in_origin);
    waiter->origin->n_waiters--;
    lq_map_remove(&table->waiters, &waiter->by_command);
    table->state_bytes -=
        lq_waiter_bytes_of(table, waiter->lock->key_len, waiter->name, waiter->count);
    lq_name_uncount_slots(table, waiter->name, waiter->count);
    lq_name_drop(table, waiter->name);
    waiter->lock->queue->count--;
    if (waiter->use != NULL) {
        lq_pool_use_drop(table, waiter->use);
    }
    lq_free(waiter);
}

/* Removes and frees the consecutive waiters from `first` to `last`.
 *
 * A waiter's hash in the table's state digest depends on its predecessor. The waiters are therefore
 * removed back to front, so that each still has its predecessor when its hash is subtracted. Only
 * the waiter after `last` gets a new predecessor, and needs a new hash. */
static void remove_range(struct lq_table *table, struct lq_waiter *first, struct lq_waiter *last)
{
    struct lq_lock *lock = first->lock;
    struct lq_list *before = first->in_queue.prev, *at = &last->in_queue;
    struct lq_waiter *next = successor(last);
    lq_lock_will_change(table, lock);
    if (lock->queue->in_snapshot != NULL) {
        lq_snapshot_unlink_waiters(table->snapshot, first, last);
    }
    if (next != NULL) {
        lq_digest_waiter_remove(table, next);
    }
    before->next = last->in_queue.next;
    before->next->prev = before;
    if (next != NULL) {
        lq_digest_waiter_add(table, next);
    }
    while (at != before) {
        struct lq_waiter *waiter = LQ_CONTAINER(at, struct lq_waiter, in_queue);
        at = at->prev;
        lq_digest_waiter_remove(table, waiter);
        forget_waiter(table, waiter);
    }
    if (lock->queue->count == 0) {
        drop_queue(table, lock);
    }
}

void lq_waiter_remove(const struct lq_apply *apply, struct lq_waiter *waiter)
{
    lq_monitor_leaving(apply, waiter);
    remove_range(apply->table, waiter, waiter);
}

static void prepare_drop(struct lq_table *table, const struct lq_waiter *waiter)
{
    lq_monitor_dropping(table, waiter);
    lq_claims_keep_position(table, waiter);
    table->extra_work++;
}

void lq_waiter_drop(struct lq_table *table, struct lq_waiter *waiter)
{
    struct lq_lock *lock = waiter->lock;
    prepare_drop(table, waiter);
    remove_range(table, waiter, waiter);
    (void)lq_lock_settle(table, lock);
}

void lq_queue_drop_run(struct lq_table *table, struct lq_waiter *first)
{
    struct lq_waiter *last, *next = first;
    do {
        last = next;
        prepare_drop(table, last);
        next = successor(last);
    } while (next != NULL && next->origin == first->origin);
    remove_range(table, first, last);
}

void lq_waiter_remove_run(struct lq_table *table, struct lq_waiter *first)
{
    struct lq_lock *lock = first->lock;
    lq_queue_drop_run(table, first);
    (void)lq_lock_settle(table, lock);
}

void lq_queue_drop_closed(struct lq_table *table, struct lq_lock *lock)
{
    while (lock->queue != NULL && !lq_queue_first(lock->queue)->origin->is_open) {
        lq_queue_drop_run(table, lq_queue_first(lock->queue));
    }
}

struct lq_grantee lq_queue_take(struct lq_table *table, struct lq_waiter *waiter, uint16_t *slots)
{
    struct lq_grantee grantee = {.origin = waiter->origin->id,
                                 .seq = waiter->seq,
                                 .owner = waiter->owner,
                                 .demand = demand_of(waiter, slots),
                                 .queued_ms = waiter->arrived_ms,
                                 .name = waiter->name,
                                 .length = waiter->length,
                                 .has_waited = true,
                                 .claim = waiter->claim};
    lq_name_hold(table, grantee.name); /* this reference passes to the new grant */
    remove_range(table, waiter, waiter);
    return grantee;
}
