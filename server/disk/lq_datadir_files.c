/* Names, lists, reads and writes the files of a data directory, and explains their errors. */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"
#include "lq_ignored_files.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_repair_advice.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define REVOCATIONS "revocations" /* see lq_revocation_record.h and lq_in_memory_datadir.h */
#define SEGMENT     "segment-"
#define SNAPSHOT    "snapshot-"
#define DIGITS      20 /* width of a number in a file name */

/* ---- Error messages. */

bool lq_datadir_fail(struct lq_datadir *dir, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(dir->text, sizeof dir->text, format, arguments);
    va_end(arguments);
    return false;
}

bool lq_datadir_fail_damaged(struct lq_datadir *dir, const char *name, const char *why)
{
    dir->is_damaged = true;
    return lq_datadir_fail(dir, "%s%s%s: %s. " LQ_ADVICE_REPAIR, dir->path,
                           *name == '\0' ? "" : "/", name, why);
}

/* Returns advice for the operator on how to fix `error`. */
static const char *advice_for(int error)
{
    switch (error) {
    case EACCES:
    case EPERM:
        return "make the user that loquetd runs as the owner of the directory and its files";
    case EROFS:
        return "the file system is mounted read-only: find out why, and remount it writable";
    case ENOSPC:
    case EDQUOT:
        return "free up space on the file system";
    case EIO:
        return "the disk has failed: check the kernel log, and replace the disk. " LQ_ADVICE_REPAIR;
    case EBADMSG:
    case EUCLEAN:
        return "the file system is corrupt: check the kernel log, and use another file system for "
               "the repair. " LQ_ADVICE_REPAIR;
    case ENOENT:
        return "check that the path is correct and that its parent directory exists";
    case EFBIG:
    case EINVAL:
    case ELOOP:
        return "loquetd did not create this file: if it is a copy or a link, move it out of the "
               "data directory";
    default:
        return "check the path and the kernel log";
    }
}

bool lq_datadir_fail_file(struct lq_datadir *dir, const char *name, const char *what, int error)
{
    dir->is_damaged = dir->is_damaged || lq_file_is_damage(error);
    return lq_datadir_fail(dir, "%s%s%s: cannot %s: %s; %s", dir->path, *name == '\0' ? "" : "/",
                           name, what, strerror(error), advice_for(error));
}

/* ---- Formatting and parsing file names. */

void lq_datadir_segment_name(uint64_t number, char ret_name[LQ_DATADIR_NAME])
{
    (void)snprintf(ret_name, LQ_DATADIR_NAME, SEGMENT "%020" PRIu64, number);
}

void lq_datadir_snapshot_name(uint64_t index, uint64_t term, char ret_name[LQ_DATADIR_NAME])
{
    (void)snprintf(ret_name, LQ_DATADIR_NAME, SNAPSHOT "%020" PRIu64 "-%020" PRIu64, index, term);
}

static bool begins_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_temporary(const char *name)
{
    size_t len = strlen(name), tmp_len = strlen(LQ_DATADIR_TMP);
    return len > tmp_len && strcmp(name + len - tmp_len, LQ_DATADIR_TMP) == 0;
}

/* Parses the number at offset `at` of a file name, without validation. is_canonical rejects
 * malformed names afterwards. */
static uint64_t number_at(const char *name, size_t at)
{
    return strlen(name) > at ? strtoull(name + at, NULL, 10) : 0;
}

/* Returns whether formatting the parsed numbers reproduces the file's name. */
static bool is_canonical(const struct lq_datadir_file *file)
{
    char name[LQ_DATADIR_NAME];
    if (file->kind == LQ_DATADIR_IS_SEGMENT) {
        lq_datadir_segment_name(file->number, name);
    } else {
        lq_datadir_snapshot_name(file->number, file->term, name);
    }
    return file->number != 0 && strcmp(name, file->name) == 0;
}

/* Returns whether loquetd uses exactly this name for an unfinished file, and so may remove it. */
static bool is_own_temporary(const char *name)
{
    static const char *const names[] = {"identity.tmp", "creation.tmp", "rejoin.tmp",
                                        "spare-making.tmp", "spare-ready.tmp"};
    char snapshot[LQ_DATADIR_NAME];
    lq_datadir_snapshot_name(number_at(name, strlen(SNAPSHOT)),
                             number_at(name, strlen(SNAPSHOT) + DIGITS + 1), snapshot);
    if (begins_with(name, snapshot)) {
        const char *suffix = name + strlen(snapshot);
        return strcmp(suffix, ".in.tmp") == 0 || strcmp(suffix, ".own.tmp") == 0;
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* An interrupted write leaves the start of the text, or zeros. */
static bool may_hold_tokens(const struct lq_datadir *dir, const char *name)
{
    static const char magic[] = "loquet-tokens ";
    char text[sizeof magic] = "";
    size_t len = 0;
    return lq_datadir_read_text(dir, name, text, sizeof text, &len) == 0 &&
           begins_with(magic, text);
}

/* Sets the file's kind and numbers. */
static void classify(const struct lq_datadir *dir, struct lq_datadir_file *file)
{
    const char *name = file->name;
    bool is_segment = begins_with(name, SEGMENT), is_snapshot = begins_with(name, SNAPSHOT);
    if (strcmp(name, LQ_DATADIR_TOKENS LQ_DATADIR_TMP) == 0 && may_hold_tokens(dir, name)) {
        file->kind = LQ_DATADIR_IS_TOKENS;
    } else if (is_temporary(name)) {
        file->kind = is_own_temporary(name) ? LQ_DATADIR_IS_UNFINISHED : LQ_DATADIR_IS_FOREIGN;
    } else if (is_segment || is_snapshot) {
        file->kind = is_segment ? LQ_DATADIR_IS_SEGMENT : LQ_DATADIR_IS_SNAPSHOT;
        file->number = number_at(name, is_segment ? strlen(SEGMENT) : strlen(SNAPSHOT));
        file->term = is_segment ? 0 : number_at(name, strlen(SNAPSHOT) + DIGITS + 1);
        file->kind = is_canonical(file) ? file->kind : LQ_DATADIR_IS_MISNAMED;
    } else if (strcmp(name, LQ_DATADIR_TOKENS) == 0) {
        file->kind = LQ_DATADIR_IS_TOKENS;
    } else if (strcmp(name, LQ_DATADIR_LOCK) == 0 || strcmp(name, LQ_DATADIR_IDENTITY) == 0 ||
               strcmp(name, LQ_DATADIR_CREATION) == 0 || strcmp(name, LQ_DATADIR_REJOIN) == 0 ||
               begins_with(name, REVOCATIONS)) {
        file->kind = LQ_DATADIR_IS_METADATA;
    } else {
        file->kind = LQ_DATADIR_IS_FOREIGN;
    }
}

/* ---- Listing the directory. */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare(const void *a, const void *b)
{
    const struct lq_datadir_file *left = a, *right = b;
    int order;
    if (left->kind != right->kind) {
        return compare_numbers(left->kind, right->kind);
    }
    if (left->kind == LQ_DATADIR_IS_SEGMENT) {
        return compare_numbers(left->number, right->number);
    }
    order = compare_numbers(right->number, left->number);
    order = order != 0 ? order : compare_numbers(right->term, left->term);
    return order != 0 ? order : strcmp(left->name, right->name);
}

static void add(struct lq_datadir *dir, struct lq_datadir_files *files, const char *name)
{
    struct lq_datadir_file *file;
    struct stat status;
    if (files->n == files->cap) {
        files->cap = files->cap == 0 ? 16 : 2 * files->cap;
        files->items = lq_realloc(files->items, files->cap, sizeof *files->items);
    }
    file = &files->items[files->n++];
    *file = (struct lq_datadir_file){0};
    memcpy(file->name, name, strnlen(name, sizeof file->name - 1));
    classify(dir, file);
    files->n_segments += file->kind == LQ_DATADIR_IS_SEGMENT;
    files->n_snapshots += file->kind == LQ_DATADIR_IS_SNAPSHOT;
    if (fstatat(dir->fd, file->name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_size > 0) {
        file->bytes = (uint64_t)status.st_size;
    }
}

bool lq_datadir_list(struct lq_datadir *dir, struct lq_datadir_files *ret)
{
    const struct dirent *entry;
    DIR *stream = NULL;
    int fd = -1, error = lq_file_open(dir->fd, ".", O_RDONLY | O_DIRECTORY, &fd);
    *ret = (struct lq_datadir_files){0};
    if (error == 0) {
        stream = fdopendir(fd);
        error = stream == NULL ? errno : 0;
    }
    if (stream == NULL) {
        lq_file_close(&fd);
        return lq_datadir_fail_file(dir, "", "list", error);
    }
    errno = 0;
    while ((entry = readdir(stream)) != NULL) {
        if (!lq_is_ignored_file(entry->d_name)) {
            add(dir, ret, entry->d_name);
        }
        errno = 0;
    }
    error = errno;
    (void)closedir(stream);
    if (error != 0) {
        return lq_datadir_fail_file(dir, "", "list", error);
    }
    if (ret->n > 0) {
        qsort(ret->items, ret->n, sizeof *ret->items, compare);
    }
    return true;
}

void lq_datadir_files_done(struct lq_datadir_files *files)
{
    lq_free(files->items);
    *files = (struct lq_datadir_files){0};
}

const struct lq_datadir_file *lq_datadir_files_find(const struct lq_datadir_files *files,
                                                    enum lq_datadir_kind kind)
{
    for (size_t i = 0; i < files->n; i++) {
        if (files->items[i].kind == kind) {
            return &files->items[i];
        }
    }
    return NULL;
}

/* ---- Reading a file. */

/* A killed process may have left an io_uring write to this file in flight. Waits until that write
 * has finished. See open_direct in lq_disk_uring.c. */
static void await_writer(int fd, const char *name)
{
    if (flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        lq_log(LQ_LOG_INFO, "waits for a write of an earlier process", LQ_TEXT("file", name));
        while (flock(fd, LOCK_SH) != 0 && errno == EINTR) {
        }
    }
}

/* After a failed sync, the page cache can hold data that is not on disk, and the next sync reports
 * no error. LQ_DATADIR_UNCACHED therefore drops the clean pages, so that reads return what is
 * really on disk. */
static int make_durable(int fd, enum lq_datadir_read_mode mode)
{
    int error = mode == LQ_DATADIR_READ_ONLY ? 0 : lq_file_sync(fd);
    if (error == 0 && mode == LQ_DATADIR_UNCACHED) {
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    return error;
}

bool lq_datadir_read(struct lq_datadir *dir, const char *name, uint64_t max,
                     enum lq_datadir_read_mode mode, struct lq_buffer *bytes)
{
    int fd = -1;
    int error = lq_file_open(dir->fd, name, O_RDONLY, &fd);
    const char *what = "open";
    bytes->len = 0;
    if (error == 0 && mode == LQ_DATADIR_UNCACHED) {
        await_writer(fd, name);
    }
    if (error == 0) {
        what = "sync";
        error = make_durable(fd, mode);
    }
    if (error == 0) {
        what = "read";
        error = lq_file_read_all(fd, max, bytes);
    }
    lq_file_close(&fd);
    return error == 0 || lq_datadir_fail_file(dir, name, what, error);
}

/* ---- Writing a file. */

bool lq_datadir_write(struct lq_datadir *dir, const char *name, const char *text)
{
    char temporary[LQ_DATADIR_NAME];
    int error;
    (void)snprintf(temporary, sizeof temporary, "%s" LQ_DATADIR_TMP, name);
    error = lq_file_replace(dir->fd, name, temporary, text, strlen(text));
    return error == 0 || lq_datadir_fail_file(dir, name, "write", error);
}

int lq_datadir_read_text(const struct lq_datadir *dir, const char *name, char *ret_text, size_t cap,
                         size_t *ret_len)
{
    int fd = -1;
    int error = lq_file_open(dir->fd, name, O_RDONLY, &fd);
    if (error == 0) {
        error = lq_file_read(fd, (uint8_t *)ret_text, cap - 1, 0, ret_len);
        lq_file_close(&fd);
    }
    return error;
}
