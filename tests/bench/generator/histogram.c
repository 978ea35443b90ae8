#include "histogram.h"

#include <math.h>
#include <string.h>

/* Returns the bucket of `value`. A value with more than STEP_BITS + 1 bits loses its lowest `shift`
 * bits, which leaves a number between 2^STEP_BITS and 2^(STEP_BITS + 1). Adding 2^STEP_BITS buckets
 * for each smaller shift makes the bucket indexes contiguous. */
static uint32_t cell_of(uint64_t value)
{
    uint32_t bits, shift;
    if (value >> (LQ_BENCH_HISTOGRAM_STEP_BITS + 1) == 0)
        return (uint32_t)value;
    if (value >> LQ_BENCH_HISTOGRAM_MAX_BITS != 0)
        return LQ_BENCH_HISTOGRAM_CELLS - 1;
    bits = 64 - (uint32_t)__builtin_clzll(value);
    shift = bits - LQ_BENCH_HISTOGRAM_STEP_BITS - 1;
    return (shift << LQ_BENCH_HISTOGRAM_STEP_BITS) + (uint32_t)(value >> shift);
}

/* Returns the largest value that cell_of() maps to `cell`. */
static uint64_t end_of(uint32_t cell)
{
    uint32_t shift;
    if (cell >> (LQ_BENCH_HISTOGRAM_STEP_BITS + 1) == 0)
        return cell;
    shift = (cell >> LQ_BENCH_HISTOGRAM_STEP_BITS) - 1;
    return (((uint64_t)cell - ((uint64_t)shift << LQ_BENCH_HISTOGRAM_STEP_BITS) + 1) << shift) - 1;
}

void lq_bench_histogram_init(struct lq_bench_histogram *h)
{
    memset(h, 0, sizeof *h);
}

void lq_bench_histogram_record(struct lq_bench_histogram *h, uint64_t value_ns)
{
    h->count++;
    h->cells[cell_of(value_ns)]++;
    if (value_ns > h->max_ns)
        h->max_ns = value_ns;
}

uint64_t lq_bench_histogram_percentile(const struct lq_bench_histogram *h, double percent)
{
    uint64_t seen = 0, wanted = (uint64_t)ceil((double)h->count * percent / 100);
    if (wanted == 0)
        wanted = 1;
    for (uint32_t cell = 0; cell < LQ_BENCH_HISTOGRAM_CELLS; cell++) {
        seen += h->cells[cell];
        if (seen >= wanted && seen > 0)
            return end_of(cell) < h->max_ns && cell < LQ_BENCH_HISTOGRAM_CELLS - 1 ? end_of(cell)
                                                                                   : h->max_ns;
    }
    return 0;
}
