/* The fixture of the disk fault tests: system calls that fail or block on demand. */
#ifndef LQ_DISK_FAULTY_CALLS_H
#define LQ_DISK_FAULTY_CALLS_H

#include "disk_rig.h"

#include <linux/magic.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/sysmacros.h>

/* ---- System calls that fail on demand. The table of calls, lq_file_calls, is set before the disk
 * threads start. The variables below are atomic because they may change while those threads run. */

static atomic_int fail_with; /* the errno to inject, or 0 */
static atomic_int n_left;    /* number of calls that succeed before the first failure */
static atomic_int n_writes, n_syncs;
static atomic_ulong n_durable; /* number of successful durable journal writes */

static inline bool fails(void)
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

static inline void pass_gate(void)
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

static inline void set_gate(bool shut)
{
    (void)pthread_mutex_lock(&mutex);
    is_shut = shut;
    (void)pthread_cond_broadcast(&moved);
    (void)pthread_mutex_unlock(&mutex);
}

static inline void await_waiting(void)
{
    (void)pthread_mutex_lock(&mutex);
    while (!is_waiting) {
        (void)pthread_cond_wait(&moved, &mutex);
    }
    (void)pthread_mutex_unlock(&mutex);
}

static bool fail_writes, fail_syncs, fail_dir_syncs, fail_durable, fail_renames, fail_removals,
    fail_reserving, fail_reads;

static inline ssize_t my_pwritev2(int fd, const struct iovec *pieces, int n, off_t offset,
                                  int flags)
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

static inline ssize_t my_pwrite(int fd, const void *bytes, size_t len, off_t offset)
{
    n_writes++;
    return fail_writes && fails() ? -1 : pwrite(fd, bytes, len, offset);
}

static inline ssize_t my_pread(int fd, void *bytes, size_t len, off_t offset)
{
    return fail_reads && fails() ? -1 : pread(fd, bytes, len, offset);
}

static inline int my_fsync(int fd)
{
    struct stat status;
    bool is_dir = fstat(fd, &status) == 0 && S_ISDIR(status.st_mode);
    n_syncs++;
    return (is_dir ? fail_dir_syncs : fail_syncs) && fails() ? -1 : fsync(fd);
}

static inline int my_fdatasync(int fd)
{
    n_syncs++;
    return fail_syncs && fails() ? -1 : fdatasync(fd);
}

static inline int my_fallocate(int fd, int mode, off_t offset, off_t len)
{
    return fail_reserving && fails() ? -1 : fallocate(fd, mode, offset, len);
}

static inline int my_renameat(int from_fd, const char *from, int to_fd, const char *to)
{
    return fail_renames && fails() ? -1 : renameat(from_fd, from, to_fd, to);
}

static inline int my_unlinkat(int fd, const char *name, int flags)
{
    return fail_removals && fails() ? -1 : unlinkat(fd, name, flags);
}

/* The file system that the disk sees when it starts. fstatfs fails if `type` is 0. */
static struct file_system {
    int type;
    unsigned major;
} file_system = {EXT4_SUPER_MAGIC, 8};

static inline int my_fstat(int fd, struct stat *ret_status)
{
    int result = fstat(fd, ret_status);
    ret_status->st_dev = makedev(file_system.major, 1);
    return result;
}

static inline int my_fstatfs(int fd, struct statfs *ret_status)
{
    (void)fd;
    *ret_status = (struct statfs){.f_type = file_system.type};
    return file_system.type == 0 ? -1 : 0;
}

static inline void set_up(void)
{
    lq_file_calls = (struct lq_file_calls){.pread = my_pread,
                                           .pwrite = my_pwrite,
                                           .pwritev2 = my_pwritev2,
                                           .fallocate = my_fallocate,
                                           .fsync = my_fsync,
                                           .fdatasync = my_fdatasync,
                                           .renameat = my_renameat,
                                           .unlinkat = my_unlinkat,
                                           .fstat = my_fstat,
                                           .fstatfs = my_fstatfs};
    disk_set_up();
}

/* Makes one kind of system call fail with `error`, from the `n`th call on. `which` points to the
 * flag that selects the kind of call. */
static inline void break_disk(bool *which, int n, int error)
{
    *which = true;
    n_left = n - 1;
    fail_with = error;
}

/* Leaves the disk idle, with one segment in use and the next one preallocated. */
static inline void write_one_and_wait(void)
{
    write_term(1);
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
}

#endif
