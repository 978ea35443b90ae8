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

struct bookmark {
    uint64_t id;
    uint64_t used;        /* LRU counter; 0 if the slot is free */
    struct lq_lock *lock; /* NULL at the head of the list */
};

struct lq_searches {
    uint64_t n_steps;
    struct lq_prefix_search items[LQ_SEARCH_CACHE_SIZE];
    struct bookmark bookmarks[LQ_SEARCH_CACHE_SIZE];
};

static struct lq_searches *searches_of(struct lq_table *table)
{
    if (table->searches == NULL) {
        table->searches = lq_calloc(1, sizeof *table->searches);
    }
    return table->searches;
}

bool lq_prefix_search_has_prefix(const struct lq_lock *lock, const struct lq_listing_query *query)
{
    return lock->key_len >= query->prefix_len &&
           memcmp(lock->key, query->prefix, query->prefix_len) == 0;
}

/* Returns the lock of `link`, or NULL for the list's head. Flags the lock, so that the caller may
 * keep the pointer. */
static struct lq_lock *track(const struct lq_table *table, struct lq_list *link)
{
    if (link == &table->in_order) {
        return NULL;
    }
    lq_lock_of_link(link)->is_searched = true;
    return lq_lock_of_link(link);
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
            search->seen = track(table, lock->in_order.prev);
        }
        if (table->searches->bookmarks[i].lock == lock) {
            table->searches->bookmarks[i].lock = track(table, lock->in_order.prev);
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
    struct lq_prefix_search *search = search_for(searches_of(table), query);
    struct lq_list *at;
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
    search->seen = track(table, at);
    return search->n > query->limit || at->next == &table->in_order ? search : NULL;
}

/* ---- Bookmarks. */

void lq_bookmark_set(struct lq_table *table, uint64_t id, struct lq_list *link)
{
    struct lq_searches *searches = searches_of(table);
    struct bookmark *slot = &searches->bookmarks[0];
    for (size_t i = 1; i < LQ_SEARCH_CACHE_SIZE && slot->id != id; i++) {
        if (searches->bookmarks[i].id == id || searches->bookmarks[i].used < slot->used) {
            slot = &searches->bookmarks[i];
        }
    }
    *slot = (struct bookmark){.id = id, .used = ++searches->n_steps, .lock = track(table, link)};
}

struct lq_list *lq_bookmark_before(struct lq_table *table, uint64_t token)
{
    const struct lq_searches *searches = searches_of(table);
    struct lq_lock *best = NULL;
    for (size_t i = 0; i < LQ_SEARCH_CACHE_SIZE; i++) {
        struct lq_lock *lock = searches->bookmarks[i].lock;
        if (lock != NULL && lq_lock_token(lock) < token &&
            (best == NULL || lq_lock_token(lock) > lq_lock_token(best))) {
            best = lock;
        }
    }
    return best == NULL ? &table->in_order : &best->in_order;
}
