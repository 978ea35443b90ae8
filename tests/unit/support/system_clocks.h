/* Replaces clock_gettime in a test program, so that a test can see which system clocks the code
 * reads. Time passes in periods. Each cause of elapsed time in a period has a different size, so each
 * choice of clocks gives a different sum. */
#ifndef SYSTEM_CLOCKS_H
#define SYSTEM_CLOCKS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define RUNNING_S   UINT64_C(10)   /* the machine runs */
#define SLEW_S      UINT64_C(1)    /* meanwhile, NTP gains this much */
#define SUSPENDED_S UINT64_C(100)  /* the machine is suspended */
#define STEP_S      UINT64_C(1000) /* the wall clock is set forward */

/* Clear `is_fake` before the test ends, because Check times the test. The lease clock remembers its
 * samples, so the program must read it only while `is_fake` is set. */
static struct {
    bool is_fake;
    uint64_t n_periods;
    int pause_at;   /* if positive, a period passes before the read with this number */
    clockid_t last; /* the clock of the latest read, also of a real one */
} clocks;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t clock, struct timespec *ret_at)
{
    bool is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    uint64_t period_s = RUNNING_S;
    clocks.last = clock;
    if (!clocks.is_fake) {
        return (int)syscall(SYS_clock_gettime, clock, ret_at);
    }
    clocks.n_periods += --clocks.pause_at == 0;
    period_s += clock == CLOCK_MONOTONIC_RAW ? 0 : SLEW_S;
    period_s += is_wall || clock == CLOCK_BOOTTIME ? SUSPENDED_S : 0;
    period_s += is_wall ? STEP_S : 0;
    *ret_at = (struct timespec){.tv_sec = (time_t)(clocks.n_periods * period_s)};
    return 0;
}

/* Returns how far the result of `get` advances in one period. */
static uint64_t advance_of(uint64_t (*get)(void))
{
    uint64_t before, after;
    clocks.is_fake = true;
    before = get();
    clocks.n_periods++;
    after = get();
    clocks.is_fake = false;
    return after - before;
}

#endif
