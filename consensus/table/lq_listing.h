/* Paginated listing of locks. A page is built incrementally while commands continue to be applied,
 * yet it shows the exact state of the table at a single point in time
 * (docs/internals/decisions/0026-lock-inspection.md). */
#ifndef LQ_LISTING_H
#define LQ_LISTING_H

#include "lq_limits.h"
#include "lq_table.h"

enum lq_listing_kind {
    LQ_LIST_ALL,             /* all keys, longest held first */
    LQ_LIST_WAITING,         /* keys with waiters, longest held first */
    LQ_LIST_BY_QUEUE_LENGTH, /* keys with waiters, longest queue first */
};

/* The sort key of a lock in a listing, also used as the pagination cursor. */
struct lq_listing_sort_key {
    uint64_t
        n_waiters; /* 0 unless the listing is sorted by queue length (LQ_LIST_BY_QUEUE_LENGTH) */
    /* The fencing token with which the key was first acquired. As a cursor, 0 comes before all
     * locks. */
    uint64_t token;
};

struct lq_listing_query {
    uint64_t number; /* query id; nonzero and different from that of the previous query */
    enum lq_listing_kind kind;
    struct lq_listing_sort_key after;
    size_t limit; /* 1 to LQ_PAGE_MAX */
    size_t prefix_len;
    uint8_t prefix[LQ_KEY_MAX];
};

/* The point at which the table is observed, as supplied by the caller: the log index, the cluster
 * time and the wall clock time. */
struct lq_moment {
    uint64_t index, time_ms, wall_ms;
};

/* A copy of a lock and its oldest holder. */
struct lq_row {
    struct lq_listing_sort_key place;
    /* Its name, value and slots point to the arrays below. If the lock has only waiters, only
     * `n_waiters` is set. */
    struct lq_holder holder;
    uint16_t key_len;
    uint16_t slots[LQ_POOL_COUNT_MAX];
    uint8_t name[LQ_NAME_MAX];
    uint8_t value[LQ_VALUE_MAX];
    uint8_t key[LQ_KEY_MAX];
};

struct lq_listing {
    /* The point in time that the page shows. It is the `now` argument of one of the lq_table_list
     * calls that built the page. */
    struct lq_moment as_of;
    struct lq_table_counts counts;
    /* Number of rows. If another page follows, this is the query's `limit` plus 1. */
    size_t n;
    struct lq_row *rows[LQ_PAGE_MAX + 1];
};

/* Continues building the page for `query`, examining up to `budget` locks. Returns NULL if the page
 * is not complete yet. In that case, call again with the same query, even if the table has been
 * replaced meanwhile. A call with a different query discards the unfinished page.
 *
 * The table owns the returned listing, which is valid until the next call. The replicated state
 * does not change. */
const struct lq_listing *lq_table_list(struct lq_table *table, const struct lq_listing_query *query,
                                       struct lq_moment now, uint64_t budget);

#endif
