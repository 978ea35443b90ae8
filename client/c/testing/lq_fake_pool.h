/* The pools of the test double: the lists of its keys, which pools agree, and who may be granted
 * (docs/internals/protocol.md, "Pools"). The double has no reservations, and never forgets a list. */
#ifndef LQ_FAKE_POOL_H
#define LQ_FAKE_POOL_H

#include "lq_fake_table.h"
#include "lq_pool_digest.h"

/* Returns whether a request must be asked for its list. */
bool lq_fake_pool_needs_list(const struct lq_fake_table *table, const struct lq_frame *request);

/* Returns whether a request's pool agrees with those of its key's holders and waiters. */
bool lq_fake_pool_agree(const struct lq_fake_table *table, const struct lq_frame *request);

/* Stores the list of a request that was granted or queued, if it has one. */
void lq_fake_pool_learn(struct lq_fake_table *table, const struct lq_frame *request);

/* Returns the name of a holder's slot at `index`, or an empty one. `request` has its key. */
struct lq_pool_item lq_fake_pool_item(const struct lq_fake_table *table,
                                      const struct lq_frame *request,
                                      const struct lq_fake_entry *holder, size_t index);

/* Returns the first waiter for the key of `request` that may be granted, with its slots set, or NULL. */
struct lq_fake_entry *lq_fake_pool_admit(const struct lq_fake_table *table,
                                         const struct lq_frame *request);

void lq_fake_pool_done(struct lq_fake_table *table);

#endif
