/* The worker thread that writes the journal. The current segment file stays open between batches.
 * When the journal moves on, the worker starts the next segment, marks the old one as complete
 * (seals it), and then closes the old one. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_datadir_impl.h"
#include "lq_disk_impl.h"
#include "lq_file.h"

#include <fcntl.h>
#include <sys/stat.h>

/* Asks the files worker to preallocate the next segment, with the same size as the open one. */
static void request_spare(struct lq_disk *disk)
{
    disk->journal.is_spare_due = false;
    if (disk->journal.bytes > 0) {
        disk->wanted_spare_bytes = disk->journal.bytes;
        lq_disk_worker_poke(&disk->files_worker);
    }
}

/* Requests preallocation of the next segment after LQ_DISK_WARMUP_WRITES writes, or earlier if the
 * open segment is three-quarters full. Preallocation fills a file with zeros. It is delayed because
 * a node that has just started has more urgent I/O. */
static void request_spare_if_due(struct lq_disk *disk, uint64_t end)
{
    struct lq_disk_journal *journal = &disk->journal;
    journal->n_writes++;
    bool needs_spare_now = journal->is_spare_due && (journal->n_writes >= LQ_DISK_WARMUP_WRITES ||
                                                     end >= journal->bytes / 4 * 3);
    if (needs_spare_now) {
        request_spare(disk);
    }
}

static uint64_t size_of(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && status.st_size > 0 ? (uint64_t)status.st_size : 0;
}

/* Writes durably, and waits for space if the disk is full. On a copy-on-write file system, even an
 * overwrite needs space. */
static int write_durable(struct lq_disk *disk, int fd, const struct lq_journal_write *write)
{
    int error;
    do {
        error = lq_file_write_durable(fd, write->bytes, write->len, write->offset,
                                      &disk->journal.needs_separate_sync);
    } while (lq_disk_worker_retry(&disk->journal_worker, error));
    return error;
}

/* ---- Writing a batch (LQ_EFFECT_WRITE). */

static int open_segment(struct lq_disk *disk, uint64_t number, const char *name)
{
    struct lq_disk_journal *journal = &disk->journal;
    int error;
    if (journal->fd >= 0 && journal->number == number) {
        return 0;
    }
    lq_file_close(&journal->fd);
    error = lq_file_open(disk->dir->fd, name, O_RDWR, &journal->fd);
    if (error == 0) {
        journal->number = number;
        journal->bytes = size_of(journal->fd);
        journal->is_spare_due = true;
        journal->n_writes = 0;
    }
    return error;
}

void lq_disk_journal_written(struct lq_disk *disk, struct lq_disk_op *op, uint64_t start_us)
{
    request_spare_if_due(disk, op->effect.write.offset + op->effect.write.len);
    op->took_us = lq_clock_us() - start_us;
    lq_disk_set_result(op, LQ_DISK_WRITTEN);
}

static void write_batch(struct lq_disk *disk, struct lq_disk_op *op)
{
    const struct lq_journal_write *write = &op->effect.write;
    char name[LQ_DATADIR_NAME];
    uint64_t start_us = lq_clock_us();
    int error;
    lq_datadir_segment_name(write->number, name);
    error = open_segment(disk, write->number, name);
    if (error == 0) {
        error = write_durable(disk, disk->journal.fd, write);
    }
    if (error != 0) {
        lq_disk_fail(disk, name, "write to the journal", error);
        return;
    }
    lq_disk_uring_prepare(disk, write->offset + write->len);
    lq_disk_journal_written(disk, op, start_us);
}

/* ---- Starting a new segment (LQ_EFFECT_SEGMENT). */

/* Writes a spare file in place of one that another program has deleted. */
static int recreate_spare(struct lq_disk *disk)
{
    uint64_t len = disk->ready_spare_bytes;
    int fd = -1, error;
    do {
        error = lq_file_open(disk->dir->fd, LQ_DISK_SPARE_READY, O_WRONLY | O_CREAT | O_TRUNC, &fd);
        for (uint64_t at = 0; error == 0 && at < len; at += LQ_DISK_CHUNK) {
            error = lq_file_write(fd, disk->zeros, (size_t)lq_earlier(len - at, LQ_DISK_CHUNK), at);
        }
        error = error != 0 ? error : lq_file_sync(fd);
        lq_file_close(&fd);
    } while (lq_disk_worker_retry(&disk->journal_worker, error));
    return error;
}

/* A step of starting a segment, for the error message. */
struct step {
    const char *file, *what;
};

/* Durably writes the header to the spare file, and renames the file to `name`. */
static int use_spare(struct lq_disk *disk, const struct lq_journal_write *header, const char *name,
                     int *fd, struct step *step)
{
    int error = lq_file_open(disk->dir->fd, LQ_DISK_SPARE_READY, O_RDWR, fd);
    *step = (struct step){LQ_DISK_SPARE_READY, "open"};
    if (error == 0) {
        step->what = "write the next segment's header";
        error = write_durable(disk, *fd, header);
    }
    if (error != 0) {
        return error;
    }
    *step = (struct step){name, "rename the spare file to this name"};
    do {
        error = lq_file_rename(disk->dir->fd, LQ_DISK_SPARE_READY, name);
    } while (lq_disk_worker_retry(&disk->journal_worker, error));
    return error;
}

/* Turns the preallocated spare file into the next segment, and syncs the directory. */
static bool begin_segment(struct lq_disk *disk, const struct lq_journal_write *header, int *ret_fd)
{
    char name[LQ_DATADIR_NAME];
    struct step step;
    int error;
    lq_datadir_segment_name(header->number, name);
    error = use_spare(disk, header, name, ret_fd, &step);
    for (int i = 0; i < LQ_DISK_RECREATIONS && lq_disk_can_recreate(disk, error); i++) {
        lq_file_close(ret_fd);
        step = (struct step){LQ_DISK_SPARE_READY, "replace this deleted file"};
        error = recreate_spare(disk);
        error = error != 0 ? error : use_spare(disk, header, name, ret_fd, &step);
    }
    if (error == 0) {
        step.what = "sync the directory";
        error = lq_file_sync(disk->dir->fd);
    }
    if (error != 0) {
        lq_disk_fail(disk, step.file, step.what, error);
    }
    return error == 0;
}

/* Marks the previous segment as complete by writing the seal record into its last sector. That
 * segment is usually still open. */
static bool seal_segment(struct lq_disk *disk, const struct lq_journal_write *seal)
{
    bool is_open = disk->journal.fd >= 0 && disk->journal.number == seal->number;
    char name[LQ_DATADIR_NAME];
    int fd = -1, error = 0;
    if (seal->len == 0) {
        return true;
    }
    lq_datadir_segment_name(seal->number, name);
    if (!is_open) {
        error = lq_file_open(disk->dir->fd, name, O_RDWR, &fd);
    }
    if (error == 0) {
        error = write_durable(disk, is_open ? disk->journal.fd : fd, seal);
    }
    lq_file_close(&fd);
    if (error != 0) {
        lq_disk_fail(disk, name, "seal", error);
    }
    return error == 0;
}

static void next_segment(struct lq_disk *disk, struct lq_disk_op *op)
{
    int fd = -1;
    if (!begin_segment(disk, &op->effect.write, &fd) || !seal_segment(disk, &op->effect.seal)) {
        lq_file_close(&fd);
        return;
    }
    lq_file_close(&disk->journal.fd);
    disk->journal.fd = fd;
    disk->journal.number = op->effect.write.number;
    disk->journal.bytes = size_of(fd);
    lq_disk_uring_prepare(disk, op->effect.write.offset + op->effect.write.len);
    request_spare(disk);
    lq_disk_set_result(op, LQ_DISK_SEGMENT_READY);
}

void lq_disk_journal_execute(struct lq_disk *disk, struct lq_disk_op *op)
{
    if (op->effect.kind == LQ_EFFECT_WRITE) {
        write_batch(disk, op);
    } else {
        LQ_CHECK(op->effect.kind == LQ_EFFECT_SEGMENT);
        next_segment(disk, op);
    }
}
