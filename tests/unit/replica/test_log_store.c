/* Tests the log store with a manually driven disk: which I/O requests the store makes, and what it
 * reports as durable. */
#include "lq_heap.h"
#include "lq_log_store.h"
#include "lq_mem.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <string.h>

#define SEGMENT_BYTES LQ_JOURNAL_SEGMENT_MIN
#define SEGMENTS_MAX  400

static struct lq_effects effects;
static struct lq_store store;
static uint8_t *files[SEGMENTS_MAX + 1]; /* indexed by segment number; NULL: no file */
static struct lq_effect effect;          /* the store's latest I/O request */
static uint64_t now_ms, salt;

static void set_up(void)
{
    struct lq_journal journal;
    lq_effects_init(&effects);
    lq_journal_init(&journal, 7, 1, SEGMENT_BYTES);
    lq_store_init(&store, &journal, &effects);
    now_ms = 1000;
    salt = 77;
}

static void tear_down(void)
{
    lq_store_done(&store);
    lq_effects_done(&effects);
    for (size_t i = 0; i <= SEGMENTS_MAX; i++) {
        lq_free(files[i]);
        files[i] = NULL;
    }
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

/* ---- The disk. */

static bool take(void)
{
    return lq_effects_take(&effects, &effect);
}

static void takes(enum lq_effect_kind kind)
{
    LQ_FAST_ASSERT(take());
    LQ_FAST_ASSERT(effect.kind == kind);
}

static void takes_nothing(void)
{
    LQ_FAST_ASSERT(!take());
}

static void write_out(const struct lq_journal_write *write)
{
    if (write->len > 0) {
        LQ_FAST_ASSERT(write->number <= SEGMENTS_MAX && files[write->number] != NULL);
        LQ_FAST_ASSERT(write->offset + write->len <= SEGMENT_BYTES);
        memcpy(files[write->number] + write->offset, write->bytes, write->len);
    }
}

static void begin_segment(void)
{
    lq_store_allocated(&store, ++salt);
    takes(LQ_EFFECT_SEGMENT);
    files[effect.write.number] = lq_calloc(1, SEGMENT_BYTES);
    write_out(&effect.write);
    write_out(&effect.seal);
    lq_store_segment_ready(&store);
}

/* Runs the store and executes its I/O requests (effects), until a batch is being written or nothing
 * is left to do. */
static void run(void)
{
    lq_store_run(&store, now_ms);
    if (take()) {
        if (effect.kind == LQ_EFFECT_ALLOCATE) {
            begin_segment();
            takes(LQ_EFFECT_WRITE);
        }
        LQ_FAST_ASSERT(effect.kind == LQ_EFFECT_WRITE);
    }
}

static uint64_t finish(void)
{
    LQ_FAST_ASSERT(effect.kind == LQ_EFFECT_WRITE);
    write_out(&effect.write);
    return lq_store_written(&store);
}

/* ---- Records. */

static uint64_t put_term(uint64_t term)
{
    return lq_store_put(&store, &(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = term});
}

static uint64_t put(uint64_t index, uint64_t term, uint32_t len)
{
    static const uint8_t bytes[1000];
    return lq_store_put(&store, &(struct lq_journal_record){
                                    .kind = LQ_JOURNAL_ENTRY,
                                    .type = 1,
                                    .len = len,
                                    .index = index,
                                    .term = term,
                                    .check = lq_journal_entry_check(index, term, 1, bytes, len),
                                    .bytes = bytes});
}

/* ---- Tests. */

LQ_TEST(one_batch_is_in_flight)
{
    uint64_t first, second;
    first = put_term(1);
    lq_store_run(&store, now_ms);
    takes(LQ_EFFECT_ALLOCATE);
    ck_assert_uint_eq(effect.len, SEGMENT_BYTES);
    lq_store_run(&store, now_ms); /* must not request the allocation again */
    takes_nothing();
    begin_segment();
    takes(LQ_EFFECT_WRITE);
    second = put(1, 1, 10);
    lq_store_run(&store, now_ms);
    takes_nothing();
    ck_assert_uint_eq(lq_store_durable(&store), 0);
    ck_assert_uint_eq(finish(), 0);
    ck_assert_uint_eq(lq_store_durable(&store), first);
    lq_store_run(&store, now_ms);
    takes(LQ_EFFECT_WRITE);
    ck_assert_uint_lt(lq_store_durable(&store), second);
    ck_assert_uint_eq(finish(), 1);
    ck_assert_uint_eq(lq_store_durable(&store), second);
    lq_store_run(&store, now_ms);
    takes_nothing();
    ck_assert_uint_eq(lq_store_deadline(&store), LQ_NEVER);
}

static uint64_t scanned;

static void on_record(void *context, const struct lq_journal_record *record,
                      const struct lq_journal_state *state)
{
    (void)context;
    (void)state;
    if (record->kind == LQ_JOURNAL_ENTRY) {
        ck_assert_uint_eq(record->index, ++scanned);
    }
}

LQ_TEST(records_that_wait_keep_their_order)
{
    struct lq_journal_scan scan;
    struct lq_journal_finding finding;
    (void)put_term(1);
    for (uint64_t index = 1; index <= 100; index++) {
        uint64_t position = put(index, 1, index % 3 == 0 ? 900 : 1);
        ck_assert_uint_eq(position, index + 1);
    }
    ck_assert(!lq_list_is_empty(&store.waiting));
    ck_assert_uint_gt(lq_store_backlog(&store), 33 * 900);
    for (uint64_t index = 0, turn = 0; index < 100; turn++) {
        uint64_t reported;
        run();
        reported = finish();
        ck_assert_uint_ge(reported, index);
        ck_assert_uint_eq(lq_store_durable(&store), reported + 1);
        index = reported;
        ck_assert_uint_lt(turn, 100);
    }
    ck_assert_uint_lt(lq_store_backlog(&store), 100); /* only batch headers remain */
    lq_journal_scan_init(&scan, 7, 1, on_record, NULL);
    for (uint64_t number = 1; files[number] != NULL; number++) {
        ck_assert(lq_journal_scan_segment(&scan, number, files[number], SEGMENT_BYTES));
    }
    ck_assert_int_eq(lq_journal_scan_end(&scan, &finding), LQ_JOURNAL_CLEAN);
    ck_assert_uint_eq(scanned, 100);
    lq_journal_scan_done(&scan);
}

LQ_TEST(a_write_of_replaced_entries_is_not_reported)
{
    (void)put_term(1);
    for (uint64_t index = 1; index <= 6; index++) {
        (void)put(index, 1, 10);
    }
    run();
    (void)put_term(2);
    (void)put(4, 2, 10); /* replaces entry 4 while entries 1 to 6 are being written */
    ck_assert_uint_eq(finish(), 3);
    run();
    (void)put(5, 2, 10);
    ck_assert_uint_eq(finish(), 4);
    run();
    ck_assert_uint_eq(finish(), 5);
}

LQ_TEST(the_lowest_replaced_entry_limits_the_durable_index)
{
    (void)put_term(1);
    for (uint64_t index = 1; index <= 9; index++) {
        (void)put(index, 1, 10);
    }
    run();
    (void)put_term(2);
    (void)put(5, 2, 10);
    (void)put(6, 2, 10);
    (void)put(7, 2, 10);
    (void)put_term(3);
    (void)put(7, 3, 10);
    (void)put(8, 3, 10);
    ck_assert_uint_eq(finish(), 4);
    run();
    ck_assert_uint_eq(finish(), 8);
}

/* When a log entry is overwritten, the old entry no longer counts as durable. This holds even while
 * the new entry is still waiting for space in a write batch. */
LQ_TEST(a_queued_replacement_limits_the_durable_index)
{
    (void)put_term(1);
    for (uint64_t index = 1; index <= 3; index++) {
        (void)put(index, 1, 10);
    }
    run();
    for (uint64_t index = 4; index <= 12; index++) {
        (void)put(index, 1, 900);
    }
    ck_assert(!lq_list_is_empty(&store.waiting));
    (void)put_term(2);
    (void)put(2, 2, 10);
    ck_assert_uint_eq(finish(), 1);
    for (int i = 0; i < 6 && lq_store_durable(&store) < store.n_put; i++) {
        run();
        ck_assert_uint_eq(finish(), lq_store_durable(&store) < store.n_put ? 1 : 2);
    }
    ck_assert_uint_eq(lq_store_durable(&store), store.n_put);
}

LQ_TEST(a_log_restart_invalidates_earlier_writes)
{
    uint64_t position;
    (void)put_term(5);
    for (uint64_t index = 1; index <= 9; index++) {
        (void)put(index, 5, 10);
    }
    run();
    position = lq_store_put(
        &store, &(struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = 4, .term = 5});
    (void)put(5, 5, 10);
    ck_assert_uint_le(finish(), 4); /* the durable index must not exceed the snapshot's index */
    ck_assert_uint_lt(lq_store_durable(&store), position);
    run();
    ck_assert_uint_eq(finish(), 5);
    ck_assert_uint_gt(lq_store_durable(&store), position);
}

LQ_TEST(a_full_disk_is_retried_and_loses_nothing)
{
    (void)put_term(1);
    (void)put(1, 1, 10);
    lq_store_run(&store, now_ms);
    takes(LQ_EFFECT_ALLOCATE);
    lq_store_no_space(&store, now_ms);
    (void)put(2, 1, 10);
    lq_store_run(&store, now_ms);
    takes_nothing();
    ck_assert_uint_eq(lq_store_deadline(&store), now_ms + LQ_STORE_RETRY_MS);
    lq_store_run(&store, now_ms + LQ_STORE_RETRY_MS - 1);
    takes_nothing();
    now_ms += LQ_STORE_RETRY_MS;
    lq_store_run(&store, now_ms);
    takes(LQ_EFFECT_ALLOCATE);
    lq_store_no_space(&store, now_ms);
    now_ms += LQ_STORE_RETRY_MS;
    lq_store_run(&store, now_ms);
    takes(LQ_EFFECT_ALLOCATE);
    begin_segment();
    takes(LQ_EFFECT_WRITE);
    ck_assert_uint_eq(finish(), 2);
}

/* Appends entries after `index` until segment `n` has been started. Returns the last index. */
static uint64_t fill_to(uint64_t n, uint64_t index)
{
    while (store.journal.segment.number < n) {
        (void)put(++index, 1, 900);
        run();
        (void)finish();
    }
    return index;
}

LQ_TEST(obsolete_segments_are_deleted_one_at_a_time)
{
    uint64_t last;
    (void)put_term(1);
    last = fill_to(5, 0);
    lq_store_trim(&store, last + 1);
    takes_nothing(); /* no deletion, because no snapshot covers the segment */
    (void)lq_store_put(
        &store, &(struct lq_journal_record){.kind = LQ_JOURNAL_MARK, .index = last, .term = 1});
    run();
    lq_store_trim(&store, last + 1);
    takes_nothing(); /* no deletion, because the snapshot's journal record is not durable yet */
    effect.kind = LQ_EFFECT_WRITE;
    effect.write = (struct lq_journal_write){0};
    (void)lq_store_written(&store);
    lq_store_trim(&store, 1);
    takes_nothing(); /* no deletion, because the log is still needed from index 1 on */
    for (uint64_t number = 1; number <= 4; number++) {
        lq_store_trim(&store, last + 1);
        takes(LQ_EFFECT_DELETE);
        ck_assert_uint_eq(effect.number, number);
        lq_store_trim(&store, last + 1);
        takes_nothing(); /* no second deletion starts until the first has finished */
        lq_store_deleted(&store);
    }
    lq_store_trim(&store, last + 1);
    takes_nothing(); /* the newest segment is never deleted */
}

/* The old segment must not be deleted before its trailer (the seal) has been written. */
LQ_TEST(a_segment_is_not_deleted_while_its_successor_is_begun)
{
    uint64_t last;
    (void)put_term(1);
    last = fill_to(2, 0);
    (void)lq_store_put(
        &store, &(struct lq_journal_record){.kind = LQ_JOURNAL_MARK, .index = last, .term = 1});
    run();
    (void)finish();
    lq_store_trim(&store, last + 1);
    takes(LQ_EFFECT_DELETE);
    lq_store_deleted(&store);
    while (true) { /* append entries until a third segment is needed */
        (void)put(++last, 1, 900);
        lq_store_run(&store, now_ms);
        LQ_FAST_ASSERT(take());
        if (effect.kind == LQ_EFFECT_ALLOCATE) {
            break;
        }
        (void)finish();
    }
    (void)lq_store_put(
        &store, &(struct lq_journal_record){.kind = LQ_JOURNAL_MARK, .index = last, .term = 1});
    lq_store_trim(&store, last + 1);
    takes_nothing();
    lq_store_allocated(&store, ++salt);
    takes(LQ_EFFECT_SEGMENT);
    files[effect.write.number] = lq_calloc(1, SEGMENT_BYTES);
    write_out(&effect.write);
    lq_store_trim(&store, last + 1);
    ck_assert(!store.is_deleting);
    write_out(&effect.seal);
    lq_store_segment_ready(&store);
    takes(LQ_EFFECT_WRITE);
    (void)finish();
    lq_store_trim(&store, last + 1);
    LQ_FAST_ASSERT(!take() || effect.kind == LQ_EFFECT_DELETE);
}

/* ---- Random operations, checked against a model. */

struct model {
    uint64_t positions[2000]; /* for each log index, the journal position of its latest entry */
    uint64_t terms[2000];
    uint64_t base, last, term;
};

static void put_one(struct model *model, struct lq_rand *rand)
{
    uint64_t index = model->last + 1;
    if (lq_rand_below(rand, 8) == 0) {
        index = model->base + 1 + lq_rand_below(rand, model->last - model->base + 1);
        (void)put_term(++model->term);
    } else if (lq_rand_below(rand, 60) == 0) {
        uint64_t above = model->last > model->base ? model->last - model->base : 1;
        /* Choose a snapshot index within the log or past its end. */
        model->base += 1 + lq_rand_below(rand, above + 4);
        model->last = model->base;
        (void)put_term(++model->term);
        (void)lq_store_put(&store, &(struct lq_journal_record){.kind = LQ_JOURNAL_RESTART,
                                                               .index = model->base,
                                                               .term = model->term});
        return;
    }
    model->last = index;
    model->terms[index] = model->term;
    model->positions[index] = put(index, model->term, (uint32_t)lq_rand_below(rand, 1000));
}

LQ_LOOP_TEST(exactly_the_durable_entries_are_reported, 0, 30)
{
    static struct model model;
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    bool is_in_flight = false;
    model = (struct model){.term = 1};
    (void)put_term(1);
    for (int i = 0; i < 1000 && model.last < 1900; i++) {
        if (lq_rand_below(&rand, 2) == 0) {
            put_one(&model, &rand);
        }
        if (!is_in_flight && lq_store_durable(&store) < store.n_put) {
            run();
            is_in_flight = true;
        } else if (is_in_flight && lq_rand_below(&rand, 3) == 0) {
            uint64_t reported = finish(), expected = model.base;
            is_in_flight = false;
            while (expected < model.last &&
                   model.positions[expected + 1] <= lq_store_durable(&store)) {
                expected++;
            }
            if (expected > model.base) {
                LQ_FAST_ASSERT(reported == expected);
            } else {
                LQ_FAST_ASSERT(reported <= model.base);
            }
        }
    }
}
