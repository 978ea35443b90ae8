/* Tests which system clocks the C library reads. test_lease_clock.c tests the arithmetic. */
#include "loquet.h"
#include "lq_test.h"
#include "lq_time.h"
#include "support/system_clocks.h"

#include <sys/timerfd.h>

static int timer_clock = -1;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int timerfd_create(int clock, int flags)
{
    timer_clock = clock;
    return (int)syscall(SYS_timerfd_create, clock, flags);
}

LQ_TEST(leases_count_a_suspend_and_ignore_corrections)
{
    ck_assert_uint_eq(advance_of(lq_time_now_ms), (RUNNING_S + SUSPENDED_S) * 1000);
    ck_assert_uint_eq(advance_of(lq_time_now_us), (RUNNING_S + SUSPENDED_S) * 1000000);
}

static uint64_t end_of_new_lease(void)
{
    return lq_time_as_boottime(lq_time_now_ms() + 30000);
}

LQ_TEST(callers_get_times_in_boottime)
{
    ck_assert_uint_eq(advance_of(loquet_now_ms), (RUNNING_S + SLEW_S + SUSPENDED_S) * 1000);
    ck_assert_uint_eq(advance_of(end_of_new_lease), (RUNNING_S + SLEW_S + SUSPENDED_S) * 1000);
}

LQ_LOOP_TEST(a_pause_never_delays_the_reported_end, 1, 3)
{
    uint64_t ends_ms, paused_ms, exact_ms;
    clocks.is_fake = true;
    ends_ms = lq_time_now_ms() + 3600000;
    clocks.pause_at = _i;
    paused_ms = lq_time_as_boottime(ends_ms);
    exact_ms = lq_time_as_boottime(ends_ms);
    clocks.is_fake = false;
    ck_assert_uint_le(paused_ms, exact_ms);
}

LQ_TEST(an_alarm_counts_a_suspend_and_allows_for_a_slow_clock)
{
    struct itimerspec left;
    int fd = lq_alarm_open();
    ck_assert_int_eq(timer_clock, CLOCK_BOOTTIME);
    clocks.is_fake = true;
    lq_alarm_set(fd, lq_time_now_ms() + 1000000);
    clocks.is_fake = false;
    ck_assert_int_eq(timerfd_gettime(fd, &left), 0);
    ck_assert_int_le(left.it_value.tv_sec, 900);
    ck_assert_int_gt(left.it_value.tv_sec, 800);
    ck_assert_int_eq(close(fd), 0);
}
