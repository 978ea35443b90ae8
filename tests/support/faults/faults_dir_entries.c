/* Tracks directory entries: creating, renaming and removing files. A changed entry becomes durable
 * only when its directory is synced. Before an unlink or rename removes a file, the file is
 * hard-linked into STATE/graves as a backup, so that the removal can be undone.
 *
 * Directories can be created but not renamed or removed. The server never does either, and the
 * restriction keeps the paths in the undo log valid. */
#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BACKUP_NAME 64

static int fail(int error)
{
    errno = error;
    return -1;
}

static void backup_name(uint64_t backup, char ret_name[BACKUP_NAME])
{
    (void)snprintf(ret_name, BACKUP_NAME, "graves/%" PRIu64, backup);
}

void lq_faults_drop_backup(uint64_t backup)
{
    char name[BACKUP_NAME];
    struct stat st;
    backup_name(backup, name);
    bool is_there = fstatat(lq_faults_state_fd(), name, &st, 0) == 0;
    (void)lq_faults_raw(SYS_unlinkat, lq_faults_state_fd(), name, 0);
    if (is_there && st.st_nlink == 1) { /* The backup was the last link, so the file is gone. */
        lq_faults_drop_file(st.st_ino);
        lq_faults_untrack(st.st_ino);
    }
}

/* Hard-links a file into the state directory as a backup, and returns the backup's number. That
 * number is the next undo record's sequence number, which is unique. */
static uint64_t create_backup(const char *path)
{
    char name[BACKUP_NAME];
    uint64_t backup = lq_faults_next_seq();
    backup_name(backup, name);
    /* Remove any stale backup. One is left if a process was killed right after it created the hard
     * link. */
    (void)lq_faults_raw(SYS_unlinkat, lq_faults_state_fd(), name, 0);
    if (lq_faults_raw(SYS_linkat, lq_faults_dir_fd(), path, lq_faults_state_fd(), name, 0) != 0) {
        lq_faults_abort("%s: cannot create a backup link: %s", path, strerror(errno));
    }
    return backup;
}

/* Marks the parent directory of `path` as changed. In the simulated file system, the next sync
 * writes a changed directory in full. That sync therefore also persists any entries that an earlier
 * failed sync dropped. */
static void dirty_parent(const char *path)
{
    char dir[LQ_FAULTS_PATH];
    const char *slash = strrchr(path, '/');
    (void)snprintf(dir, sizeof dir, "%.*s", slash == NULL ? 1 : (int)(slash - path),
                   slash == NULL ? "." : path);
    struct lq_faults_scope scope = {.mark = lq_faults_next_seq(), .dir = dir};
    lq_faults_set_outcome(&scope, LQ_FAULTS_DIRTY);
}

static struct lq_faults_record *record_names(enum lq_faults_kind kind, uint64_t ino, const char *a,
                                             const char *b)
{
    size_t a_len = strlen(a) + 1;
    size_t b_len = b == NULL ? 0 : strlen(b) + 1;
    dirty_parent(a);
    if (b != NULL) {
        dirty_parent(b);
    }
    struct lq_faults_record *record = lq_faults_append(kind, ino, a_len + b_len);
    memcpy(record + 1, a, a_len);
    if (b != NULL) {
        memcpy((char *)(record + 1) + a_len, b, b_len);
    }
    record->live = b == NULL ? 1 : 3;
    return record;
}

/* Discards the undo record of an operation that failed. */
static void cancel_record(struct lq_faults_record *record)
{
    int saved = errno;
    record->live = 0;
    if (record->backup != 0) {
        lq_faults_drop_backup(record->backup);
    }
    errno = saved;
}

static bool is_root(const struct lq_faults_file *file)
{
    return strcmp(file->path, ".") == 0;
}

/* ---- Opening and creating files. */

static int open_new(int at, const char *path, int flags, mode_t mode)
{
    struct lq_faults_file file;
    struct stat st;
    (void)lq_faults_resolve(at, path, true, &file);
    struct lq_faults_record *record = record_names(LQ_FAULTS_CREATE, 0, file.path, NULL);
    lq_faults_publish(record);
    int fd = (int)lq_faults_raw(SYS_openat, at, path, flags, mode);
    if (fd < 0 || lq_faults_fstat(fd, &st) != 0) {
        cancel_record(record);
        return fd;
    }
    /* Discard the undo records of an earlier file with the same inode number. */
    lq_faults_drop_file(st.st_ino);
    record->ino = st.st_ino;
    return fd;
}

/* Opens an existing file with O_TRUNC. The truncation is done here rather than by open(2), so that
 * the old contents are saved in the undo log first. */
static int open_truncated(int at, const char *path, int flags)
{
    int fd = (int)lq_faults_raw(SYS_openat, at, path, flags & ~O_TRUNC, 0);
    if (fd >= 0 && (flags & O_ACCMODE) != O_RDONLY && lq_faults_truncate(fd, 0) != 0) {
        int saved = errno;
        (void)lq_faults_raw(SYS_close, fd);
        return fail(saved);
    }
    return fd;
}

int lq_faults_open(int at, const char *path, int flags, mode_t mode)
{
    struct lq_faults_file file;
    if ((flags & O_PATH) != 0 || !lq_faults_resolve(at, path, true, &file)) {
        return (int)lq_faults_raw(SYS_openat, at, path, flags, mode);
    }
    if ((flags & O_TMPFILE) == O_TMPFILE) {
        lq_faults_abort("%s: O_TMPFILE is not supported", path);
    }
    bool is_new = file.ino == 0 && (flags & O_CREAT) != 0;
    int error =
        lq_faults_inject(is_new ? LQ_FAULTS_ON_CREATE : LQ_FAULTS_ON_OPEN, file.path, is_new);
    if (error != 0) {
        return fail(error);
    }
    if (file.ino != 0 && (flags & O_TRUNC) != 0 && (flags & O_EXCL) == 0) {
        return open_truncated(at, path, flags);
    }
    if ((flags & O_CREAT) == 0) {
        return (int)lq_faults_raw(SYS_openat, at, path, flags, mode);
    }
    lq_faults_lock();
    (void)lq_faults_resolve(at, path, true, &file); /* Another thread may have created the file. */
    int fd = file.ino == 0 ? open_new(at, path, flags, mode)
                           : (int)lq_faults_raw(SYS_openat, at, path, flags, mode);
    lq_faults_unlock();
    return fd;
}

/* ---- Removing files. */

static bool is_directory(const struct lq_faults_file *file)
{
    struct stat st;
    return file->ino != 0 &&
           fstatat(lq_faults_dir_fd(), file->path, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(st.st_mode);
}

int lq_faults_unlink(int at, const char *path, int flags)
{
    struct lq_faults_file file;
    if (!lq_faults_resolve(at, path, false, &file)) {
        return (int)lq_faults_raw(SYS_unlinkat, at, path, flags);
    }
    if ((flags & AT_REMOVEDIR) != 0) {
        lq_faults_abort("%s: removing directories is not supported", path);
    }
    int error = lq_faults_inject(LQ_FAULTS_ON_UNLINK, file.path, false);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    (void)lq_faults_resolve(at, path, false, &file);
    if (file.ino == 0 || is_directory(&file)) {
        lq_faults_unlock();
        return fail(file.ino == 0 ? ENOENT : EISDIR);
    }
    uint64_t backup = create_backup(file.path);
    struct lq_faults_record *record = record_names(LQ_FAULTS_UNLINK, file.ino, file.path, NULL);
    record->backup = backup;
    lq_faults_publish(record);
    int result = (int)lq_faults_raw(SYS_unlinkat, at, path, flags);
    if (result != 0) {
        cancel_record(record);
    }
    lq_faults_unlock();
    return result;
}

/* ---- Creating directories, renaming and linking. */

int lq_faults_mkdir(int at, const char *path, mode_t mode)
{
    struct lq_faults_file file;
    /* Creation of the watched directory itself is not tracked. */
    if (!lq_faults_resolve(at, path, false, &file) || is_root(&file)) {
        return (int)lq_faults_raw(SYS_mkdirat, at, path, mode);
    }
    int error = file.ino != 0 ? EEXIST : lq_faults_inject(LQ_FAULTS_ON_CREATE, file.path, true);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    struct lq_faults_record *record = record_names(LQ_FAULTS_MKDIR, 0, file.path, NULL);
    lq_faults_publish(record);
    int result = (int)lq_faults_raw(SYS_mkdirat, at, path, mode);
    if (result != 0) {
        cancel_record(record);
    }
    lq_faults_unlock();
    return result;
}

/* Resolves both paths. Returns false if both are outside the watched directory, and aborts if only
 * one is inside. */
static bool resolve_both(const struct lq_faults_move *move, struct lq_faults_file *ret_from,
                         struct lq_faults_file *ret_to)
{
    bool is_from = lq_faults_resolve(move->from_at, move->from, false, ret_from);
    bool is_to = lq_faults_resolve(move->to_at, move->to, false, ret_to);
    if (is_from != is_to || (is_from && (is_root(ret_from) || is_root(ret_to)))) {
        lq_faults_abort("cannot rename or link %s to %s across the watched directory's boundary",
                        move->from, move->to);
    }
    return is_from;
}

static int rename_locked(const struct lq_faults_move *move)
{
    struct lq_faults_file from;
    struct lq_faults_file to;
    (void)resolve_both(move, &from, &to);
    if (from.ino == 0) {
        return fail(ENOENT);
    }
    if (to.ino != 0 && (move->flags & RENAME_NOREPLACE) != 0) {
        return fail(EEXIST);
    }
    if (is_directory(&from) || is_directory(&to)) {
        lq_faults_abort("%s: renaming directories is not supported", move->from);
    }
    if (to.ino == from.ino) { /* Renaming between two links to the same file has no effect. */
        return 0;
    }
    uint64_t backup = to.ino == 0 ? 0 : create_backup(to.path);
    struct lq_faults_record *record = record_names(LQ_FAULTS_RENAME, from.ino, from.path, to.path);
    record->backup = backup;
    lq_faults_publish(record);
    int result = (int)lq_faults_raw(SYS_renameat2, move->from_at, move->from, move->to_at, move->to,
                                    move->flags);
    if (result != 0) {
        cancel_record(record);
    }
    return result;
}

int lq_faults_rename(const struct lq_faults_move *move)
{
    struct lq_faults_file from;
    struct lq_faults_file to;
    if (!lq_faults_active() || !resolve_both(move, &from, &to)) {
        return (int)lq_faults_raw(SYS_renameat2, move->from_at, move->from, move->to_at, move->to,
                                  move->flags);
    }
    if ((move->flags & ~(unsigned)RENAME_NOREPLACE) != 0) {
        lq_faults_abort("%s: renameat2 with flags %u is not supported", move->from, move->flags);
    }
    int error = lq_faults_inject(LQ_FAULTS_ON_RENAME, to.path, false);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    int result = rename_locked(move);
    lq_faults_unlock();
    return result;
}

int lq_faults_link(const struct lq_faults_move *move)
{
    struct lq_faults_file from;
    struct lq_faults_file to;
    if (!lq_faults_active() || !resolve_both(move, &from, &to)) {
        return (int)lq_faults_raw(SYS_linkat, move->from_at, move->from, move->to_at, move->to,
                                  move->flags);
    }
    if (move->flags != 0) {
        lq_faults_abort("%s: linkat with flags %u is not supported", move->from, move->flags);
    }
    int error = lq_faults_inject(LQ_FAULTS_ON_CREATE, to.path, true);
    if (error != 0) {
        return fail(error);
    }
    lq_faults_lock();
    (void)resolve_both(move, &from, &to);
    int result = fail(to.ino != 0 ? EEXIST : ENOENT);
    if (from.ino != 0 && to.ino == 0) {
        struct lq_faults_record *record = record_names(LQ_FAULTS_LINK, from.ino, to.path, NULL);
        lq_faults_publish(record);
        result =
            (int)lq_faults_raw(SYS_linkat, move->from_at, move->from, move->to_at, move->to, 0);
        if (result != 0) {
            cancel_record(record);
        }
    }
    lq_faults_unlock();
    return result;
}
