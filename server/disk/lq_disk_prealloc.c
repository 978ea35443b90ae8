/* The worker thread that preallocates the next journal segment (the spare file) and removes old
 * segments.
 *
 * The spare file is filled with real zeros. If its space were only reserved, every journal write
 * would also update file system metadata.
 *
 * Filling starts in the background as soon as the previous spare file is used. To avoid delaying
 * journal writes, the worker writes one chunk at a time, and then pauses for as long as the chunk
 * took. If the replica requests a new segment (LQ_EFFECT_ALLOCATE) before the file is ready, the
 * worker finishes it without pauses.
 *
 * If background filling runs out of space, the file is silently discarded. The next request for a
 * segment tries again, and reports a full disk if it fails too. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_datadir_impl.h"
#include "lq_disk_impl.h"
#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>

/* After a chunk that took this long, the next SLOW_BYTES (a default segment) share one sync.
 * Otherwise the file would take minutes, and all commits would wait for it. */
#define SLOW_CHUNK_US 500000
#define SLOW_BYTES    (UINT64_C(8) << 20)

/* ---- Creating the spare file, which becomes the next journal segment. */

static void discard_spare(struct lq_disk *disk)
{
    lq_file_close(&disk->spare.fd);
    (void)lq_file_remove(disk->dir->fd, LQ_DISK_SPARE_FILLING);
    disk->spare = (struct lq_disk_spare){.fd = -1};
}

static int begin(struct lq_disk *disk, uint64_t len)
{
    struct lq_disk_spare *spare = &disk->spare;
    int error;
    lq_file_close(&spare->fd);
    *spare = (struct lq_disk_spare){.fd = -1, .len = len};
    error = lq_file_open(disk->dir->fd, LQ_DISK_SPARE_FILLING, O_WRONLY | O_CREAT | O_TRUNC,
                         &spare->fd);
    return error != 0 ? error : lq_file_reserve(spare->fd, len);
}

/* Syncs the filled file, including its size and block allocation, closes it and marks it ready. */
static int complete(struct lq_disk *disk)
{
    struct lq_disk_spare *spare = &disk->spare;
    int error = lq_file_sync(spare->fd);
    lq_file_close(&spare->fd);
    spare->is_ready = true;
    return error;
}

/* Bypasses the page cache for the spare file if the journal will do so too. Cached pages would only
 * be dropped again. This is just an optimization, so errors are ignored. */
static void set_direct(struct lq_disk_spare *spare, bool is_direct)
{
    spare->is_direct = fcntl(spare->fd, F_SETFL, is_direct ? O_DIRECT : 0) == 0 && is_direct;
}

/* Writes one chunk of zeros, and completes the file after the last chunk. If the journal awaits the
 * file, it is synced only once, because a sync per chunk would take a minute on a slow disk. */
static int grow(struct lq_disk *disk, bool is_awaited)
{
    struct lq_disk_spare *spare = &disk->spare;
    uint64_t left = spare->len - spare->done;
    size_t len = left < LQ_DISK_CHUNK ? (size_t)left : LQ_DISK_CHUNK;
    int error;
    if (spare->done == 0 && disk->is_journal_direct) {
        set_direct(spare, true);
    }
    error = lq_file_write(spare->fd, disk->zeros, len, spare->done);
    if (error == EINVAL && spare->is_direct) { /* the write is not aligned for this device */
        set_direct(spare, false);
        error = lq_file_write(spare->fd, disk->zeros, len, spare->done);
    }
    if (error == 0 && !spare->is_direct && !is_awaited && spare->done >= spare->sync_from) {
        error = lq_file_sync_data(spare->fd); /* dirty pages must not pile up */
    }
    spare->done += len;
    return error != 0 || spare->done < spare->len ? error : complete(disk);
}

/* Creates a spare file of `len` bytes, or writes its next chunk if it already exists. */
static int step(struct lq_disk *disk, uint64_t len, bool is_awaited)
{
    const struct lq_disk_spare *spare = &disk->spare;
    return spare->fd >= 0 && spare->len == len ? grow(disk, is_awaited) : begin(disk, len);
}

static bool is_spare_ready(const struct lq_disk *disk, uint64_t len)
{
    return disk->spare.is_ready && disk->spare.len == len;
}

/* If `error` means a full disk, discards the spare file and returns true. Any other error is fatal.
 */
static bool handle_error(struct lq_disk *disk, int error)
{
    if (lq_file_is_no_space(error)) {
        discard_spare(disk);
        return true;
    }
    if (error != 0) {
        lq_disk_fail(disk, LQ_DISK_SPARE_FILLING, "preallocate a journal segment", error);
    }
    return false;
}

uint64_t lq_disk_spare_idle(struct lq_disk *disk)
{
    uint64_t len = disk->wanted_spare_bytes, start_us = lq_clock_us(), took_us;
    int error;
    if (len == 0 || disk->has_failed || is_spare_ready(disk, len)) {
        return UINT64_MAX;
    }
    error = step(disk, len, false);
    if (handle_error(disk, error)) {
        disk->wanted_spare_bytes = 0;
    }
    if (error != 0) {
        return UINT64_MAX;
    }
    took_us = lq_clock_us() - start_us;
    if (took_us >= SLOW_CHUNK_US && !disk->spare.is_direct) {
        disk->spare.sync_from = disk->spare.done + SLOW_BYTES;
        return 0;
    }
    return took_us;
}

/* ---- The replica's requests to allocate and delete segments. */

static void allocate(struct lq_disk *disk, struct lq_disk_op *op)
{
    int error, n_recreations = 0;
    do {
        error = 0;
        while (error == 0 && !is_spare_ready(disk, op->effect.len)) {
            if (disk->is_stopping) {
                return;
            }
            error = step(disk, op->effect.len, true);
        }
        if (error == 0) {
            disk->spare.is_ready = false;
            error = lq_file_rename(disk->dir->fd, LQ_DISK_SPARE_FILLING, LQ_DISK_SPARE_READY);
        }
    } while (lq_disk_can_recreate(disk, error) && n_recreations++ < LQ_DISK_RECREATIONS);
    if (handle_error(disk, error)) {
        lq_disk_set_result(op, LQ_DISK_NO_SPACE);
    } else if (error == 0) {
        disk->ready_spare_bytes = op->effect.len;
        lq_disk_set_result(op, LQ_DISK_ALLOCATED);
    }
}

static void remove_segment(struct lq_disk *disk, struct lq_disk_op *op)
{
    char name[LQ_DATADIR_NAME];
    const char *what = "remove";
    int error;
    lq_datadir_segment_name(op->effect.number, name);
    error = lq_disk_worker_remove(&disk->files_worker, name);
    if (error == 0) {
        what = "sync the directory";
        error = lq_file_sync(disk->dir->fd);
    }
    if (error != 0) {
        lq_disk_fail(disk, name, what, error);
        return;
    }
    lq_disk_set_result(op, LQ_DISK_DELETED);
}

void lq_disk_files_execute(struct lq_disk *disk, struct lq_disk_op *op)
{
    if (op->effect.kind == LQ_EFFECT_ALLOCATE) {
        allocate(disk, op);
    } else {
        LQ_CHECK(op->effect.kind == LQ_EFFECT_DELETE);
        remove_segment(disk, op);
    }
}
