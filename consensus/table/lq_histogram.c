#include "lq_histogram.h"

#define MS UINT64_C(1000)
#define S  UINT64_C(1000000)

const uint64_t lq_histogram_bounds_us[LQ_HISTOGRAM_BOUNDS] = {
    100,     250,      500,      MS,       2500,     5 * MS,    10 * MS, 25 * MS,
    50 * MS, 100 * MS, 250 * MS, 500 * MS, S,        2500 * MS, 5 * S,   10 * S,
    30 * S,  60 * S,   300 * S,  1800 * S, 3600 * S, 86400 * S};

void lq_histogram_add(struct lq_histogram *histogram, uint64_t us)
{
    size_t i = 0;
    while (i < LQ_HISTOGRAM_BOUNDS && us > lq_histogram_bounds_us[i]) {
        i++; /* a linear search suffices: most durations fall in the first buckets */
    }
    histogram->counts[i]++;
    histogram->sum_us += us;
}
