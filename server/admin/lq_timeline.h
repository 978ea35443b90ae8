/* What a node knows about how cluster time relates to real time.
 *
 * Cluster time stands still while all nodes are down, and a leader that has just started continues
 * from the last timestamp in its log. The difference of two cluster times is therefore only a lower
 * bound on the real time between them, and the log does not say by how much it falls short.
 *
 * So each node compares cluster time with its own monotonic clock. A span is a range of timestamps
 * over which the two kept pace. The real age of a timestamp is known if it lies in a span. The
 * timeline is neither stored nor replicated. */
#ifndef LQ_TIMELINE_H
#define LQ_TIMELINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Times are shown to the second, and an ordinary election loses only some milliseconds. */
#define LQ_TIMELINE_TOLERANCE_MS 1000

/* Only an outage or a drifting clock begins a span, so these usually outlast the history. */
#define LQ_TIMELINE_SPANS 32

/* Both clocks at one moment. */
struct lq_timeline_now {
    uint64_t cluster_ms, own_ms;
};

struct lq_timeline_span {
    uint64_t from_ms, to_ms; /* timestamps, both included */
    struct lq_timeline_now reading;
};

/* All zeros is an empty timeline. */
struct lq_timeline {
    struct lq_timeline_span spans[LQ_TIMELINE_SPANS]; /* newest first */
    size_t n;
};

/* Extends the newest span to the timestamp `applied_ms`. Returns false, and changes nothing, if
 * there is none or the clocks have not kept pace since it began. */
bool lq_timeline_extend(struct lq_timeline *timeline, struct lq_timeline_now now,
                        uint64_t applied_ms);

/* Begins a span. `now` must be a fresh reading of the leader's clock, which has made every timestamp
 * from `from_ms` to `applied_ms`. */
void lq_timeline_begin(struct lq_timeline *timeline, struct lq_timeline_now now, uint64_t from_ms,
                       uint64_t applied_ms);

/* Returns the cluster time since which the clocks have kept pace, or LQ_NEVER if they do not now. */
uint64_t lq_timeline_steady_from_ms(const struct lq_timeline *timeline, struct lq_timeline_now now);

/* Returns the real time since the timestamp `stamp_ms`, or LQ_NEVER if that is unknown. */
uint64_t lq_timeline_age_ms(const struct lq_timeline *timeline, struct lq_timeline_now now,
                            uint64_t stamp_ms);

#endif
