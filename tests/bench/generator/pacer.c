#include "pacer.h"

void lq_bench_pacer_start(struct lq_bench_pacer *pacer, uint32_t rate, uint64_t now_ns,
                          double warmup_s, double duration_s)
{
    *pacer = (struct lq_bench_pacer){
        .rate = rate,
        .begin_ns = now_ns,
        .measure_ns = now_ns + (uint64_t)(warmup_s * 1e9),
        .total = (uint64_t)((warmup_s + duration_s) * rate),
    };
}

uint64_t lq_bench_pacer_due_ns(const struct lq_bench_pacer *pacer)
{
    if (pacer->sent == pacer->total)
        return UINT64_MAX;
    return pacer->begin_ns + (uint64_t)((double)pacer->sent * 1e9 / pacer->rate);
}
