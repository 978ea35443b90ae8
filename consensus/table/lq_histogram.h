/* A histogram of durations. All histograms use the same bucket bounds. The lowest bound is about
 * one write to a fast disk, and the highest is the longest lease. */
#ifndef LQ_HISTOGRAM_H
#define LQ_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define LQ_HISTOGRAM_BOUNDS 22

/* A zero-initialized histogram is empty. */
struct lq_histogram {
    uint64_t sum_us;
    /* Non-cumulative count per bucket. The last bucket counts the values above all bounds. */
    uint64_t counts[LQ_HISTOGRAM_BOUNDS + 1];
};

extern const uint64_t lq_histogram_bounds_us[LQ_HISTOGRAM_BOUNDS];

void lq_histogram_add(struct lq_histogram *histogram, uint64_t us);

#endif
