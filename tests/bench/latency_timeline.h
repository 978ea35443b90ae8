/* Latency over time. The measurement period is divided into equal intervals (slices). A response is
 * counted in the slice in which it arrives, so a stall appears as a series of empty slices followed
 * by a high maximum. */
#ifndef LQ_BENCH_LATENCY_TIMELINE_H
#define LQ_BENCH_LATENCY_TIMELINE_H

#include "histogram.h"

enum {
    LQ_BENCH_TIMELINE_MAX_SLICES = 1000, /* more than a chart can display */
};

struct lq_bench_slice {
    uint64_t count, p50_ns, p95_ns, max_ns;
};

/* A zeroed timeline is valid and records nothing. */
struct lq_bench_timeline {
    uint64_t begin_ns, slice_ns;
    uint32_t n_slices, at;
    struct lq_bench_histogram open; /* histogram of the current slice, whose index is `at` */
    struct lq_bench_slice slices[LQ_BENCH_TIMELINE_MAX_SLICES];
};

/* Starts recording. `t` must be zeroed, and `n_slices` must not exceed
 * LQ_BENCH_TIMELINE_MAX_SLICES. */
void lq_bench_timeline_start(struct lq_bench_timeline *t, uint64_t now_ns, double seconds,
                             uint32_t n_slices);

/* Records a latency. `now_ns` must never decrease. Values recorded after the end of the period are
 * counted in the last slice. */
void lq_bench_timeline_record(struct lq_bench_timeline *t, uint64_t now_ns, uint64_t value_ns);

/* Finishes the current slice, after which `slices` is complete. */
void lq_bench_timeline_stop(struct lq_bench_timeline *t);

#endif
