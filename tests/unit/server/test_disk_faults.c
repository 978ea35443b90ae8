/* Tests which results are reported when the disk fails, fills up or hangs. The system calls are
 * replaced with versions that fail or block on demand. */
#include "support/disk_rig.h"

#include <pthread.h>
#include <stdatomic.h>

/* ---- System calls that fail on demand. The table of calls, lq_file_calls, is set before the disk
 * threads start. The variables below are atomic because they may change while those threads run. */

static atomic_int fail_with; /* the errno to inject, or 0 */
static atomic_int n_left;    /* number of calls that succeed before the first failure */
static atomic_int n_writes, n_syncs;
static atomic_ulong n_durable; /* number of successful durable journal writes */

static bool fails(void)
{
    if (fail_with == EINTR && n_left-- % 2 == 0) {
        return false; /* when injecting EINTR, let every other call succeed */
    }
    if (fail_with == 0 || (fail_with != EINTR && n_left-- > 0)) {
        return false;
    }
    errno = fail_with;
    return true;
}

/* ---- Blocking system calls: journal writes block while `is_shut` is set. */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t moved = PTHREAD_COND_INITIALIZER;
static bool is_shut, is_waiting;

static void pass_gate(void)
{
    (void)pthread_mutex_lock(&mutex);
    is_waiting = is_shut;
    (void)pthread_cond_broadcast(&moved);
    while (is_shut) {
        (void)pthread_cond_wait(&moved, &mutex);
    }
    is_waiting = false;
    (void)pthread_mutex_unlock(&mutex);
}

static void set_gate(bool shut)
{
    (void)pthread_mutex_lock(&mutex);
    is_shut = shut;
    (void)pthread_cond_broadcast(&moved);
    (void)pthread_mutex_unlock(&mutex);
}

static void await_waiting(void)
{
    (void)pthread_mutex_lock(&mutex);
    while (!is_waiting) {
        (void)pthread_cond_wait(&moved, &mutex);
    }
    (void)pthread_mutex_unlock(&mutex);
}

static bool fail_writes, fail_syncs, fail_dir_syncs, fail_durable, fail_renames, fail_removals,
    fail_reserving, fail_reads;

static ssize_t my_pwritev2(int fd, const struct iovec *pieces, int n, off_t offset, int flags)
{
    ssize_t result;
    pass_gate();
    if (fail_durable && fails()) {
        return -1;
    }
    ck_assert_int_eq(flags, RWF_DSYNC);
    result = pwritev2(fd, pieces, n, offset, flags);
    n_durable += result > 0;
    return result;
}

static ssize_t my_pwrite(int fd, const void *bytes, size_t len, off_t offset)
{
    n_writes++;
    return fail_writes && fails() ? -1 : pwrite(fd, bytes, len, offset);
}

static ssize_t my_pread(int fd, void *bytes, size_t len, off_t offset)
{
    return fail_reads && fails() ? -1 : pread(fd, bytes, len, offset);
}

static int my_fsync(int fd)
{
    struct stat status;
    bool is_dir = fstat(fd, &status) == 0 && S_ISDIR(status.st_mode);
    n_syncs++;
    return (is_dir ? fail_dir_syncs : fail_syncs) && fails() ? -1 : fsync(fd);
}

static int my_fdatasync(int fd)
{
    n_syncs++;
    return fail_syncs && fails() ? -1 : fdatasync(fd);
}

static int my_fallocate(int fd, int mode, off_t offset, off_t len)
{
    return fail_reserving && fails() ? -1 : fallocate(fd, mode, offset, len);
}

static int my_renameat(int from_fd, const char *from, int to_fd, const char *to)
{
    return fail_renames && fails() ? -1 : renameat(from_fd, from, to_fd, to);
}

static int my_unlinkat(int fd, const char *name, int flags)
{
    return fail_removals && fails() ? -1 : unlinkat(fd, name, flags);
}

static void set_up(void)
{
    lq_file_calls = (struct lq_file_calls){.pread = my_pread,
                                           .pwrite = my_pwrite,
                                           .pwritev2 = my_pwritev2,
                                           .fallocate = my_fallocate,
                                           .fsync = my_fsync,
                                           .fdatasync = my_fdatasync,
                                           .renameat = my_renameat,
                                           .unlinkat = my_unlinkat};
    disk_set_up();
}

LQ_FIXTURE(.setup = set_up, .teardown = disk_tear_down, .timeout_s = 60);

/* Makes one kind of system call fail with `error`, from the `n`th call on. `which` points to the
 * flag that selects the kind of call. */
static void break_disk(bool *which, int n, int error)
{
    *which = true;
    n_left = n - 1;
    fail_with = error;
}

/* ---- The journal: every error except a full disk is fatal. */

/* Leaves the disk idle, with one segment in use and the next one preallocated. */
static void write_one_and_wait(void)
{
    write_term(1);
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
}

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

/* ---- A full disk. */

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
