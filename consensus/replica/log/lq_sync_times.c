#include "lq_sync_times.h"

#include "lq_check.h"
#include "lq_heap.h"

#include <stddef.h>

static bool is_measured(const struct lq_sync_times *times, uint64_t now_ms)
{
    return now_ms < times->measured_ms + LQ_SYNC_FORGET_MS;
}

void lq_sync_times_start(struct lq_sync_times *times, uint64_t now_ms)
{
    times->is_pending = true;
    times->started_ms = now_ms;
}

void lq_sync_times_finish(struct lq_sync_times *times, uint64_t now_ms)
{
    LQ_CHECK(times->is_pending && now_ms >= times->started_ms);
    for (size_t i = LQ_SYNC_SAMPLES - 1; i > 0; i--) {
        times->samples_ms[i] = is_measured(times, now_ms) ? times->samples_ms[i - 1] : 0;
    }
    times->samples_ms[0] = now_ms - times->started_ms;
    times->measured_ms = now_ms;
    times->is_pending = false;
}

void lq_sync_times_cancel(struct lq_sync_times *times)
{
    times->is_pending = false;
}

uint64_t lq_sync_times_pending_ms(const struct lq_sync_times *times, uint64_t now_ms)
{
    return times->is_pending ? now_ms - times->started_ms : 0;
}

uint64_t lq_sync_times_usual_ms(const struct lq_sync_times *times, uint64_t now_ms)
{
    uint64_t usual_ms = times->samples_ms[0];
    for (size_t i = 1; i < LQ_SYNC_SAMPLES; i++) {
        usual_ms = lq_earlier(usual_ms, times->samples_ms[i]);
    }
    return is_measured(times, now_ms) ? usual_ms : 0;
}

/* Returns the longest of the latest writes, each weighted half as much as the next newer one. */
static uint64_t recent_ms(const struct lq_sync_times *times, uint64_t now_ms)
{
    uint64_t longest_ms = 0;
    for (size_t i = 0; i < LQ_SYNC_SAMPLES; i++) {
        longest_ms = lq_later(longest_ms, times->samples_ms[i] >> i);
    }
    return is_measured(times, now_ms) ? longest_ms : 0;
}

uint64_t lq_sync_times_expected_ms(const struct lq_sync_times *times, uint64_t now_ms)
{
    return lq_later(recent_ms(times, now_ms), lq_sync_times_pending_ms(times, now_ms));
}

bool lq_sync_times_is_hung(const struct lq_sync_times *times, uint64_t now_ms)
{
    uint64_t limit_ms =
        lq_later(LQ_SYNC_HUNG_FACTOR * recent_ms(times, now_ms), LQ_SYNC_HUNG_MIN_MS);
    return lq_sync_times_pending_ms(times, now_ms) >= lq_earlier(limit_ms, LQ_SYNC_HUNG_MAX_MS);
}
