#include "lq_loop_stats.h"

#include "lq_clock.h"
#include "lq_log.h"
#include "lq_mem.h"

/* Reading the CPU's time is a system call. A prime, so that no rhythm of turns is always missed. */
#define SAMPLE_EVERY 61

void lq_loop_stats_init(struct lq_loop_stats *turns, bool is_on)
{
    *turns = (struct lq_loop_stats){.is_on = is_on, .last_us = lq_clock_cpu_us()};
}

void lq_loop_stats_note(struct lq_loop_stats *turns)
{
    uint64_t place = ++turns->count % SAMPLE_EVERY, now_us;
    if (!turns->is_on && place > 1) {
        return;
    }
    now_us = lq_clock_cpu_us();
    if (turns->is_on || place == 1) {
        lq_histogram_add(&turns->times, now_us - turns->last_us);
    }
    if (turns->is_on && now_us - turns->last_us > turns->longest_us) {
        turns->longest_us = now_us - turns->last_us;
    }
    turns->last_us = now_us;
}

void lq_loop_stats_log(const struct lq_loop_stats *turns)
{
    if (turns->is_on) {
        lq_log(LQ_LOG_INFO, "turns", LQ_NUMBER("longest_us", turns->longest_us),
               LQ_NUMBER("count", turns->count), LQ_NUMBER("cpu_us", turns->last_us),
               LQ_NUMBER("allocations", lq_mem_allocations()));
    }
}
