/* Tests the quarantine length of a restored cluster, the addresses that it probes, and what it keeps. */
#include "lq_limits.h"
#include "lq_table_runs.h"
#include "support/disaster_recovery_rig.h"

#include <stdio.h>

#define HOUR_MS UINT64_C(3600000)

static struct lq_disaster_recovery result;
static struct lq_disaster_recovery_options options;

static void set_up(void)
{
    setup();
    options = usual_options();
    result = (struct lq_disaster_recovery){0};
}

static void tear_down(void)
{
    lq_disaster_recovery_done(&result);
    teardown();
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

static void restore_file(const struct lq_buffer *file)
{
    struct lq_disaster_recovery next;
    if (!lq_disaster_recovery_restore(file->bytes, file->len, &options, &next)) {
        ck_abort_msg("refused: %s", next.text);
    }
    lq_disaster_recovery_done(&result);
    result = next;
}

/* Backs up the old cluster at feature level `level`, and restores the backup. If `lease_ms` is not
 * 0, the backup includes an extra acquire of `key`. That acquire waits if `key` is "a", which is
 * already held, and is granted otherwise. */
static void restore(uint8_t level, uint64_t max_lease_ms, const char *key, uint32_t lease_ms)
{
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_command command = acquire(key, 60, 1);
    struct lq_snapfile_head head = {.cluster = CLUSTER, .index = 9, .term = 2, .members_index = 1};
    struct lq_outcomes outcomes = {0};
    struct lq_buffer file;
    if (level > 1) {
        lq_table_raise_level(
            table,
            &(struct lq_level_entry){.level = level, .instance = 7, .max_lease_ms = max_lease_ms});
    }
    if (lease_ms > 0) {
        command.origin = one;
        command.seq = 4;
        command.lease_ms = lease_ms;
        lq_table_apply(table, &command, &(struct lq_stamp){.time_ms = 6000, .limits = table_limits},
                       &outcomes);
    }
    file = file_of(head, table);
    restore_file(&file);
    lq_buffer_done(&file);
    lq_outcomes_done(&outcomes);
    lq_table_free(table);
}

/* Test cases for the quarantine length. The backed-up lock table holds leases of 10 s and 20 s.
 * Some cases add a lease of 2^26 ms (about 18.6 hours), a length that is stored without rounding.
 */
static const struct {
    uint64_t recorded_ms, given_ms, wanted_ms;
    const char *key;
    uint64_t expected_ms;
    uint32_t lease_ms;
    uint8_t level;
    bool is_assumed;
} lengths[] = {
    {.level = 1, .key = "c", .expected_ms = 3636000, .is_assumed = true},
    {.level = 1, .key = "c", .given_ms = 3000, .expected_ms = 257550},
    {.level = 2, .key = "c", .expected_ms = 3636000, .is_assumed = true},
    {.level = 2, .key = "c", .given_ms = 3000, .expected_ms = 20200},
    {.level = 2, .key = "c", .lease_ms = 1 << 26, .expected_ms = 67779953, .is_assumed = true},
    {.level = 2, .key = "a", .lease_ms = 1 << 26, .expected_ms = 67779953, .is_assumed = true},
    {.level = 3, .key = "c", .recorded_ms = 30000, .expected_ms = 30300},
    {.level = 3,
     .key = "c",
     .recorded_ms = 24 * HOUR_MS,
     .given_ms = 3000,
     .expected_ms = 87264000},
    {.level = 3, .key = "c", .recorded_ms = 30000, .given_ms = HOUR_MS, .expected_ms = 3636000},
    {.level = 3, .key = "c", .recorded_ms = 30000, .wanted_ms = 99000, .expected_ms = 99000},
    {.level = 3, .key = "c", .recorded_ms = 30000, .wanted_ms = 1000, .expected_ms = 30300},
};

LQ_TABLE_TEST(quarantine_outlasts_every_known_or_allowed_lease, lengths)
{
    options.max_lease_ms = lengths[_i].given_ms;
    options.quarantine_ms = lengths[_i].wanted_ms;
    restore(lengths[_i].level, lengths[_i].recorded_ms, lengths[_i].key, lengths[_i].lease_ms);
    ck_assert_uint_eq(result.quarantine_ms, lengths[_i].expected_ms);
    ck_assert(result.is_lease_assumed == lengths[_i].is_assumed);
}

/* Below feature level 3, only the log entries record the leader's max_lease. */
LQ_TEST(a_recovery_takes_the_lease_limit_from_the_log)
{
    const struct lq_stamp stamp = {.time_ms = 6000, .limits.lease_ms = 5 * HOUR_MS};
    struct lq_buffer entry = {0};
    lq_level_put(&entry, &(struct lq_level_entry){.level = 2});
    put_bytes(&old, LAST_INDEX + 1, LQ_ENTRY_LEVEL, &entry);
    entry.len = 0;
    lq_entry_begin(&entry, &stamp, 2);
    lq_entry_end(&entry, &stamp);
    put_bytes(&old, LAST_INDEX + 2, LQ_ENTRY_COMMANDS, &entry);
    rig_flush(&old);
    lq_buffer_done(&entry);
    recover(&old.files, NULL, &result);
    ck_assert_uint_eq(result.lease_ms, 5 * HOUR_MS);
}

LQ_TEST(a_restore_reports_the_revocations_that_it_keeps)
{
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_buffer file;
    lq_table_raise_level(table, &(struct lq_level_entry){.level = LQ_LEVEL_MAX, .instance = 7});
    lq_table_change_revocation(table,
                               &(struct lq_revocation_change){.action = LQ_REVOCATION_ADD,
                                                              .revocation.subject = "billing"});
    file = file_of(
        (struct lq_snapfile_head){.cluster = CLUSTER, .index = 9, .term = 2, .members_index = 1},
        table);
    restore_file(&file);
    ck_assert_uint_eq(result.revocations, 1);
    lq_buffer_done(&file);
    lq_table_free(table);
}

/* The new snapshot is written in batches of 100,000 locks. */
LQ_TEST(a_restore_of_many_locks_can_be_restored_again)
{
    const struct lq_stamp stamp = {.time_ms = 6000,
                                   .limits = {.keys = 200000, .state_bytes = UINT64_MAX}};
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_outcomes outcomes = {0};
    struct lq_buffer file;
    for (unsigned i = 0; i < 100000; i++) {
        char key[16];
        struct lq_command command;
        (void)snprintf(key, sizeof key, "%u", i);
        command = acquire(key, 0, 9);
        command.origin = one;
        command.seq = 4 + i;
        lq_table_apply(table, &command, &stamp, &outcomes);
    }
    file = file_of(
        (struct lq_snapfile_head){.cluster = CLUSTER, .index = 9, .term = 2, .members_index = 1},
        table);
    restore_file(&file);
    options.cluster++;
    restore_file(&result.snapshot);
    ck_assert_uint_eq(result.keys, 2 + 100000);
    lq_outcomes_done(&outcomes);
    lq_buffer_done(&file);
    lq_table_free(table);
}

LQ_TEST(an_unfinished_quarantine_is_inherited)
{
    options.address = "new:1";
    options.quarantine_ms = 5 * HOUR_MS;
    restore(3, 30000, "c", 0);
    options.cluster++;
    options.address = "newer:1";
    options.quarantine_ms = 0;
    restore_file(&result.snapshot);
    ck_assert_uint_eq(result.quarantine_ms, 5 * HOUR_MS);
    ck_assert_uint_eq(result.former.n, 4);
    ck_assert_str_eq(result.former.items[0].address, "new:1");
}

LQ_LOOP_TEST(the_other_members_are_probed_unless_it_is_a_drill, 0, 2)
{
    struct lq_recovery *recovery = read_disk(CLUSTER, &old.files, NULL, LQ_RECOVERY_GOOD);
    options.address = "two:1";
    options.is_drill = _i == 1;
    ck_assert(lq_disaster_recovery_recover(recovery, &options, &result));
    ck_assert_uint_eq(result.former.n, options.is_drill ? 0 : 2);
    if (!options.is_drill) {
        ck_assert_str_eq(result.former.items[0].address, "one:1");
        ck_assert_str_eq(result.former.items[1].address, "three:1");
    }
    lq_recovery_free(recovery);
}

/* ---- The feature level and the runs. */

static void assert_new_state(uint8_t level, size_t n_runs)
{
    struct lq_snapfile_head head;
    struct lq_buffer state = {0};
    struct lq_table *table;
    uint64_t check;
    ck_assert_int_eq(lq_snapfile_read(result.snapshot.bytes, result.snapshot.len, UINT64_MAX, &head,
                                      &state, &check),
                     LQ_SNAPFILE_OK);
    table = lq_snapshot_restore(state.bytes, state.len, secret);
    ck_assert_ptr_nonnull(table);
    ck_assert_uint_eq(result.level, level);
    ck_assert_uint_eq(lq_table_level(table), level);
    ck_assert_uint_eq(lq_table_count_runs(table), n_runs);
    lq_table_free(table);
    lq_buffer_done(&state);
}

LQ_LOOP_TEST(a_restore_keeps_the_level_but_has_at_least_5, 1, LQ_LEVEL_MAX + 1)
{
    restore((uint8_t)_i, 0, "c", 0);
    assert_new_state((uint8_t)(_i < 5 ? 5 : _i), 0);
}

LQ_LOOP_TEST(a_recovery_keeps_the_level_in_the_log, 5, LQ_LEVEL_MAX + 1)
{
    struct lq_buffer entry = {0};
    lq_level_put(&entry, &(struct lq_level_entry){
                             .level = (uint8_t)_i, .instance = 7, .max_lease_ms = HOUR_MS});
    put_bytes(&old, LAST_INDEX + 1, LQ_ENTRY_LEVEL, &entry);
    rig_flush(&old);
    lq_buffer_done(&entry);
    recover(&old.files, NULL, &result);
    assert_new_state((uint8_t)_i, 0);
}

/* The holder of "a" begins a run, which is in the backup, or in the snapshot of the old disk. */
LQ_LOOP_TEST(a_restore_and_a_recovery_keep_the_runs, 0, 2)
{
    uint8_t step[LQ_RUN_LONG_STEP_BYTES];
    const struct lq_command begin = {.type = LQ_COMMAND_RUN,
                                     .origin = one,
                                     .seq = 4,
                                     .limit = 1,
                                     .token = 1,
                                     .value = step,
                                     .value_len = LQ_RUN_SHORT_STEP_BYTES,
                                     .key = (const uint8_t *)"a",
                                     .key_len = 1};
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_outcomes outcomes = {0};
    struct lq_buffer file;
    lq_run_step_encode(
        &(struct lq_run_step){
            .kind = LQ_STEP_BEGIN, .from_ms = 5000, .to_ms = 6000, .launched_ms = 5500},
        step);
    lq_table_raise_level(table, &(struct lq_level_entry){.level = 6, .instance = 7});
    lq_table_apply(table, &begin, &(struct lq_stamp){.time_ms = 6000, .limits = table_limits},
                   &outcomes);
    file = file_of(
        (struct lq_snapfile_head){
            .cluster = CLUSTER, .index = LAST_INDEX, .term = LAST_TERM, .members_index = 1},
        table);
    if (_i == 0) {
        restore_file(&file);
    } else {
        recover(&old.files, &file, &result);
    }
    assert_new_state(6, 1);
    lq_buffer_done(&file);
    lq_outcomes_done(&outcomes);
    lq_table_free(table);
}
