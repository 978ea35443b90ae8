/* The lock table's records of usage per identity (lq_identity_usage.h). Every interned name points
 * to the record of its identity, so counting a holder or a waiter needs no lookup. */
#ifndef LQ_IDENTITY_USAGE_IMPL_H
#define LQ_IDENTITY_USAGE_IMPL_H

#include "lq_list.h"
#include "lq_map.h"
#include "lq_table.h"

struct lq_usage {
    struct lq_map_node by_text;
    struct lq_list in_class; /* in lq_usages.classes, unless `locks` is 0 */
    uint64_t locks;          /* holders plus waiters */
    uint32_t n_names;        /* interned names that point to this record */
    uint8_t len;
    uint8_t text[];
};

#define LQ_USAGE_CLASSES 64

struct lq_usages {
    struct lq_map by_text;
    /* List i holds the records with 2^i to 2^(i+1) - 1 locks. The lists lead to the largest users
     * without a scan of all records, and a record rarely has to move between them. */
    struct lq_list classes[LQ_USAGE_CLASSES];
    uint64_t n_active; /* records with at least one lock */
};

void lq_usages_init(struct lq_table *table);

/* Returns the record for the identity of a newly interned name, and creates it if necessary. */
struct lq_usage *lq_usage_attach(struct lq_table *table, const uint8_t *name, uint8_t name_len);

/* Reverses lq_usage_attach, and frees the record together with its last name. */
void lq_usage_detach(struct lq_usages *usages, struct lq_usage *usage);

/* Like lq_usage_detach, for a table that is being destroyed. Does not update the indexes. */
void lq_usage_discard(struct lq_usage *usage);

/* Moves a record to the list for its current number of locks. */
void lq_usage_reclassify(struct lq_usages *usages, struct lq_usage *usage);

static inline bool lq_usage_starts_class(uint64_t locks)
{
    return (locks & (locks - 1)) == 0;
}

/* These functions count one more or one fewer holder or waiter. */
static inline void lq_usage_add(struct lq_usages *usages, struct lq_usage *usage)
{
    if (lq_usage_starts_class(++usage->locks)) {
        lq_usage_reclassify(usages, usage);
    }
}

static inline void lq_usage_remove(struct lq_usages *usages, struct lq_usage *usage)
{
    if (lq_usage_starts_class(usage->locks--)) {
        lq_usage_reclassify(usages, usage);
    }
}

#endif
