/* An LD_PRELOAD library that simulates exaggerated NTP slewing. CLOCK_MONOTONIC and CLOCK_BOOTTIME
 * run faster by LQ_SLEW_PERCENT, which may be negative. The hardware clock and kernel timers are
 * not affected. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S 1000000000

static int64_t began_ns;
static long percent;

static int64_t read_ns(clockid_t clock)
{
    struct timespec at = {0};
    (void)syscall(SYS_clock_gettime, clock, &at);
    return (int64_t)at.tv_sec * NS_PER_S + at.tv_nsec;
}

__attribute__((constructor)) static void begin(void)
{
    const char *text = getenv("LQ_SLEW_PERCENT");
    percent = text == NULL ? 0 : strtol(text, NULL, 10);
    began_ns = read_ns(CLOCK_MONOTONIC);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t clock, struct timespec *ret_at)
{
    int code = (int)syscall(SYS_clock_gettime, clock, ret_at);
    if (code == 0 && (clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME)) {
        /* Both clocks get the same offset, because their difference is the time spent suspended. */
        int64_t ahead_ns = (read_ns(CLOCK_MONOTONIC) - began_ns) / 100 * percent;
        int64_t ns = (int64_t)ret_at->tv_sec * NS_PER_S + ret_at->tv_nsec + ahead_ns;
        ret_at->tv_sec = ns / NS_PER_S;
        ret_at->tv_nsec = ns % NS_PER_S;
    }
    return code;
}
