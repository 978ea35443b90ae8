/* Tests the disk operations that a replica requests, and what is on disk when each result is
 * reported. */
#include "support/disk_rig.h"

static void is_zero(const char *name, uint64_t from, uint64_t to)
{
    struct lq_buffer bytes = read_file(name);
    ck_assert_uint_ge(bytes.len, to);
    ck_assert(lq_journal_is_zero(bytes.bytes + from, to - from));
    lq_buffer_done(&bytes);
}

LQ_FIXTURE(.setup = disk_set_up, .teardown = disk_tear_down, .timeout_s = 60);

/* ---- Segments. */

LQ_TEST(an_allocated_file_is_filled_with_zeros)
{
    struct stat status;
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
    is_zero("spare-ready.tmp", 0, SIZE);
    ck_assert_int_eq(stat(path_of("spare-ready.tmp"), &status), 0);
    ck_assert_int_ge(status.st_blocks * 512, (long)SIZE); /* not sparse */
    ck_assert_uint_eq(status.st_mode & 0777, 0600);
}

LQ_TEST(preallocated_file_becomes_a_segment_with_a_header)
{
    struct lq_buffer bytes;
    next_segment();
    bytes = read_file(segment_of(1));
    ck_assert_uint_eq(bytes.len, SIZE);
    ck_assert_mem_eq(bytes.bytes, journal.header, LQ_SECTOR);
    lq_buffer_done(&bytes);
    is_zero(segment_of(1), LQ_SECTOR, SIZE);
    ck_assert(!exists("spare-ready.tmp"));
}

LQ_TEST(previous_segment_is_sealed)
{
    struct lq_buffer bytes;
    next_segment();
    next_segment();
    bytes = read_file(segment_of(1));
    ck_assert_mem_eq(bytes.bytes + SIZE - LQ_SECTOR, journal.seal, LQ_SECTOR);
    lq_buffer_done(&bytes);
    is_zero(segment_of(2), LQ_SECTOR, SIZE);
}

LQ_TEST(a_batch_is_written_where_it_belongs)
{
    struct lq_buffer bytes;
    struct lq_disk_counters counters;
    write_term(1);
    bytes = read_file(segment_of(1));
    ck_assert_mem_eq(bytes.bytes + last_write.offset, last_write.bytes, last_write.len);
    lq_buffer_done(&bytes);
    counters = lq_disk_counters(disk);
    ck_assert_uint_eq(counters.writes, 1);
    ck_assert_uint_eq(counters.bytes, last_write.len);
    ck_assert_uint_ge(counters.longest_us, counters.last_us);
    ck_assert_uint_gt(counters.free_bytes, 0);
}

LQ_TEST(an_old_segment_is_removed)
{
    next_segment();
    next_segment();
    submit((struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = 1});
    expect_result(LQ_DISK_DELETED);
    ck_assert(!exists(segment_of(1)) && exists(segment_of(2)));
}

/* ALLOCATE requests a different size than was preallocated, as it does after a configuration
 * change. */
LQ_TEST(preallocated_file_of_another_size_is_recreated)
{
    struct stat status;
    next_segment();
    submit((struct lq_effect){.kind = LQ_EFFECT_ALLOCATE, .len = 3 * SIZE});
    expect_result(LQ_DISK_ALLOCATED);
    ck_assert_int_eq(stat(path_of("spare-ready.tmp"), &status), 0);
    ck_assert_int_eq(status.st_size, 3 * SIZE);
    is_zero("spare-ready.tmp", 0, 3 * SIZE);
}

/* Round trip: the next start recovers everything that was written. */
LQ_TEST(a_thousand_batches_are_recovered)
{
    uint64_t term = 0;
    struct lq_recovery *recovery;
    while (term < 1000) {
        write_term(++term);
    }
    ck_assert_uint_gt(journal.segment.number, 5);
    stop_disk();
    recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 1000);
    lq_recovery_free(recovery);
    ck_assert(!exists("spare-making.tmp") && !exists("spare-ready.tmp"));
}

LQ_TEST(journal_resumes_after_restart)
{
    struct lq_recovery *recovery;
    write_term(1);
    stop_disk();
    start_disk();
    write_term(2); /* reopens the segment */
    stop_disk();
    recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 2);
    lq_recovery_free(recovery);
}

/* The segment was created before a restart and has not been written since, so its file is not open.
 * Writing the segment's trailer (sealing it) must still work. */
LQ_TEST(segment_of_an_earlier_boot_is_sealed)
{
    struct lq_recovery *recovery;
    write_term(1);
    stop_disk();
    start_disk();
    next_segment();
    write_term(2);
    stop_disk();
    recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 2);
    lq_recovery_free(recovery);
}

/* ---- Snapshots. */

LQ_LOOP_TEST(a_snapshot_is_written_in_pieces, 0, 2)
{
    bool is_incoming = _i == 1;
    write_snapshot_at(5, is_incoming, 0, "first, ");
    write_snapshot_at(5, is_incoming, 7, "second");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, is_incoming));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    ck_assert_int_eq(answer.is_incoming, is_incoming);
    assert_file_equals(snapshot_of(5, 1), "first, second");
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.own.tmp"));
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.in.tmp"));
}

LQ_TEST(offset_0_restarts_a_snapshot)
{
    write_snapshot_at(5, false, 0, "a longer beginning");
    write_snapshot_at(5, false, 0, "short");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    assert_file_equals(snapshot_of(5, 1), "short");
}

LQ_TEST(local_and_incoming_snapshots_are_kept_separate)
{
    write_snapshot_at(5, false, 0, "own");
    write_snapshot_at(5, true, 0, "incoming");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 5, true));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert_uint_eq(answer.restored->total, 8);
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    assert_file_equals(snapshot_of(5, 1), "own");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, true));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    assert_file_equals(snapshot_of(5, 1), "incoming");
}

LQ_TEST(dropped_snapshot_is_removed)
{
    write_snapshot_at(5, true, 0, "of no use");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DROP, 5, true));
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 5, true));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert_uint_eq(answer.restored->total, 0);
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.in.tmp"));
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DROP, 6, true)); /* this snapshot was never started */
    write_snapshot_at(7, true, 0, "next");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 7, true));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert_uint_eq(answer.restored->total, 4);
}

LQ_TEST(superseded_snapshot_is_removed)
{
    write_snapshot_at(5, true, 0, "left behind");
    write_snapshot_at(6, true, 0, "newer");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_LOAD, 6, true));
    expect_result(LQ_DISK_SNAPSHOT_LOADED);
    ck_assert(!exists("snapshot-00000000000000000005-00000000000000000001.in.tmp"));
}

static void expect_read(uint64_t index, uint64_t offset, size_t len, const char *text)
{
    struct lq_effect effect = snapshot_effect(LQ_EFFECT_SNAPSHOT_READ, index, false);
    effect.offset = offset;
    effect.len = len;
    submit(effect);
    expect_result(LQ_DISK_SNAPSHOT_READ);
    ck_assert_uint_eq(answer.offset, offset);
    ck_assert_uint_eq(answer.len, strlen(text));
    ck_assert_mem_eq(answer.bytes, text, answer.len);
}

LQ_TEST(finished_snapshots_are_read_in_chunks)
{
    for (uint64_t index = 5; index <= 6; index++) {
        write_snapshot_at(index, false, 0, index == 5 ? "the fifth" : "the sixth");
        submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, index, false));
        expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    }
    expect_read(5, 0, 3, "the");
    expect_read(6, 4, 100, "sixth");
    expect_read(5, 4, 100, "fifth");
    expect_read(5, 9, 100, "");
    expect_read(5, 1000, 100, "");
    expect_read(7, 0, 100, ""); /* no such snapshot */
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DELETE, 5, false));
    expect_read(5, 0, 100, "");
    ck_assert(!exists(snapshot_of(5, 1)) && exists(snapshot_of(6, 1)));
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DELETE, 5, false)); /* deleting twice is harmless */
    expect_read(6, 0, 3, "the");
}

LQ_TEST(deleted_snapshot_is_noticed_by_the_next_transfer)
{
    write_snapshot_at(5, false, 0, "the fifth");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    expect_read(5, 0, 3, "the");
    ck_assert_int_eq(unlink(path_of(snapshot_of(5, 1))), 0);
    expect_read(5, 4, 100, "fifth");
    expect_read(5, 0, 3, "");
}

/* After a snapshot file is replaced, reads return the new contents. */
LQ_TEST(replaced_snapshot_is_reopened)
{
    write_snapshot_at(5, false, 0, "old");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    expect_read(5, 0, 3, "old");
    write_snapshot_at(5, true, 0, "new");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, true));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    expect_read(5, 0, 3, "new");
}
