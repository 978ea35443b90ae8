/* Tests of the records of runs in snapshots and in the digest. */
#include "lq_run_records.h"
#include "lq_snapshot.h"
#include "lq_table_impl.h"
#include "support/table_fixture.h"

#include <stdio.h>
#include <string.h>

static struct lq_buffer bytes;

/* At time 1700, the run of "a" has succeeded, that of "b" has failed, and that of "c" goes on. */
static void setup_at(uint8_t level)
{
    lq_table_rig_init(&rig, level);
    lq_buffer_init(&bytes);
    lq_table_rig_do(&rig, "I web; A 1 0 30 7 a; A 1 0 30 7 b; A 1 0 30 7 c; N 1 1 begin 5500 a; "
                          "N 1 2 begin 5500 b; N 1 3 begin 5500 c");
    lq_table_rig_after(&rig, 700, "N 1 1 finish 5500 0 a; N 1 2 finish 5500 9 b; R 1 1 a; R 1 2 b");
}

static void setup(void)
{
    setup_at(LQ_LEVEL_MAX);
}

/* "b" runs again, and gets a row for its failure and one for a gap. */
static void add_rows(void)
{
    lq_table_rig_do(&rig,
                    "A 1 0 30 7 b; N 1 4 take-over 5500 next 6500 2 b; N 1 4 finish 5500 0 b; "
                    "N 1 4 begin 7500 next 8500 2 b");
}

static void teardown_all(void)
{
    lq_buffer_done(&bytes);
    teardown();
}

LQ_FIXTURE(.setup = setup, .teardown = teardown_all, .timeout_s = 60);

static struct lq_buffer take_snapshot(void)
{
    struct lq_buffer whole = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &whole);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &whole));
    lq_snapshot_end(snapshot);
    return whole;
}

static bool is_refused(size_t len)
{
    return lq_snapshot_restore(bytes.bytes, len, (const uint8_t[16]){9}) == NULL;
}

LQ_TEST(a_restored_table_continues_every_run)
{
    uint64_t digest = lq_table_digest(rig.table);
    ck_assert(lq_table_rig_restore(&rig));
    ck_assert_uint_eq(lq_table_digest(rig.table), digest);
    DO("N 2 0 begin 5600 a; A 2 0 30 7 b; N 2 4 begin 5600 b",
       "2/1 succeeded; 2/2 granted 4; 2/3 unfinished");
    AFTER(100, "N 2 3 finish 5500 0 c", "2/4 ok");
    ck_assert_uint_eq(lq_table_run_at(rig.table, 2)->run.duration_ms, 800);
}

LQ_LOOP_TEST(records_are_encoded_as_documented, LQ_LEVEL_RUNS, LQ_LEVEL_PAST_RUNS)
{
    static const char wanted[] =
        "\0\3"
        "\0\1a\3web\0\0\0\0\0\0\0\1\0\0\0\0\0\0\x03\xe8"
        "\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\0\x02\xbc\0\0\0\1\0\0"
        "\0\1b\3web\0\0\0\0\0\0\0\2\0\0\0\0\0\0\x03\xe8"
        "\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02\xbc\0\0\0\1\0\x09"
        "\0\1c\3web\0\0\0\0\0\0\0\3\0\0\0\0\0\0\x03\xe8"
        "\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\1\0";
    teardown();
    setup_at((uint8_t)_i);
    bytes = take_snapshot();
    ck_assert_ptr_nonnull(memmem(bytes.bytes, bytes.len, wanted, sizeof wanted - 1));
}

LQ_TEST(the_past_is_encoded_as_documented)
{
    static const char wanted[] =
        "\0\0\0\2\1\0" /* the summary ends */
        "\0\0\0\0\0\x0f\x42\x40\0\0\0\0\0\0\x19\x64\0\0\0\2\x80\0\0\0\0\x2a"
        "\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\0\x15\x7c\0\0\0\0\0\x0f\x42\x40\0\0\0\0\0\0\x02\xbc"
        "\0\0\0\1\0\x09\3web"
        "\0\1c";
    lq_table_rig_do(&rig, "A 1 0 30 7 b; N 1 4 take-over 5500 next 6500 2 b");
    bytes = take_snapshot();
    ck_assert_ptr_nonnull(memmem(bytes.bytes, bytes.len, wanted, sizeof wanted - 1));
}

LQ_TEST(each_step_writes_no_more_records_than_its_budget)
{
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &bytes);
    for (const char *key = "abc"; *key != '\0'; key++) {
        const char start[] = {0, 1, *key, 3};
        ck_assert_ptr_null(memmem(bytes.bytes, bytes.len, start, sizeof start));
        ck_assert(!lq_snapshot_step(snapshot, 1, &bytes));
        ck_assert_ptr_nonnull(memmem(bytes.bytes, bytes.len, start, sizeof start));
    }
    lq_snapshot_end(snapshot);
}

LQ_TEST(a_snapshot_in_progress_ignores_later_steps)
{
    struct lq_buffer wanted = take_snapshot();
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &bytes);
    DO("N 2 3 finish 5500 0 c; A 2 0 30 7 a; N 2 4 forget a; A 2 0 30 7 d; N 2 5 begin 5500 d",
       "2/1 ok; 2/2 granted 4; 2/3 ok; 2/4 granted 5; 2/5 ok");
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    ck_assert_uint_eq(bytes.len, wanted.len);
    ck_assert_mem_eq(bytes.bytes, wanted.bytes, wanted.len);
    lq_buffer_done(&wanted);
}

/* A later release may raise the limit without a new feature level. */
LQ_TEST(a_snapshot_may_exceed_the_limit_with_the_longest_records)
{
    struct lq_run_record record = *lq_table_run_at(rig.table, 0);
    char key[LQ_KEY_MAX + 1];
    memset(record.name, 'n', LQ_NAME_MAX);
    record.name_len = LQ_NAME_MAX;
    for (unsigned i = 0; i < LQ_RUNS_MAX; i++) {
        (void)snprintf(key, sizeof key, "d%0*u", LQ_KEY_MAX - 1, i);
        lq_run_records_put(rig.table, (const uint8_t *)key, LQ_KEY_MAX, &record);
    }
    ck_assert(lq_table_rig_restore(&rig));
    rig.runs_max = LQ_RUNS_MAX;
    DO("N 2 3 begin 6500 c; A 2 0 30 7 e; N 2 4 begin 5500 e", "2/1 ok; 2/2 granted 4; 2/3 full");
    ck_assert_uint_eq(lq_table_count_runs(rig.table), LQ_RUNS_MAX + 3);
}

LQ_TEST(every_damaged_or_missing_byte_is_detected)
{
    add_rows();
    bytes = take_snapshot();
    for (size_t at = 0; at < bytes.len; at++) {
        ck_assert(is_refused(at));
        for (unsigned bit = 1; bit < 256; bit <<= 1) {
            bytes.bytes[at] ^= (uint8_t)bit;
            ck_assert_msg(is_refused(bytes.len), "bit %u of byte %zu", bit, at);
            bytes.bytes[at] ^= (uint8_t)bit;
        }
    }
}

/* ---- Impossible records in a snapshot whose digest is right. */

#define KEY(text) (text), sizeof(text) - 1

static const struct {
    const char *key;
    uint16_t key_len;
    const char *name;
    uint64_t token, began_ms;
    struct lq_run_summary run; /* launched, success, duration, attempts, status */
} records[] = {
    {KEY("k"), "web", 3, 1000, {5500, 4500, 700, 1, 9}}, /* the only possible one */
    {KEY(""), "web", 3, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k\0"), "web", 3, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k\n"), "web", 3, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k\xFF"), "web", 3, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k"), "\xFF", 3, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k"), "web", 0, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k"), "web", 4, 1000, {5500, 4500, 700, 1, 9}},
    {KEY("k"), "web", 3, 1701, {5500, 4500, 0, 1, 9}},
    {KEY("k"), "web", 3, 1000, {0, 0, 700, 1, 0}},
    {KEY("k"), "web", 3, 1000, {LQ_RUN_TIME_MAX_MS, 4500, 700, 1, 9}},
    {KEY("k"), "web", 3, 1000, {5500, 5501, 700, 1, 9}},
    {KEY("k"), "web", 3, 1000, {5500, 5500, 700, 1, 9}},
    {KEY("k"), "web", 3, 1000, {5500, 4500, 700, 1, 0}},
    {KEY("k"), "web", 3, 1000, {5500, 4500, 701, 1, 9}},
    {KEY("k"), "web", 3, 1000, {5500, 4500, 1, 1, LQ_RUN_NO_STATUS}},
    {KEY("k"), "web", 3, 1000, {5500, 4500, 700, 0, 9}},
    {KEY("k"), "web", 3, 1000, {5500, 4500, 700, 1, 257}},
};

LQ_TABLE_TEST(an_impossible_record_is_refused, records)
{
    struct lq_run_record record = {.run = records[_i].run,
                                   .token = records[_i].token,
                                   .began_ms = records[_i].began_ms,
                                   .name_len = (uint8_t)strlen(records[_i].name)};
    memcpy(record.name, records[_i].name, record.name_len);
    lq_run_records_put(rig.table, (const uint8_t *)records[_i].key, records[_i].key_len, &record);
    ck_assert(lq_table_rig_restore(&rig) == (_i == 0));
}

static const uint8_t long_name[LQ_PAST_RUN_NAME_MAX + 1];

static const struct {
    struct lq_past_run row; /* first, launched, started, duration, count, status, name */
    size_t n_rows;
    uint64_t next_ms;
} pasts[] = {
    {{2, 1, 0, 7, 1, 255, 80, long_name}, LQ_PAST_RUNS_MAX, 5501}, /* the only possible one */
    {{2, 1, 0, 7, 1, 255, 0, long_name}, 1, 5500},
    {{0, 1, 0, 7, 1, 255, 0, long_name}, 1, 0},
    {{2, LQ_RUN_TIME_MAX_MS, 0, 7, 1, 255, 0, long_name}, 1, 0},
    {{2, 1, LQ_RUN_TIME_MAX_MS + 1, 7, 1, 255, 0, long_name}, 1, 0},
    {{2, 1, 0, 7, 0, 255, 0, long_name}, 1, 0},
    {{2, 1, 0, 7, 1, LQ_RUN_NO_STATUS, 0, long_name}, 1, 0},
    {{2, 1, 0, 0, 1, LQ_RUN_MISSED + 1, 0, long_name}, 1, 0},
    {{2, 1, 0, 7, 1, 255, 81, long_name}, 1, 0},
    {{2, 1, 0, 7, 1, 255, 1, (const uint8_t *)"\xFF"}, 1, 0},
};

LQ_TABLE_TEST(an_impossible_past_is_refused, pasts)
{
    struct lq_run_record record = *lq_table_run_at(rig.table, 0);
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    uint8_t past[LQ_PAST_RUNS_BYTES_MAX];
    for (size_t i = 0; i < pasts[_i].n_rows; i++) {
        rows[i] = pasts[_i].row;
    }
    record.schedule.next_ms = pasts[_i].next_ms;
    record.past = past;
    record.past_len = lq_past_runs_encode(rows, pasts[_i].n_rows, past);
    lq_run_records_put(rig.table, (const uint8_t *)"k", 1, &record);
    ck_assert(lq_table_rig_restore(&rig) == (_i == 0));
}

/* No table can hold these, so no snapshot with a right digest can be made of them. */
LQ_TEST(too_many_rows_or_part_of_one_are_refused)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX + 1];
    uint8_t past[LQ_PAST_RUNS_BYTES_MAX];
    size_t len, row_len;
    for (size_t i = 0; i <= LQ_PAST_RUNS_MAX; i++) {
        rows[i] = (struct lq_past_run){2, 1, 0, 7, 1, 0, 3, long_name};
    }
    len = lq_past_runs_encode(rows, LQ_PAST_RUNS_MAX + 1, past);
    row_len = len / (LQ_PAST_RUNS_MAX + 1);
    for (size_t cut = 0; cut <= len; cut++) {
        ck_assert(lq_past_runs_are_valid(past, cut) == (cut % row_len == 0 && cut < len));
    }
}

/* The digest is a sum, so it does not depend on the order. */
LQ_TEST(records_out_of_order_are_refused)
{
    struct lq_run_record **items = rig.table->runs.items, *first = items[0];
    items[0] = items[1];
    items[1] = first;
    ck_assert(!lq_table_rig_restore(&rig));
}
