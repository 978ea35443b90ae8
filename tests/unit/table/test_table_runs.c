/* Tests the rules for runs in the lock table. The node's clock reads 1,000,000 ms, so
 * a launch may be at 1,300,000 ms, and the horizon is at 1,600,000 ms. */
#include "lq_table_runs.h"
#include "support/table_fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define FORTY_DAYS_MS UINT64_C(3456000000)

#define SAYS(script, verdict) ck_assert_str_eq(verdict_of(script), verdict)
#define HAS(key, text)        ck_assert_str_eq(record_of(key), text)

LQ_FIXTURE(.setup = setup_table, .teardown = teardown);

/* Returns the last outcome of a script, without its origin. */
static const char *verdict_of(const char *script)
{
    return strchr(strrchr(lq_table_rig_do(&rig, script), '/'), ' ') + 1;
}

static const struct lq_run_record *find(const char *key)
{
    return lq_table_run(rig.table, (const uint8_t *)key, strlen(key));
}

static const char *record_of(const char *key)
{
    static char text[400];
    const struct lq_run_record *record = find(key);
    if (record == NULL) {
        return "none";
    }
    (void)snprintf(text, sizeof text,
                   "%" PRIu64 " by '%.*s' %" PRIu64 ", attempt %u, status %u, success %" PRIu64,
                   record->run.launched_ms, record->name_len, (const char *)record->name,
                   record->token, record->run.attempts, record->run.status, record->run.success_ms);
    return text;
}

/* Takes `key` from any holder, sends one step, and returns its verdict. */
static const char *step_as_next_holder(const char *step, const char *key)
{
    char script[128];
    (void)snprintf(script, sizeof script, "F 2 %s; A 1 0 30 7 %s", key, key);
    ck_assert_ptr_nonnull(strstr(verdict_of(script), "granted"));
    (void)snprintf(script, sizeof script, "N 1 %" PRIu64 " %s %s",
                   lq_table_counts(rig.table).last_token, step, key);
    return verdict_of(script);
}

#define NEXT(step, key, verdict) ck_assert_str_eq(step_as_next_holder(step, key), verdict)

/* ---- Begin. */

LQ_TEST(a_run_records_its_holder_its_start_and_its_duration)
{
    DO("I web; A 1 0 30 7 k; I other", "1/1 granted 1");
    AFTER(200, "N 2 1 begin 5500 k", "2/1 ok");
    HAS("k", "5500 by 'web' 1, attempt 1, status 256, success 0");
    ck_assert(find("k")->began_ms == 1200 && find("k")->run.duration_ms == 0);
    AFTER(700, "N 2 1 finish 5999 0 k; R 1 1 k", "2/2 ok; 1/2 released");
    HAS("k", "5500 by 'web' 1, attempt 1, status 0, success 5500");
    ck_assert(find("k")->began_ms == 1200 && find("k")->run.duration_ms == 700);
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 0);
}

/* Token 1 began the run of 5500, and holds the key unless token 2 has replaced it. */
#define RUNNING   "A 1 0 30 7 k; N 1 1 begin 5500 k"
#define SUCCEEDED RUNNING "; N 1 1 finish 5500 0 k"
#define FAILED    RUNNING "; N 1 1 finish 5500 9 k"
#define THEN_2    "; R 1 1 k; A 2 0 30 7 k"

static const struct {
    const char *before, *step, *verdict;
} unchanged[] = {
    /* Each rule, in a state in which later rules match too. */
    {"", "0 begin 1300001", "clocks differ"},
    {"A 1 0 30 7 k", "1 begin 1300001", "clocks differ"},
    {"A 1 0 30 7 k; N 1 1 begin 1300000 k; N 1 1 finish 1300000 0 k", "1 begin 1300001",
     "clocks differ"},
    {SUCCEEDED, "0 begin 5000", "succeeded"},
    {SUCCEEDED, "1 begin 5500", "succeeded"},
    {SUCCEEDED THEN_2, "2 begin 5999", "succeeded"},
    {SUCCEEDED THEN_2, "2 take-over 5999", "succeeded"},
    {SUCCEEDED, "0 begin 4999", "later run"},
    {RUNNING, "1 begin 4999", "later run"},
    {FAILED THEN_2, "2 take-over 4999", "later run"},
    {"A 1 0 30 7 k; N 1 1 begin 6000 k", "1 begin 5999", "later run"},
    {"A 1 0 30 7 k; N 1 1 begin 1300000 k", "1 begin 5500", "later run"},
    {"", "0 begin 1300000", "not holder"},
    {RUNNING, "0 begin 5500", "not holder"},
    {FAILED, "0 take-over 5500", "not holder"},
    {SUCCEEDED, "0 begin 6000", "not holder"},
    {RUNNING THEN_2, "1 begin 5500", "not holder"},
    {RUNNING, "1 begin 5600", "ok"},
    {RUNNING, "1 take-over 5600", "ok"},
    {FAILED, "1 begin 5500", "unfinished"},
    {FAILED, "1 take-over 5500", "unfinished"},
    {RUNNING THEN_2, "2 begin 5000", "unfinished"},
    {FAILED THEN_2, "2 begin 5999", "unfinished"},
    /* Finish. */
    {"A 1 0 30 7 k", "1 finish 5500 0", "not holder"},
    {RUNNING, "0 finish 5500 0", "not holder"},
    {RUNNING, "1 finish 4999 0", "not holder"},
    {RUNNING, "1 finish 6000 0", "not holder"},
    {RUNNING THEN_2, "2 finish 5500 0", "not holder"},
    {RUNNING THEN_2 "; N 2 2 take-over 5600 k", "1 finish 5500 0", "not holder"},
    {RUNNING "; N 1 1 begin 6500 k", "1 finish 5500 0", "not holder"},
    {SUCCEEDED, "1 finish 5500 9", "ok"},
    {FAILED, "1 finish 5500 0", "ok"},
    /* Forget. */
    {"", "0 forget", "not holder"},
    {SUCCEEDED, "0 forget", "not holder"},
    {SUCCEEDED THEN_2, "1 forget", "not holder"},
    {"A 1 0 30 7 k", "1 forget", "no record"},
};

LQ_TABLE_TEST(the_first_matching_rule_decides_and_changes_nothing, unchanged)
{
    struct lq_run_record before = {0}, after = {0};
    char script[64], text[400];
    lq_table_rig_do(&rig, unchanged[_i].before);
    (void)snprintf(text, sizeof text, "%s", record_of("k"));
    before = find("k") == NULL ? before : *find("k");
    rig.stamp.time_ms += 100;
    (void)snprintf(script, sizeof script, "N 2 %s k", unchanged[_i].step);
    SAYS(script, unchanged[_i].verdict);
    HAS("k", text);
    after = find("k") == NULL ? after : *find("k");
    ck_assert(after.began_ms == before.began_ms && after.run.duration_ms == before.run.duration_ms);
}

LQ_LOOP_TEST(a_take_over_keeps_the_launch_and_the_last_success, 0, 2)
{
    SAYS("I a; A 1 0 30 7 k; N 1 1 begin 4500 k; N 1 1 finish 4500 0 k; N 1 1 begin 5500 k", "ok");
    lq_table_rig_after(&rig, 100, _i == 0 ? "I b" : "I b; N 1 1 finish 5500 9 k");
    NEXT("take-over 5100", "k", "ok");
    HAS("k", "5500 by 'b' 2, attempt 2, status 256, success 4500");
    ck_assert(find("k")->began_ms == 1100 && find("k")->run.duration_ms == 0);
    SAYS("I -; N 1 2 finish 5100 255 k", "ok");
    HAS("k", "5500 by 'b' 2, attempt 2, status 255, success 4500");
    NEXT("take-over 5900", "k", "ok");
    SAYS("N 1 3 finish 5900 0 k", "ok");
    HAS("k", "5500 by '' 3, attempt 3, status 0, success 5500");
}

static const struct {
    const char *before, *record;
} earlier[] = {
    {RUNNING THEN_2, "6000 by '' 2, attempt 1, status 256, success 0"},
    {FAILED THEN_2, "6000 by '' 2, attempt 1, status 256, success 0"},
    {SUCCEEDED THEN_2, "6000 by '' 2, attempt 1, status 256, success 5500"},
    {RUNNING THEN_2 "; N 2 2 take-over 5500 k", "6000 by '' 2, attempt 1, status 256, success 0"},
};

LQ_LOOP_TEST(the_next_window_starts_a_new_run, 0, 2 * sizeof earlier / sizeof *earlier)
{
    lq_table_rig_do(&rig, earlier[_i / 2].before);
    SAYS(_i % 2 == 0 ? "N 2 2 begin 6000 k" : "N 2 2 take-over 6000 k", "ok");
    HAS("k", earlier[_i / 2].record);
}

LQ_TEST(a_record_from_beyond_the_horizon_is_replaced_with_its_success)
{
    SAYS("A 1 0 30 7 k; N 1 1 begin 1300000 k; N 1 1 finish 1300000 0 k", "ok");
    rig.wall_ms -= 300000;
    SAYS("N 1 1 begin 5500 k", "later run");
    rig.wall_ms--;
    SAYS("N 1 0 begin 5500 k", "not holder");
    SAYS("N 1 1 begin 5500 k", "ok");
    HAS("k", "5500 by '' 1, attempt 1, status 256, success 0");
}

/* ---- Which grants count. */

static const struct {
    const char *script, *verdict; /* the grant in question has token 2 */
} holders[] = {
    {"A 1 0 30 7 j; A 1 0 30 7 k", "ok"},
    {"A 1 0 30 7 j; T 1 a1 0 1 k", "ok"},
    {"S 1 0 30000 5 7 k; S 2 9000 30000 1 8 k; R 1 1 k", "ok"},
    {"A 1 0 30 7 k; A 1 0 30 7 j", "not holder"},
    {"A 1 0 30 7 k; A 2 9 30 8 k", "not holder"},
    {"A 1 0 30 7 j; A 1 0 30 7 k; F 2 k", "not holder"},
    {"A 1 0 30 7 j; S 1 0 30000 2 7 k", "not holder"},
    {"S 1 0 30000 2 7 k; S 1 0 30000 65535 8 k", "not holder"},
    {"A 1 0 30 7 j; T 1 a1 0 1 #5 k", "not holder"},
    {"A 1 0 30 7 j; J 1 a1 0 1 1 k", "not holder"},
    {"A 1 0 30 7 j; J 1 a1 0 1 x k", "not holder"},
    {"A 1 0 30 7 j; J 1 a1 0 2 x,y k", "not holder"},
};

LQ_TABLE_TEST(only_an_exclusive_holder_without_a_pool_begins_or_forgets, holders)
{
    lq_table_rig_do(&rig, holders[_i].script);
    SAYS("N 2 2 begin 5500 k", holders[_i].verdict);
    ck_assert_uint_eq(lq_table_count_runs(rig.table), strcmp(holders[_i].verdict, "ok") == 0);
    SAYS("N 2 2 forget k", holders[_i].verdict);
    HAS("k", "none");
}

/* Readers that expire together are removed one by one, and the writer joins those that are left. */
LQ_TEST(an_exclusive_holder_that_is_stored_as_a_sharer_counts)
{
    SAYS("S 1 0 1000 5 7 k; S 1 0 1000 5 8 k; A 2 9 30 9 k", "queued");
    AFTER(1001, "X 1 k", "expired; 2/1 granted 3");
    ck_assert_uint_eq(lq_table_counts(rig.table).sharers, 2);
    SAYS("N 2 2 begin 5500 k", "not holder");
    SAYS("N 2 3 begin 5500 k", "ok");
    SAYS("N 2 3 forget k", "ok");
}

/* Without a waiter, an expired grant stays in the table for a while. */
LQ_TEST(an_expired_holder_can_only_finish)
{
    struct lq_holder holder;
    DO("A 1 0 30 7 k", "1/1 granted 1");
    ck_assert(lq_table_holder(rig.table, (const uint8_t *)"k", 1, 0, &holder));
    rig.stamp.time_ms = holder.end_ms - 1;
    SAYS("N 1 1 begin 5500 k", "ok");
    rig.stamp.time_ms++;
    SAYS("N 1 1 begin 5500 k", "not holder");
    SAYS("N 1 1 begin 6500 k", "not holder");
    SAYS("N 1 1 forget k", "not holder");
    SAYS("N 1 1 finish 5500 0 k", "ok");
    HAS("k", "5500 by '' 1, attempt 1, status 0, success 5500");
}

LQ_TEST(a_finish_needs_neither_the_lock_nor_a_right_clock)
{
    SAYS(RUNNING THEN_2 "; N 2 2 begin 5600 k", "unfinished");
    SAYS("N 1 1 finish 5500 0 k; N 2 2 begin 5600 k", "succeeded");
    SAYS("N 2 2 begin 1300000 k; R 2 2 k", "released");
    rig.wall_ms = 0;
    SAYS("N 2 2 finish 1300000 3 k", "ok");
    HAS("k", "1300000 by '' 2, attempt 1, status 3, success 5500");
}

LQ_TEST(a_forgotten_run_can_be_repeated)
{
    SAYS(SUCCEEDED THEN_2 "; N 2 2 forget k", "ok");
    SAYS("N 1 1 finish 5500 0 k", "not holder");
    SAYS("N 2 2 begin 5600 k", "ok");
    HAS("k", "5600 by '' 2, attempt 1, status 256, success 0");
}

LQ_TEST(a_quarantine_blocks_every_step)
{
    struct lq_instance instance;
    SAYS(RUNNING, "ok");
    instance = *lq_table_instance(rig.table);
    instance.is_quarantined = true;
    lq_table_set_instance(rig.table, &instance);
    DO("N 2 1 begin 6500 k; N 2 1 take-over 6500 k; N 2 1 finish 5500 0 k; N 2 1 forget k",
       "2/1 quarantined; 2/2 quarantined; 2/3 quarantined; 2/4 quarantined");
    HAS("k", "5500 by '' 1, attempt 1, status 256, success 0");
}

LQ_TEST(a_repeated_command_is_applied_once)
{
    DO("A 1 0 30 7 k; N 1 1 forget k; N 1 1 begin 5500 k; N 1/2 1 forget k",
       "1/1 granted 1; 1/2 no record; 1/3 ok; 1/2 skipped");
    ck_assert_ptr_nonnull(find("k"));
}

/* ---- The limit. */

LQ_TEST(a_full_table_refuses_only_new_keys)
{
    rig.runs_max = 2;
    NEXT("begin 5500", "a", "ok");
    NEXT("begin 5500", "b", "ok");
    NEXT("begin 5500", "c", "full");
    NEXT("take-over 5500", "c", "full");
    SAYS("N 1 0 begin 5500 c", "not holder");
    HAS("c", "none");
    rig.runs_max = 1; /* as a node of another release may have */
    NEXT("take-over 5500", "a", "ok");
    NEXT("begin 6500", "b", "ok");
    NEXT("forget", "a", "ok");
    NEXT("begin 5500", "c", "full");
    rig.runs_max = 2;
    NEXT("begin 5500", "c", "ok");
}

LQ_TEST(records_do_not_count_toward_the_state_bytes)
{
    uint64_t bytes;
    DO("A 1 0 30 7 k", "1/1 granted 1");
    rig.stamp.limits.state_bytes = bytes = lq_table_counts(rig.table).state_bytes;
    SAYS("N 1 1 begin 5500 k", "ok");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, bytes);
}

/* The table caches the earliest start, so a restored table must choose the same record. */
LQ_LOOP_TEST(a_full_table_replaces_the_earliest_start_after_40_days, 0, 2)
{
    rig.runs_max = 4;
    NEXT("begin 9500", "c", "ok");
    NEXT("begin 9500", "bb", "ok");
    NEXT("begin 9500", "b", "ok");
    rig.stamp.time_ms++;
    NEXT("begin 5500", "a", "ok");
    rig.stamp.time_ms += FORTY_DAYS_MS - 1;
    NEXT("begin 5500", "w", "full");
    ck_assert(_i == 0 || lq_table_rig_restore(&rig));
    rig.stamp.time_ms++;
    SAYS("N 1 0 begin 5500 w", "not holder");
    SAYS("N 1 3 finish 9500 0 b", "ok"); /* which is no start */
    NEXT("begin 5500", "w", "ok");
    ck_assert(find("b") == NULL && find("bb") != NULL && find("c") != NULL);
    NEXT("take-over 9500", "bb", "ok");
    NEXT("begin 5500", "x", "ok");
    ck_assert(find("c") == NULL && find("bb") != NULL);
    NEXT("begin 5500", "y", "full");
    rig.stamp.time_ms++;
    NEXT("begin 5500", "y", "ok");
    HAS("a", "none");
    ck_assert_uint_eq(lq_table_count_runs(rig.table), 4);
}

LQ_TEST(a_table_with_room_keeps_old_records)
{
    NEXT("begin 5500", "a", "ok");
    rig.stamp.time_ms += 10 * FORTY_DAYS_MS;
    NEXT("begin 5500", "b", "ok");
    ck_assert_ptr_nonnull(find("a"));
}

LQ_TEST(records_are_listed_in_bytewise_order)
{
    static const char *const keys[] = {"B", "a", "a/b", "b", "\xC3\xA9"};
    for (size_t i = 0; i < 5; i++) {
        NEXT("begin 5500", keys[(2 * i + 4) % 5], "ok");
    }
    for (size_t i = 0; i < 5; i++) {
        ck_assert_ptr_eq(lq_table_run_at(rig.table, i), find(keys[i]));
    }
    ck_assert_ptr_null(lq_table_run_at(rig.table, 5));
    ck_assert_uint_eq(lq_table_run_index(rig.table, NULL, 0), 0);
    ck_assert_uint_eq(lq_table_run_index(rig.table, (const uint8_t *)"a/", 2), 2);
    HAS("a/", "none");
}
