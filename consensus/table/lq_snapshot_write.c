/* Writes a snapshot incrementally, using copy-on-write, while the table keeps changing. The locks
 * are listed in ascending token order, because a new grant has the highest token and is appended. A
 * cursor walks the part of the list that existed when the snapshot started. Before a lock ahead of
 * the cursor is modified or removed, lq_lock_will_change encodes its old state, and this copy is
 * kept until the cursor reaches its token.
 *
 * A lock may have too many shared holders and waiters to copy or write at once. The copy of a lock
 * therefore leaves them out, and each of the two lists gets a cursor and copies of its own. A change
 * thus copies only the records that it touches, and each record at most once per snapshot.
 *
 * The records of runs come before the locks. They never change, so the snapshot shares them with the table. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_snapshot_impl.h"

#include <string.h>

/* A saved copy of a shared holder or a waiter, encoded as it was when the snapshot started. */
struct saved_item {
    struct lq_heap_node by_order;
    uint32_t len;
    uint8_t bytes[];
};

enum list_kind { HOLDERS, WAITERS, N_LISTS };

/* The shared holders or the waiters of one lock that are still to be written. Items are written in
 * ascending order, which is the token of a holder or the position of a waiter. */
struct lq_snapshot_list {
    enum list_kind kind;
    /* The cursor in the table's list, and the list's last item that belongs to the snapshot. Once
     * the cursor has passed that item, `next` is NULL and the table may free the list. */
    struct lq_list *next, *last;
    struct lq_snapshot_list **owner; /* the table's pointer to this struct, while `next` is set */
    struct lq_heap saved;            /* struct saved_item, by order */
};

/* A saved copy of a lock, encoded as the lock was when the snapshot started. */
struct saved_lock {
    struct lq_heap_node by_token;
    uint32_t len;                            /* 0 once `bytes` have been written */
    struct lq_snapshot_list *lists[N_LISTS]; /* NULL if the lock had no such list */
    uint8_t bytes[];
};

struct lq_snapshot {
    struct lq_table *table;
    /* the cursor: the next lock to write, or the list head once no lock is left */
    struct lq_list *next;
    uint64_t last_token; /* grants with a higher token are not part of the snapshot */
    uint64_t digest;
    /* feature level when the snapshot started; the table's level may rise meanwhile */
    uint8_t level;
    struct lq_run_records runs;
    size_t n_runs_written;
    struct lq_heap saved;     /* struct saved_lock, by token */
    struct lq_buffer scratch; /* the record that is being saved */
    bool is_complete;
};

/* ---- The holders and waiters of one lock. */

static uint64_t order_of(const struct lq_snapshot_list *list, const struct lq_list *link)
{
    return list->kind == HOLDERS
               ? LQ_CONTAINER(link, const struct lq_sharer, in_shared)->grant.token
               : LQ_CONTAINER(link, const struct lq_waiter, in_queue)->position;
}

static void encode_item(const struct lq_snapshot *snapshot, const struct lq_snapshot_list *list,
                        const struct lq_list *link, struct lq_buffer *out)
{
    if (list->kind == HOLDERS) {
        lq_snapshot_encode_holder(
            snapshot->table, &LQ_CONTAINER(link, const struct lq_sharer, in_shared)->grant, out);
    } else {
        lq_snapshot_encode_waiter(snapshot->table, snapshot->level,
                                  LQ_CONTAINER(link, const struct lq_waiter, in_queue), out);
    }
}

/* Starts to track the items from `first` to `last`, and stores the result in `*owner` too. */
static struct lq_snapshot_list *list_new(enum list_kind kind, struct lq_list *first,
                                         struct lq_list *last, struct lq_snapshot_list **owner)
{
    struct lq_snapshot_list *list = lq_malloc(sizeof *list);
    LQ_CHECK(*owner == NULL);
    *list = (struct lq_snapshot_list){.kind = kind, .next = first, .last = last, .owner = owner};
    lq_heap_init(&list->saved);
    *owner = list;
    return list;
}

static void detach(struct lq_snapshot_list *list)
{
    list->next = NULL;
    *list->owner = NULL;
}

static void advance(struct lq_snapshot_list *list)
{
    if (list->next == list->last) {
        detach(list);
    } else {
        list->next = list->next->next;
    }
}

static struct saved_item *take_saved_item(struct lq_snapshot_list *list)
{
    struct lq_heap_node *node = lq_heap_first(&list->saved);
    lq_heap_remove(&list->saved, node);
    return LQ_CONTAINER(node, struct saved_item, by_order);
}

static void list_free(struct lq_snapshot_list *list)
{
    if (list == NULL) {
        return;
    }
    if (list->next != NULL) {
        detach(list);
    }
    while (list->saved.count > 0) {
        lq_free(take_saved_item(list));
    }
    lq_heap_done(&list->saved);
    lq_free(list);
}

/* Returns true if the item belongs to the snapshot and the cursor has not passed it. */
static bool is_ahead(const struct lq_snapshot_list *list, const struct lq_list *link)
{
    uint64_t order = order_of(list, link);
    return order >= order_of(list, list->next) && order <= order_of(list, list->last);
}

/* Returns true for a waiter that was added since the snapshot started. Such a waiter can be between
 * those of the snapshot, if it returned to an earlier position. */
static bool is_added_since(const struct lq_snapshot *snapshot, const struct lq_snapshot_list *list,
                           const struct lq_list *link)
{
    return list->kind == WAITERS &&
           LQ_CONTAINER(link, const struct lq_waiter, in_queue)->added_in ==
               snapshot->table->n_snapshots;
}

static void save_item(struct lq_snapshot *snapshot, struct lq_snapshot_list *list,
                      const struct lq_list *link)
{
    struct lq_buffer *scratch = &snapshot->scratch;
    struct saved_item *item;
    scratch->len = 0;
    encode_item(snapshot, list, link, scratch);
    item = lq_malloc(sizeof *item + scratch->len);
    *item = (struct saved_item){.by_order.place = LQ_HEAP_OUT, .len = (uint32_t)scratch->len};
    memcpy(item->bytes, scratch->bytes, scratch->len);
    lq_heap_insert(&list->saved, &item->by_order, order_of(list, link));
}

/* Makes sure that `list` does not point to the items from `first` to `last`, which are about to be
 * removed. */
static void forget_items(struct lq_snapshot_list *list, const struct lq_list *first,
                         const struct lq_list *last)
{
    uint64_t from = order_of(list, first), to = order_of(list, last);
    bool has_next = order_of(list, list->next) >= from && order_of(list, list->next) <= to;
    bool has_last = order_of(list, list->last) >= from && order_of(list, list->last) <= to;
    if (has_next && has_last) {
        detach(list);
    } else if (has_next) {
        list->next = last->next;
    } else if (has_last) {
        list->last = first->prev;
    }
}

void lq_snapshot_preserve_sharer(struct lq_snapshot *snapshot, struct lq_sharer *sharer)
{
    struct lq_snapshot_list *list = sharer->lock->shared->in_snapshot;
    if (sharer->saved_in != snapshot->table->n_snapshots && is_ahead(list, &sharer->in_shared)) {
        save_item(snapshot, list, &sharer->in_shared);
        sharer->saved_in = snapshot->table->n_snapshots;
    }
}

void lq_snapshot_unlink_sharer(struct lq_snapshot *snapshot, struct lq_sharer *sharer)
{
    lq_snapshot_preserve_sharer(snapshot, sharer);
    forget_items(sharer->lock->shared->in_snapshot, &sharer->in_shared, &sharer->in_shared);
}

void lq_snapshot_unlink_waiters(struct lq_snapshot *snapshot, const struct lq_waiter *first,
                                const struct lq_waiter *last)
{
    struct lq_snapshot_list *list = first->lock->queue->in_snapshot;
    for (const struct lq_list *at = &first->in_queue; at != last->in_queue.next; at = at->next) {
        if (is_ahead(list, at) && !is_added_since(snapshot, list, at)) {
            save_item(snapshot, list, at);
        }
    }
    forget_items(list, &first->in_queue, &last->in_queue);
}

/* Writes the next item of `list`, which may be NULL. Returns false if there is none. */
static bool write_item(const struct lq_snapshot *snapshot, struct lq_snapshot_list *list,
                       struct lq_buffer *out)
{
    uint64_t live, saved;
    bool is_exhausted = list == NULL || (list->next == NULL && list->saved.count == 0);
    if (is_exhausted) {
        return false;
    }
    live = list->next == NULL ? UINT64_MAX : order_of(list, list->next);
    saved = lq_heap_first_ms(&list->saved);
    if (saved <= live) {
        struct saved_item *item = take_saved_item(list);
        lq_buffer_add(out, item->bytes, item->len);
        lq_free(item);
    } else if (!is_added_since(snapshot, list, list->next)) {
        encode_item(snapshot, list, list->next, out);
    }
    if (list->next != NULL && live <= saved) {
        advance(list);
    }
    return true;
}

/* ---- Locks. */

struct lq_snapshot *lq_snapshot_begin(struct lq_table *table, struct lq_buffer *out)
{
    struct lq_snapshot *snapshot = lq_calloc(1, sizeof *snapshot);
    LQ_CHECK(table->snapshot == NULL && !table->is_in_memory);
    snapshot->table = table;
    snapshot->next = table->in_order.next;
    snapshot->level = table->level;
    snapshot->last_token = table->last_token;
    snapshot->digest = lq_table_digest(table);
    snapshot->runs = lq_run_records_share(&table->runs);
    lq_heap_init(&snapshot->saved);
    lq_buffer_init(&snapshot->scratch);
    table->snapshot = snapshot;
    table->n_snapshots = table->n_snapshots % UINT32_MAX + 1; /* 0 marks a new holder */
    lq_snapshot_encode_start(table, out);
    return snapshot;
}

/* Returns the lock at the cursor, or NULL if the cursor has passed the last lock of the snapshot.
 */
static struct lq_lock *under_cursor(const struct lq_snapshot *snapshot)
{
    struct lq_lock *lock = lq_lock_of_link(snapshot->next);
    if (snapshot->next == &snapshot->table->in_order ||
        lq_lock_token(lock) > snapshot->last_token) {
        return NULL;
    }
    return lock;
}

/* Returns true if the lock belongs to the snapshot and has been neither written nor copied yet. */
static bool is_outstanding(const struct lq_snapshot *snapshot, const struct lq_lock *lock)
{
    const struct lq_lock *next = under_cursor(snapshot);
    return next != NULL && !lock->is_preserved && lq_lock_token(lock) >= lq_lock_token(next) &&
           lq_lock_token(lock) <= snapshot->last_token;
}

static void save_lock(struct lq_snapshot *snapshot, struct lq_lock *lock)
{
    struct lq_buffer *scratch = &snapshot->scratch;
    struct lq_queue *queue = lock->queue;
    struct saved_lock *saved;
    scratch->len = 0;
    lq_snapshot_encode_lock(snapshot->table, snapshot->level, lock, scratch);
    saved = lq_malloc(sizeof *saved + scratch->len);
    *saved = (struct saved_lock){.by_token.place = LQ_HEAP_OUT, .len = (uint32_t)scratch->len};
    memcpy(saved->bytes, scratch->bytes, scratch->len);
    if (lock->is_shared && !lq_lock_is_vacant(lock)) {
        struct lq_shared_holders *shared = lock->shared;
        saved->lists[HOLDERS] =
            list_new(HOLDERS, shared->sharers.next, shared->sharers.prev, &shared->in_snapshot);
    }
    if (queue != NULL) {
        saved->lists[WAITERS] =
            list_new(WAITERS, queue->waiters.next, queue->waiters.prev, &queue->in_snapshot);
    }
    lq_heap_insert(&snapshot->saved, &saved->by_token, lq_lock_token(lock));
}

void lq_snapshot_preserve(struct lq_snapshot *snapshot, struct lq_lock *lock)
{
    if (is_outstanding(snapshot, lock)) {
        save_lock(snapshot, lock);
        lock->is_preserved = true;
    }
}

void lq_snapshot_unlink(struct lq_snapshot *snapshot, struct lq_lock *lock)
{
    if (snapshot->next == &lock->in_order) {
        snapshot->next = snapshot->next->next;
    }
    lock->is_preserved = false;
}

static struct saved_lock *first_saved(const struct lq_snapshot *snapshot)
{
    struct lq_heap_node *node = lq_heap_first(&snapshot->saved);
    return node == NULL ? NULL : LQ_CONTAINER(node, struct saved_lock, by_token);
}

static void drop(struct lq_snapshot *snapshot, struct saved_lock *saved)
{
    lq_heap_remove(&snapshot->saved, &saved->by_token);
    list_free(saved->lists[HOLDERS]);
    list_free(saved->lists[WAITERS]);
    lq_free(saved);
}

/* Continues to write a saved lock, and frees it once it is complete. Returns the unused budget. */
static uint64_t write_saved(struct lq_snapshot *snapshot, struct saved_lock *saved, uint64_t budget,
                            struct lq_buffer *out)
{
    if (saved->len > 0) {
        lq_buffer_add(out, saved->bytes, saved->len);
        saved->len = 0;
        budget--;
    }
    for (; budget > 0; budget--) {
        if (!write_item(snapshot, saved->lists[HOLDERS], out) &&
            !write_item(snapshot, saved->lists[WAITERS], out)) {
            drop(snapshot, saved);
            break;
        }
    }
    return budget;
}

/* Moves the cursor past `lock`. A lock with a list is written from a copy, which tracks the progress
 * through that list. */
static void pass(struct lq_snapshot *snapshot, struct lq_lock *lock, struct lq_buffer *out)
{
    if (lock->is_preserved) {
        lock->is_preserved = false; /* its saved copy is written instead */
    } else if (lock->is_shared || lock->queue != NULL) {
        save_lock(snapshot, lock);
    } else {
        lq_snapshot_encode_lock(snapshot->table, snapshot->level, lock, out);
    }
    snapshot->next = snapshot->next->next;
}

bool lq_snapshot_step(struct lq_snapshot *snapshot, uint64_t budget, struct lq_buffer *out)
{
    for (; budget > 0 && snapshot->n_runs_written < snapshot->runs.n; budget--) {
        lq_snapshot_encode_run(snapshot->level, snapshot->runs.items[snapshot->n_runs_written++],
                               out);
    }
    while (budget > 0 && !snapshot->is_complete) {
        struct lq_lock *lock = under_cursor(snapshot);
        if (lock != NULL && lq_lock_token(lock) <= lq_heap_first_ms(&snapshot->saved)) {
            size_t len = out->len;
            pass(snapshot, lock, out);
            budget -= out->len > len;
        } else if (snapshot->saved.count > 0) {
            budget = write_saved(snapshot, first_saved(snapshot), budget, out);
        } else {
            lq_snapshot_encode_trailer(snapshot->digest, out);
            snapshot->is_complete = true;
        }
    }
    return snapshot->is_complete;
}

void lq_snapshot_end(struct lq_snapshot *snapshot)
{
    struct saved_lock *saved;
    if (snapshot == NULL) {
        return;
    }
    while ((saved = first_saved(snapshot)) != NULL) {
        drop(snapshot, saved);
    }
    for (struct lq_lock *lock; (lock = under_cursor(snapshot)) != NULL;) {
        lock->is_preserved = false;
        snapshot->next = snapshot->next->next;
    }
    lq_run_records_done(&snapshot->runs);
    lq_heap_done(&snapshot->saved);
    lq_buffer_done(&snapshot->scratch);
    snapshot->table->snapshot = NULL;
    lq_free(snapshot);
}
