/* A latency histogram with a relative error of at most 1/32. */
#ifndef LQ_LATENCY_HISTOGRAM_H
#define LQ_LATENCY_HISTOGRAM_H

#include <stdint.h>

#define LQ_LATENCY_BUCKETS 896

struct lq_latency {
    uint64_t counts[LQ_LATENCY_BUCKETS]; /* initially zero */
    uint64_t n;
};

/* Records one sample, clamped to 2^32 - 1 microseconds. */
void lq_latency_add(struct lq_latency *latency, uint64_t took_us);

/* Adds all samples of `other` to `latency`. */
void lq_latency_merge(struct lq_latency *latency, const struct lq_latency *other);

/* Returns the given percentile (1 to 100) in microseconds, rounded up to the upper bound of its
 * bucket. Returns 0 if there are no samples. */
uint64_t lq_latency_percentile(const struct lq_latency *latency, unsigned percent);

#endif
