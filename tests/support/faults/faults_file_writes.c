/* Tracks file contents and sizes. Before each write, the old contents of the affected sectors are
 * saved in the undo log, up to 64 sectors per record. The old size is saved too if the file grows.
 */
#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CHUNK ((size_t)LQ_FAULTS_PER_RECORD * LQ_FAULTS_SECTOR)

#define UNTIL_END UINT64_MAX

static off_t size_of(const struct lq_faults_file *file)
{
    struct stat st;
    if (lq_faults_fstat(file->reader, &st) != 0) {
        lq_faults_abort("%s: %s", file->path, strerror(errno));
    }
    return st.st_size;
}

static bool is_zero(const uint8_t *sector)
{
    static const uint8_t zeros[LQ_FAULTS_SECTOR];
    return memcmp(sector, zeros, sizeof zeros) == 0;
}

/* Saves the current contents of `count` sectors, starting at sector `first`, in one undo record. */
static void capture_some(const struct lq_faults_file *file, uint64_t first, uint64_t count)
{
    uint8_t old[CHUNK];
    size_t len = 0;
    memset(old, 0, sizeof old);
    while (len < count * LQ_FAULTS_SECTOR) {
        ssize_t n = pread(file->reader, old + len, count * LQ_FAULTS_SECTOR - len,
                          (off_t)(first * LQ_FAULTS_SECTOR + len));
        if (n < 0) {
            lq_faults_abort("%s: cannot read the old contents: %s", file->path, strerror(errno));
        }
        if (n == 0) {
            break;
        }
        len += (size_t)n;
    }
    uint64_t zero = 0;
    size_t kept = 0;
    for (uint64_t i = 0; i < count; i++) {
        uint8_t *sector = old + i * LQ_FAULTS_SECTOR;
        if (is_zero(sector)) {
            zero |= UINT64_C(1) << i;
        } else {
            memmove(old + kept, sector, LQ_FAULTS_SECTOR);
            kept += LQ_FAULTS_SECTOR;
        }
    }
    struct lq_faults_record *record = lq_faults_append(LQ_FAULTS_DATA, file->ino, kept);
    memcpy(record + 1, old, kept);
    record->at = first;
    record->live = count == LQ_FAULTS_PER_RECORD ? ~UINT64_C(0) : (UINT64_C(1) << count) - 1;
    record->zero = zero;
    lq_faults_publish(record);
}

static struct lq_faults_scope scope_of(uint64_t ino, uint64_t offset, uint64_t len)
{
    return (struct lq_faults_scope){
        .mark = lq_faults_next_seq(),
        .ino = ino,
        .first = offset / LQ_FAULTS_SECTOR,
        .end = len == UNTIL_END ? UNTIL_END
                                : (offset + len + LQ_FAULTS_SECTOR - 1) / LQ_FAULTS_SECTOR};
}

/* Saves the sectors that a write to this byte range would overwrite. */
static void capture(const struct lq_faults_file *file, uint64_t offset, uint64_t len)
{
    struct lq_faults_scope scope = scope_of(file->ino, offset, len);
    lq_faults_set_outcome(&scope, LQ_FAULTS_DIRTY);
    for (uint64_t at = scope.first; at < scope.end; at += LQ_FAULTS_PER_RECORD) {
        uint64_t left = scope.end - at;
        capture_some(file, at, left < LQ_FAULTS_PER_RECORD ? left : LQ_FAULTS_PER_RECORD);
    }
}

static void capture_size(const struct lq_faults_file *file, off_t size)
{
    struct lq_faults_scope scope = scope_of(file->ino, 0, 0);
    lq_faults_set_outcome(&scope, LQ_FAULTS_DIRTY);
    struct lq_faults_record *record = lq_faults_append(LQ_FAULTS_SIZE, file->ino, 0);
    record->at = (uint64_t)size;
    record->live = 1;
    lq_faults_publish(record);
}

void lq_faults_record_truncate(const struct lq_faults_file *file, off_t length)
{
    off_t size = size_of(file);
    if (length < size) {
        capture(file, (uint64_t)length, (uint64_t)(size - length));
    }
    if (length != size) {
        capture_size(file, size);
    }
}

/* Returns 1 if part of the range has no disk blocks allocated, 0 if all of it has, or -1 if the
 * file system cannot report this. */
static int has_hole(int fd, uint64_t offset, uint64_t len)
{
    union {
        struct fiemap map;
        uint8_t room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } query;
    while (len > 0) {
        memset(&query, 0, sizeof query);
        query.map.fm_start = offset;
        query.map.fm_length = len;
        query.map.fm_extent_count = 1;
        if (ioctl(fd, FS_IOC_FIEMAP, &query.map) != 0) {
            return -1;
        }
        const struct fiemap_extent *extent =
            (const struct fiemap_extent *)(const void *)(&query.map + 1);
        if (query.map.fm_mapped_extents == 0 || extent->fe_logical > offset) {
            return 1;
        }
        uint64_t end = extent->fe_logical + extent->fe_length;
        if (end >= offset + len) {
            return 0;
        }
        len -= end - offset;
        offset = end;
    }
    return 0;
}

static bool needs_space(const struct lq_faults_file *file, uint64_t offset, uint64_t len)
{
    struct stat st;
    if (len == 0 || lq_faults_fstat(file->reader, &st) != 0) {
        return false;
    }
    if (offset + len > (uint64_t)st.st_size) {
        return has_hole(file->reader, offset, len) != 0;
    }
    return st.st_blocks * 512 < st.st_size && has_hole(file->reader, offset, len) == 1;
}

/* Applies the fault injection rules to a disk space allocation. A rule may block the thread, so
 * lq_faults_lock is not held while the rules run. */
static int inject_allocation(int fd, enum lq_faults_op op, off_t offset, size_t len)
{
    struct lq_faults_file file;
    if (!lq_faults_is_inside(fd, &file)) {
        return 0;
    }
    lq_faults_lock();
    lq_faults_track(fd, &file);
    bool grows = offset >= 0 && needs_space(&file, (uint64_t)offset, len);
    lq_faults_unlock();
    return lq_faults_inject(op, file.path, grows);
}

/* ---- Syncs. */

static int fail(int error)
{
    errno = error;
    return -1;
}

/* Syncs the file, or injects a sync failure. Marks the undo records in `scope` as durable on
 * success, and as lost on failure. The caller determined `scope` before the sync, so it excludes
 * writes made during the sync. */
static int sync_scope(int fd, bool only_data, const char *path, const struct lq_faults_scope *scope)
{
    if (lq_faults_skips_sync()) {
        return 0;
    }
    int error = lq_faults_inject(LQ_FAULTS_ON_SYNC, path, false);
    if (error == 0 && lq_faults_raw(only_data ? SYS_fdatasync : SYS_fsync, fd) != 0) {
        error = errno;
    }
    lq_faults_lock();
    lq_faults_set_outcome(scope, error == 0 ? LQ_FAULTS_DURABLE : LQ_FAULTS_LOST);
    lq_faults_unlock();
    return error == 0 ? 0 : fail(error);
}

int lq_faults_sync(int fd, bool only_data)
{
    struct lq_faults_file file;
    struct stat st;
    if (!lq_faults_is_inside(fd, &file)) {
        return (int)lq_faults_raw(only_data ? SYS_fdatasync : SYS_fsync, fd);
    }
    bool is_dir = lq_faults_fstat(fd, &st) == 0 && S_ISDIR(st.st_mode);
    lq_faults_lock();
    struct lq_faults_scope scope = scope_of(file.ino, 0, UNTIL_END);
    lq_faults_unlock();
    scope.dir = is_dir ? file.path : NULL;
    return sync_scope(fd, only_data, file.path, &scope);
}

void lq_faults_sync_all(void)
{
    if (lq_faults_skips_sync()) {
        return;
    }
    lq_faults_lock();
    struct lq_faults_scope scope = {.mark = lq_faults_next_seq(), .everything = true};
    lq_faults_unlock();
    (void)lq_faults_raw(SYS_sync);
    lq_faults_lock();
    lq_faults_set_outcome(&scope, LQ_FAULTS_DURABLE);
    lq_faults_unlock();
}

/* ---- Writes. */

static size_t total_of(const struct lq_faults_write_args *args)
{
    size_t total = 0;
    for (int i = 0; i < args->count; i++) {
        total += args->parts[i].iov_len;
    }
    return total;
}

static off_t offset_of(const struct lq_faults_write_args *args, const struct lq_faults_file *file)
{
    if ((fcntl(args->fd, F_GETFL) & O_APPEND) != 0 || (args->flags & RWF_APPEND) != 0) {
        return size_of(file); /* On Linux, O_APPEND also applies to pwrite(). */
    }
    return args->offset >= 0 ? args->offset : lseek(args->fd, 0, SEEK_CUR);
}

/* Passes the first `len` bytes of the write to the kernel, without the sync flags. */
static ssize_t pass_on(const struct lq_faults_write_args *args, size_t len)
{
    static struct iovec cut[IOV_MAX]; /* protected by lq_faults_lock */
    int count = 0;
    for (size_t left = len; left > 0 && count < args->count; count++) {
        cut[count] = args->parts[count];
        cut[count].iov_len = left < cut[count].iov_len ? left : cut[count].iov_len;
        left -= cut[count].iov_len;
    }
    int flags = args->flags & ~(RWF_DSYNC | RWF_SYNC);
    if (flags != 0) {
        return lq_faults_raw(SYS_pwritev2, args->fd, cut, count, args->offset, 0L, flags);
    }
    if (args->offset >= 0) {
        return lq_faults_raw(SYS_pwritev, args->fd, cut, count, args->offset, 0L);
    }
    return lq_faults_raw(SYS_writev, args->fd, cut, count);
}

/* Returns how many bytes of a write would succeed on a full disk. Only the part of the write that
 * lies within the file's current size can succeed. If that part overlaps a hole, the result is 0.
 */
static size_t len_without_growth(const struct lq_faults_file *file, off_t at, size_t len)
{
    off_t size = size_of(file);
    size_t within = at < size ? (size_t)(size - at) : 0;
    within = within < len ? within : len;
    return needs_space(file, (uint64_t)at, within) ? 0 : within;
}

/* Records a write in the undo log and performs it. Sets `ret_scope` to the range that a sync of
 * this write would make durable. `is_full` simulates a full disk. The caller must hold
 * lq_faults_lock. */
static ssize_t write_locked(const struct lq_faults_write_args *args,
                            const struct lq_faults_file *file, bool is_full,
                            struct lq_faults_scope *ret_scope)
{
    size_t len = total_of(args);
    off_t at = offset_of(args, file);
    if (at < 0) {
        return -1;
    }
    if (is_full && needs_space(file, (uint64_t)at, len)) {
        len = len_without_growth(file, at, len);
        if (len == 0) {
            return fail(ENOSPC);
        }
    }
    if (len > 0) {
        off_t size = size_of(file);
        capture(file, (uint64_t)at, len);
        if (at + (off_t)len > size) {
            capture_size(file, size);
        }
    }
    ssize_t n = pass_on(args, len);
    *ret_scope = scope_of(file->ino, (uint64_t)at, n > 0 ? (uint64_t)n : 0);
    return n;
}

ssize_t lq_faults_write(const struct lq_faults_write_args *args, struct lq_faults_file *file)
{
    struct lq_faults_scope scope = {0};
    int fl = fcntl(args->fd, F_GETFL);
    if (args->count < 0 || args->count > IOV_MAX || (fl & O_ACCMODE) == O_RDONLY) {
        return fail(args->count < 0 || args->count > IOV_MAX ? EINVAL : EBADF);
    }
    lq_faults_lock();
    lq_faults_track(args->fd, file);
    off_t at = offset_of(args, file);
    bool grows = at >= 0 && needs_space(file, (uint64_t)at, total_of(args));
    lq_faults_unlock();
    int error = lq_faults_inject(LQ_FAULTS_ON_WRITE, file->path, grows); /* may stall */
    if (error != 0 && error != ENOSPC) {
        return fail(error);
    }
    lq_faults_lock();
    lq_faults_track(args->fd, file);
    ssize_t n = write_locked(args, file, error == ENOSPC, &scope);
    lq_faults_unlock();
    bool is_durable = (args->flags & (RWF_DSYNC | RWF_SYNC)) != 0 || (fl & O_DSYNC) != 0;
    if (n > 0 && is_durable && sync_scope(args->fd, true, file->path, &scope) != 0) {
        return -1;
    }
    return n;
}

/* ---- Truncating and preallocating files. */

int lq_faults_truncate(int fd, off_t length)
{
    struct lq_faults_file file;
    if (!lq_faults_is_inside(fd, &file)) {
        return (int)lq_faults_raw(SYS_ftruncate, fd, length);
    }
    if (length < 0 || (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        return fail(EINVAL);
    }
    int error = inject_allocation(fd, LQ_FAULTS_ON_ALLOCATE, length - 1, 1);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    lq_faults_track(fd, &file);
    lq_faults_record_truncate(&file, length);
    int result = (int)lq_faults_raw(SYS_ftruncate, fd, length);
    lq_faults_unlock();
    return result;
}

/* Saves what an fallocate() would change. Only zeroing a range and punching a hole change the
 * contents. */
static void capture_allocation(const struct lq_faults_file *file, int mode, off_t offset,
                               off_t length)
{
    off_t size = size_of(file);
    off_t end = offset + length;
    if ((mode & (FALLOC_FL_ZERO_RANGE | FALLOC_FL_PUNCH_HOLE)) != 0 && offset < size) {
        capture(file, (uint64_t)offset, (uint64_t)((end < size ? end : size) - offset));
    }
    if ((mode & FALLOC_FL_KEEP_SIZE) == 0 && end > size) {
        capture_size(file, size);
    }
}

int lq_faults_allocate(int fd, int mode, off_t offset, off_t length)
{
    const int followed = FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE | FALLOC_FL_PUNCH_HOLE;
    struct lq_faults_file file;
    if (!lq_faults_is_inside(fd, &file) || offset < 0 || length <= 0) {
        return (int)lq_faults_raw(SYS_fallocate, fd, mode, offset, length);
    }
    if ((mode & ~followed) != 0) {
        lq_faults_abort("%s: fallocate in mode %d is not supported", file.path, mode);
    }
    int error = inject_allocation(fd, LQ_FAULTS_ON_ALLOCATE, offset, (size_t)length);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    lq_faults_track(fd, &file);
    capture_allocation(&file, mode, offset, length);
    int result = (int)lq_faults_raw(SYS_fallocate, fd, mode, offset, length);
    lq_faults_unlock();
    return result;
}
