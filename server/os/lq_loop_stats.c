#include "lq_loop_stats.h"

#include "lq_clock.h"
#include "lq_log.h"
#include "lq_mem.h"

/* One in this many event loop iterations is measured, because reading the CPU time is a system
 * call. The number is prime, so that sampling does not keep missing a periodic pattern. */
#define SAMPLE_EVERY 61

void lq_loop_stats_init(struct lq_loop_stats *stats, bool measures_all)
{
    *stats = (struct lq_loop_stats){.measures_all = measures_all, .last_us = lq_clock_cpu_us()};
}

void lq_loop_stats_record(struct lq_loop_stats *stats)
{
    uint64_t phase = ++stats->count % SAMPLE_EVERY, now_us;
    if (!stats->measures_all && phase > 1) {
        return;
    }
    now_us = lq_clock_cpu_us();
    if (stats->measures_all || phase == 1) {
        lq_histogram_add(&stats->times, now_us - stats->last_us);
    }
    if (stats->measures_all && now_us - stats->last_us > stats->longest_us) {
        stats->longest_us = now_us - stats->last_us;
    }
    stats->last_us = now_us;
}

void lq_loop_stats_log(const struct lq_loop_stats *stats)
{
    if (stats->measures_all) {
        lq_log(LQ_LOG_INFO, "turns", LQ_NUMBER("longest_us", stats->longest_us),
               LQ_NUMBER("count", stats->count), LQ_NUMBER("cpu_us", stats->last_us),
               LQ_NUMBER("allocations", lq_mem_allocations()));
    }
}
