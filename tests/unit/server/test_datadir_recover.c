/* Tests reading a data directory at startup: what is recovered, what is refused and with which
 * message, what is synced, and what is removed. */
#include "support/datadir_rig.h"
#include "support/disaster_recovery_rig.h"

static struct rig rig;

static void set_up(void)
{
    root_init();
    create_datadir();
    old_disk_init(&rig);
}

static void tear_down(void)
{
    lq_datadir_close(&dir);
    rig_done(&rig);
    root_done();
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

static void write_snapshot(uint64_t index)
{
    struct lq_buffer file = snapshot_at(index, CLUSTER);
    write_file(snapshot_of(index, term_of(index)), file.bytes, file.len);
    lq_buffer_done(&file);
}

static struct lq_recovery_summary summary_of(enum lq_recovery_verdict verdict)
{
    struct lq_recovery *recovery = recover_datadir(verdict);
    struct lq_recovery_summary facts = lq_recovery_summary(recovery);
    lq_recovery_free(recovery);
    return facts;
}

static void cannot_be_read(const char *expected)
{
    enum lq_recovery_verdict verdict;
    ck_assert_ptr_null(lq_datadir_recover(&dir, hash_secret, &verdict));
    assert_contains(dir.text, expected);
    assert_contains(dir.text, data_path);
}

LQ_TEST(an_empty_directory_is_blank)
{
    ck_assert_uint_eq(summary_of(LQ_RECOVERY_BLANK).last_index, 0);
    ck_assert_str_eq(dir.text, "");
}

LQ_TEST(all_state_is_recovered)
{
    struct lq_recovery_summary facts;
    write_segments(&rig.files);
    write_snapshot(3);
    facts = summary_of(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(facts.term, SEEN_TERM);
    ck_assert_uint_eq(facts.vote, 2);
    ck_assert_uint_eq(facts.boot, BOOT);
    ck_assert_uint_eq(facts.last_index, LAST_INDEX);
    ck_assert_uint_eq(facts.snapshot_index, 3);
    ck_assert_str_eq(dir.text, "");
}

LQ_TEST(segments_are_read_in_the_order_of_their_numbers)
{
    rig_begin_segment(&rig);
    for (uint64_t index = LAST_INDEX + 1; rig.journal.segment.number < 12; index++) {
        rig_put_entry(&rig, index, 4000);
        rig_flush(&rig);
    }
    write_segments(&rig.files);
    ck_assert(exists(segment_of(11)));
    /* These log entries hold filler data that a real replica would not write. So check only that
     * recovery finds the right last index. */
    lq_datadir_close(&dir);
    ck_assert(lq_datadir_open_read_only(&dir, data_path));
    {
        enum lq_recovery_verdict verdict;
        struct lq_recovery *recovery = lq_datadir_recover(&dir, hash_secret, &verdict);
        ck_assert_uint_eq(lq_recovery_summary(recovery).last_index,
                          rig.journal.state.tail.last.index);
        lq_recovery_free(recovery);
    }
}

/* ---- Torn writes and corrupt files. */

LQ_TEST(torn_tail_is_reported_and_dropped)
{
    struct lq_journal_write last;
    static const uint8_t zeros[LQ_SECTOR];
    rig_put_entry(&rig, LAST_INDEX + 1, 2000);
    last = rig_finish(&rig);
    files_write(&rig.files, &last);
    write_segments(&rig.files);
    patch(segment_of(1), last.offset + LQ_SECTOR, zeros, sizeof zeros);
    ck_assert_uint_eq(summary_of(LQ_RECOVERY_TORN).last_index, LAST_INDEX);
    assert_contains(dir.text, "torn");
    assert_contains(dir.text, data_path);
}

/* Recovery must report a flipped bit as corruption, and not just discard the damaged records. This
 * holds both in the middle of the log and in the last batch. */
LQ_LOOP_TEST(a_flipped_bit_is_refused, 0, 2)
{
    struct lq_journal_write last;
    rig_put_term(&rig, SEEN_TERM + 1, 1);
    last = rig_finish(&rig);
    files_write(&rig.files, &last);
    write_segments(&rig.files);
    write_file("spare-ready.tmp", "x", 1);
    flip(segment_of(1), _i == 0 ? 2 * LQ_SECTOR + 9 : last.offset + 40);
    lq_recovery_free(recover_datadir(LQ_RECOVERY_CORRUPT));
    assert_contains(dir.text, "/segment-00000000000000000001: journal segment 1, offset");
    assert_contains(dir.text, "loquet member replace");
    ck_assert(dir.is_damaged);
    assert_contains(dir.text, data_path);
    ck_assert(exists("spare-ready.tmp")); /* recovery removed nothing */
}

LQ_LOOP_TEST(a_missing_segment_is_refused, 0, 3)
{
    rig_begin_segment(&rig);
    rig_put_term(&rig, SEEN_TERM + 1, 1);
    rig_flush(&rig);
    rig_begin_segment(&rig);
    write_segments(&rig.files);
    ck_assert_int_eq(unlink(path_of(segment_of(1 + (uint64_t)_i))), 0);
    lq_recovery_free(recover_datadir(LQ_RECOVERY_CORRUPT));
    assert_contains(dir.text, _i == 1 ? "missing" : "segment");
}

LQ_LOOP_TEST(a_segment_of_the_wrong_size_is_refused, 0, 4)
{
    static const off_t sizes[] = {0, 100, SEGMENT_BYTES - 1, SEGMENT_BYTES + LQ_SECTOR};
    write_segments(&rig.files);
    ck_assert_int_eq(truncate(path_of(segment_of(1)), sizes[_i]), 0);
    lq_recovery_free(recover_datadir(LQ_RECOVERY_CORRUPT));
    assert_contains(dir.text, "size");
}

/* The files are sparse, and must be rejected by size without being read. */
LQ_LOOP_TEST(a_giant_file_is_not_read, 0, 2)
{
    write_segments(&rig.files);
    write_snapshot(3);
    ck_assert_int_eq(truncate(path_of(_i == 0 ? segment_of(1) : snapshot_of(3, 1)),
                              (off_t)1 << (_i == 0 ? 31 : 37)),
                     0);
    cannot_be_read("File too large");
}

LQ_LOOP_TEST(special_file_is_not_read, 0, 2)
{
    ck_assert_int_eq(_i == 0 ? mkdir(path_of(segment_of(1)), 0700)
                             : symlink("/dev/zero", path_of(segment_of(1))),
                     0);
    cannot_be_read("segment-00000000000000000001");
}

LQ_LOOP_TEST(invalid_file_names_are_reported, 0, 8)
{
    static const char *const names[] = {
        "segment-1",
        "segment-00000000000000000000",
        "segment-00000000000000000002.bak",
        "segment-99999999999999999999",
        "segment- 0000000000000000002",
        "snapshot-00000000000000000005",
        "snapshot-00000000000000000005-00000000000000000001 (copy)",
        "snapshot-00000000000000000005-00000000000000000001-and-a-very-long-name",
    };
    write_segments(&rig.files);
    write_file(names[_i], "x", 1);
    cannot_be_read("invalid segment or snapshot file name");
    assert_contains(dir.text, "/s");
}

LQ_TEST(other_files_are_left_alone)
{
    write_segments(&rig.files);
    write_file("README", "x", 1);
    write_file("mine.tmp", "x", 1);
    (void)summary_of(LQ_RECOVERY_GOOD);
    ck_assert(exists("README") && exists("mine.tmp"));
}

/* ---- Snapshots and cleanup. */

LQ_TEST(temp_files_and_old_snapshots_are_removed)
{
    write_segments(&rig.files);
    for (uint64_t index = 3; index <= 6; index++) {
        write_snapshot(index);
    }
    write_file("spare-making.tmp", "x", 1);
    write_file("spare-ready.tmp", "x", 1);
    write_file("snapshot-00000000000000000007-00000000000000000001.in.tmp", "x", 1);
    write_file("snapshot-00000000000000000007-00000000000000000001.own.tmp", "x", 1);
    write_file("identity.tmp", "x", 1);
    flip(snapshot_of(6, LAST_TERM), 100);
    ck_assert_uint_eq(summary_of(LQ_RECOVERY_GOOD).snapshot_index, 5);
    assert_contains(dir.text, snapshot_of(6, LAST_TERM));
    assert_contains(dir.text, "was skipped");
    ck_assert_str_eq(dir.skipped_snapshot, snapshot_of(6, LAST_TERM));
    ck_assert(exists(snapshot_of(6, LAST_TERM)) && exists(snapshot_of(5, 1)));
    ck_assert(exists(snapshot_of(4, 1)) && !exists(snapshot_of(3, 1)));
    ck_assert(!exists("spare-making.tmp") && !exists("spare-ready.tmp"));
    ck_assert(!exists("snapshot-00000000000000000007-00000000000000000001.in.tmp"));
    ck_assert(!exists("snapshot-00000000000000000007-00000000000000000001.own.tmp"));
    ck_assert(!exists("identity.tmp") && exists("identity") && exists(segment_of(1)));
}

LQ_TEST(read_only_removes_and_syncs_nothing)
{
    write_segments(&rig.files);
    for (uint64_t index = 3; index <= 6; index++) {
        write_snapshot(index);
    }
    write_file("spare-ready.tmp", "x", 1);
    lq_datadir_close(&dir);
    lq_file_calls.fsync = NULL; /* any call to fsync crashes the test */
    ck_assert(lq_datadir_open_read_only(&dir, data_path));
    ck_assert_uint_eq(summary_of(LQ_RECOVERY_GOOD).snapshot_index, 6);
    ck_assert(exists("spare-ready.tmp") && exists(snapshot_of(3, 1)));
}

LQ_TEST(misnamed_snapshot_is_reported)
{
    struct lq_buffer file = snapshot_at(4, CLUSTER);
    write_segments(&rig.files);
    write_file(snapshot_of(5, 1), file.bytes, file.len);
    lq_buffer_done(&file);
    cannot_be_read("contains the snapshot of index 4, term 1");
}

LQ_TEST(segments_of_another_cluster_are_refused)
{
    write_segments(&rig.files);
    lq_datadir_close(&dir);
    ck_assert_int_eq(unlink(path_of("identity")), 0);
    write_file("identity", "loquet-data 1\ncluster 00000000000000c2\nnode 3\n", 46);
    open_datadir();
    lq_recovery_free(recover_datadir(LQ_RECOVERY_CORRUPT));
    assert_contains(dir.text, "cluster");
}

/* ---- Disk errors. */

static int n_calls, fail_at, fail_with;

static bool fails(void)
{
    errno = fail_with;
    return ++n_calls == fail_at;
}

static int sync_or_fail(int fd)
{
    return fails() ? -1 : fsync(fd);
}

static ssize_t read_or_fail(int fd, void *bytes, size_t len, off_t offset)
{
    return fails() ? -1 : pread(fd, bytes, len > 1000 ? 1000 : len, offset);
}

static int remove_or_fail(int fd, const char *name, int flags)
{
    return fails() ? -1 : unlinkat(fd, name, flags);
}

LQ_LOOP_TEST(every_failure_is_reported, 0, 3)
{
    static const char *const expected[] = {"cannot sync: Input/output error",
                                           "cannot read: Input/output error",
                                           "cannot remove: Input/output error"};
    write_segments(&rig.files);
    write_snapshot(3);
    write_file("spare-ready.tmp", "x", 1);
    fail_with = EIO;
    lq_file_calls.fsync = _i == 0 ? sync_or_fail : fsync;
    lq_file_calls.pread = _i == 1 ? read_or_fail : pread;
    lq_file_calls.unlinkat = _i == 2 ? remove_or_fail : unlinkat;
    for (fail_at = 1;; fail_at++) {
        enum lq_recovery_verdict verdict;
        struct lq_recovery *recovery;
        n_calls = 0;
        recovery = lq_datadir_recover(&dir, hash_secret, &verdict);
        lq_recovery_free(recovery);
        if (n_calls < fail_at) {
            ck_assert_ptr_nonnull(recovery);
            break;
        }
        ck_assert_ptr_null(recovery);
        assert_contains(dir.text, expected[_i]);
    }
    /* Check that the loop tried enough failure points. When syncs or reads are made to fail, at
     * least three calls must have been hit: for the directory and for two files. */
    ck_assert_int_gt(fail_at, _i == 2 ? 1 : 3);
}

LQ_LOOP_TEST(a_corrupt_file_system_counts_as_damage, 0, 2)
{
    enum lq_recovery_verdict verdict;
    write_segments(&rig.files);
    fail_with = _i == 0 ? EBADMSG : EUCLEAN;
    fail_at = 1;
    n_calls = 0;
    lq_file_calls.pread = read_or_fail;
    ck_assert_ptr_null(lq_datadir_recover(&dir, hash_secret, &verdict));
    ck_assert(dir.is_damaged);
    assert_contains(dir.text, "loquet member replace");
}

LQ_TEST(enospc_during_cleanup_is_ignored)
{
    write_segments(&rig.files);
    write_file("spare-making.tmp", "x", 1);
    fail_with = ENOSPC;
    fail_at = 1;
    lq_file_calls.unlinkat = remove_or_fail;
    (void)summary_of(LQ_RECOVERY_GOOD);
    ck_assert(exists("spare-making.tmp"));
}

LQ_TEST(eintr_is_retried)
{
    write_segments(&rig.files);
    fail_with = EINTR;
    fail_at = 1;
    lq_file_calls.fsync = sync_or_fail;
    (void)summary_of(LQ_RECOVERY_GOOD);
    ck_assert_int_gt(n_calls, 2);
    n_calls = 0;
    fail_at = 3;
    lq_file_calls.pread = read_or_fail; /* also returns short reads */
    ck_assert_uint_eq(summary_of(LQ_RECOVERY_GOOD).last_index, LAST_INDEX);
    ck_assert_int_gt(n_calls, SEGMENT_BYTES / 1000);
}
