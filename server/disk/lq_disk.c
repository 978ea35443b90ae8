/* Starts and stops the three I/O worker threads. Submits effects (the replica's disk requests) to
 * the workers and collects their results. Stopping joins the threads. The memory is freed later,
 * once the event loop has closed the libuv handle.
 *
 * The first worker whose write or sync fails sets `disk->has_failed` and appends LQ_DISK_FAILED to
 * the list of results. Operations that finished before the failure still report their results, but
 * later ones do not. */
#include "lq_disk.h"

#include "lq_check.h"
#include "lq_disk_impl.h"
#include "lq_file.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_thread.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* ---- Allocating and freeing disk operations. */

static void free_results(struct lq_disk_op *op)
{
    lq_snapshot_load_free(op->result.restored);
    lq_free(op->bytes);
    op->result.restored = NULL;
    op->bytes = NULL;
}

static void free_all(struct lq_list *ops)
{
    struct lq_list *link;
    while ((link = lq_list_take(ops)) != NULL) {
        struct lq_disk_op *op = LQ_CONTAINER(link, struct lq_disk_op, in_queue);
        free_results(op);
        lq_free(op);
    }
}

/* Reuses an operation from the free list if possible, so that journal writes allocate no memory. */
static struct lq_disk_op *new_op(struct lq_disk *disk, const struct lq_effect *effect)
{
    struct lq_list *link = lq_list_take(&disk->free);
    struct lq_disk_op *op =
        link == NULL ? lq_malloc(sizeof *op) : LQ_CONTAINER(link, struct lq_disk_op, in_queue);
    *op = (struct lq_disk_op){.effect = *effect};
    lq_list_init(&op->in_queue);
    return op;
}

static size_t incoming_bytes(const struct lq_effect *effect)
{
    return effect->kind == LQ_EFFECT_SNAPSHOT_WRITE && effect->snapshot.is_incoming ? effect->len
                                                                                    : 0;
}

static void recycle(struct lq_disk *disk, struct lq_disk_op *op)
{
    disk->incoming_backlog -= incoming_bytes(&op->effect);
    free_results(op);
    lq_list_append(&disk->free, &op->in_queue);
}

void lq_disk_set_result(struct lq_disk_op *op, enum lq_disk_result_kind kind)
{
    op->has_result = true;
    op->result.kind = kind;
    op->result.is_incoming = op->effect.snapshot.is_incoming;
}

void lq_disk_finish_on_loop(struct lq_disk *disk, struct lq_disk_op *op)
{
    LQ_CHECK(pthread_mutex_lock(&disk->mutex) == 0);
    lq_list_append(&disk->finished, &op->in_queue);
    LQ_CHECK(pthread_mutex_unlock(&disk->mutex) == 0);
}

void lq_disk_finish(struct lq_disk *disk, struct lq_disk_op *op)
{
    lq_disk_finish_on_loop(disk, op);
    LQ_CHECK(uv_async_send(&disk->async) == 0);
}

/* A node writes its identity file before it submits any I/O. */
bool lq_disk_can_recreate(const struct lq_disk *disk, int error)
{
    return error == ENOENT && !lq_datadir_is_lost(disk->dir);
}

void lq_disk_fail(struct lq_disk *disk, const char *name, const char *what, int error)
{
    bool is_first;
    LQ_CHECK(pthread_mutex_lock(&disk->mutex) == 0);
    is_first = !disk->has_failed;
    if (is_first) {
        disk->has_failed = true;
        (void)snprintf(disk->text, sizeof disk->text,
                       "%s/%s: cannot %s: %s; this node must stop, because it is unknown what "
                       "reached the disk, and reading the data back would not be reliable. Check "
                       "the disk and the kernel log, then restart the node",
                       disk->dir->path, name, what, strerror(error));
        lq_disk_set_result(&disk->failure, LQ_DISK_FAILED);
        disk->failure.result.text = disk->text;
    }
    LQ_CHECK(pthread_mutex_unlock(&disk->mutex) == 0);
    if (is_first) {
        lq_disk_finish(disk, &disk->failure);
    }
}

/* ---- Submitting. */

static struct lq_disk_worker *worker_for(struct lq_disk *disk, enum lq_effect_kind kind)
{
    switch (kind) {
    case LQ_EFFECT_SEGMENT:
    case LQ_EFFECT_WRITE:
        return &disk->journal_worker;
    case LQ_EFFECT_ALLOCATE:
    case LQ_EFFECT_DELETE:
        return &disk->files_worker;
    case LQ_EFFECT_SNAPSHOT_WRITE:
    case LQ_EFFECT_SNAPSHOT_FINISH:
    case LQ_EFFECT_SNAPSHOT_DROP:
    case LQ_EFFECT_SNAPSHOT_DELETE:
    case LQ_EFFECT_SNAPSHOT_LOAD:
    case LQ_EFFECT_SNAPSHOT_READ:
        return &disk->snapshots_worker;
    case LQ_EFFECT_SEND:
    case LQ_EFFECT_UNLINK:
    case LQ_EFFECT_NOTE:
    case LQ_EFFECT_STOP:
        break;
    }
    LQ_BUG("not an effect of the disk");
}

static void add_to_journal(struct lq_disk *disk, struct lq_disk_op *op)
{
    bool is_only_op = disk->n_journal_ops++ == 0;
    /* Wait for any io_uring write, to preserve the submission order that lq_disk.h guarantees. This
     * is a precaution, because the replica never overlaps journal operations. */
    if (!is_only_op) {
        lq_disk_uring_wait(disk);
    }
    bool may_use_ring =
        is_only_op && disk->ring != NULL && op->effect.kind == LQ_EFFECT_WRITE && !disk->has_failed;
    if (!may_use_ring || !lq_disk_uring_write(disk, op)) {
        lq_disk_worker_add(&disk->journal_worker, op);
    }
}

void lq_disk_submit(struct lq_disk *disk, const struct lq_effect *effect)
{
    struct lq_disk_op *op = new_op(disk, effect);
    struct lq_disk_worker *worker = worker_for(disk, effect->kind);
    op->effect.bytes = NULL;
    if (worker == &disk->journal_worker) {
        add_to_journal(disk, op);
        return;
    }
    if (effect->kind == LQ_EFFECT_SNAPSHOT_WRITE) {
        disk->incoming_backlog += incoming_bytes(effect);
        op->capacity = effect->len;
    } else if (effect->kind == LQ_EFFECT_SNAPSHOT_READ) {
        op->capacity = effect->len;
    }
    if (op->capacity > 0) {
        op->bytes = lq_malloc(op->capacity);
    }
    if (effect->kind == LQ_EFFECT_SNAPSHOT_WRITE && op->capacity > 0) {
        memcpy(op->bytes, effect->bytes, effect->len);
    }
    lq_disk_worker_add(worker, op);
}

/* ---- Collecting results. */

static void count(struct lq_disk *disk, const struct lq_disk_op *op)
{
    struct lq_disk_counters *counters = &disk->counters;
    if (op->result.kind == LQ_DISK_WRITTEN) {
        counters->writes++;
        counters->bytes += op->effect.write.len;
        lq_histogram_add(&counters->times, op->took_us);
        counters->last_us = op->took_us;
        if (op->took_us > counters->longest_us) {
            counters->longest_us = op->took_us;
        }
    }
}

static struct lq_disk_op *next_finished(struct lq_disk *disk)
{
    struct lq_list *link;
    LQ_CHECK(pthread_mutex_lock(&disk->mutex) == 0);
    link = lq_list_take(&disk->finished);
    LQ_CHECK(pthread_mutex_unlock(&disk->mutex) == 0);
    return link == NULL ? NULL : LQ_CONTAINER(link, struct lq_disk_op, in_queue);
}

bool lq_disk_take(struct lq_disk *disk, struct lq_disk_result *ret_result)
{
    struct lq_disk_op *op;
    if (disk->taken != NULL) {
        recycle(disk, disk->taken);
        disk->taken = NULL;
    }
    lq_disk_uring_poll(disk);
    while (!disk->is_failure_reported && (op = next_finished(disk)) != NULL) {
        if (op == &disk->failure) {
            disk->is_failure_reported = true;
        } else if (op->has_result) {
            disk->taken = op;
            disk->n_journal_ops -= worker_for(disk, op->effect.kind) == &disk->journal_worker;
            count(disk, op);
        } else {
            recycle(disk, op);
            continue;
        }
        *ret_result = op->result;
        return true;
    }
    return false;
}

uint64_t lq_disk_incoming_backlog(const struct lq_disk *disk)
{
    return disk->incoming_backlog;
}

struct lq_disk_counters lq_disk_counters(struct lq_disk *disk)
{
    struct lq_disk_counters counters = disk->counters;
    struct statvfs status;
    if (fstatvfs(disk->dir->fd, &status) == 0) {
        counters.free_bytes = (uint64_t)status.f_bavail * status.f_frsize;
    }
    return counters;
}

/* ---- Start and stop. */

/* Only wakes the loop. The node fetches the results during that iteration. */
static void on_wake(uv_async_t *async)
{
    (void)async;
}

static bool start_workers(struct lq_disk *disk)
{
    struct lq_disk_worker *workers[] = {&disk->files_worker, &disk->snapshots_worker,
                                        &disk->journal_worker};
    int error = 0;
    for (size_t i = 0; i < sizeof workers / sizeof *workers; i++) {
        int result = lq_disk_worker_start(workers[i]);
        error = error != 0 ? error : result;
    }
    if (error != 0) {
        lq_log(LQ_LOG_ERROR,
               "cannot start a disk thread; raise the task limit (ulimit -u, TasksMax)",
               LQ_TEXT("reason", lq_thread_error_text(error)));
    }
    return error == 0;
}

struct lq_disk *lq_disk_start(uv_loop_t *loop, const struct lq_datadir *dir)
{
    struct lq_disk *disk = lq_calloc(1, sizeof *disk);
    disk->dir = dir;
    disk->journal.fd = disk->spare.fd = disk->reading.fd = -1;
    disk->parts[0].fd = disk->parts[1].fd = -1;
    disk->journal.needs_separate_sync = !lq_file_honors_dsync(dir->fd);
    disk->zeros = aligned_alloc(LQ_DISK_BLOCK, LQ_DISK_CHUNK);
    LQ_CHECK(disk->zeros != NULL);
    memset(disk->zeros, 0, LQ_DISK_CHUNK);
    lq_list_init(&disk->finished);
    lq_list_init(&disk->free);
    lq_list_init(&disk->failure.in_queue);
    LQ_CHECK(pthread_mutex_init(&disk->mutex, NULL) == 0);
    LQ_CHECK(uv_async_init(loop, &disk->async, on_wake) == 0);
    disk->async.data = disk;
    disk->journal_worker = (struct lq_disk_worker){
        .disk = disk, .name = "lq-journal", .execute = lq_disk_journal_execute};
    disk->files_worker = (struct lq_disk_worker){.disk = disk,
                                                 .name = "lq-files",
                                                 .execute = lq_disk_files_execute,
                                                 .idle = lq_disk_spare_idle};
    disk->snapshots_worker = (struct lq_disk_worker){
        .disk = disk, .name = "lq-snapshots", .execute = lq_disk_snapshots_execute};
    if (!start_workers(disk)) {
        lq_disk_stop(disk);
        return NULL;
    }
    return disk;
}

static void on_closed(uv_handle_t *handle)
{
    struct lq_disk *disk = handle->data;
    /* `failure` is part of struct lq_disk, so free_all must not free it */
    lq_list_remove(&disk->failure.in_queue);
    free_all(&disk->journal_worker.queue);
    free_all(&disk->files_worker.queue);
    free_all(&disk->snapshots_worker.queue);
    free_all(&disk->finished);
    free_all(&disk->free);
    if (disk->taken != NULL) {
        free_results(disk->taken);
        lq_free(disk->taken);
    }
    LQ_CHECK(pthread_mutex_destroy(&disk->mutex) == 0);
    free(disk->zeros);
    lq_free(disk);
}

void lq_disk_stop(struct lq_disk *disk)
{
    disk->is_stopping = true;
    lq_disk_uring_wait(disk);
    lq_disk_worker_join(&disk->journal_worker);
    lq_disk_uring_close(disk);
    lq_disk_worker_join(&disk->files_worker);
    lq_disk_worker_join(&disk->snapshots_worker);
    lq_file_close(&disk->journal.fd);
    lq_file_close(&disk->spare.fd);
    lq_file_close(&disk->reading.fd);
    lq_file_close(&disk->parts[0].fd);
    lq_file_close(&disk->parts[1].fd);
    uv_close((uv_handle_t *)&disk->async, on_closed);
}
