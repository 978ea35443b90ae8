#include "latency_timeline.h"

static void close_slice(struct lq_bench_timeline *t)
{
    t->slices[t->at] = (struct lq_bench_slice){
        .count = t->open.count,
        .p50_ns = lq_bench_histogram_percentile(&t->open, 50),
        .p95_ns = lq_bench_histogram_percentile(&t->open, 95),
        .max_ns = t->open.max_ns,
    };
    lq_bench_histogram_init(&t->open);
}

void lq_bench_timeline_start(struct lq_bench_timeline *t, uint64_t now_ns, double seconds,
                             uint32_t n_slices)
{
    t->begin_ns = now_ns;
    t->n_slices = n_slices;
    if (n_slices > 0)
        t->slice_ns = (uint64_t)(seconds * 1e9) / n_slices;
}

void lq_bench_timeline_record(struct lq_bench_timeline *t, uint64_t now_ns, uint64_t value_ns)
{
    if (t->n_slices == 0)
        return;
    while (t->at + 1 < t->n_slices && now_ns - t->begin_ns >= (t->at + 1) * t->slice_ns) {
        close_slice(t);
        t->at++;
    }
    lq_bench_histogram_record(&t->open, value_ns);
}

void lq_bench_timeline_stop(struct lq_bench_timeline *t)
{
    close_slice(t);
}
