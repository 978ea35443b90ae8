/* Reads the data directory at startup. The directory and its files are synced, read and validated.
 * Obsolete files are removed only if recovery accepts the directory and it is not read-only. A
 * refused directory is left untouched as evidence. */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"

#include <inttypes.h>
#include <stdio.h>

/* Recovery reads this many of the newest journal segments directly from the disk, bypassing the
 * page cache. Older segments need no such care, because each was durable before the next was
 * started. */
#define N_UNCACHED 2

struct reading {
    struct lq_datadir *dir;
    struct lq_datadir_files files;
    struct lq_recovery *recovery;
    struct lq_buffer bytes; /* holds one file at a time */
    bool is_writable;
    size_t accepted; /* index in `files` of the accepted snapshot; files.n if none */
};

bool lq_datadir_check_names(struct lq_datadir *dir, const struct lq_datadir_files *files)
{
    const struct lq_datadir_file *misnamed = lq_datadir_files_find(files, LQ_DATADIR_IS_MISNAMED);
    return misnamed == NULL ||
           lq_datadir_fail(
               dir,
               "%s/%s: invalid segment or snapshot file name. If the file is a copy, move it out "
               "of the data directory; if it was renamed, restore its original name",
               dir->path, misnamed->name);
}

static bool sync_directory(struct reading *reading)
{
    int error = reading->is_writable ? lq_file_sync(reading->dir->fd) : 0;
    return error == 0 || lq_datadir_fail_file(reading->dir, "", "sync", error);
}

static enum lq_datadir_read_mode read_mode(const struct reading *reading, bool is_recent)
{
    if (!reading->is_writable) {
        return LQ_DATADIR_READ_ONLY;
    }
    return is_recent ? LQ_DATADIR_UNCACHED : LQ_DATADIR_SYNC;
}

/* Records that a snapshot is damaged. It cannot be merely incomplete, because snapshots are renamed
 * only after they are durable. The node can still start if an older snapshot and the log suffice.
 */
static void skip_snapshot(struct reading *reading, const struct lq_datadir_file *file)
{
    (void)lq_datadir_fail(reading->dir,
                          "%s/%s: this snapshot is damaged and was skipped; recovery depends on an "
                          "older snapshot and the log. Check the disk, and remove the file",
                          reading->dir->path, file->name);
    if (reading->dir->skipped_snapshot[0] == '\0') {
        (void)snprintf(reading->dir->skipped_snapshot, LQ_DATADIR_NAME, "%s", file->name);
    }
}

/* Checks that the file name matches the snapshot's index and term, because the running node finds
 * snapshots by name. */
static bool check_snapshot_name(struct reading *reading, const struct lq_datadir_file *file)
{
    struct lq_recovery_summary summary = lq_recovery_summary(reading->recovery);
    return (summary.snapshot_index == file->number && summary.snapshot_term == file->term) ||
           lq_datadir_fail(reading->dir,
                           "%s/%s: contains the snapshot of index %" PRIu64 ", term %" PRIu64
                           ": restore the file's original name",
                           reading->dir->path, file->name, summary.snapshot_index,
                           summary.snapshot_term);
}

static bool read_snapshots(struct reading *reading)
{
    size_t first = reading->files.n_segments, n = reading->files.n_snapshots;
    for (size_t i = first; i < first + n && reading->accepted == reading->files.n; i++) {
        const struct lq_datadir_file *file = &reading->files.items[i];
        if (!lq_datadir_read(reading->dir, file->name, LQ_DATADIR_SNAPSHOT_MAX,
                             read_mode(reading, false), &reading->bytes)) {
            return false;
        }
        if (lq_recovery_snapshot(reading->recovery, reading->bytes.bytes, reading->bytes.len)) {
            reading->accepted = i;
        } else {
            skip_snapshot(reading, file);
        }
    }
    /* free the buffer now, because a snapshot can be much larger than the journal segments that are
     * read next */
    lq_buffer_done(&reading->bytes);
    return reading->accepted == reading->files.n ||
           check_snapshot_name(reading, &reading->files.items[reading->accepted]);
}

static bool read_segments(struct reading *reading)
{
    size_t n = reading->files.n_segments;
    for (size_t i = 0; i < n; i++) {
        const struct lq_datadir_file *file = &reading->files.items[i];
        if (!lq_datadir_read(reading->dir, file->name, LQ_JOURNAL_SEGMENT_MAX,
                             read_mode(reading, i + N_UNCACHED >= n), &reading->bytes)) {
            return false;
        }
        lq_recovery_segment(reading->recovery, file->number, reading->bytes.bytes,
                            reading->bytes.len);
    }
    return true;
}

static bool is_obsolete(const struct reading *reading, size_t i)
{
    bool is_old = i > reading->accepted + 1; /* snapshots are sorted newest first */
    const struct lq_datadir_file *file = &reading->files.items[i];
    return file->kind == LQ_DATADIR_IS_UNFINISHED ||
           (file->kind == LQ_DATADIR_IS_SNAPSHOT && is_old);
}

static bool clean_up(struct reading *reading)
{
    size_t n_removed = 0;
    for (size_t i = 0; i < reading->files.n; i++) {
        const char *name = reading->files.items[i].name;
        int error = is_obsolete(reading, i) ? lq_file_remove(reading->dir->fd, name) : 0;
        if (lq_file_is_no_space(error)) {
            continue; /* a leftover file is harmless, and the next start tries again */
        }
        if (error != 0) {
            return lq_datadir_fail_file(reading->dir, name, "remove", error);
        }
        n_removed += is_obsolete(reading, i);
    }
    return n_removed == 0 || sync_directory(reading);
}

/* Stores the recovery's message in dir->text, prefixed with the path of the affected file. */
static void report_fault(struct lq_datadir *dir, const struct lq_recovery *recovery,
                         enum lq_recovery_verdict verdict)
{
    uint64_t number = lq_recovery_fault_segment(recovery);
    char name[LQ_DATADIR_NAME] = "", why[LQ_DATADIR_TEXT];
    if (number != 0) {
        lq_datadir_segment_name(number, name);
    }
    if (verdict == LQ_RECOVERY_CORRUPT) {
        (void)snprintf(why, sizeof why, "%s; nothing was changed", lq_recovery_text(recovery));
        (void)lq_datadir_fail_damaged(dir, name, why);
    } else {
        (void)lq_datadir_fail(dir, "%s%s%s: %s", dir->path, number == 0 ? "" : "/", name,
                              lq_recovery_text(recovery));
    }
}

static bool read_all(struct reading *reading, enum lq_recovery_verdict *ret_verdict)
{
    struct lq_datadir *dir = reading->dir;
    if (!lq_datadir_list(dir, &reading->files)) {
        return false;
    }
    reading->accepted = reading->files.n;
    if (!lq_datadir_check_names(dir, &reading->files) || !sync_directory(reading) ||
        !read_snapshots(reading) || !read_segments(reading)) {
        return false;
    }
    *ret_verdict = lq_recovery_end(reading->recovery);
    bool is_refused;
    is_refused = lq_recovery_is_refused(*ret_verdict);
    if (is_refused || *ret_verdict == LQ_RECOVERY_TORN) {
        report_fault(dir, reading->recovery, *ret_verdict);
    }
    return is_refused || !reading->is_writable || clean_up(reading);
}

struct lq_recovery *lq_datadir_recover(struct lq_datadir *dir, const uint8_t secret[16],
                                       enum lq_recovery_verdict *ret_verdict)
{
    enum lq_recovery_verdict verdict;
    struct reading reading = {.dir = dir, .is_writable = dir->lock_fd >= 0};
    reading.recovery = lq_recovery_new(dir->cluster, dir->node, secret);
    if (read_all(&reading, &verdict)) {
        *ret_verdict = verdict;
    } else {
        lq_recovery_free(reading.recovery);
        reading.recovery = NULL;
    }
    lq_datadir_files_done(&reading.files);
    lq_buffer_done(&reading.bytes);
    return reading.recovery;
}
