/* Tests which operations wait for space on a full disk, which report it, and that other errors of
 * the same operations are fatal. */
#include "support/disk_faulty_calls.h"

LQ_FIXTURE(.setup = set_up, .teardown = disk_tear_down, .timeout_s = 60);

static void expect_wait_for_space(void)
{
    while (!lq_disk_is_waiting_for_space(disk)) {
        ck_assert(!lq_disk_take(disk, &answer));
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    ck_assert(!lq_disk_take(disk, &answer));
}

static void free_space_and_expect(enum lq_disk_result_kind kind)
{
    fail_with = 0;
    expect_result(kind);
    ck_assert(!lq_disk_is_waiting_for_space(disk));
}

static void block_a_write(int error)
{
    write_one_and_wait();
    break_disk(&fail_durable, 1, error);
    put_term(2);
    ck_assert(lq_journal_finish(&journal, &last_write));
    submit_write();
    expect_wait_for_space();
}

static void expect_recovered_term(uint64_t term)
{
    struct lq_recovery *recovery;
    stop_disk();
    recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, term);
    lq_recovery_free(recovery);
}

LQ_LOOP_TEST(a_journal_write_waits_for_space, 0, 2)
{
    block_a_write(_i == 0 ? ENOSPC : EDQUOT);
    free_space_and_expect(LQ_DISK_WRITTEN);
    expect_recovered_term(2);
}

LQ_TEST(stopping_ends_a_wait_for_space)
{
    block_a_write(ENOSPC);
    expect_recovered_term(1);
}

LQ_TEST(an_io_error_ends_a_wait_for_space)
{
    block_a_write(ENOSPC);
    fail_with = EIO;
    expect_failure(strerror(EIO));
}

/* Runs out of space at each step of starting a new segment in turn: writing the header, the rename,
 * and sealing the old segment. */
LQ_LOOP_TEST(a_new_segment_waits_for_space, 0, 3)
{
    write_one_and_wait();
    break_disk(_i == 1 ? &fail_renames : &fail_durable, _i == 2 ? 2 : 1, ENOSPC);
    submit_segment();
    expect_wait_for_space();
    free_space_and_expect(LQ_DISK_SEGMENT_READY);
    write_term(2);
    expect_recovered_term(2);
}

LQ_TEST(a_removal_waits_for_space)
{
    write_one_and_wait();
    break_disk(&fail_removals, 1, ENOSPC);
    submit((struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = 1});
    expect_wait_for_space();
    free_space_and_expect(LQ_DISK_DELETED);
}

/* A failed directory sync is fatal, because a second sync could succeed without writing anything.
 */
LQ_TEST(a_directory_sync_is_never_retried)
{
    write_one_and_wait();
    break_disk(&fail_dir_syncs, 1, ENOSPC);
    submit_segment();
    expect_failure("cannot sync the directory");
}

LQ_LOOP_TEST(enospc_on_allocate_is_recoverable, 0, 3)
{
    static bool *const which[] = {&fail_reserving, &fail_writes, &fail_syncs};
    break_disk(which[_i], 1, _i == 1 ? EDQUOT : ENOSPC);
    allocate();
    expect_result(LQ_DISK_NO_SPACE);
    ck_assert(!exists("spare-making.tmp") && !exists("spare-ready.tmp"));
    allocate();
    expect_result(LQ_DISK_NO_SPACE);
    fail_with = 0;
    write_term(1);
}

/* A second sync would fail. On a slow disk, one per chunk would stall the journal. */
LQ_TEST(an_awaited_segment_is_synced_once)
{
    break_disk(&fail_syncs, 2, ENOSPC);
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
}

LQ_LOOP_TEST(other_allocate_errors_are_fatal, 0, 4)
{
    static bool *const which[] = {&fail_reserving, &fail_writes, &fail_syncs, &fail_renames};
    break_disk(which[_i], 1, EIO);
    allocate();
    expect_failure("spare-making.tmp: cannot preallocate a journal segment");
}

/* During background preallocation, a full disk is not reported, but an I/O error is. */
LQ_LOOP_TEST(preallocation_tolerates_enospc, 0, 2)
{
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
    break_disk(&fail_reserving, 1, _i == 0 ? ENOSPC : EIO);
    submit_segment();
    await();
    if (_i == 1) { /* the new segment and the I/O error may be reported in either order */
        if (answer.kind == LQ_DISK_SEGMENT_READY) {
            await();
        }
        assert_failed("cannot preallocate");
        return;
    }
    ck_assert_int_eq(answer.kind, LQ_DISK_SEGMENT_READY);
    while (n_left >= 0) { /* wait until preallocation has been attempted */
        (void)usleep(1000);
    }
    allocate();
    expect_result(LQ_DISK_NO_SPACE);
    fail_with = 0;
    write_term(1);
}

LQ_LOOP_TEST(snapshot_enospc_is_reported_once, 0, 2)
{
    bool is_incoming = _i == 1;
    break_disk(&fail_writes, 2, ENOSPC);
    write_snapshot_at(5, is_incoming, 0, "one");
    write_snapshot_at(5, is_incoming, 3, "two");
    write_snapshot_at(5, is_incoming, 6, "three");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, is_incoming));
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 5, is_incoming));
    expect_result(LQ_DISK_SNAPSHOT_FAILED);
    ck_assert_int_eq(answer.is_incoming, is_incoming);
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert_uint_eq(answer.restored->total, 0);
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.own.tmp"));
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.in.tmp"));
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DROP, 5, is_incoming));
    fail_with = 0;
    write_snapshot_at(5, is_incoming, 0, "again");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, is_incoming));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    assert_file_equals(snapshot_of(5, 1), "again");
}

LQ_TEST(an_incoming_snapshot_is_written_without_syncs)
{
    static char text[(1 << 20) + 1];
    int before = n_syncs;
    memset(text, 'x', sizeof text - 1);
    write_snapshot_at(5, true, 0, text);
    ck_assert_uint_eq(lq_disk_incoming_backlog(disk), sizeof text - 1);
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 5, true));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert_uint_eq(lq_disk_incoming_backlog(disk), 0);
    ck_assert_int_eq(n_syncs, before);
}

/* Some file systems report a full disk only on sync, or need space for the rename. */
LQ_LOOP_TEST(enospc_when_finishing_a_snapshot, 0, 2)
{
    write_snapshot_at(5, false, 0, "one");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    break_disk(_i == 0 ? &fail_syncs : &fail_renames, 1, EDQUOT);
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FAILED);
    ck_assert(!exists(snapshot_of(5, 1)));
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.own.tmp"));
}

LQ_LOOP_TEST(other_snapshot_errors_are_fatal, 0, 5)
{
    static bool *const which[] = {&fail_writes, &fail_syncs, &fail_renames, &fail_dir_syncs,
                                  &fail_removals};
    break_disk(which[_i], 1, EIO);
    write_snapshot_at(5, true, 0, "one");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, true));
    if (_i == 4) {
        expect_result(LQ_DISK_SNAPSHOT_FINISHED);
        submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DELETE, 5, false));
    }
    expect_failure("snapshot-00000000000000000005-00000000000000000001");
}

LQ_TEST(unreadable_snapshot_reads_as_empty)
{
    struct lq_effect effect = snapshot_effect(LQ_EFFECT_SNAPSHOT_READ, 5, false);
    write_snapshot_at(5, false, 0, "one");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    break_disk(&fail_reads, 1, EIO);
    effect.len = 3;
    submit(effect);
    expect_result(LQ_DISK_SNAPSHOT_READ);
    ck_assert_uint_eq(answer.len, 0);
}
