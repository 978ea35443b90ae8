/* How much of the lock table each identity uses. An identity is the first word of a client name
 * (lq_holder_name.h): the name in the client's certificate, or else its address. Its usage is the
 * number of its holders and waiters, which is what a lock quota limits.
 *
 * The usage is derived from the names in the table, so it is equal on all replicas, and snapshots
 * do not store it. Holders and waiters without a name (feature level 1) belong to no identity. */
#ifndef LQ_IDENTITY_USAGE_H
#define LQ_IDENTITY_USAGE_H

#include "lq_identity_ranking.h"
#include "lq_table.h"

struct lq_identity_usage {
    const uint8_t *name; /* UTF-8 without a NUL; owned by the table, valid until the next command */
    uint8_t name_len;
    uint64_t locks; /* holders plus waiters */
};

/* Stores up to `max` identities with the highest usage in `ret_top`, and returns their number. See
 * lq_ranking_top for the order and the bounds. */
size_t lq_table_top_identities(const struct lq_table *table, struct lq_identity_usage *ret_top,
                               size_t max);

/* Returns the number of holders and waiters of one identity. */
uint64_t lq_table_identity_locks(const struct lq_table *table, const uint8_t *identity, size_t len);

/* Returns the number of identities that have a holder or a waiter. */
uint64_t lq_table_identity_count(const struct lq_table *table);

#endif
