#include "lq_latency_histogram.h"

/* Buckets per power of two, from 32 microseconds up. Below that, each bucket is one microsecond. */
#define PER_POWER 32U

static unsigned bucket_of(uint32_t took_us)
{
    unsigned power;
    if (took_us < PER_POWER) {
        return took_us;
    }
    power = 31U - (unsigned)__builtin_clz(took_us);
    return (power - 4) * PER_POWER + ((took_us >> (power - 5)) & (PER_POWER - 1));
}

/* Returns the largest duration that falls into a bucket. */
static uint64_t upper_bound_of(unsigned bucket)
{
    unsigned shift;
    if (bucket < PER_POWER) {
        return bucket;
    }
    shift = bucket / PER_POWER - 1;
    return ((uint64_t)(PER_POWER + bucket % PER_POWER + 1) << shift) - 1;
}

void lq_latency_add(struct lq_latency *latency, uint64_t took_us)
{
    latency->counts[bucket_of(took_us < UINT32_MAX ? (uint32_t)took_us : UINT32_MAX)]++;
    latency->n++;
}

void lq_latency_merge(struct lq_latency *latency, const struct lq_latency *other)
{
    for (unsigned i = 0; i < LQ_LATENCY_BUCKETS; i++) {
        latency->counts[i] += other->counts[i];
    }
    latency->n += other->n;
}

uint64_t lq_latency_percentile(const struct lq_latency *latency, unsigned percent)
{
    uint64_t wanted = (latency->n * percent + 99) / 100, seen = 0;
    for (unsigned i = 0; i < LQ_LATENCY_BUCKETS && wanted > 0; i++) {
        seen += latency->counts[i];
        if (seen >= wanted) {
            return upper_bound_of(i);
        }
    }
    return 0;
}
