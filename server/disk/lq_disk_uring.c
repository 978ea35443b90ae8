/* Journal writes through io_uring. The event loop submits direct writes, which bypass the page
 * cache, and polls for their completion. No other thread is involved (docs/internals/decisions/0028).
 *
 * The journal's worker thread still handles the rare cases: switching segments, the first write
 * after startup, and a batch that is very large or reaches the segment's last block. After each of
 * these, the worker prepares the next io_uring write. The worker and io_uring are never active at
 * the same time, so disk->journal belongs to whichever is active.
 *
 * A direct write must cover whole blocks, so each batch is padded. The padding in front repeats the
 * existing contents of the batch's first block. The padding at the end repeats the zeros that are
 * already on disk. A write through the page cache would write the same bytes. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_datadir_impl.h"
#include "lq_disk_impl.h"
#include "lq_file.h"
#include "lq_log.h"
#include "lq_mem.h"

#include <errno.h>
#include <liburing.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#define BLOCK     LQ_DISK_BLOCK
#define WRITE_MAX ((size_t)1 << 20)

struct lq_disk_uring {
    struct io_uring uring;
    uv_poll_t poll;
    int fd;               /* the open segment, with O_DIRECT; -1 if none */
    uint64_t number, end; /* the segment's number and the end of its written data */
    /* write buffer of WRITE_MAX bytes; starts with the file block that contains `end` */
    uint8_t *blocks;
    const char *unusable; /* why io_uring cannot be used; NULL if it can */
    int error;
    bool is_logged, is_given_up;
    struct lq_disk_op *op; /* the write in flight, or NULL */
    size_t len;
    uint64_t start_us;
};

static void log_fallback(const char *unusable, int error)
{
    lq_log(LQ_LOG_INFO, "the journal is written by a thread", LQ_TEXT("why", unusable),
           LQ_TEXT("reason", strerror(error)));
}

/* ---- Called on the journal worker's thread. */

/* Opens the journal segment for direct writes, and locks it with flock. If this process is killed,
 * a write may still be in flight after the process is gone. That write keeps the file open, and
 * thus locked. The restarted server waits for the lock, so it reads the segment only after the
 * write has finished. */
static int open_direct(struct lq_disk *disk, struct lq_disk_uring *ring)
{
    char name[LQ_DATADIR_NAME];
    int error;
    lq_file_close(&ring->fd);
    ring->number = disk->journal.number;
    lq_datadir_segment_name(ring->number, name);
    error = lq_file_open(disk->dir->fd, name, O_RDWR | O_DSYNC, &ring->fd);
    if (error == 0 &&
        (fcntl(ring->fd, F_SETFL, O_DIRECT) != 0 || flock(ring->fd, LOCK_EX | LOCK_NB) != 0)) {
        return errno;
    }
    return error;
}

void lq_disk_uring_prepare(struct lq_disk *disk, uint64_t end)
{
    struct lq_disk_uring *ring = disk->ring;
    size_t len = 0;
    if (ring == NULL || ring->unusable != NULL) {
        return;
    }
    ring->end = end;
    ring->error =
        ring->fd >= 0 && ring->number == disk->journal.number ? 0 : open_direct(disk, ring);
    if (ring->error == 0) {
        ring->error =
            lq_file_read(disk->journal.fd, ring->blocks, end % BLOCK, end - end % BLOCK, &len);
    }
    if (ring->error != 0 || len != end % BLOCK) {
        ring->unusable = "the journal files cannot be used with O_DIRECT";
        lq_file_close(&ring->fd);
        return;
    }
    /* Drop the file's cached pages. While any exist, the kernel hands a direct write to one of its
     * worker threads. */
    (void)posix_fadvise(ring->fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* ---- Called on the event loop. */

static bool is_usable(struct lq_disk *disk)
{
    struct lq_disk_uring *ring = disk->ring;
    if (ring->unusable != NULL && !ring->is_given_up) {
        ring->is_given_up = true;
        disk->is_journal_direct = false;
        lq_file_close(&ring->fd);
        log_fallback(ring->unusable, ring->error);
    }
    return ring->unusable == NULL && ring->fd >= 0;
}

bool lq_disk_uring_write(struct lq_disk *disk, struct lq_disk_op *op)
{
    struct lq_disk_uring *ring = disk->ring;
    const struct lq_journal_write *write = &op->effect.write;
    size_t head = write->offset % BLOCK, len = (head + write->len + BLOCK - 1) / BLOCK * BLOCK;
    struct io_uring_sqe *entry;
    int n;
    bool can_append = is_usable(disk) && write->number == ring->number &&
                      write->offset == ring->end && len <= WRITE_MAX &&
                      write->offset - head + len < disk->journal.bytes;
    if (!can_append) {
        return false;
    }
    memcpy(ring->blocks + head, write->bytes, write->len);
    memset(ring->blocks + head + write->len, 0, len - head - write->len);
    entry = io_uring_get_sqe(&ring->uring);
    LQ_CHECK(entry != NULL && ring->op == NULL);
    io_uring_prep_write(entry, ring->fd, ring->blocks, (unsigned)len, 0);
    entry->off = write->offset - head; /* that parameter is signed in some versions of liburing */
    ring->start_us = lq_clock_us();
    n = io_uring_submit(&ring->uring);
    /* If submitting fails, the write stays in the submission queue, so this io_uring must never be
     * used again. */
    if (n != 1) {
        ring->unusable = "a write could not be submitted to io_uring";
        ring->error = -n;
        return false;
    }
    ring->op = op;
    ring->len = len;
    disk->journal_worker.heartbeat++;
    return true;
}

static void finish_write(struct lq_disk *disk, struct lq_disk_op *op)
{
    struct lq_disk_uring *ring = disk->ring;
    ring->end += op->effect.write.len;
    disk->is_journal_direct = true;
    if (ring->len > BLOCK) {
        memcpy(ring->blocks, ring->blocks + ring->len - BLOCK, ring->end % BLOCK);
    }
    lq_disk_journal_written(disk, op, ring->start_us);
    if (!ring->is_logged) {
        ring->is_logged = true;
        lq_log(LQ_LOG_INFO, "the journal is written through io_uring",
               LQ_NUMBER("block_bytes", BLOCK));
    }
}

/* Returns whether io_uring rejected the write for a reason other than the disk: the kernel is too
 * old, requires another alignment, or cannot create a worker thread. */
static bool is_unsupported(int result)
{
    return result == -EINVAL || result == -EOPNOTSUPP || result == -EAGAIN || result == -ECANCELED;
}

/* Returns whether a write failed because the disk is full. A short write also means a full disk: a
 * direct write is cut short when space runs out, whereas an I/O error fails the whole write. */
static bool is_out_of_space(const struct lq_disk_uring *ring, int result)
{
    return lq_file_is_no_space(-result) || (result > 0 && result < (int)ring->len);
}

static void end_write(struct lq_disk *disk, struct io_uring_cqe *end)
{
    struct lq_disk_uring *ring = disk->ring;
    struct lq_disk_op *op = ring->op;
    int result = end->res;
    char name[LQ_DATADIR_NAME];
    io_uring_cqe_seen(&ring->uring, end);
    ring->op = NULL;
    disk->journal_worker.heartbeat++;
    if (is_unsupported(result)) {
        ring->unusable = "io_uring rejected a write";
        ring->error = -result;
    }
    if (is_unsupported(result) || is_out_of_space(ring, result)) {
        lq_disk_worker_add(&disk->journal_worker, op);
        return;
    }
    if (result == (int)ring->len) {
        finish_write(disk, op);
    } else {
        lq_datadir_segment_name(ring->number, name);
        lq_disk_fail(disk, name, "write to the journal", result < 0 ? -result : EIO);
    }
    lq_disk_finish_on_loop(disk, op);
}

void lq_disk_uring_poll(struct lq_disk *disk)
{
    struct io_uring_cqe *end = NULL;
    if (disk->ring != NULL && disk->ring->op != NULL &&
        io_uring_peek_cqe(&disk->ring->uring, &end) == 0 && end != NULL) {
        end_write(disk, end);
    }
}

void lq_disk_uring_wait(struct lq_disk *disk)
{
    while (disk->ring != NULL && disk->ring->op != NULL) {
        struct io_uring_cqe *end;
        int code = io_uring_wait_cqe(&disk->ring->uring, &end);
        LQ_CHECK(code == 0 || code == -EINTR);
        lq_disk_uring_poll(disk);
    }
}

/* ---- Setup and teardown. */

static void on_ready(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    lq_disk_uring_poll(poll->data);
}

void lq_disk_use_uring(struct lq_disk *disk)
{
    struct lq_disk_uring *ring;
    int code;
    if (disk->journal.needs_separate_sync) {
        log_fallback("the file system is not known to honor O_DSYNC", EOPNOTSUPP);
        return;
    }
    ring = lq_calloc(1, sizeof *ring);
    code = io_uring_queue_init(2, &ring->uring, 0);
    if (code == 0) {
        code = uv_poll_init(disk->async.loop, &ring->poll, ring->uring.ring_fd);
        if (code != 0) {
            io_uring_queue_exit(&ring->uring);
        }
    }
    if (code != 0) {
        log_fallback("io_uring is not permitted or not available", -code);
        lq_free(ring);
        return;
    }
    ring->fd = -1;
    ring->blocks = aligned_alloc(BLOCK, WRITE_MAX);
    LQ_CHECK(ring->blocks != NULL);
    LQ_CHECK(uv_poll_start(&ring->poll, UV_READABLE, on_ready) == 0);
    ring->poll.data = disk;
    disk->ring = ring;
}

static void on_closed(uv_handle_t *handle)
{
    lq_free(LQ_CONTAINER(handle, struct lq_disk_uring, poll));
}

void lq_disk_uring_close(struct lq_disk *disk)
{
    struct lq_disk_uring *ring = disk->ring;
    if (ring != NULL) {
        LQ_CHECK(ring->op == NULL);
        uv_close((uv_handle_t *)&ring->poll, on_closed);
        io_uring_queue_exit(&ring->uring);
        lq_file_close(&ring->fd);
        free(ring->blocks);
    }
}
