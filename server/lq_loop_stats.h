/* CPU time of loop turns: how long the longest one kept the loop from everybody else. */
#ifndef LQ_LOOP_STATS_H
#define LQ_LOOP_STATS_H

#include "lq_histogram.h"

#include <stdbool.h>
#include <stdint.h>

struct lq_loop_stats {
    bool is_on;
    uint64_t last_us; /* CPU time at the end of the latest turn, if the next is measured */
    uint64_t longest_us;
    uint64_t count;
    struct lq_histogram times; /* of those that were measured */
};

/* Unless `is_on`, only a sample of the turns is measured, and the longest stays 0. */
void lq_loop_stats_init(struct lq_loop_stats *stats, bool is_on);

/* A turn has ended. */
void lq_loop_stats_record(struct lq_loop_stats *stats);

/* Logs the figures, and the number of allocations made, if measuring is on. */
void lq_loop_stats_log(const struct lq_loop_stats *stats);

#endif
