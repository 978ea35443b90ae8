/* Read-only queries of the lock table: holders, waiters and counts. */
#include "lq_check.h"
#include "lq_limits.h"
#include "lq_slots.h"
#include "lq_table_impl.h"

static struct lq_lock *lock_of(const struct lq_table *table, const uint8_t *key, size_t key_len)
{
    return lq_lock_find(table, key, key_len, lq_key_hash(table, key, key_len));
}

/* ---- Listing a lock's holders. */

static struct lq_holder count_of(const struct lq_table *table, const struct lq_lock *lock)
{
    struct lq_holder counts = {.n_holders = lock->is_shared ? (uint16_t)lock->shared->count : 1,
                               .n_waiters = lock->queue == NULL ? 0 : (uint32_t)lock->queue->count};
    if (counts.n_holders > 0) {
        counts.limit = lock->is_shared ? lq_slots_smallest_limit(table, lock) : 1;
    }
    return counts;
}

struct lq_holder lq_holder_of(const struct lq_table *table, const struct lq_grant *grant)
{
    struct lq_name_parts name = lq_name_parts_of(table, lq_grant_name(grant));
    struct lq_holder holder = count_of(table, lq_grant_lock(grant));
    if (holder.n_holders == 0) {
        /* Only a listing shows a lock whose holders have all ended. It looks like any expired lock.
         */
        holder.n_holders = 1;
        holder.limit = grant->limit;
    }
    holder.token = grant->token;
    holder.granted_ms = grant->granted_ms;
    holder.end_ms = grant->lease.end_ms;
    holder.lease_ms = lq_deadline_ms(grant->length);
    holder.node = grant->node;
    holder.own_limit = grant->limit;
    holder.slot = LQ_NO_SLOT;
    if (grant->has_slot) {
        holder.slots = lq_grant_slots(grant)->numbers;
        holder.n_slots = lq_grant_slots(grant)->count;
        holder.slot = holder.slots[0];
    }
    holder.name = name.text;
    holder.name_len = name.len;
    holder.value = name.value;
    holder.value_len = name.value_len;
    return holder;
}

static size_t copy_holders(const struct lq_table *table, const struct lq_lock *lock,
                           struct lq_range range, struct lq_holder *ret_holders)
{
    struct lq_tree_node *nodes[LQ_PAGE_MAX];
    size_t n;
    LQ_CHECK(range.max <= LQ_PAGE_MAX);
    if (range.max == 0 || range.offset >= count_of(table, lock).n_holders) {
        return 0;
    }
    if (!lock->is_shared) {
        ret_holders[0] = lq_holder_of(table, &lock->grant);
        return 1;
    }
    n = lq_tree_select(&lock->shared->ages, lock->shared->ended_ms, range.offset, nodes, range.max);
    for (size_t i = 0; i < n; i++) {
        ret_holders[i] =
            lq_holder_of(table, &LQ_CONTAINER(nodes[i], struct lq_sharer, by_age)->grant);
    }
    return n;
}

bool lq_table_holder(const struct lq_table *table, const uint8_t *key, size_t key_len, size_t index,
                     struct lq_holder *ret_holder)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    if (lock == NULL) {
        *ret_holder = (struct lq_holder){0};
        return false;
    }
    *ret_holder = count_of(table, lock);
    return copy_holders(table, lock, (struct lq_range){.offset = index, .max = 1}, ret_holder) == 1;
}

bool lq_table_grant(const struct lq_table *table, const uint8_t *key, size_t key_len,
                    uint64_t token, struct lq_holder *ret_holder)
{
    struct lq_lock *lock = lock_of(table, key, key_len);
    const struct lq_grant *grant = lock == NULL ? NULL : lq_grant_find(table, lock, token);
    if (grant != NULL) {
        *ret_holder = lq_holder_of(table, grant);
    }
    return grant != NULL;
}

size_t lq_table_holders(const struct lq_table *table, const uint8_t *key, size_t key_len,
                        struct lq_range range, struct lq_holder *ret_holders)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    return lock == NULL ? 0 : copy_holders(table, lock, range, ret_holders);
}

/* ---- Listing a lock's waiters. */

static struct lq_waiting waiting_of(const struct lq_table *table, const struct lq_waiter *waiter)
{
    struct lq_name_parts name = lq_name_parts_of(table, waiter->name);
    return (struct lq_waiting){.queued_ms = waiter->queued_ms,
                               .arrived_ms = waiter->arrived_ms,
                               .wait_ms = waiter->wait_ms,
                               .lease_ms = lq_deadline_ms(waiter->length),
                               .node = waiter->origin->id.node,
                               .limit = waiter->limit,
                               .wants_slot = waiter->use != NULL,
                               .count = waiter->count,
                               .value_len = name.value_len,
                               .name_len = name.len,
                               .name = name.text,
                               .value = name.value};
}

size_t lq_table_waiters(const struct lq_table *table, const uint8_t *key, size_t key_len,
                        struct lq_range range, struct lq_waiting *ret_waiters)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    size_t n = 0, position = 0;
    if (lock == NULL || lock->queue == NULL) {
        return 0;
    }
    for (const struct lq_list *at = lock->queue->waiters.next;
         at != &lock->queue->waiters && n < range.max; at = at->next) {
        if (position++ >= range.offset) {
            ret_waiters[n++] = waiting_of(table, LQ_CONTAINER(at, struct lq_waiter, in_queue));
        }
    }
    return n;
}

static const struct lq_queue *admitted(const struct lq_list *at)
{
    return LQ_CONTAINER(at, const struct lq_queue, in_admits);
}

static struct lq_command admit_of(const struct lq_queue *queue)
{
    return (struct lq_command){
        .type = LQ_COMMAND_ADMIT, .key_len = queue->lock->key_len, .key = queue->lock->key};
}

bool lq_table_admit(const struct lq_table *table, struct lq_command *ret_admit)
{
    if (lq_list_is_empty(&table->admits)) {
        return false;
    }
    *ret_admit = admit_of(admitted(table->admits.next));
    return true;
}

size_t lq_table_admit_all(const struct lq_table *table,
                          void (*visit)(void *context, const struct lq_command *admit),
                          void *context)
{
    uint64_t n_waiters = 0;
    size_t n = 0;
    for (const struct lq_list *at = table->admits.next;
         at != &table->admits && n_waiters < LQ_ADMIT_MAX; at = at->next) {
        struct lq_command admit = admit_of(admitted(at));
        visit(context, &admit);
        n_waiters += admitted(at)->count;
        n++;
    }
    return n;
}

static struct lq_queue_size queue_size_of(const struct lq_lock *lock)
{
    if (lock == NULL || lock->queue == NULL) {
        return (struct lq_queue_size){0};
    }
    return (struct lq_queue_size){.id = lq_lock_token(lock), .n_waiters = lock->queue->count};
}

struct lq_queue_size lq_table_queue_of(const struct lq_table *table,
                                       const struct lq_command *command)
{
    const struct lq_origin *origin;
    const struct lq_waiter *waiter;
    if (!lq_command_is_cancel(command->type)) {
        return queue_size_of(lock_of(table, command->key, command->key_len));
    }
    origin = lq_origin_find_open(table, command->origin);
    if (origin != NULL && command->target > origin->last_seq) {
        return (struct lq_queue_size){.n_waiters = table->waiters.count};
    }
    waiter = origin == NULL ? NULL : lq_waiter_find(table, origin, command->target);
    return queue_size_of(waiter == NULL ? NULL : waiter->lock);
}

enum lq_acquire_status lq_table_acquire_status(const struct lq_table *table,
                                               struct lq_origin_id origin, uint64_t seq,
                                               const uint8_t *key, size_t key_len,
                                               struct lq_outcome *ret)
{
    const struct lq_origin *open = lq_origin_find_open(table, origin);
    const struct lq_lock *lock = lock_of(table, key, key_len);
    const struct lq_grant *grant =
        lock == NULL ? NULL : lq_grant_of_command(table, lock, origin, seq);
    if (open != NULL && lq_waiter_find(table, open, seq) != NULL) {
        return LQ_ACQUIRE_WAITING;
    }
    if (grant == NULL) {
        return LQ_ACQUIRE_GONE;
    }
    *ret = (struct lq_outcome){.kind = LQ_OUTCOME_GRANTED,
                               .slot = lq_grant_slot_number(grant),
                               .lease_ms = lq_deadline_ms(grant->length),
                               .origin = origin,
                               .seq = seq,
                               .token = grant->token,
                               .stamp_ms = lq_deadline_start(grant->lease.end_ms, grant->length)};
    return LQ_ACQUIRE_HOLDING;
}

bool lq_table_has_waiter_behind(const struct lq_table *table, struct lq_origin_id origin,
                                uint64_t seq)
{
    const struct lq_origin *open = lq_origin_find_open(table, origin);
    const struct lq_waiter *waiter = open == NULL ? NULL : lq_waiter_find(table, open, seq);
    return waiter != NULL && waiter->in_queue.next != &waiter->lock->queue->waiters;
}

struct lq_table_counts lq_table_counts(const struct lq_table *table)
{
    return (struct lq_table_counts){.keys = table->locks.count,
                                    .waiters = table->waiters.count,
                                    .state_bytes = table->state_bytes,
                                    .last_token = table->last_token,
                                    .time_ms = table->time_ms,
                                    .sharers = table->by_token.count,
                                    .ended = table->n_ended,
                                    .records = table->records.by_claim.count};
}

uint64_t lq_table_extra_work(const struct lq_table *table)
{
    return table->extra_work;
}
