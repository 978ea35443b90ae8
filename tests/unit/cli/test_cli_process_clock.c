/* `loquet run` compares the time with the start times in /proc, which are in CLOCK_BOOTTIME. */
#include "lq_process.h"
#include "lq_test.h"
#include "support/system_clocks.h"

LQ_TEST(ticks_follow_the_clock_of_start_times)
{
    ck_assert_uint_eq(advance_of(lq_process_now_ticks),
                      (RUNNING_S + SLEW_S + SUSPENDED_S) * (uint64_t)sysconf(_SC_CLK_TCK));
}
