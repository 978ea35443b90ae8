/* A latency histogram. Values below 256 ns are exact. Above that, there are 128 buckets per power
 * of two, so a percentile is at most 0.8% above the true value. Recording a value increments a
 * counter and never allocates. (HdrHistogram works the same way, but its C library is not packaged
 * for Debian 12.) */
#ifndef LQ_BENCH_HISTOGRAM_H
#define LQ_BENCH_HISTOGRAM_H

#include <stdint.h>

enum {
    LQ_BENCH_HISTOGRAM_STEP_BITS = 7,
    /* 2^40 ns is 18 minutes, longer than any wait. Larger values go into the last bucket. */
    LQ_BENCH_HISTOGRAM_MAX_BITS = 40,
    LQ_BENCH_HISTOGRAM_CELLS = (LQ_BENCH_HISTOGRAM_MAX_BITS - LQ_BENCH_HISTOGRAM_STEP_BITS + 1)
                               << LQ_BENCH_HISTOGRAM_STEP_BITS,
};

struct lq_bench_histogram {
    uint64_t count;
    uint64_t max_ns; /* exact, not rounded to a bucket */
    uint64_t cells[LQ_BENCH_HISTOGRAM_CELLS];
};

void lq_bench_histogram_init(struct lq_bench_histogram *h);

void lq_bench_histogram_record(struct lq_bench_histogram *h, uint64_t value_ns);

/* Returns the given percentile (0 to 100), rounded up to the end of its bucket and capped at the
 * maximum recorded value. Returns 0 if the histogram is empty. */
uint64_t lq_bench_histogram_percentile(const struct lq_bench_histogram *h, double percent);

#endif
