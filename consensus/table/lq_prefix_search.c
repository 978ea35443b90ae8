/* The table's list of locks is in token order, and new locks are only appended. So once a search
 * has scanned part of the list, the only possible change to that part is the removal of a lock. The
 * search is notified of removals, which keeps its results correct.
 *
 * Searches are cached. If a client repeats a query every second, each repetition scans only the
 * locks added since the previous one. Every lock that a search points to has a flag set. When a
 * lock without the flag is removed, no search has to be notified. */
#include "lq_prefix_search.h"

#include "lq_mem.h"

#include <string.h>

struct lq_searches {
    uint64_t n_steps;
    struct lq_prefix_search items[LQ_SEARCH_CACHE_SIZE];
};

bool lq_prefix_search_has_prefix(const struct lq_lock *lock, const struct lq_listing_query *query)
{
    return lock->key_len >= query->prefix_len &&
           memcmp(lock->key, query->prefix, query->prefix_len) == 0;
}

/* Records that the search has examined all locks up to and including `link`. */
static void set_seen(const struct lq_table *table, struct lq_prefix_search *search,
                     struct lq_list *link)
{
    search->seen = NULL;
    if (link != &table->in_order) {
        search->seen = lq_lock_of_link(link);
        search->seen->is_searched = true;
    }
}

/* Returns the number of results whose token is at most `token`. */
static size_t count_up_to(const struct lq_prefix_search *search, uint64_t token)
{
    size_t low = 0, high = search->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (lq_lock_token(search->found[middle]) <= token) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void lq_searches_forget(struct lq_table *table, struct lq_lock *lock)
{
    for (size_t i = 0; i < LQ_SEARCH_CACHE_SIZE; i++) {
        struct lq_prefix_search *search = &table->searches->items[i];
        size_t n = count_up_to(search, lq_lock_token(lock));
        if (n > 0 && search->found[n - 1] == lock) {
            memmove(search->found + n - 1, search->found + n,
                    (search->n - n) * sizeof *search->found);
            search->n--;
        }
        if (search->seen == lock) {
            set_seen(table, search, lock->in_order.prev);
        }
    }
    lock->is_searched = false;
}

/* Looks through the results of all cached searches for the lock with the highest token that is at
 * most `token`. Returns that lock, or NULL. This lets a page of results start where the previous
 * page ended, without walking the list of all locks. */
static struct lq_lock *nearest(const struct lq_searches *searches, uint64_t token)
{
    struct lq_lock *best = NULL;
    for (size_t i = 0; i < LQ_SEARCH_CACHE_SIZE; i++) {
        const struct lq_prefix_search *search = &searches->items[i];
        size_t n = count_up_to(search, token);
        if (n > 0 && (best == NULL || lq_lock_token(search->found[n - 1]) > lq_lock_token(best))) {
            best = search->found[n - 1];
        }
    }
    return best;
}

/* Returns the cached search for `query`, or starts a new search in the least recently used slot. */
static struct lq_prefix_search *search_for(struct lq_searches *searches,
                                           const struct lq_listing_query *query)
{
    struct lq_prefix_search *oldest = &searches->items[0];
    for (size_t i = 0; i < LQ_SEARCH_CACHE_SIZE; i++) {
        struct lq_prefix_search *search = &searches->items[i];
        if (search->after == query->after.token && search->prefix_len == query->prefix_len &&
            memcmp(search->prefix, query->prefix, query->prefix_len) == 0) {
            return search;
        }
        oldest = search->used < oldest->used ? search : oldest;
    }
    oldest->seen = nearest(searches, query->after.token);
    oldest->n = 0;
    oldest->after = query->after.token;
    oldest->prefix_len = query->prefix_len;
    memcpy(oldest->prefix, query->prefix, query->prefix_len);
    return oldest;
}

const struct lq_prefix_search *
lq_prefix_search_step(struct lq_table *table, const struct lq_listing_query *query, uint64_t budget)
{
    struct lq_prefix_search *search;
    struct lq_list *at;
    if (table->searches == NULL) {
        table->searches = lq_calloc(1, sizeof *table->searches);
    }
    search = search_for(table->searches, query);
    search->used = ++table->searches->n_steps;
    at = search->seen == NULL ? &table->in_order : &search->seen->in_order;
    for (; budget > 0 && search->n <= query->limit && at->next != &table->in_order; budget--) {
        struct lq_lock *lock = lq_lock_of_link(at->next);
        at = at->next;
        if (lq_prefix_search_has_prefix(lock, query) && lq_lock_token(lock) > search->after) {
            lock->is_searched = true;
            search->found[search->n++] = lock;
        }
    }
    set_seen(table, search, at);
    return search->n > query->limit || at->next == &table->in_order ? search : NULL;
}
