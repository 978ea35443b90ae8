/* A page of the locks of a table. It is made in slices while commands go on being applied, and is
 * all the same exactly what the table held at one moment (docs/decisions/0026-seeing-locks.md). */
#ifndef LQ_LISTING_H
#define LQ_LISTING_H

#include "lq_limits.h"
#include "lq_table.h"

enum lq_listing_kind {
    LQ_LIST_ALL,     /* the key that has been held for longest comes first */
    LQ_LIST_WAITING, /* the same, of keys that somebody waits for */
    LQ_LIST_QUEUES,  /* those, the longest queue first */
};

/* Where a lock stands in a listing. */
struct lq_listing_place {
    uint64_t n_waiters; /* 0 unless LQ_LIST_QUEUES */
    uint64_t token;     /* with which the key was taken; 0: before all locks */
};

struct lq_query {
    uint64_t number; /* not 0, and not that of the query before */
    enum lq_listing_kind kind;
    struct lq_listing_place after;
    size_t limit; /* 1 to LQ_PAGE_MAX */
    size_t prefix_len;
    uint8_t prefix[LQ_KEY_MAX];
};

/* What the caller calls the present state of the table. */
struct lq_moment {
    uint64_t index, time_ms, wall_ms;
};

/* A copy of a lock, with its longest-standing holder. */
struct lq_row {
    struct lq_listing_place place;
    struct lq_holder holder; /* its name is the one below */
    uint16_t key_len;
    uint8_t name[LQ_NAME_MAX];
    uint8_t key[LQ_KEY_MAX];
};

struct lq_listing {
    struct lq_moment as_of; /* of one of the calls that made it */
    struct lq_table_counts counts;
    size_t n; /* one above the limit if there are more */
    struct lq_row *rows[LQ_PAGE_MAX + 1];
};

/* Goes on with a query, looking at `budget` locks at most. NULL: call again, at this table or at the
 * one that took its place. Another query gives this one up. The listing is the table's, valid until
 * the next call. The state of the table is not changed. */
const struct lq_listing *lq_table_list(struct lq_table *table, const struct lq_query *query,
                                       struct lq_moment now, uint64_t budget);

#endif
