#include "lq_time.h"

#include "lq_check.h"
#include "lq_lease_clock.h"

#include <sys/timerfd.h>
#include <time.h>

/* Alarms that are due within this time are not set earlier: they ring late by a tenth of it at
 * most. */
#define SOON_MS 20

static int64_t read_system(void *context, enum lq_lease_clock_clock clock)
{
    static const clockid_t ids[] = {
        [LQ_LEASE_CLOCK_RAW] = CLOCK_MONOTONIC_RAW,
        [LQ_LEASE_CLOCK_MONOTONIC] = CLOCK_MONOTONIC,
        [LQ_LEASE_CLOCK_BOOTTIME] = CLOCK_BOOTTIME,
    };
    struct timespec now;

    (void)context;
    LQ_CHECK(clock_gettime(ids[clock], &now) == 0);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

uint64_t lq_time_now_us(void)
{
    /* This is about the machine, so all clients of the process share it. */
    static struct lq_lease_clock steady = LQ_LEASE_CLOCK_INIT;
    return lq_lease_clock_us(&steady, read_system, NULL);
}

uint64_t lq_time_now_ms(void)
{
    return lq_time_now_us() / 1000;
}

/* ---- For callers. */

uint64_t lq_time_boottime_ms(void)
{
    return (uint64_t)read_system(NULL, LQ_LEASE_CLOCK_BOOTTIME) / 1000000;
}

/* A time that is over on the kernel's clock before `ms` have really passed, however slow that clock
 * runs. */
static uint64_t shorten(uint64_t ms)
{
    return ms - (ms * LQ_SLEW_PERCENT + 99) / 100;
}

static uint64_t left_ms(uint64_t until_ms)
{
    uint64_t now_ms = lq_time_now_ms();
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

uint64_t lq_time_as_boottime(uint64_t ends_ms)
{
    uint64_t boottime_ms = lq_time_boottime_ms(); /* read first: a pause after this is harmless */
    return ends_ms == 0 ? 0 : boottime_ms + shorten(left_ms(ends_ms));
}

/* ---- Alarms. */

int lq_alarm_open(void)
{
    return timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
}

void lq_alarm_set(int alarm_fd, uint64_t due_ms)
{
    struct itimerspec when = {0};

    if (due_ms != LQ_NEVER) {
        uint64_t ms = left_ms(due_ms);
        if (ms > SOON_MS) {
            ms = shorten(ms);
        }
        when.it_value.tv_sec = (time_t)(ms / 1000);
        when.it_value.tv_nsec = (long)(ms % 1000) * 1000000;
        if (ms == 0) {
            when.it_value.tv_nsec = 1; /* zero would switch the alarm off */
        }
    }
    /* Setting the timer also makes the descriptor unreadable again. */
    LQ_CHECK(timerfd_settime(alarm_fd, 0, &when, NULL) == 0);
}
