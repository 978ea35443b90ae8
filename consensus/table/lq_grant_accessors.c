/* Uniform access to grants. An exclusive grant (limit 1) is embedded in its lock, and a shared
 * grant is embedded in a struct lq_sharer. */
#include "lq_table_impl.h"

static const struct lq_sharer *sharer_of(const struct lq_grant *grant)
{
    return LQ_CONTAINER(grant, const struct lq_sharer, grant);
}

const struct lq_lock *lq_grant_lock(const struct lq_grant *grant)
{
    return grant->limit == 1 ? LQ_CONTAINER(grant, const struct lq_lock, grant)
                             : sharer_of(grant)->lock;
}

uint32_t lq_grant_name(const struct lq_grant *grant)
{
    return grant->limit == 1 ? lq_grant_lock(grant)->name : sharer_of(grant)->name;
}

struct lq_grant *lq_grant_find(const struct lq_table *table, struct lq_lock *lock, uint64_t token)
{
    struct lq_sharer *sharer;
    if (!lock->is_shared) {
        return lock->grant.token == token ? &lock->grant : NULL;
    }
    sharer = lq_sharer_find(table, lock, token);
    return sharer == NULL ? NULL : &sharer->grant;
}

struct lq_grant *lq_grant_first(struct lq_lock *lock)
{
    return lock->is_shared
               ? &LQ_CONTAINER(lock->shared->sharers.next, struct lq_sharer, in_shared)->grant
               : &lock->grant;
}

const struct lq_grant *lq_grant_ends_first(const struct lq_lock *lock)
{
    return lock->is_shared ? lq_shared_holders_ends_first(lock->shared) : &lock->grant;
}

/* Returns true if `grant` resulted from the acquire that `origin` (a node incarnation) submitted
 * with sequence number `seq`. */
static bool is_of_command(const struct lq_grant *grant, struct lq_origin_id origin, uint64_t seq)
{
    return grant->node == origin.node && grant->incarnation == origin.incarnation &&
           grant->seq == seq;
}

const struct lq_grant *lq_grant_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                           struct lq_origin_id origin, uint64_t seq)
{
    const struct lq_sharer *sharer;
    if (!lock->is_shared) {
        return is_of_command(&lock->grant, origin, seq) ? &lock->grant : NULL;
    }
    sharer = lq_sharer_of_command(table, lock, origin, seq);
    return sharer == NULL ? NULL : &sharer->grant;
}
