#include "lq_time.h"

#include "lq_check.h"
#include "lq_lease_clock.h"

#include <sys/timerfd.h>
#include <time.h>

/* Alarms are normally set early, in case CLOCK_BOOTTIME runs up to 10% slow. An alarm that is due
 * within SOON_MS is not set early, so it may fire up to SOON_MS / 10 late. */
#define SOON_MS 20

static int64_t read_system(void *context, enum lq_lease_clock_source clock)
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
    /* The clock that measures leases. Its state concerns the whole machine, so all clients in the
     * process share it. */
    static struct lq_lease_clock steady = LQ_LEASE_CLOCK_INIT;
    return lq_lease_clock_us(&steady, read_system, NULL);
}

uint64_t lq_time_now_ms(void)
{
    return lq_time_now_us() / 1000;
}

/* ---- CLOCK_BOOTTIME. */

uint64_t lq_time_boottime_ms(void)
{
    return (uint64_t)read_system(NULL, LQ_LEASE_CLOCK_BOOTTIME) / 1000000;
}

/* Shortens a duration so that it elapses on CLOCK_BOOTTIME within `ms` of real time, even if that
 * clock is slowed by the maximum amount. */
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
    /* Read CLOCK_BOOTTIME before the lease clock, so that a pause between the two readings can only
     * make the result earlier, which is safe. */
    uint64_t boottime_ms = lq_time_boottime_ms();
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
            when.it_value.tv_nsec = 1; /* zero would disarm the timer */
        }
    }
    /* Setting the timer also clears the descriptor's readable state. */
    LQ_CHECK(timerfd_settime(alarm_fd, 0, &when, NULL) == 0);
}
