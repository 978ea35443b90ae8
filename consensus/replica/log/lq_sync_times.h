/* Measures how long the journal's disk operations take. All times are in ms. */
#ifndef LQ_SYNC_TIMES_H
#define LQ_SYNC_TIMES_H

#include <stdbool.h>
#include <stdint.h>

/* A disk is slow if its usual sync time is at least this. */
#define LQ_SYNC_SLOW_MS 200

/* A disk is hung if an operation has been pending for LQ_SYNC_HUNG_FACTOR recent sync times, within
 * these bounds. Starting a journal file is one operation of up to five syncs. */
#define LQ_SYNC_HUNG_MIN_MS 5000
#define LQ_SYNC_HUNG_MAX_MS 20000
#define LQ_SYNC_HUNG_FACTOR 6

/* An idle cluster writes nothing, so its measurements are discarded at this age. */
#define LQ_SYNC_FORGET_MS 60000

#define LQ_SYNC_SAMPLES 3

/* Zero-initialized, it describes an idle disk without measurements. */
struct lq_sync_times {
    bool is_pending;
    uint64_t started_ms, measured_ms;
    uint64_t samples_ms[LQ_SYNC_SAMPLES]; /* durations of the latest writes, newest first */
};

/* Records that an operation starts now. It replaces a pending one, which is not measured. */
void lq_sync_times_start(struct lq_sync_times *times, uint64_t now_ms);

/* Records that the pending operation was a write, and is durable. */
void lq_sync_times_finish(struct lq_sync_times *times, uint64_t now_ms);

/* Records that the pending operation has failed. */
void lq_sync_times_cancel(struct lq_sync_times *times);

/* Returns the age of the pending operation, or 0 if there is none. */
uint64_t lq_sync_times_pending_ms(const struct lq_sync_times *times, uint64_t now_ms);

/* Returns the shortest of the latest writes. A single stall does not raise it. */
uint64_t lq_sync_times_usual_ms(const struct lq_sync_times *times, uint64_t now_ms);

/* Returns how long the next write may take. It rises while a slow write is still pending, and falls
 * within a few writes. */
uint64_t lq_sync_times_expected_ms(const struct lq_sync_times *times, uint64_t now_ms);

bool lq_sync_times_is_hung(const struct lq_sync_times *times, uint64_t now_ms);

#endif
