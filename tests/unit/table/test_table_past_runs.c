/* Tests what feature level 8 adds to the rules for runs: rows, the schedule, overdue jobs and the check of zones. The
 * node's clock reads 1,000,000 ms. */
#include "lq_table_runs.h"
#include "support/table_fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

#define ROWS(text) ck_assert_str_eq(rows_text(), text)

LQ_FIXTURE(.setup = setup_table, .teardown = teardown);

static const struct lq_run_record *record(void)
{
    return lq_table_run_at(rig.table, 0);
}

/* Each row is FIRST-LAST COUNTxSTATUS. */
static const char *rows_text(void)
{
    static char text[2000];
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    size_t n = lq_run_record_past(record(), rows), len = 0;
    text[0] = '\0';
    for (size_t i = 0; i < n; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%" PRIu64 "-%" PRIu64 " %ux%u",
                                i == 0 ? "" : ", ", rows[i].first_ms, rows[i].launched_ms,
                                rows[i].count, rows[i].status);
    }
    return text;
}

static void take_key(void)
{
    ck_assert_ptr_nonnull(strstr(lq_table_rig_do(&rig, "F 2 k; A 1 0 30 7 k"), "granted"));
}

static void step(const char *words)
{
    char script[128];
    (void)snprintf(script, sizeof script, "N 1 %" PRIu64 " %s k",
                   lq_table_counts(rig.table).last_token, words);
    ck_assert_ptr_nonnull(strstr(lq_table_rig_do(&rig, script), " ok"));
}

static void attempt(const char *words)
{
    take_key();
    step(words);
}

static void run(unsigned launched_ms, unsigned status)
{
    char words[64];
    (void)snprintf(words, sizeof words, "begin %u", launched_ms);
    attempt(words);
    (void)snprintf(words, sizeof words, "finish %u %u", launched_ms, status);
    step(words);
}

/* ---- Rows. */

LQ_TEST(each_attempt_becomes_a_row_when_the_next_begins)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    DO("I web", "");
    attempt("begin 5500");
    (void)lq_table_rig_after(&rig, 700, "N 1 1 finish 5500 9 k; I other");
    ROWS("");
    rig.wall_ms++;
    attempt("take-over 5600");
    step("take-over 5600"); /* sent again */
    run(6500, 0);
    attempt("begin 7500");
    ROWS("5500-5500 1x9, 5500-5500 1x256, 6500-6500 1x0");
    (void)lq_run_record_past(record(), rows);
    ck_assert(rows[0].started_ms == 1000000 && rows[0].duration_ms == 700);
    ck_assert(rows[0].name_len == 3 && memcmp(rows[0].name, "web", 3) == 0);
    ck_assert(rows[1].started_ms == 1000001 && record()->started_ms == 1000001);
}

static const struct {
    const char *first, *second, *rows;
} gaps[] = {
    {"begin 5500 next 6999 1", "begin 7500", "5500-5500 1x256, 6999-6999 1x257"},
    {"begin 5500 next 7000 1", "begin 7500", "5500-5500 1x256"},
    {"begin 5500 next 0 1", "begin 7500", "5500-5500 1x256"},
    {"begin 5500", "begin 7500 next 9000 1", "5500-5500 1x256"},
};

LQ_TABLE_TEST(a_run_is_missed_if_it_was_due_before_the_new_window, gaps)
{
    attempt(gaps[_i].first);
    attempt(gaps[_i].second);
    ROWS(gaps[_i].rows);
}

LQ_TEST(a_full_record_merges_its_oldest_like_rows)
{
    for (unsigned i = 1; i <= 100; i++) {
        run(1000 * i, i == 3 ? 9 : 0);
    }
    ck_assert(
        strstr(rows_text(), "1000-2000 2x0, 3000-3000 1x9, 4000-70000 67x0, 71000-71000 1x0") ==
        rows_text());
}

/* All neighbors differ, but for the row `_i` and the one after it. */
LQ_LOOP_TEST(the_newest_rows_are_never_merged, 22, 24)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    for (unsigned i = 1; i <= LQ_PAST_RUNS_MAX + 2; i++) {
        run(1000 * i, i == (unsigned)_i + 1 ? i - 1 : i);
    }
    ck_assert_uint_eq(lq_run_record_past(record(), rows), LQ_PAST_RUNS_MAX);
    ck_assert_uint_eq(rows[0].first_ms, _i == 22 ? 1000 : 2000);
    ck_assert_uint_eq(rows[21].count, _i == 22 ? 2 : 1);
}

LQ_TEST(rows_count_as_work_of_the_event_loop)
{
    uint64_t before;
    for (unsigned i = 1; i <= LQ_PAST_RUNS_MAX; i++) {
        run(1000 * i, 0);
    }
    before = lq_table_extra_work(rig.table);
    attempt("begin 99000");
    ck_assert_uint_eq(lq_table_extra_work(rig.table) - before, 4);
}

LQ_TEST(a_name_is_cut_at_a_character)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    (void)snprintf(rig.name, sizeof rig.name, "%079d\xc3\xa9", 0);
    run(1000, 0);
    (void)snprintf(rig.name, sizeof rig.name, "worker web-1  10.0.0.7");
    run(2000, 0);
    run(3000, 0);
    (void)lq_run_record_past(record(), rows);
    ck_assert(rows[0].name_len == 79 && rows[1].name_len == strlen("worker web-1"));
}

LQ_TEST(an_attempt_of_shedlock_is_not_lost)
{
    (void)snprintf(rig.name, sizeof rig.name, "? web (ShedLock)");
    attempt("begin 5500");
    attempt("begin 6500");
    ROWS("");
}

LQ_TEST(rows_begin_with_the_raise)
{
    uint64_t digest;
    lq_table_rig_done(&rig);
    lq_table_rig_init(&rig, LQ_LEVEL_LINKS);
    run(1000, 9);
    run(2000, 0);
    ROWS("");
    ck_assert(record()->started_ms == 0 && lq_table_rig_restore(&rig));
    lq_table_rig_raise(rig.table, LQ_LEVEL_PAST_RUNS);
    digest = lq_table_digest(rig.table);
    ck_assert(lq_table_rig_restore(&rig) && lq_table_digest(rig.table) == digest);
    run(3000, 0);
    ROWS("2000-2000 1x0");
}

/* ---- The schedule. */

static uint64_t overdue_ms(void)
{
    return lq_table_run_overdue_ms(rig.table, record());
}

LQ_TEST(a_short_step_keeps_the_schedule_only_for_the_same_run)
{
    attempt("begin 5500 next 6500 2");
    ck_assert_uint_eq(overdue_ms(), 8500);
    attempt("take-over 5500");
    step("finish 5500 1 next 9000 9");
    ck_assert_uint_eq(overdue_ms(), 8500);
    attempt("take-over 5500 next 7500 2");
    ck_assert_uint_eq(overdue_ms(), 9500);
    attempt("begin 6500");
    ck_assert_uint_eq(overdue_ms(), 0);
}

LQ_TEST(a_job_that_holds_its_lock_is_overdue_after_a_day)
{
    attempt("begin 5500 next 900000000 2");
    ck_assert_uint_eq(overdue_ms(), 1000000 + DAY_MS + 2000);
    take_key();
    ck_assert_uint_eq(overdue_ms(), 900002000);
    attempt("begin 6500 next 0 2");
    ck_assert_uint_eq(overdue_ms(), 0);
}

LQ_TEST(a_recovery_keeps_the_rows_but_expects_no_run)
{
    run(4500, 9);
    attempt("begin 5500 next 6500 2");
    lq_table_disaster_recovery(rig.table, 0, 0);
    ck_assert(lq_table_rig_restore(&rig));
    ROWS("4500-4500 1x9");
    ck_assert(overdue_ms() == 0 && record()->schedule.grace_s == 0);
}

/* ---- Zones. */

/* A run that is due this long after a midnight in UTC, in a zone this far east. */
struct due {
    int64_t at_ms, east_ms, gap_ms;
};

static enum lq_run_verdict begin_in_zone(struct due due)
{
    uint64_t launched_ms = (uint64_t)(100 * DAY_MS + due.at_ms);
    uint64_t next_ms = launched_ms + (uint64_t)due.gap_ms;
    struct lq_command command;
    take_key();
    command = (struct lq_command){.type = LQ_COMMAND_RUN,
                                  .origin = rig.command.origin,
                                  .seq = ++rig.seqs[1],
                                  .limit = 1,
                                  .wall_ms = 200 * DAY_MS,
                                  .token = lq_table_counts(rig.table).last_token,
                                  .value = rig.step,
                                  .key = (const uint8_t *)"k",
                                  .key_len = 1};
    command.value_len = (uint16_t)lq_run_step_encode(
        &(struct lq_run_step){
            .kind = LQ_STEP_BEGIN,
            .from_ms = launched_ms - MINUTE_MS,
            .to_ms = next_ms - MINUTE_MS,
            .launched_ms = launched_ms,
            .is_long = true,
            .schedule = {.next_ms = next_ms, .offset_s = (int32_t)(due.east_ms / 1000)}},
        rig.step);
    rig.outcomes.count = 0;
    lq_table_apply(rig.table, &command, &rig.stamp, &rig.outcomes);
    return (enum lq_run_verdict)rig.outcomes.items[0].cause;
}

#define H HOUR_MS

static const struct {
    struct due first, second;
    bool is_refused;
} zones[] = {
    {{1 * H, 1 * H, DAY_MS}, {2 * H, 0, DAY_MS}, true},   /* 02:00 in Berlin, and then in London */
    {{2 * H, 0, DAY_MS}, {25 * H, 1 * H, DAY_MS}, false}, /* London, and the next night Berlin */
    {{1 * H, 1 * H, DAY_MS}, {26 * H, 0, DAY_MS}, false}, /* all hosts have moved west */
    {{1 * H, 1 * H, DAY_MS}, {14 * H, 1 * H, DAY_MS}, false}, /* a second cron line */
    {{1 * H, 1 * H, DAY_MS}, {3 * H, 0, DAY_MS}, false},      /* another local time */
    {{1 * H, 1 * H, 3 * DAY_MS}, {2 * H, 0, 3 * DAY_MS}, true},
    {{0, 9 * H, 6 * H}, {3 * H, 0, 6 * H}, true}, /* a local time that had its run a gap earlier */
    {{0, 2 * H, 20 * H}, {1 * H, 1 * H, H}, false}, /* a frequent job, when daylight saving ends */
    {{0, 11 * H / 2, H}, {H / 2, 0, H}, true},      /* an hourly job in India, and then in UTC */
    {{1 * H, 1 * H, DAY_MS}, {2 * H, 1000 * (int64_t)LQ_RUN_NO_OFFSET, DAY_MS}, false},
};

LQ_TABLE_TEST(a_local_time_has_one_run, zones)
{
    ck_assert_int_eq(begin_in_zone(zones[_i].first), LQ_VERDICT_OK);
    ck_assert_int_eq(begin_in_zone(zones[_i].second),
                     zones[_i].is_refused ? LQ_VERDICT_CLOCKS_DIFFER : LQ_VERDICT_OK);
}
