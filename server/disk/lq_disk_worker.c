/* Life of a lane: a thread that sleeps until its queue holds something, carries out one operation
 * after the other, and ends when the disk stops; then it finishes what it is at and leaves the rest
 * in the queue. After a failure of any lane the operations are passed on without being touched. */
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

static bool has_reason(const struct lq_disk_worker *lane)
{
    return lane->is_poked || !lq_list_is_empty(&lane->queue) || lane->disk->is_stopping;
}

/* Called with the mutex held. */
static void sleep_for(struct lq_disk_worker *lane, uint64_t us)
{
    struct timespec at;
    if (us == UINT64_MAX) {
        while (!has_reason(lane)) {
            LQ_CHECK(pthread_cond_wait(&lane->wake, &lane->mutex) == 0);
        }
        return;
    }
    at = after_us(us);
    while (!has_reason(lane) && pthread_cond_timedwait(&lane->wake, &lane->mutex, &at) == 0) {
    }
}

/* The next operation; NULL: the lane ends. */
static struct lq_disk_op *next(struct lq_disk_worker *lane)
{
    struct lq_list *link = NULL;
    uint64_t pause_us = UINT64_MAX;
    LQ_CHECK(pthread_mutex_lock(&lane->mutex) == 0);
    while (!lane->disk->is_stopping && (link = lq_list_take(&lane->queue)) == NULL) {
        lane->is_poked = false;
        if (lane->idle != NULL) {
            LQ_CHECK(pthread_mutex_unlock(&lane->mutex) == 0);
            lane->pulse++;
            pause_us = lane->idle(lane->disk);
            lane->pulse++;
            LQ_CHECK(pthread_mutex_lock(&lane->mutex) == 0);
        }
        sleep_for(lane, pause_us);
    }
    LQ_CHECK(pthread_mutex_unlock(&lane->mutex) == 0);
    return link == NULL ? NULL : LQ_CONTAINER(link, struct lq_disk_op, in_queue);
}

static void *run(void *argument)
{
    struct lq_disk_worker *lane = argument;
    struct lq_disk_op *op;
    while ((op = next(lane)) != NULL) {
        if (!lane->disk->has_failed) {
            lane->pulse++;
            lane->carry_out(lane->disk, op);
            lane->pulse++;
        }
        lq_disk_finish(lane->disk, op);
    }
    return NULL;
}

int lq_disk_worker_start(struct lq_disk_worker *lane)
{
    int error;
    pthread_condattr_t attributes;
    lq_list_init(&lane->queue);
    LQ_CHECK(pthread_mutex_init(&lane->mutex, NULL) == 0);
    LQ_CHECK(pthread_condattr_init(&attributes) == 0);
    LQ_CHECK(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    LQ_CHECK(pthread_cond_init(&lane->wake, &attributes) == 0);
    LQ_CHECK(pthread_condattr_destroy(&attributes) == 0);
    error = lq_thread_start(&lane->thread, run, lane);
    lane->is_started = error == 0;
    if (lane->is_started) {
        (void)pthread_setname_np(lane->thread, lane->name);
    }
    return error;
}

void lq_disk_worker_add(struct lq_disk_worker *lane, struct lq_disk_op *op)
{
    LQ_CHECK(pthread_mutex_lock(&lane->mutex) == 0);
    lq_list_append(&lane->queue, &op->in_queue);
    LQ_CHECK(pthread_mutex_unlock(&lane->mutex) == 0);
    LQ_CHECK(pthread_cond_signal(&lane->wake) == 0); /* it finds the mutex free when it wakes */
}

void lq_disk_worker_poke(struct lq_disk_worker *lane)
{
    LQ_CHECK(pthread_mutex_lock(&lane->mutex) == 0);
    lane->is_poked = true;
    LQ_CHECK(pthread_mutex_unlock(&lane->mutex) == 0);
    LQ_CHECK(pthread_cond_signal(&lane->wake) == 0);
}

bool lq_disk_worker_retry(struct lq_disk_worker *lane, int error)
{
    struct lq_disk *disk = lane->disk;
    bool is_full = lq_file_is_no_room(error);
    struct timespec at;
    if (atomic_exchange(&lane->is_full, is_full) != is_full) {
        LQ_CHECK(uv_async_send(&disk->async) == 0);
    }
    if (!is_full) {
        return false;
    }
    at = after_us(LQ_STORE_RETRY_MS * UINT64_C(1000));
    lane->pulse++; /* the watchdog must not take this wait for a stall */
    LQ_CHECK(pthread_mutex_lock(&lane->mutex) == 0);
    while (!disk->is_stopping && pthread_cond_timedwait(&lane->wake, &lane->mutex, &at) == 0) {
    }
    LQ_CHECK(pthread_mutex_unlock(&lane->mutex) == 0);
    lane->pulse++;
    return !disk->is_stopping && !disk->has_failed;
}

int lq_disk_worker_remove(struct lq_disk_worker *lane, const char *name)
{
    int error;
    do {
        error = lq_file_remove(lane->disk->dir->fd, name);
    } while (lq_disk_worker_retry(lane, error));
    return error;
}

bool lq_disk_is_waiting_for_space(const struct lq_disk *disk)
{
    return disk->journal_lane.is_full || disk->files_lane.is_full || disk->snapshots_lane.is_full;
}

void lq_disk_worker_join(struct lq_disk_worker *lane)
{
    lq_disk_worker_poke(lane);
    LQ_CHECK(!lane->is_started || pthread_join(lane->thread, NULL) == 0);
    LQ_CHECK(pthread_cond_destroy(&lane->wake) == 0);
    LQ_CHECK(pthread_mutex_destroy(&lane->mutex) == 0);
}

const char *lq_disk_stalled(struct lq_disk *disk)
{
    struct lq_disk_worker *lanes[] = {&disk->journal_lane, &disk->files_lane, &disk->snapshots_lane,
                                      NULL};
    for (size_t i = 0; lanes[i] != NULL; i++) {
        if (lanes[i]->seen_pulse % 2 == 1 && lanes[i]->pulse == lanes[i]->seen_pulse) {
            return lanes[i]->name;
        }
    }
    for (size_t i = 0; lanes[i] != NULL; i++) {
        lanes[i]->seen_pulse = lanes[i]->pulse;
    }
    return NULL;
}
