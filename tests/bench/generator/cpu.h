/* Measures the CPU time used during an interval by this process, by the server (one or more
 * processes) and by the rest of the machine. */
#ifndef LQ_BENCH_CPU_H
#define LQ_BENCH_CPU_H

#include <stdint.h>

#include "options.h"

struct lq_bench_cpu_sample {
    uint64_t wall_ns, client_ns, server_ns;
    uint64_t idle_ns; /* summed over all CPUs */
};

struct lq_bench_cpu_usage {
    uint64_t began_ns;
    double seconds; /* wall-clock time */
    double client_s;
    double server_s;  /* CPU time of the server's processes; negative if unknown */
    double machine_s; /* non-idle time of all CPUs; negative if unknown */
    double others_s;  /* other processes and kernel threads; negative if unknown */
};

/* Samples the clocks. `servers` lists the server's processes. If the list is empty or the clock of
 * any process cannot be read, server_ns is 0. */
struct lq_bench_cpu_sample lq_bench_cpu_now(const struct lq_bench_pids *servers);

struct lq_bench_cpu_usage lq_bench_cpu_between(struct lq_bench_cpu_sample begin,
                                               struct lq_bench_cpu_sample end);

#endif
