/* Read-only queries of the lock table: expired leases, holders, waiters and counts. */
#include "lq_table_impl.h"

static struct lq_lock *lock_of(const struct lq_table *table, const uint8_t *key, size_t key_len)
{
    return lq_lock_find(table, key, key_len, lq_key_hash(table, key, key_len));
}

uint64_t lq_table_next_deadline(const struct lq_table *table, enum lq_lease_filter which)
{
    return which == LQ_LEASES_ALL ? lq_deadlines_first_ms(&table->leases)
                                  : lq_heap_first_ms(&table->contended);
}

/* Returns the grant whose lease expires first among the locks that `which` selects, or NULL. */
static const struct lq_grant *first_grant(const struct lq_table *table, enum lq_lease_filter which)
{
    struct lq_deadline *lease = lq_deadlines_first(&table->leases);
    struct lq_heap_node *node = lq_heap_first(&table->contended);
    if (which == LQ_LEASES_ALL) {
        return lease == NULL ? NULL : LQ_CONTAINER(lease, struct lq_grant, lease);
    }
    return node == NULL
               ? NULL
               : lq_grant_ends_first(LQ_CONTAINER(node, struct lq_queue, by_deadline)->lock);
}

static struct lq_command expire_of(const struct lq_grant *grant)
{
    const struct lq_lock *lock = lq_grant_lock(grant);
    return (struct lq_command){.type = LQ_COMMAND_EXPIRE,
                               .token = grant->token,
                               .key_len = lock->key_len,
                               .key = lock->key};
}

/* If the grant's lease has expired, stores an EXPIRE command for it and returns true. */
static bool due(const struct lq_grant *grant, uint64_t time_ms, struct lq_command *ret_expire)
{
    if (grant->lease.end_ms > time_ms) {
        return false;
    }
    *ret_expire = expire_of(grant);
    return true;
}

bool lq_table_due(const struct lq_table *table, enum lq_lease_filter which, uint64_t time_ms,
                  struct lq_command *ret_expire)
{
    const struct lq_grant *grant = first_grant(table, which);
    return grant != NULL && due(grant, time_ms, ret_expire);
}

bool lq_table_key_due(const struct lq_table *table, const uint8_t *key, size_t key_len,
                      uint64_t time_ms, struct lq_command *ret_expire)
{
    const struct lq_lock *lock;
    if (lq_table_next_deadline(table, LQ_LEASES_ALL) > time_ms) {
        return false; /* common case: no lease has expired, so skip the lookup */
    }
    lock = lock_of(table, key, key_len);
    return lock != NULL && due(lq_grant_ends_first(lock), time_ms, ret_expire);
}

void lq_table_key_expired(const struct lq_table *table, const uint8_t *key, size_t key_len,
                          uint64_t time_ms, struct lq_expired *ret_expired)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    struct lq_heap_node *nodes[LQ_EXPIRED_LISTED + 1];
    size_t n = 0;
    if (lock != NULL && lock->is_shared) {
        n = lq_heap_up_to(&lock->shared->ends, time_ms, nodes, LQ_EXPIRED_LISTED + 1);
        for (size_t i = 0; i < n && i < LQ_EXPIRED_LISTED; i++) {
            ret_expired->tokens[i] = LQ_CONTAINER(nodes[i], struct lq_sharer, by_end)->grant.token;
        }
    } else if (lock != NULL && lock->grant.lease.end_ms <= time_ms) {
        ret_expired->tokens[n++] = lock->grant.token;
    }
    ret_expired->has_more = n > LQ_EXPIRED_LISTED;
    ret_expired->n = ret_expired->has_more ? LQ_EXPIRED_LISTED : n;
}

/* The caller's callback and its context, passed through lq_deadlines_each_expired. */
struct due_visit {
    void (*visit)(void *context, const struct lq_command *expire);
    void *context;
};

static void visit_due(const struct lq_deadline *lease, void *argument)
{
    const struct due_visit *visit = argument;
    struct lq_command expire = expire_of(LQ_CONTAINER(lease, const struct lq_grant, lease));
    visit->visit(visit->context, &expire);
}

size_t lq_table_due_all(const struct lq_table *table, uint64_t time_ms, size_t max,
                        void (*visit)(void *context, const struct lq_command *expire),
                        void *context)
{
    struct due_visit all = {.visit = visit, .context = context};
    return lq_deadlines_each_expired(&table->leases, time_ms, max, visit_due, &all);
}

/* ---- Listing a lock's holders. */

/* Returns the grant of the holder at `index`, or NULL. */
static const struct lq_grant *grant_at(const struct lq_lock *lock, size_t index)
{
    const struct lq_list *at;
    if (!lock->is_shared) {
        return index == 0 ? &lock->grant : NULL;
    }
    if (index >= lock->shared->count) {
        return NULL;
    }
    for (at = lock->shared->sharers.next; index > 0; index--) {
        at = at->next;
    }
    return &LQ_CONTAINER(at, const struct lq_sharer, in_shared)->grant;
}

static struct lq_holder count_of(const struct lq_lock *lock)
{
    return (struct lq_holder){
        .n_holders = lock->is_shared ? (uint16_t)lock->shared->count : 1,
        .limit = lock->is_shared ? (uint16_t)lq_heap_first_ms(&lock->shared->limits) : 1,
        .n_waiters = lock->queue == NULL ? 0 : (uint32_t)lock->queue->count};
}

struct lq_holder lq_holder_of(const struct lq_table *table, const struct lq_grant *grant)
{
    const struct lq_name *name = lq_name_of(table, lq_grant_name(grant));
    struct lq_holder holder = count_of(lq_grant_lock(grant));
    holder.token = grant->token;
    holder.granted_ms = grant->granted_ms;
    holder.end_ms = grant->lease.end_ms;
    holder.lease_ms = lq_deadline_ms(grant->length);
    holder.node = grant->node;
    holder.own_limit = grant->limit;
    if (name != NULL) {
        holder.name = name->text;
        holder.name_len = name->len;
    }
    return holder;
}

bool lq_table_holder(const struct lq_table *table, const uint8_t *key, size_t key_len, size_t index,
                     struct lq_holder *ret_holder)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    const struct lq_grant *grant = lock == NULL ? NULL : grant_at(lock, index);
    if (grant == NULL) {
        *ret_holder = lock == NULL ? (struct lq_holder){0} : count_of(lock);
        return false;
    }
    *ret_holder = lq_holder_of(table, grant);
    return true;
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

/* Returns the grant that follows `grant` in token order, or NULL. */
static const struct lq_grant *next_grant(const struct lq_lock *lock, const struct lq_grant *grant)
{
    const struct lq_list *next;
    if (!lock->is_shared) {
        return NULL;
    }
    next = LQ_CONTAINER(grant, const struct lq_sharer, grant)->in_shared.next;
    return next == &lock->shared->sharers
               ? NULL
               : &LQ_CONTAINER(next, const struct lq_sharer, in_shared)->grant;
}

size_t lq_table_holders(const struct lq_table *table, const uint8_t *key, size_t key_len,
                        struct lq_range range, struct lq_holder *ret_holders)
{
    const struct lq_lock *lock = lock_of(table, key, key_len);
    const struct lq_grant *grant = lock == NULL ? NULL : grant_at(lock, range.offset);
    size_t n = 0;
    for (; grant != NULL && n < range.max; grant = next_grant(lock, grant)) {
        ret_holders[n++] = lq_holder_of(table, grant);
    }
    return n;
}

/* ---- Listing a lock's waiters. */

static struct lq_waiting waiting_of(const struct lq_table *table, const struct lq_waiter *waiter)
{
    const struct lq_name *name = lq_name_of(table, waiter->name);
    return (struct lq_waiting){.queued_ms = waiter->queued_ms,
                               .wait_ms = waiter->wait_ms,
                               .lease_ms = lq_deadline_ms(waiter->length),
                               .node = waiter->origin->id.node,
                               .limit = waiter->limit,
                               .name_len = name == NULL ? 0 : name->len,
                               .name = name == NULL ? NULL : name->text};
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
                               .lease_ms = lq_deadline_ms(grant->length),
                               .origin = origin,
                               .seq = seq,
                               .token = grant->token,
                               .stamp_ms = lq_deadline_start(grant->lease.end_ms, grant->length)};
    return LQ_ACQUIRE_HOLDING;
}

struct lq_table_counts lq_table_counts(const struct lq_table *table)
{
    return (struct lq_table_counts){.keys = table->locks.count,
                                    .waiters = table->waiters.count,
                                    .state_bytes = table->state_bytes,
                                    .last_token = table->last_token,
                                    .time_ms = table->time_ms,
                                    .sharers = table->by_token.count};
}
