/* Uniform access to grants. A grant is embedded in its lock, or in a struct lq_sharer if the lock
 * is shared. */
#include "lq_holder_name.h"
#include "lq_table_impl.h"

#include <string.h>

static const struct lq_sharer *sharer_of(const struct lq_grant *grant)
{
    return LQ_CONTAINER(grant, const struct lq_sharer, grant);
}

static struct lq_grant *grant_by_age(struct lq_tree_node *node)
{
    return node == NULL ? NULL : &LQ_CONTAINER(node, struct lq_sharer, by_age)->grant;
}

const struct lq_lock *lq_grant_lock(const struct lq_grant *grant)
{
    return grant->is_sharer ? sharer_of(grant)->lock
                            : LQ_CONTAINER(grant, const struct lq_lock, grant);
}

uint32_t lq_grant_name(const struct lq_grant *grant)
{
    return grant->is_sharer ? sharer_of(grant)->name : lq_grant_lock(grant)->name;
}

bool lq_grant_is_foreign(const struct lq_apply *apply, const struct lq_grant *grant)
{
    const struct lq_command *command = apply->command;
    const struct lq_name *holder = lq_name_of(apply->table, lq_grant_name(grant));
    size_t len;
    if (holder == NULL || holder->len == 0 || command->name_len == 0 ||
        (holder->len == command->name_len &&
         memcmp(holder->text, command->name, holder->len) == 0)) {
        return false;
    }
    len = lq_name_known_len(holder->text, holder->len);
    return len != lq_name_known_len(command->name, command->name_len) ||
           memcmp(holder->text, command->name, len) != 0;
}

bool lq_grant_has_ended(const struct lq_grant *grant)
{
    return grant->is_sharer && grant->lease.end_ms <= sharer_of(grant)->lock->shared->ended_ms;
}

static struct lq_grant *unless_ended(struct lq_sharer *sharer)
{
    return sharer == NULL || lq_grant_has_ended(&sharer->grant) ? NULL : &sharer->grant;
}

struct lq_grant *lq_grant_find(const struct lq_table *table, struct lq_lock *lock, uint64_t token)
{
    if (!lock->is_shared) {
        return lock->grant.token == token ? &lock->grant : NULL;
    }
    return unless_ended(lq_sharer_find(table, lock, token));
}

struct lq_grant *lq_grant_first(struct lq_lock *lock)
{
    struct lq_tree_node *node;
    if (!lock->is_shared) {
        return &lock->grant;
    }
    node = lq_tree_first_above(&lock->shared->ages, lock->shared->ended_ms);
    return grant_by_age(node != NULL ? node : lq_tree_first_above(&lock->shared->ages, 0));
}

const struct lq_grant *lq_grant_ends_first(const struct lq_lock *lock)
{
    const struct lq_tree_node *node;
    if (!lock->is_shared) {
        return &lock->grant;
    }
    node = lq_tree_after(&lock->shared->ends, lock->shared->ended_ms).first;
    return node == NULL ? NULL : &LQ_CONTAINER(node, const struct lq_sharer, by_end)->grant;
}

struct lq_grant *lq_grant_expired(struct lq_lock *lock, uint64_t time_ms)
{
    if (!lock->is_shared) {
        return lock->grant.lease.end_ms <= time_ms ? &lock->grant : NULL;
    }
    return grant_by_age(lq_tree_first_up_to(&lock->shared->ages, time_ms));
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
    if (!lock->is_shared) {
        return is_of_command(&lock->grant, origin, seq) ? &lock->grant : NULL;
    }
    return unless_ended(lq_sharer_of_command(table, lock, origin, seq));
}
