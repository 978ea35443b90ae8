/* How often something took how long. All histograms have the same bounds: from a quick disk's write
 * to the longest lease. */
#ifndef LQ_HISTOGRAM_H
#define LQ_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define LQ_HISTOGRAM_BOUNDS 22

/* Empty when all is 0. */
struct lq_histogram {
    uint64_t sum_us;
    /* Values up to each bound and above the one before; the last has those above all. */
    uint64_t counts[LQ_HISTOGRAM_BOUNDS + 1];
};

extern const uint64_t lq_histogram_bounds_us[LQ_HISTOGRAM_BOUNDS];

void lq_histogram_add(struct lq_histogram *histogram, uint64_t us);

#endif
