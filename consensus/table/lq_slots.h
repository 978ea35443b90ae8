/* The slots of a pool (lq_slot.h). A holder with a slot is always stored as a shared holder, even if
 * its limit is 1, so that other locks need no space for slots. */
#ifndef LQ_SLOTS_H
#define LQ_SLOTS_H

#include "lq_table_impl.h"

/* Returns the slot of `grant`, or NULL. */
static inline const struct lq_slot *lq_grant_slot(const struct lq_grant *grant)
{
    return grant->has_slot ? LQ_CONTAINER(grant, const struct lq_sharer, grant)->slot : NULL;
}

/* Returns the digest of the grant's pool, or 0. */
static inline uint64_t lq_grant_pool(const struct lq_grant *grant)
{
    return grant->has_slot ? lq_grant_slot(grant)->pool : 0;
}

/* Returns the number of the grant's slot, or 0 as in struct lq_outcome. */
static inline uint16_t lq_grant_slot_number(const struct lq_grant *grant)
{
    return grant->has_slot ? lq_grant_slot(grant)->number : 0;
}

/* Returns true if an acquire with the digest `pool` may hold or wait for `lock`: either it has no
 * pool, or no holder and no waiter has another. */
bool lq_slots_accept(const struct lq_lock *lock, uint64_t pool);

/* Returns the lowest slot that is free, or whose holder has ended, for the holder that is added next. */
uint16_t lq_slots_take(struct lq_shared_holders *shared);

/* Takes `slot` for the next holder of a snapshot, whose lease ends at `end_ms`. Returns false if it
 * conflicts with another holder. Holders whose lease ends by `ended_ms` have ended. */
bool lq_slots_restore(struct lq_shared_holders *shared, const struct lq_slot *slot, uint64_t end_ms,
                      uint64_t ended_ms);

/* These functions keep the index up to date. They do nothing for a holder without a slot. */
void lq_slots_add(struct lq_table *table, struct lq_sharer *sharer);
void lq_slots_renewed(struct lq_sharer *sharer);
void lq_slots_remove(struct lq_table *table, struct lq_sharer *sharer);

#endif
