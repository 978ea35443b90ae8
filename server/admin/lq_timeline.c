#include "lq_timeline.h"

#include "lq_heap.h"

#include <string.h>

static bool keeps_pace(const struct lq_timeline_span *span, struct lq_timeline_now now)
{
    uint64_t expected_ms = span->reading.cluster_ms + (now.own_ms - span->reading.own_ms);
    return lq_distance(expected_ms, now.cluster_ms) <= LQ_TIMELINE_TOLERANCE_MS;
}

bool lq_timeline_extend(struct lq_timeline *timeline, struct lq_timeline_now now,
                        uint64_t applied_ms)
{
    if (timeline->n == 0 || !keeps_pace(&timeline->spans[0], now)) {
        return false;
    }
    timeline->spans[0].to_ms = applied_ms;
    return true;
}

void lq_timeline_begin(struct lq_timeline *timeline, struct lq_timeline_now now, uint64_t from_ms,
                       uint64_t applied_ms)
{
    struct lq_timeline_span span = {.from_ms = from_ms, .to_ms = applied_ms, .reading = now};
    if (timeline->n > 0) {
        span.from_ms = lq_later(from_ms, timeline->spans[0].to_ms + 1);
    }
    memmove(timeline->spans + 1, timeline->spans, sizeof timeline->spans - sizeof span);
    timeline->spans[0] = span;
    timeline->n += timeline->n < LQ_TIMELINE_SPANS;
}

uint64_t lq_timeline_steady_from_ms(const struct lq_timeline *timeline, struct lq_timeline_now now)
{
    return timeline->n > 0 && keeps_pace(&timeline->spans[0], now) ? timeline->spans[0].from_ms
                                                                   : LQ_NEVER;
}

uint64_t lq_timeline_age_ms(const struct lq_timeline *timeline, struct lq_timeline_now now,
                            uint64_t stamp_ms)
{
    if (stamp_ms >= lq_timeline_steady_from_ms(timeline, now)) {
        return now.cluster_ms - lq_earlier(stamp_ms, now.cluster_ms);
    }
    for (size_t i = 0; i < timeline->n; i++) {
        const struct lq_timeline_span *span = &timeline->spans[i];
        if (span->from_ms <= stamp_ms && stamp_ms <= span->to_ms) {
            uint64_t unstalled_ms = span->reading.cluster_ms + (now.own_ms - span->reading.own_ms);
            return unstalled_ms - lq_earlier(stamp_ms, unstalled_ms);
        }
    }
    return LQ_NEVER;
}
