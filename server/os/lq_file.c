#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define XFS_MAGIC 0x58465342 /* missing from old kernel headers */

struct lq_file_calls lq_file_calls = {
    .pread = pread,
    .pwrite = pwrite,
    .pwritev2 = pwritev2,
    .fallocate = fallocate,
    .fsync = fsync,
    .fdatasync = fdatasync,
    .renameat = renameat,
    .unlinkat = unlinkat,
    .fstat = fstat,
    .fstatfs = fstatfs,
};

bool lq_file_is_no_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

/* File systems report their own checksum errors and corruption with the last two. */
bool lq_file_is_damage(int error)
{
    return error == EIO || error == EBADMSG || error == EUCLEAN;
}

int lq_file_open(int dir_fd, const char *name, int flags, int *ret_fd)
{
    int fd;
    do {
        fd = openat(dir_fd, name, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return errno;
    }
    *ret_fd = fd;
    return 0;
}

int lq_file_read(int fd, uint8_t *bytes, size_t len, uint64_t offset, size_t *ret_len)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = lq_file_calls.pread(fd, bytes + done, len - done, (off_t)(offset + done));
        if (n < 0 && errno != EINTR) {
            return errno;
        }
        if (n == 0) {
            break;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    *ret_len = done;
    return 0;
}

int lq_file_read_all(int fd, uint64_t max, struct lq_buffer *bytes)
{
    struct stat status;
    size_t len;
    int error;
    bytes->len = 0;
    if (lq_file_calls.fstat(fd, &status) != 0) {
        return errno;
    }
    if (!S_ISREG(status.st_mode)) {
        return EINVAL;
    }
    if ((uint64_t)status.st_size > max) {
        return EFBIG;
    }
    len = (size_t)status.st_size;
    error = lq_file_read(fd, lq_buffer_extend(bytes, len), len, 0, &len);
    bytes->len = error == 0 ? len : 0;
    return error;
}

int lq_file_write(int fd, const uint8_t *bytes, size_t len, uint64_t offset)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = lq_file_calls.pwrite(fd, bytes + done, len - done, (off_t)(offset + done));
        if (n == 0 || (n < 0 && errno != EINTR)) {
            return n == 0 ? EIO : errno;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

/* Returns whether the file system, the kernel or a sandbox refuses an optional call. If EPERM concerns
 * the file instead, the plain write that follows fails too. */
static bool is_unavailable(int error)
{
    return error == EOPNOTSUPP || error == ENOSYS || error == EPERM;
}

/* The type alone proves nothing, because 9p reports that of its server's file system. A mount
 * without a block device of its own has the major number 0. */
bool lq_file_honors_dsync(int fd)
{
    struct stat file;
    struct statfs mount;
    return lq_file_calls.fstat(fd, &file) == 0 && major(file.st_dev) != 0 &&
           lq_file_calls.fstatfs(fd, &mount) == 0 &&
           (mount.f_type == EXT4_SUPER_MAGIC || mount.f_type == XFS_MAGIC);
}

static int write_and_sync(int fd, const uint8_t *bytes, size_t len, uint64_t offset)
{
    int error = lq_file_write(fd, bytes, len, offset);
    return error != 0 ? error : lq_file_sync_data(fd);
}

int lq_file_write_durable(int fd, const uint8_t *bytes, size_t len, uint64_t offset,
                          bool *needs_separate_sync)
{
    size_t done = 0;
    while (done < len && !*needs_separate_sync) {
        /* iov_base is not const, but pwritev2 only reads from it. */
        struct iovec piece = {.iov_base = (void *)(uintptr_t)(bytes + done), .iov_len = len - done};
        ssize_t n = lq_file_calls.pwritev2(fd, &piece, 1, (off_t)(offset + done), RWF_DSYNC);
        if (n < 0 && is_unavailable(errno)) {
            *needs_separate_sync = true;
        } else if (n == 0 || (n < 0 && errno != EINTR)) {
            return n == 0 ? EIO : errno;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return done == len ? 0 : write_and_sync(fd, bytes + done, len - done, offset + done);
}

int lq_file_reserve(int fd, uint64_t len)
{
    int result;
    do {
        result = lq_file_calls.fallocate(fd, 0, 0, (off_t)len);
    } while (result < 0 && errno == EINTR);
    return result == 0 || is_unavailable(errno) ? 0 : errno;
}

/* EINTR is not a sync failure, so retrying is safe: the next call writes whatever is left. */
int lq_file_sync(int fd)
{
    int result;
    do {
        result = lq_file_calls.fsync(fd);
    } while (result < 0 && errno == EINTR);
    return result == 0 ? 0 : errno;
}

int lq_file_sync_data(int fd)
{
    int result;
    do {
        result = lq_file_calls.fdatasync(fd);
    } while (result < 0 && errno == EINTR);
    return result == 0 ? 0 : errno;
}

int lq_file_rename(int dir_fd, const char *from, const char *to)
{
    return lq_file_calls.renameat(dir_fd, from, dir_fd, to) == 0 ? 0 : errno;
}

int lq_file_replace(int dir_fd, const char *name, const char *temporary, const void *bytes,
                    size_t len)
{
    int fd = -1, error = lq_file_open(dir_fd, temporary, O_WRONLY | O_CREAT | O_TRUNC, &fd);
    error = error != 0 ? error : lq_file_write(fd, bytes, len, 0);
    error = error != 0 ? error : lq_file_sync(fd);
    lq_file_close(&fd);
    error = error != 0 ? error : lq_file_rename(dir_fd, temporary, name);
    return error != 0 ? error : lq_file_sync(dir_fd);
}

int lq_file_remove(int dir_fd, const char *name)
{
    return lq_file_calls.unlinkat(dir_fd, name, 0) == 0 || errno == ENOENT ? 0 : errno;
}

struct rlimit lq_file_descriptor_limit(void)
{
    static const struct rlimit assumed = {.rlim_cur = 1024, .rlim_max = 4096};
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit : assumed;
}

void lq_file_close(int *fd)
{
    if (*fd >= 0) {
        (void)close(*fd);
        *fd = -1;
    }
}
