/* Measures the CPU time of the benchmark, the server and the whole machine. */
#include "cpu.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "net.h"

static uint64_t read_clock(clockid_t clock)
{
    struct timespec t;
    if (clock_gettime(clock, &t) != 0)
        return 0;
    return (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec;
}

/* Returns the CPU time of another process, including its exited threads. The CPU clock has
 * nanosecond resolution, whereas /proc/PID/stat counts hundredths of a second. */
static uint64_t process_ns(pid_t pid)
{
    clockid_t clock;
    if (clock_getcpuclockid(pid, &clock) != 0)
        return 0;
    return read_clock(clock);
}

static uint64_t all_ns(const struct lq_bench_pids *servers)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < servers->n; i++) {
        uint64_t ns = process_ns((pid_t)servers->pid[i]);
        if (ns == 0)
            return 0;
        sum += ns;
    }
    return sum;
}

/* Returns the idle time of all CPUs. The first line of /proc/stat starts with user, nice, system,
 * idle and iowait. A tickless kernel measures idle time exactly, but the other fields may be
 * estimates from sampling. This file therefore derives busy time from idle time. */
static uint64_t idle_ns(void)
{
    enum { IDLE = 3, IOWAIT = 4, FIELDS = 5 };
    char line[256], *at = line + sizeof "cpu" - 1;
    uint64_t ticks = 0;
    FILE *f = fopen("/proc/stat", "re");
    if (f == NULL)
        return 0;
    if (fgets(line, sizeof line, f) == NULL)
        line[0] = '\0';
    (void)fclose(f);
    if (strncmp(line, "cpu ", 4) != 0)
        return 0;
    for (int i = 0; i < FIELDS; i++) {
        uint64_t n = strtoull(at, &at, 10);
        if (i == IDLE || i == IOWAIT)
            ticks += n;
    }
    return ticks * (1000000000U / (uint64_t)sysconf(_SC_CLK_TCK));
}

struct lq_bench_cpu_sample lq_bench_cpu_now(const struct lq_bench_pids *servers)
{
    struct lq_bench_cpu_sample s = {
        .wall_ns = lq_bench_net_now_ns(),
        .client_ns = read_clock(CLOCK_PROCESS_CPUTIME_ID),
        .server_ns = all_ns(servers),
        .idle_ns = idle_ns(),
    };
    return s;
}

struct lq_bench_cpu_usage lq_bench_cpu_between(struct lq_bench_cpu_sample begin,
                                               struct lq_bench_cpu_sample end)
{
    struct lq_bench_cpu_usage u = {
        .began_ns = begin.wall_ns,
        .seconds = (double)(end.wall_ns - begin.wall_ns) / 1e9,
        .client_s = (double)(end.client_ns - begin.client_ns) / 1e9,
        .server_s = -1,
        .machine_s = -1,
        .others_s = -1,
    };
    if (begin.server_ns > 0 && end.server_ns >= begin.server_ns)
        u.server_s = (double)(end.server_ns - begin.server_ns) / 1e9;
    if (u.server_s >= 0 && begin.idle_ns > 0 && end.idle_ns > 0) {
        double idle_s = ((double)end.idle_ns - (double)begin.idle_ns) / 1e9;
        double all_s = u.seconds * (double)sysconf(_SC_NPROCESSORS_ONLN) - idle_s;
        double ours_s = u.client_s + u.server_s;
        /* /proc/stat counts coarse clock ticks, so all_s can be less than ours_s. */
        u.machine_s = all_s > ours_s ? all_s : ours_s;
        u.others_s = u.machine_s - ours_s;
    }
    return u;
}
