/* The lock table's records of usage per identity (lq_identity_usage.h). Every interned name points
 * to the record of its identity, so counting a holder or a waiter needs no lookup. */
#ifndef LQ_IDENTITY_USAGE_IMPL_H
#define LQ_IDENTITY_USAGE_IMPL_H

#include "lq_identity_ranking.h"
#include "lq_map.h"
#include "lq_table.h"

struct lq_usage {
    struct lq_map_node by_text;
    struct lq_ranked locks; /* counts holders plus waiters */
    uint32_t n_names;       /* interned names that point to this record */
    uint8_t text[];
};

struct lq_usages {
    struct lq_map by_text;
    struct lq_ranking ranking;
};

void lq_usages_init(struct lq_table *table);

/* Returns the record for the identity of a newly interned name, and creates it if necessary. */
struct lq_usage *lq_usage_attach(struct lq_table *table, const uint8_t *name, uint8_t name_len);

/* Reverses lq_usage_attach, and frees the record together with its last name. */
void lq_usage_detach(struct lq_usages *usages, struct lq_usage *usage);

/* Like lq_usage_detach, for a table that is being destroyed. Does not update the indexes. */
void lq_usage_discard(struct lq_usage *usage);

#endif
