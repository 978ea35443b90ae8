/* Tests the estimates that a node derives from the durations of its journal writes. */
#include "lq_sync_times.h"
#include "lq_test.h"

static struct lq_sync_times times;
static uint64_t now_ms;

static void setup(void)
{
    times = (struct lq_sync_times){0};
    now_ms = 1000;
}

LQ_FIXTURE(.setup = setup);

static void write_for(uint64_t ms)
{
    lq_sync_times_start(&times, now_ms);
    now_ms += ms;
    lq_sync_times_finish(&times, now_ms);
}

static void assert_estimates(uint64_t usual_ms, uint64_t expected_ms)
{
    ck_assert_uint_eq(lq_sync_times_usual_ms(&times, now_ms), usual_ms);
    ck_assert_uint_eq(lq_sync_times_expected_ms(&times, now_ms), expected_ms);
}

LQ_TEST(the_usual_time_rises_only_after_three_slow_writes)
{
    assert_estimates(0, 0);
    write_for(300);
    assert_estimates(0, 300);
    write_for(400);
    assert_estimates(0, 400);
    write_for(500);
    assert_estimates(300, 500);
    write_for(2);
    assert_estimates(2, 250);
}

LQ_TEST(a_stall_is_forgotten_within_three_writes)
{
    write_for(800);
    write_for(4);
    assert_estimates(0, 400);
    write_for(4);
    assert_estimates(4, 200);
    write_for(4);
    assert_estimates(4, 4);
}

LQ_TEST(a_pending_operation_counts_until_it_is_replaced_or_fails)
{
    lq_sync_times_start(&times, now_ms);
    now_ms += 700;
    assert_estimates(0, 700);
    lq_sync_times_start(&times, now_ms);
    now_ms += 30;
    ck_assert_uint_eq(lq_sync_times_pending_ms(&times, now_ms), 30);
    assert_estimates(0, 30);
    lq_sync_times_cancel(&times);
    assert_estimates(0, 0);
    ck_assert(!lq_sync_times_is_hung(&times, now_ms + LQ_SYNC_HUNG_MAX_MS));
}

LQ_TEST(old_measurements_are_discarded)
{
    for (int i = 0; i < LQ_SYNC_SAMPLES; i++) {
        write_for(900);
    }
    now_ms += LQ_SYNC_FORGET_MS - 1;
    assert_estimates(900, 900);
    now_ms++;
    assert_estimates(0, 0);
    write_for(5);
    assert_estimates(0, 5);
}

static const struct {
    uint64_t sync_ms, hung_ms;
} limits[] = {{1, 5000}, {800, 5000}, {2000, 12000}, {9000, 20000}};

LQ_TABLE_TEST(the_limit_for_a_hung_disk_follows_the_sync_time, limits)
{
    write_for(limits[_i].sync_ms);
    lq_sync_times_start(&times, now_ms);
    ck_assert(!lq_sync_times_is_hung(&times, now_ms + limits[_i].hung_ms - 1));
    now_ms += limits[_i].hung_ms;
    ck_assert(lq_sync_times_is_hung(&times, now_ms));
    lq_sync_times_finish(&times, now_ms);
    ck_assert(!lq_sync_times_is_hung(&times, now_ms));
}
