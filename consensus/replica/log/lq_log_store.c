/* Groups journal records into batches, requests their writes, and tracks which are durable. */
#include "lq_log_store.h"

#include "lq_check.h"
#include "lq_heap.h"
#include "lq_mem.h"

#include <string.h>

/* A record that waits for the next batch, with a copy of its payload. */
struct waiting {
    struct lq_list in_store;
    struct lq_journal_record record;
    uint8_t bytes[];
};

void lq_store_init(struct lq_store *store, const struct lq_journal *journal,
                   struct lq_effects *effects)
{
    *store = (struct lq_store){.journal = *journal, .effects = effects};
    store->last_index = journal->state.tail.last.index;
    lq_list_init(&store->waiting);
}

void lq_store_done(struct lq_store *store)
{
    struct lq_list *member;
    while ((member = lq_list_take(&store->waiting)) != NULL) {
        lq_free(LQ_CONTAINER(member, struct waiting, in_store));
    }
    lq_free(store->replaced);
    lq_journal_done(&store->journal);
}

/* ---- Queuing records. */

static void record_replaced(struct lq_store *store, uint64_t index)
{
    if (store->n_replaced == store->replaced_cap) {
        store->replaced_cap = store->replaced_cap == 0 ? 8 : 2 * store->replaced_cap;
        store->replaced = lq_realloc(store->replaced, store->replaced_cap, sizeof *store->replaced);
    }
    store->replaced[store->n_replaced++] =
        (struct lq_replaced){.position = store->n_put, .index = index};
}

/* Updates the last log index for `record`. If the record truncates the log, also remembers the
 * truncation. The write of a replaced entry may still be in flight, and its completion must not
 * make the new entry at that index count as durable. */
static void track_log(struct lq_store *store, const struct lq_journal_record *record)
{
    if (record->kind == LQ_JOURNAL_ENTRY) {
        if (record->index <= store->last_index) {
            record_replaced(store, record->index);
        }
        store->last_index = record->index;
    } else if (record->kind == LQ_JOURNAL_RESTART) {
        record_replaced(store, record->index + 1); /* the snapshot covers the earlier entries */
        store->last_index = record->index;
    }
}

static void enqueue(struct lq_store *store, const struct lq_journal_record *record)
{
    struct waiting *waiting = lq_malloc(sizeof *waiting + record->len);
    waiting->record = *record;
    if (record->len > 0) {
        memcpy(waiting->bytes, record->bytes, record->len);
    }
    waiting->record.bytes = waiting->bytes;
    lq_list_init(&waiting->in_store);
    lq_list_append(&store->waiting, &waiting->in_store);
    store->waiting_bytes += record->len;
}

uint64_t lq_store_put(struct lq_store *store, const struct lq_journal_record *record)
{
    store->n_put++;
    track_log(store, record);
    if (lq_list_is_empty(&store->waiting) && lq_journal_put(&store->journal, record)) {
        store->n_journal++;
    } else {
        enqueue(store, record);
    }
    return store->n_put;
}

/* Moves as many waiting records as fit into the open batch. */
static void fill_batch(struct lq_store *store)
{
    while (!lq_list_is_empty(&store->waiting)) {
        struct waiting *first = LQ_CONTAINER(store->waiting.next, struct waiting, in_store);
        if (!lq_journal_put(&store->journal, &first->record)) {
            return;
        }
        store->n_journal++;
        store->waiting_bytes -= first->record.len;
        lq_list_remove(&first->in_store);
        lq_free(first);
    }
}

uint64_t lq_store_durable(const struct lq_store *store)
{
    return store->n_durable;
}

bool lq_store_is_full(const struct lq_store *store)
{
    return store->retry_ms != 0 || store->is_waiting_for_space;
}

uint64_t lq_store_backlog(const struct lq_store *store)
{
    uint64_t in_flight = store->journal.is_in_flight ? store->journal.in_flight.used : 0;
    return store->journal.pending.used + in_flight + store->waiting_bytes;
}

/* ---- Writing. */

static void start_write(struct lq_store *store)
{
    struct lq_journal_write write;
    if (!lq_journal_finish(&store->journal, &write)) {
        uint64_t len = lq_journal_next_segment_bytes(&store->journal);
        store->state = LQ_STORE_ALLOCATING;
        lq_effects_put(store->effects, &(struct lq_effect){.kind = LQ_EFFECT_ALLOCATE, .len = len});
        return;
    }
    store->state = LQ_STORE_WRITING;
    store->n_in_flight = store->n_journal;
    store->in_flight_index = store->journal.state.tail.last.index;
    lq_effects_put(store->effects, &(struct lq_effect){.kind = LQ_EFFECT_WRITE, .write = write});
    fill_batch(store);
}

void lq_store_run(struct lq_store *store, uint64_t now_ms)
{
    if (store->state == LQ_STORE_FULL && now_ms >= store->retry_ms) {
        store->state = LQ_STORE_IDLE;
    }
    if (store->state == LQ_STORE_IDLE) {
        fill_batch(store);
        if (!lq_journal_is_empty(&store->journal)) {
            start_write(store);
        }
    }
}

void lq_store_allocated(struct lq_store *store, uint64_t salt)
{
    struct lq_effect effect = {.kind = LQ_EFFECT_SEGMENT};
    LQ_CHECK(store->state == LQ_STORE_ALLOCATING);
    lq_journal_begin_segment(&store->journal, salt, &effect.write, &effect.seal);
    store->state = LQ_STORE_BEGINNING;
    lq_effects_put(store->effects, &effect);
}

void lq_store_no_space(struct lq_store *store, uint64_t now_ms)
{
    LQ_CHECK(store->state == LQ_STORE_ALLOCATING);
    store->state = LQ_STORE_FULL;
    store->retry_ms = now_ms + LQ_STORE_RETRY_MS;
}

void lq_store_segment_ready(struct lq_store *store)
{
    LQ_CHECK(store->state == LQ_STORE_BEGINNING);
    start_write(store);
}

uint64_t lq_store_written(struct lq_store *store)
{
    uint64_t index = store->in_flight_index;
    size_t kept = 0;
    LQ_CHECK(store->state == LQ_STORE_WRITING);
    lq_journal_durable(&store->journal);
    store->state = LQ_STORE_IDLE;
    store->n_durable = store->n_in_flight;
    for (size_t i = 0; i < store->n_replaced; i++) {
        const struct lq_replaced *replaced = &store->replaced[i];
        if (replaced->position > store->n_durable) {
            if (replaced->index <= index) {
                index = replaced->index - 1;
            }
            store->replaced[kept++] = *replaced;
        }
    }
    store->n_replaced = kept;
    return index;
}

void lq_store_trim(struct lq_store *store, uint64_t first_index)
{
    uint64_t number;
    if (store->is_deleting || store->state == LQ_STORE_BEGINNING) {
        /* Delete only one segment at a time. Delete none until the seal (trailer) of the previous
         * segment has been written. */
        return;
    }
    number = lq_journal_deletable(&store->journal, first_index);
    if (number > 0) {
        store->is_deleting = true;
        lq_effects_put(store->effects,
                       &(struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = number});
    }
}

void lq_store_deleted(struct lq_store *store)
{
    LQ_CHECK(store->is_deleting);
    store->is_deleting = false;
    lq_journal_deleted(&store->journal);
}

bool lq_store_is_busy(const struct lq_store *store)
{
    return store->state != LQ_STORE_IDLE && store->state != LQ_STORE_FULL;
}

uint64_t lq_store_deadline(const struct lq_store *store)
{
    return store->state == LQ_STORE_FULL ? store->retry_ms : LQ_NEVER;
}
