/* Measures the CPU time of event loop iterations. That time matters because other clients must wait
 * until the current iteration ends. */
#ifndef LQ_LOOP_STATS_H
#define LQ_LOOP_STATS_H

#include "lq_histogram.h"

#include <stdbool.h>
#include <stdint.h>

struct lq_loop_stats {
    bool measures_all;
    uint64_t last_us; /* the thread's CPU time at the start of the iteration being measured */
    uint64_t longest_us;
    uint64_t count;
    struct lq_histogram times; /* CPU times of the measured iterations */
};

/* Initializes `stats`. If `measures_all` is false, only a sample of the event loop iterations is
 * measured, and `stats->longest_us` stays 0. */
void lq_loop_stats_init(struct lq_loop_stats *stats, bool measures_all);

/* Records the end of an event loop iteration. */
void lq_loop_stats_record(struct lq_loop_stats *stats);

/* Logs the statistics and the allocation count, if `measures_all` is set. */
void lq_loop_stats_log(const struct lq_loop_stats *stats);

#endif
