/* Limits how many waiters of closed origins the client commands of one log entry can drop.
 *
 * A command that ends a grant or cancels a waiter also drops all such waiters from the head of its
 * key's queue. The leader therefore charges the command for that queue, and ends the entry at
 * LQ_ENTRY_DROPS. The first queue is exempt from the limit, so that every command makes progress.
 *
 * The charge comes from the leader's lock table, which shows an origin as closed only once the
 * closing entry is applied. If the origin has many waiters, that entry is therefore a barrier: the
 * leader proposes no further commands until the entry is applied. */
#ifndef LQ_DROP_BUDGET_H
#define LQ_DROP_BUDGET_H

#include "lq_command.h"
#include "lq_replica_limits.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_replica;

/* Number of slots for the queues that an entry has already been charged for. */
#define LQ_DROP_BUDGET_SLOTS 32

struct lq_drop_budget {
    const struct lq_table *table;
    uint64_t n_closed; /* waiters of closed origins in the whole table */
    uint64_t spent;
    /* Queue ids. A collision only makes the entry smaller, because a queue is charged twice. */
    uint64_t charged[LQ_DROP_BUDGET_SLOTS];
};

/* Starts the budget of one entry. The table must not change while the budget is in use. */
void lq_drop_budget_init(struct lq_drop_budget *budget, const struct lq_table *table);

/* Returns whether there are too few waiters of closed origins for any entry to exceed the limit. */
static inline bool lq_drop_budget_is_idle(const struct lq_drop_budget *budget)
{
    return budget->n_closed <= LQ_ENTRY_DROPS;
}

/* Charges for a client command and the `n_expires` EXPIRE commands that precede it. Returns false,
 * and charges nothing, if the command must wait for a later entry. */
bool lq_drop_budget_charge(struct lq_drop_budget *budget, const struct lq_command *command,
                           size_t n_expires);

/* Returns whether an entry that closes the origin of `node` must be a barrier. */
bool lq_drop_budget_needs_barrier(const struct lq_replica *replica, uint32_t node);

#endif
