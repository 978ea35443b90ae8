/* There are two ways to build a listing.
 *
 * A listing of all locks comes from a prefix search (lq_prefix_search.c). It shows the state at the
 * end of that search.
 *
 * A listing of locks with waiters cannot use that search, because wait queues appear, disappear and
 * change length anywhere in the sort order. Instead, a scan visits every queue that existed when
 * the scan started, and copies those that belong on the page. Commands continue during the scan.
 * Before a command modifies a lock whose queue has not been visited, the scan visits that queue.
 * This listing therefore shows the state at the start of the scan. */
#include "lq_listing.h"

#include "lq_check.h"
#include "lq_mem.h"
#include "lq_prefix_search.h"

#include <string.h>

/* Budget charged for visiting a queue, which reads the queue and its lock and may copy both. */
#define VISIT_COST 4

struct lq_lister {
    struct lq_listing_query
        query; /* the query that is scanning the wait queues; `number` is 0 if none */
    struct lq_listing listing;
    struct lq_row rows[LQ_PAGE_MAX + 1];
};

static void begin_listing(struct lq_table *table, struct lq_moment now)
{
    struct lq_listing *listing = &table->lister->listing;
    listing->as_of = now;
    listing->counts = lq_table_counts(table);
    listing->n = 0;
}

static void copy(const struct lq_table *table, struct lq_lock *lock,
                 struct lq_listing_sort_key place, struct lq_row *ret_row)
{
    ret_row->place = place;
    ret_row->holder = lq_lock_is_vacant(lock)
                          ? (struct lq_holder){.n_waiters = (uint32_t)lock->queue->count}
                          : lq_holder_of(table, lq_grant_first(lock));
    if (ret_row->holder.slots != NULL) {
        ret_row->holder.slots = memcpy(ret_row->slots, ret_row->holder.slots,
                                       ret_row->holder.n_slots * sizeof *ret_row->slots);
    }
    if (ret_row->holder.name != NULL) {
        ret_row->holder.name =
            memcpy(ret_row->name, ret_row->holder.name, ret_row->holder.name_len);
    }
    if (ret_row->holder.value != NULL) {
        ret_row->holder.value =
            memcpy(ret_row->value, ret_row->holder.value, ret_row->holder.value_len);
    }
    ret_row->key_len = lock->key_len;
    memcpy(ret_row->key, lock->key, lock->key_len);
}

/* ---- Listing locks with waiters. */

static bool is_before(struct lq_listing_sort_key a, struct lq_listing_sort_key b)
{
    return a.n_waiters != b.n_waiters ? a.n_waiters > b.n_waiters : a.token < b.token;
}

/* Inserts a lock into the sorted page if it belongs there, evicting the last row of a full page. */
static void offer(struct lq_table *table, struct lq_lock *lock, struct lq_listing_sort_key place)
{
    struct lq_lister *lister = table->lister;
    struct lq_listing *listing = &lister->listing;
    struct lq_row *row;
    size_t i;
    if (listing->n <= lister->query.limit) {
        row = &lister->rows[listing->n++];
    } else if (is_before(place, listing->rows[listing->n - 1]->place)) {
        row = listing->rows[listing->n - 1];
    } else {
        return;
    }
    for (i = listing->n - 1; i > 0 && is_before(place, listing->rows[i - 1]->place); i--) {
        listing->rows[i] = listing->rows[i - 1];
    }
    listing->rows[i] = row;
    copy(table, lock, place, row);
}

void lq_queue_scan_visit(struct lq_table *table, struct lq_queue *queue)
{
    const struct lq_listing_query *query = &table->lister->query;
    struct lq_listing_sort_key place = {
        .n_waiters = query->kind == LQ_LIST_BY_QUEUE_LENGTH ? queue->count : 0,
        .token = lq_lock_token(queue->lock)};
    queue->scan_id = table->scan_id;
    lq_list_remove(&queue->in_queues);
    lq_list_append(&table->queues, &queue->in_queues);
    bool is_candidate = query->number != 0 &&
                        (query->after.token == 0 || is_before(query->after, place)) &&
                        lq_prefix_search_has_prefix(queue->lock, query);
    if (is_candidate) {
        offer(table, queue->lock, place);
    }
}

/* Returns the next wait queue that the current scan has not visited, or NULL if none remains. Only
 * the head of `table->queues` needs checking, because visited and newly created queues go to the
 * end. */
static struct lq_queue *next_to_visit(const struct lq_table *table)
{
    struct lq_queue *first = LQ_CONTAINER(table->queues.next, struct lq_queue, in_queues);
    return lq_list_is_empty(&table->queues) || first->scan_id == table->scan_id ? NULL : first;
}

static bool list_queues(struct lq_table *table, const struct lq_listing_query *query,
                        struct lq_moment now, uint64_t budget)
{
    struct lq_queue *queue;
    if (table->lister->query.number != query->number) {
        table->lister->query = *query;
        table->scan_id++;
        begin_listing(table, now);
    }
    for (uint64_t spent = 0; (queue = next_to_visit(table)) != NULL; spent += VISIT_COST) {
        if (spent >= budget) {
            return false;
        }
        lq_queue_scan_visit(table, queue);
    }
    return true;
}

/* ---- Listing all locks. */

static bool list_all(struct lq_table *table, const struct lq_listing_query *query,
                     struct lq_moment now, uint64_t budget)
{
    struct lq_lister *lister = table->lister;
    const struct lq_prefix_search *search = lq_prefix_search_step(table, query, budget);
    lister->query.number = 0;
    if (search == NULL) {
        return false;
    }
    begin_listing(table, now);
    for (size_t i = 0; i < search->n && i <= query->limit; i++) {
        struct lq_listing_sort_key place = {.token = lq_lock_token(search->found[i])};
        copy(table, search->found[i], place, &lister->rows[i]);
        lister->listing.rows[lister->listing.n++] = &lister->rows[i];
    }
    return true;
}

const struct lq_listing *lq_table_list(struct lq_table *table, const struct lq_listing_query *query,
                                       struct lq_moment now, uint64_t budget)
{
    bool is_done;
    LQ_CHECK(query->number != 0 && query->limit >= 1 && query->limit <= LQ_PAGE_MAX);
    if (table->lister == NULL) {
        table->lister = lq_calloc(1, sizeof *table->lister);
    }
    is_done = query->kind == LQ_LIST_ALL ? list_all(table, query, now, budget)
                                         : list_queues(table, query, now, budget);
    return is_done ? &table->lister->listing : NULL;
}
