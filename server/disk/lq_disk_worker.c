/* An I/O worker is a thread that executes the operations in its queue in order, and sleeps when the
 * queue is empty. After lq_disk_stop, the worker finishes its current operation and leaves the rest
 * queued. After a failure in any worker, operations are passed to the finished list without being
 * executed. */
#include "lq_check.h"
#include "lq_disk_impl.h"
#include "lq_file.h"
#include "lq_log_store.h"
#include "lq_thread.h"

#include <errno.h>
#include <time.h>

#define NS_PER_S 1000000000

static struct timespec after_us(uint64_t us)
{
    struct timespec at;
    LQ_CHECK(clock_gettime(CLOCK_MONOTONIC, &at) == 0);
    at.tv_sec += (time_t)(us / 1000000);
    at.tv_nsec += (long)(us % 1000000) * 1000;
    if (at.tv_nsec >= NS_PER_S) {
        at.tv_nsec -= NS_PER_S;
        at.tv_sec++;
    }
    return at;
}

static bool should_wake(const struct lq_disk_worker *worker)
{
    return worker->is_poked || !lq_list_is_empty(&worker->queue) || worker->disk->is_stopping;
}

/* Sleeps for `us` microseconds or until woken. The mutex must be held. */
static void sleep_for(struct lq_disk_worker *worker, uint64_t us)
{
    struct timespec at;
    if (us == UINT64_MAX) {
        while (!should_wake(worker)) {
            LQ_CHECK(pthread_cond_wait(&worker->wake, &worker->mutex) == 0);
        }
        return;
    }
    at = after_us(us);
    while (!should_wake(worker) &&
           pthread_cond_timedwait(&worker->wake, &worker->mutex, &at) == 0) {
    }
}

/* Waits for the next operation, doing background work meanwhile. Returns NULL when the worker must
 * stop. */
static struct lq_disk_op *next(struct lq_disk_worker *worker)
{
    struct lq_list *link = NULL;
    uint64_t pause_us = UINT64_MAX;
    LQ_CHECK(pthread_mutex_lock(&worker->mutex) == 0);
    while (!worker->disk->is_stopping && (link = lq_list_take(&worker->queue)) == NULL) {
        worker->is_poked = false;
        if (worker->idle != NULL) {
            LQ_CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
            worker->heartbeat++;
            pause_us = worker->idle(worker->disk);
            worker->heartbeat++;
            LQ_CHECK(pthread_mutex_lock(&worker->mutex) == 0);
        }
        sleep_for(worker, pause_us);
    }
    LQ_CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
    return link == NULL ? NULL : LQ_CONTAINER(link, struct lq_disk_op, in_queue);
}

static void *run(void *argument)
{
    struct lq_disk_worker *worker = argument;
    struct lq_disk_op *op;
    while ((op = next(worker)) != NULL) {
        if (!worker->disk->has_failed) {
            worker->heartbeat++;
            worker->execute(worker->disk, op);
            worker->heartbeat++;
        }
        lq_disk_finish(worker->disk, op);
    }
    return NULL;
}

int lq_disk_worker_start(struct lq_disk_worker *worker)
{
    int error;
    pthread_condattr_t attributes;
    lq_list_init(&worker->queue);
    LQ_CHECK(pthread_mutex_init(&worker->mutex, NULL) == 0);
    LQ_CHECK(pthread_condattr_init(&attributes) == 0);
    LQ_CHECK(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    LQ_CHECK(pthread_cond_init(&worker->wake, &attributes) == 0);
    LQ_CHECK(pthread_condattr_destroy(&attributes) == 0);
    error = lq_thread_start(&worker->thread, run, worker);
    worker->is_started = error == 0;
    if (worker->is_started) {
        (void)pthread_setname_np(worker->thread, worker->name);
    }
    return error;
}

void lq_disk_worker_add(struct lq_disk_worker *worker, struct lq_disk_op *op)
{
    LQ_CHECK(pthread_mutex_lock(&worker->mutex) == 0);
    lq_list_append(&worker->queue, &op->in_queue);
    LQ_CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
    /* Signal after unlocking, so that the worker does not wake up only to block on the mutex. */
    LQ_CHECK(pthread_cond_signal(&worker->wake) == 0);
}

void lq_disk_worker_poke(struct lq_disk_worker *worker)
{
    LQ_CHECK(pthread_mutex_lock(&worker->mutex) == 0);
    worker->is_poked = true;
    LQ_CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
    LQ_CHECK(pthread_cond_signal(&worker->wake) == 0);
}

bool lq_disk_worker_retry(struct lq_disk_worker *worker, int error)
{
    struct lq_disk *disk = worker->disk;
    bool is_full = lq_file_is_no_space(error);
    struct timespec at;
    if (atomic_exchange(&worker->is_full, is_full) != is_full) {
        LQ_CHECK(uv_async_send(&disk->async) == 0);
    }
    if (!is_full) {
        return false;
    }
    at = after_us(LQ_STORE_RETRY_MS * UINT64_C(1000));
    worker->heartbeat++; /* the watchdog must not mistake this wait for a stall */
    LQ_CHECK(pthread_mutex_lock(&worker->mutex) == 0);
    while (!disk->is_stopping && pthread_cond_timedwait(&worker->wake, &worker->mutex, &at) == 0) {
    }
    LQ_CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
    worker->heartbeat++;
    return !disk->is_stopping && !disk->has_failed;
}

int lq_disk_worker_remove(struct lq_disk_worker *worker, const char *name)
{
    int error;
    do {
        error = lq_file_remove(worker->disk->dir->fd, name);
    } while (lq_disk_worker_retry(worker, error));
    return error;
}

bool lq_disk_is_waiting_for_space(const struct lq_disk *disk)
{
    return disk->journal_worker.is_full || disk->files_worker.is_full ||
           disk->snapshots_worker.is_full;
}

void lq_disk_worker_join(struct lq_disk_worker *worker)
{
    lq_disk_worker_poke(worker);
    LQ_CHECK(!worker->is_started || pthread_join(worker->thread, NULL) == 0);
    LQ_CHECK(pthread_cond_destroy(&worker->wake) == 0);
    LQ_CHECK(pthread_mutex_destroy(&worker->mutex) == 0);
}

const char *lq_disk_stalled(struct lq_disk *disk)
{
    struct lq_disk_worker *workers[] = {&disk->journal_worker, &disk->files_worker,
                                        &disk->snapshots_worker, NULL};
    for (size_t i = 0; workers[i] != NULL; i++) {
        if (workers[i]->seen_heartbeat % 2 == 1 &&
            workers[i]->heartbeat == workers[i]->seen_heartbeat) {
            return workers[i]->name;
        }
    }
    for (size_t i = 0; workers[i] != NULL; i++) {
        workers[i]->seen_heartbeat = workers[i]->heartbeat;
    }
    return NULL;
}
