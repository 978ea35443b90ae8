/* Journal writes without a thread: the loop hands them to io_uring, past the page cache, and finds
 * their end by its own poll (docs/decisions/0028).
 *
 * The journal's thread keeps what is rare: a change of segments, the first write of a start, a batch
 * that is huge or reaches a segment's last block. After each of these it prepares the ring's next
 * write. The two never work at the same time, so what is in disk->journal belongs to whoever does.
 *
 * Whole blocks are written: ahead of the batch stands what its first block holds already, behind it
 * the zeros that are there. The page cache would send the disk the same. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_datadir_impl.h"
#include "lq_disk_impl.h"
#include "lq_file.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_planted.h"

#include <errno.h>
#include <liburing.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#define BLOCK     ((size_t)4096)
#define WRITE_MAX ((size_t)1 << 20)

struct lq_disk_uring {
    struct io_uring uring;
    uv_poll_t poll;
    int fd;               /* of the open segment, direct; -1: none */
    uint64_t number, end; /* of that segment, and of what was written to it */
    uint8_t *blocks;      /* WRITE_MAX bytes; they begin with the block in which `end` lies */
    const char *unusable; /* why the ring can't be used; NULL: it can */
    int error;
    bool is_logged, is_given_up;
    struct lq_disk_op *op; /* in flight; NULL: none */
    size_t len;
    uint64_t start_us;
};

static void log_fallback(const char *unusable, int error)
{
    lq_log(LQ_LOG_INFO, "the journal is written by a thread", LQ_TEXT("why", unusable),
           LQ_TEXT("reason", strerror(error)));
}

/* ---- In the journal's thread. */

/* A write may outlive a process that is killed. It keeps this file open, and so its lock, for which
 * the next start waits before it reads. */
static int open_direct(struct lq_disk *disk, struct lq_disk_uring *ring)
{
    char name[LQ_DATADIR_NAME];
    int flags = LQ_PLANTED(LQ_SERVER_PLANT_RING_NOT_SYNCED) ? O_RDWR : O_RDWR | O_DSYNC;
    int error;
    lq_file_close(&ring->fd);
    ring->number = disk->journal.number;
    lq_datadir_segment_name(ring->number, name);
    error = lq_file_open(disk->dir->fd, name, flags, &ring->fd);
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
        ring->unusable = "its files can't be used with O_DIRECT";
        lq_file_close(&ring->fd);
        return;
    }
    /* A page in the way would send the write to a thread of the kernel. */
    (void)posix_fadvise(ring->fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* ---- In the loop. */

static bool is_usable(struct lq_disk_uring *ring)
{
    if (ring->unusable != NULL && !ring->is_given_up) {
        ring->is_given_up = true;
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
    if (!is_usable(ring) || write->number != ring->number || write->offset != ring->end ||
        len > WRITE_MAX || write->offset - head + len >= disk->journal.bytes) {
        return false;
    }
    memcpy(ring->blocks + head, write->bytes, write->len);
    memset(ring->blocks + head + write->len, 0, len - head - write->len);
    entry = io_uring_get_sqe(&ring->uring);
    LQ_CHECK(entry != NULL && ring->op == NULL);
    io_uring_prep_write(entry, ring->fd, ring->blocks, (unsigned)len, write->offset - head);
    ring->start_us = lq_clock_us();
    n = io_uring_submit(&ring->uring);
    if (n != 1) { /* for good, since the entry is still in the ring */
        ring->unusable = "io_uring takes no write";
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

/* No fault of the disk: the kernel is too old, wants another alignment, or can have no thread. */
static bool is_unsupported(int result)
{
    return result == -EINVAL || result == -EOPNOTSUPP || result == -EAGAIN || result == -ECANCELED;
}

/* A direct write is short when space runs out in the middle. An I/O error fails all of it. */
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
        ring->unusable = "io_uring refuses a write";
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

/* ---- Beginning and end. */

static void on_ready(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    lq_disk_uring_poll(poll->data);
}

void lq_disk_use_ring(struct lq_disk *disk)
{
    struct lq_disk_uring *ring = lq_calloc(1, sizeof *ring);
    int code = io_uring_queue_init(2, &ring->uring, 0);
    if (code == 0) {
        code = uv_poll_init(disk->async.loop, &ring->poll, ring->uring.ring_fd);
        if (code != 0) {
            io_uring_queue_exit(&ring->uring);
        }
    }
    if (code != 0) {
        log_fallback("io_uring is not allowed, or not there", -code);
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
