/* File I/O helpers that retry short transfers and EINTR.
 *
 * Every function that can fail returns 0 or an errno. The caller decides what an error means for
 * the node. */
#ifndef LQ_FILE_H
#define LQ_FILE_H

#include "lq_buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/types.h>
#include <sys/uio.h>

/* The system calls that can fail with a disk error. Tests replace them before any thread starts. */
struct lq_file_calls {
    ssize_t (*pread)(int fd, void *bytes, size_t len, off_t offset);
    ssize_t (*pwrite)(int fd, const void *bytes, size_t len, off_t offset);
    ssize_t (*pwritev2)(int fd, const struct iovec *pieces, int n, off_t offset, int flags);
    int (*fallocate)(int fd, int mode, off_t offset, off_t len);
    int (*fsync)(int fd);
    int (*fdatasync)(int fd);
    int (*renameat)(int from_fd, const char *from, int to_fd, const char *to);
    int (*unlinkat)(int fd, const char *name, int flags);
    int (*fstat)(int fd, struct stat *ret_status);
    int (*fstatfs)(int fd, struct statfs *ret_status);
};
extern struct lq_file_calls lq_file_calls;

/* Returns whether `error` means that the disk is full, the only error that is treated as temporary.
 */
bool lq_file_is_no_space(int error);

/* Returns whether `error` means a failed disk or a corrupt file system, which no restart cures. */
bool lq_file_is_damage(int error);

/* Opens `name` in the directory `dir_fd`, with `flags` as for open(2). The caller owns `ret_fd`.
 * Never follows a symlink, always sets close-on-exec, and creates files with mode 0600. */
int lq_file_open(int dir_fd, const char *name, int flags, int *ret_fd);

/* Reads up to `len` bytes. `ret_len` is smaller only at the end of the file. */
int lq_file_read(int fd, uint8_t *bytes, size_t len, uint64_t offset, size_t *ret_len);

/* Replaces the contents of `bytes` with a whole regular file, reusing the buffer's memory. Returns
 * EFBIG if the file exceeds `max` bytes, and EINVAL if it is not a regular file. */
int lq_file_read_all(int fd, uint64_t max, struct lq_buffer *bytes);

/* Writes all `len` bytes. */
int lq_file_write(int fd, const uint8_t *bytes, size_t len, uint64_t offset);

/* Returns whether the file system of `fd` is known to sync a write that has O_DSYNC or RWF_DSYNC.
 * Others may accept these flags and ignore them. */
bool lq_file_honors_dsync(int fd);

/* Writes all `len` bytes and syncs them, along with the metadata needed to read them back. Tries to
 * do both in one system call. If the kernel or file system does not support that, sets
 * `*needs_separate_sync`, and later calls write and sync separately. The caller initializes that
 * flag to !lq_file_honors_dsync and keeps it between calls. */
int lq_file_write_durable(int fd, const uint8_t *bytes, size_t len, uint64_t offset,
                          bool *needs_separate_sync);

/* Reserves the first `len` bytes of the file, if the file system supports that. */
int lq_file_reserve(int fd, uint64_t len);

/* lq_file_sync syncs the data and all metadata of a file or directory. lq_file_sync_data syncs only
 * the data and size. */
int lq_file_sync(int fd);
int lq_file_sync_data(int fd);

/* Renames a file within one directory. Does not sync the directory. */
int lq_file_rename(int dir_fd, const char *from, const char *to);

/* Replaces `name` atomically and durably, by way of the file `temporary`. */
int lq_file_replace(int dir_fd, const char *name, const char *temporary, const void *bytes,
                    size_t len);

/* Removes a file. A missing file is not an error. */
int lq_file_remove(int dir_fd, const char *name);

/* Returns the limits on open descriptors, or Linux's defaults if a sandbox hides them. */
struct rlimit lq_file_descriptor_limit(void);

/* Closes `*fd` unless it is -1, and sets it to -1. Errors are ignored, because anything that must
 * be durable has already been synced. */
void lq_file_close(int *fd);

#endif
