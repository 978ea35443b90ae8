/* Searches for the oldest locks with a prefix. Inside of the lock table, for lq_listing.c. */
#ifndef LQ_PREFIX_SEARCH_H
#define LQ_PREFIX_SEARCH_H

#include "lq_listing.h"
#include "lq_table_impl.h"

struct lq_prefix_search {
    uint64_t used; /* the greater, the later; 0: this place is free */
    uint64_t after;
    struct lq_lock *seen; /* the last lock that was looked at; NULL: none */
    size_t n;
    struct lq_lock *found[LQ_PAGE_MAX + 1]; /* all that fit up to there, in their order */
    size_t prefix_len;
    uint8_t prefix[LQ_KEY_MAX];
};

/* Goes on with the search for that query; returns it once it has more locks than the limit, or all
 * that there are now. Else NULL. */
const struct lq_prefix_search *lq_prefix_search_step(struct lq_table *table,
                                                     const struct lq_query *query, uint64_t budget);

bool lq_prefix_search_has_prefix(const struct lq_lock *lock, const struct lq_query *query);

#endif
