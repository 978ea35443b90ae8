/* The slots of a pool (lq_slot.h), and the test that every grant on its key passes. A holder with slots
 * is always stored as a shared holder, even if its limit is 1, so that other locks need no space for
 * slots. */
#ifndef LQ_SLOTS_H
#define LQ_SLOTS_H

#include "lq_pool_state.h"

/* The slots of one holder. They follow its struct lq_sharer in memory. */
struct lq_slots {
    uint64_t pool;
    struct lq_pool_use *use; /* NULL once the holder has ended */
    uint8_t count;
    uint16_t numbers[]; /* ascending */
};

static inline struct lq_slots *lq_sharer_slots(struct lq_sharer *sharer)
{
    return (struct lq_slots *)(sharer + 1);
}

/* Returns the slots of `grant`, or NULL. */
static inline const struct lq_slots *lq_grant_slots(const struct lq_grant *grant)
{
    return grant->has_slot ? lq_sharer_slots(LQ_CONTAINER(grant, struct lq_sharer, grant)) : NULL;
}

/* Returns the grant's lowest slot, or 0 as in struct lq_outcome. */
static inline uint16_t lq_grant_slot_number(const struct lq_grant *grant)
{
    return grant->has_slot ? lq_grant_slots(grant)->numbers[0] : 0;
}

/* Returns the item of the grant's slot at `index`, or an empty one if the table does not know it. */
struct lq_pool_item lq_grant_item(const struct lq_table *table, const struct lq_grant *grant,
                                  size_t index);

void lq_slot_set_add(struct lq_slot_set *set, uint16_t slot);
void lq_slot_set_remove(struct lq_slot_set *set, uint16_t slot);
bool lq_slot_set_has(const struct lq_slot_set *set, uint16_t slot);

/* These functions mark the slots of a holder as held and as free. They do nothing for a holder without
 * slots, and the second also for one whose slots are already free. */
void lq_slots_hold(struct lq_table *table, struct lq_sharer *sharer);
void lq_slots_vacate(struct lq_table *table, struct lq_sharer *sharer);

/* ---- Admission (docs/internals/protocol.md, "Granting slots"). */

/* A waiter's reach is the number of slots, from 0, that it keeps from later requests. A waiter without
 * a pool reaches further than any pool, and one that is not blocking has a reach of 0. */
#define LQ_REACH_ALL (LQ_POOL_SIZE_MAX + 1U)

uint32_t lq_slots_reach(const struct lq_waiter *waiter);

/* Returns true if `demand` can be granted now, behind waiters whose highest reach is `ahead`. If so,
 * and if it has a pool, stores its slots in `demand`. `lock` and `pool` are those of the key, and
 * either may be NULL. */
bool lq_slots_admit(const struct lq_table *table, const struct lq_lock *lock,
                    const struct lq_pool_state *pool, uint32_t ahead, struct lq_demand *demand);

/* Returns true if `demand` can take the place of `grant`. If so, stores the slots in `demand`. */
bool lq_slots_admit_instead(const struct lq_table *table, const struct lq_grant *grant,
                            struct lq_demand *demand);

/* Returns the smallest limit among the holders of a shared lock, or UINT16_MAX if it has none. */
uint16_t lq_slots_smallest_limit(const struct lq_table *table, const struct lq_lock *lock);

#endif
