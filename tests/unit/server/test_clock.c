/* Tests which system clocks the server reads. test_lease_clock.c tests the arithmetic. */
#include "lq_clock.h"
#include "lq_disk_impl.h"
#include "lq_log_store.h"
#include "lq_test.h"
#include "support/system_clocks.h"

#include <errno.h>

LQ_TEST(leases_count_a_suspend_and_ignore_corrections)
{
    ck_assert_uint_eq(advance_of(lq_clock_ms), (RUNNING_S + SUSPENDED_S) * 1000);
    ck_assert_uint_eq(advance_of(lq_clock_us), (RUNNING_S + SUSPENDED_S) * 1000000);
}

LQ_TEST(first_tokens_follow_the_wall_clock)
{
    ck_assert_uint_eq(advance_of(lq_clock_wall_us),
                      (RUNNING_S + SLEW_S + SUSPENDED_S + STEP_S) * 1000000);
}

static uint64_t raw_ns(void)
{
    return (uint64_t)lq_clock_rates().raw_ns;
}

static uint64_t corrected_ns(void)
{
    return (uint64_t)lq_clock_rates().corrected_ns;
}

LQ_TEST(only_slewing_counts_as_drift)
{
    ck_assert_uint_eq(advance_of(raw_ns), RUNNING_S * 1000000000);
    ck_assert_uint_eq(advance_of(corrected_ns), (RUNNING_S + SLEW_S) * 1000000000);
}

/* If the deadline and the wait used different clocks, the pause would be skipped or never end. */
LQ_TEST(a_disk_worker_pauses_by_the_monotonic_clock)
{
    static struct lq_disk disk;
    struct lq_disk_worker worker = {.disk = &disk, .name = "test", .is_full = true};
    uint64_t began_ns = corrected_ns();
    ck_assert_int_eq(lq_disk_worker_start(&worker), 0);
    ck_assert(lq_disk_worker_retry(&worker, ENOSPC));
    ck_assert_int_eq(clocks.last, CLOCK_MONOTONIC);
    ck_assert_uint_ge(corrected_ns() - began_ns, LQ_STORE_RETRY_MS * UINT64_C(1000000));
    disk.is_stopping = true;
    lq_disk_worker_join(&worker);
}
