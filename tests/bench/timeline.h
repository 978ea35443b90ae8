/* Latency over time: the measured time in slices of equal length. An answer counts in the slice in
 * which it came, so a stall is a row of empty slices and then a long maximum. */
#ifndef LQ_BENCH_TIMELINE_H
#define LQ_BENCH_TIMELINE_H

#include "histogram.h"

enum {
    LQ_BENCH_TIMELINE_MAX_SLICES = 1000, /* more than a picture can show */
};

struct lq_bench_slice {
    uint64_t count, p50_ns, p95_ns, max_ns;
};

/* All zero: it records nothing. */
struct lq_bench_timeline {
    uint64_t begin_ns, slice_ns;
    uint32_t n_slices, at;
    struct lq_bench_histogram open; /* of slice `at` */
    struct lq_bench_slice slices[LQ_BENCH_TIMELINE_MAX_SLICES];
};

/* `t` is all zero; n_slices is from 0 to the maximum. */
void lq_bench_timeline_start(struct lq_bench_timeline *t, uint64_t now_ns, double seconds,
                             uint32_t n_slices);

/* Time does not go back. What comes after the end counts in the last slice. */
void lq_bench_timeline_record(struct lq_bench_timeline *t, uint64_t now_ns, uint64_t value_ns);

/* After this, `slices` is complete. */
void lq_bench_timeline_stop(struct lq_bench_timeline *t);

#endif
