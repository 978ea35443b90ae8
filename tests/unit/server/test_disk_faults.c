/* Tests which results are reported when the disk fails or hangs. */
#include "support/disk_faulty_calls.h"

LQ_FIXTURE(.setup = set_up, .teardown = disk_tear_down, .timeout_s = 60);

/* ---- The journal: every error except a full disk is fatal. */

LQ_LOOP_TEST(failed_journal_write_is_fatal, 0, 3)
{
    static const int errors[] = {EIO, EROFS, EFBIG};
    write_one_and_wait();
    break_disk(&fail_durable, 1, errors[_i]);
    put_term(2);
    ck_assert(lq_journal_finish(&journal, &last_write));
    submit_write();
    submit_write(); /* must not be attempted after the failure */
    expect_failure(strerror(errors[_i]));
    ck_assert_uint_eq(n_durable, 2); /* only the earlier header and batch */
}

/* Fails each step of starting a new segment in turn: writing the header, the rename, the directory
 * sync, and sealing the old segment. */
LQ_LOOP_TEST(failed_segment_switch_is_fatal, 0, 4)
{
    static const struct {
        bool *which;
        int n;
        const char *expected;
    } steps[] = {{&fail_durable, 1, "spare-ready.tmp: cannot write the next segment's header"},
                 {&fail_renames, 1, "segment-00000000000000000002: cannot rename"},
                 {&fail_dir_syncs, 1, "segment-00000000000000000002: cannot sync the directory"},
                 {&fail_durable, 2, "segment-00000000000000000001: cannot seal"}};
    write_one_and_wait();
    break_disk(steps[_i].which, steps[_i].n, EIO);
    submit_segment();
    expect_failure(steps[_i].expected);
}

LQ_LOOP_TEST(failed_removal_is_fatal, 0, 2)
{
    write_one_and_wait();
    break_disk(_i == 0 ? &fail_removals : &fail_dir_syncs, 1, EIO);
    submit((struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = 1});
    expect_failure("segment-00000000000000000001: cannot");
}

LQ_TEST(missing_segment_is_fatal)
{
    put_term(1);
    last_write = (struct lq_journal_write){
        .number = 9, .offset = 512, .bytes = journal.header, .len = LQ_SECTOR};
    submit_write();
    expect_failure("No such file");
}

/* Simulates a kernel or file system that cannot write and sync in one call. */
LQ_LOOP_TEST(falls_back_to_write_and_sync, 0, 2)
{
    int before;
    write_one_and_wait();
    break_disk(&fail_durable, 1, _i == 0 ? EOPNOTSUPP : ENOSYS);
    before = n_syncs;
    write_term(2);
    ck_assert_int_gt(n_syncs, before);
    write_term(3);
    stop_disk();
    fail_with = 0;
    lq_recovery_free(recover_datadir(LQ_RECOVERY_GOOD));
}

/* Neither writer may rely on a flag there. The second case is 9p, exported from ext4. */
LQ_LOOP_TEST(an_unknown_file_system_gets_explicit_syncs, 0, 6)
{
    static const struct file_system unknown[] = {
        {MSDOS_SUPER_MAGIC, 8}, {EXT4_SUPER_MAGIC, 0}, {0, 8}};
    stop_disk();
    file_system = unknown[_i / 2];
    start_disk();
    if (_i % 2 == 1) {
        lq_disk_use_uring(disk);
    }
    for (uint64_t term = 1; journal.segment.number < 2; term++) {
        int before = n_syncs;
        write_term(term);
        ck_assert_int_gt(n_syncs, before);
    }
    ck_assert_uint_eq(n_durable, 0);
}

LQ_TEST(eintr_is_retried)
{
    fail_writes = fail_syncs = fail_dir_syncs = fail_durable = fail_reserving = true;
    fail_with = EINTR;
    for (uint64_t term = 1; term <= 200; term++) {
        write_term(term);
    }
    ck_assert_uint_gt(journal.segment.number, 1);
    ck_assert_int_lt(n_left, -200);
}

/* ---- Disk worker threads do not block each other. Stopping the workers. */

LQ_TEST(workers_do_not_wait_for_each_other)
{
    write_one_and_wait();
    set_gate(true);
    put_term(2);
    ck_assert(lq_journal_finish(&journal, &last_write));
    submit_write();
    await_waiting();
    write_snapshot_at(5, false, 0, "meanwhile");
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, false));
    expect_result(LQ_DISK_SNAPSHOT_FINISHED);
    submit((struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = 99});
    expect_result(LQ_DISK_DELETED);
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
    ck_assert(!lq_disk_take(disk, &answer));
    set_gate(false);
    expect_result(LQ_DISK_WRITTEN);
}

static void *open_gate(void *argument)
{
    (void)argument;
    await_waiting();
    /* This delay usually lets lq_disk_stop begin before the write is unblocked. The test is valid
     * in either order. */
    (void)usleep(20000);
    set_gate(false);
    return NULL;
}

/* Stopping waits for the operation in progress and drops the queued ones. */
LQ_TEST(stopping_waits_for_what_is_in_progress)
{
    pthread_t opener;
    struct lq_recovery *recovery;
    write_one_and_wait();
    set_gate(true);
    put_term(2);
    ck_assert(lq_journal_finish(&journal, &last_write));
    submit_write();
    for (int i = 0; i < 100; i++) {
        write_snapshot_at(5, false, 0, "a piece of a snapshot");
        submit((struct lq_effect){.kind = LQ_EFFECT_ALLOCATE, .len = 64 * SIZE});
    }
    await_waiting();
    ck_assert_int_eq(pthread_create(&opener, NULL, open_gate, NULL), 0);
    stop_disk();
    ck_assert_int_eq(pthread_join(opener, NULL), 0);
    recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 2);
    lq_recovery_free(recovery);
}

/* Operations that finished before the failure still report their results, in order. */
LQ_TEST(results_before_a_failure_are_delivered)
{
    write_one_and_wait();
    break_disk(&fail_removals, 1, EIO);
    put_term(2);
    ck_assert(lq_journal_finish(&journal, &last_write));
    submit_write();
    while (n_durable < 3) {
        (void)usleep(1000);
    }
    submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_DELETE, 9, false));
    expect_result(LQ_DISK_WRITTEN);
    expect_failure("cannot remove");
}

/* ---- Another program deletes files. */

static const char *doomed_suffix;
static atomic_bool is_doomed;

static int delete_and_rename(int from_fd, const char *from, int to_fd, const char *to)
{
    if (strstr(from, doomed_suffix) != NULL && atomic_exchange(&is_doomed, false)) {
        (void)unlinkat(from_fd, from, 0);
    }
    return renameat(from_fd, from, to_fd, to);
}

/* Deletes the next file with this suffix just before it is renamed. */
static void delete_next(const char *suffix)
{
    stop_disk();
    doomed_suffix = suffix;
    is_doomed = true;
    lq_file_calls.renameat = delete_and_rename;
    start_disk();
}

LQ_LOOP_TEST(a_deleted_temporary_file_is_not_fatal, 0, 4)
{
    static const char *const suffixes[] = {"making.tmp", "ready.tmp", ".own.tmp", ".in.tmp"};
    delete_next(suffixes[_i]);
    write_term(1);
    for (int attempt = 0; attempt < 2; attempt++) {
        write_snapshot_at(5, _i == 3, 0, "state");
        submit(snapshot_effect(LQ_EFFECT_SNAPSHOT_FINISH, 5, _i == 3));
        expect_result(_i >= 2 && attempt == 0 ? LQ_DISK_SNAPSHOT_FAILED
                                              : LQ_DISK_SNAPSHOT_FINISHED);
    }
    stop_disk();
    ck_assert(!is_doomed);
    struct lq_recovery *recovery = recover_datadir(LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 1);
    lq_recovery_free(recovery);
}

LQ_TEST(an_emptied_directory_gets_no_new_files)
{
    write_term(1);
    delete_next(".tmp");
    ck_assert_int_eq(unlink(path_of("identity")), 0);
    ck_assert_int_eq(unlink(path_of(segment_of(1))), 0);
    allocate();
    expect_failure("No such file");
}

/* ---- A slow disk. */

static atomic_int n_slow_syncs;

static int slow_fdatasync(int fd)
{
    if (n_slow_syncs++ == 0) {
        uv_sleep(600);
    }
    return fdatasync(fd);
}

LQ_TEST(a_slow_disk_fills_the_spare_file_without_a_sync_per_chunk)
{
    enum { LEN = 1 << 20, N_CHUNKS = 4 };
    stop_disk();
    lq_file_calls.fdatasync = slow_fdatasync;
    start_disk();
    journal.segment_bytes = LEN;
    submit((struct lq_effect){.kind = LQ_EFFECT_ALLOCATE, .len = LEN});
    expect_result(LQ_DISK_ALLOCATED);
    n_writes = 0;
    submit_segment();
    expect_result(LQ_DISK_SEGMENT_READY);
    for (int ms = 0; ms < 30000 && n_writes < N_CHUNKS; ms++) {
        uv_sleep(1);
    }
    ck_assert_int_eq(n_writes, N_CHUNKS);
    ck_assert_int_eq(n_slow_syncs, 1);
}
