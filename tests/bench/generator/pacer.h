/* The schedule of an open loop (--rate). Acquire number n is due at n / rate seconds after the
 * start, however slowly the server responds. Its latency counts from that time, even if it is sent
 * later, so a stall is charged to every acquire that it delays (no coordinated omission). */
#ifndef LQ_BENCH_PACER_H
#define LQ_BENCH_PACER_H

#include <stdint.h>

struct lq_bench_pacer {
    uint32_t rate; /* acquires per second; 0 in a closed loop */
    uint64_t begin_ns;
    uint64_t measure_ns; /* acquires that are due from this time on are measured */
    uint64_t sent, total;
};

/* Schedules the acquires for a warm-up that starts at `now_ns` and the measurement after it. */
void lq_bench_pacer_start(struct lq_bench_pacer *pacer, uint32_t rate, uint64_t now_ns,
                          double warmup_s, double duration_s);

/* Returns when the first unsent acquire is due, or UINT64_MAX if all were sent. */
uint64_t lq_bench_pacer_due_ns(const struct lq_bench_pacer *pacer);

#endif
