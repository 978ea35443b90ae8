/* Finds the oldest locks whose key has a given prefix. Internal to the lock table; used by
 * lq_listing.c and lq_grant_scan.c. */
#ifndef LQ_PREFIX_SEARCH_H
#define LQ_PREFIX_SEARCH_H

#include "lq_listing.h"
#include "lq_table_impl.h"

struct lq_prefix_search {
    uint64_t used; /* LRU counter, higher if used more recently; 0 if the slot is free */
    uint64_t after;
    struct lq_lock *seen; /* last lock examined, or NULL */
    size_t n;
    struct lq_lock *found[LQ_PAGE_MAX + 1]; /* all matches up to `seen`, in token order */
    size_t prefix_len;
    uint8_t prefix[LQ_KEY_MAX];
};

/* Advances the search for `query`, examining at most `budget` locks. Returns NULL while the search
 * is incomplete. Returns the search once it has found more locks than the query asks for, or has
 * reached the end of the table. */
const struct lq_prefix_search *lq_prefix_search_step(struct lq_table *table,
                                                     const struct lq_listing_query *query,
                                                     uint64_t budget);

bool lq_prefix_search_has_prefix(const struct lq_lock *lock, const struct lq_listing_query *query);

/* ---- Bookmarks let a scan resume in table->in_order without walking it from the start. If a
 * bookmarked lock is removed, the bookmark moves to the previous lock. */

/* Moves the bookmark of the scan `id` to `link`. May drop the bookmark of an idle scan. */
void lq_bookmark_set(struct lq_table *table, uint64_t id, struct lq_list *link);

/* Returns the link of the last bookmarked lock whose token is below `token`, or the list's head. */
struct lq_list *lq_bookmark_before(struct lq_table *table, uint64_t token);

#endif
