/* Tests the minimum hold time of --keep-at-least. Times are in milliseconds. */
#include "lq_min_hold.h"
#include "lq_test.h"

#define BEGAN 1000000
#define KEEP  600000

static struct lq_min_hold min_hold;

LQ_TEST(no_minimum_leaves_the_lease_unchanged)
{
    lq_min_hold_begin(&min_hold, 0, BEGAN, 30000);
    ck_assert_uint_eq(lq_min_hold_left_ms(&min_hold, BEGAN), 0);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&min_hold, 30000, BEGAN + 10000), 30000);
}

/* A renewed lease never expires before the minimum hold time (--keep-at-least) is over. Each
 * renewal requests all of the remaining hold time, or the normal 30 s lease if that is longer. */
LQ_TEST(renewals_cover_the_minimum)
{
    lq_min_hold_begin(&min_hold, KEEP, BEGAN, KEEP);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&min_hold, 30000, BEGAN + 10000), KEEP - 10000);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&min_hold, 30000, BEGAN + 569001), 31000);
    lq_min_hold_record(&min_hold, 31000, BEGAN + 569001);
    ck_assert(lq_min_hold_expires_on_time(&min_hold));
    ck_assert_uint_eq(lq_min_hold_lease_ms(&min_hold, 30000, BEGAN + 580000), 30000);
    lq_min_hold_record(&min_hold, 30000, BEGAN + 580000);
    ck_assert(!lq_min_hold_expires_on_time(&min_hold));
    ck_assert_uint_eq(lq_min_hold_left_ms(&min_hold, BEGAN + 590000), 10000);
    ck_assert_uint_eq(lq_min_hold_left_ms(&min_hold, BEGAN + KEEP), 0);
}

/* If the command exits before the minimum hold time is over, the lock is not released but left to
 * expire. A lease that would expire too late must be shortened first. That happens only if --lease
 * is longer than the minimum hold time. */
LQ_TEST(remaining_time_is_rounded_up)
{
    lq_min_hold_begin(&min_hold, KEEP, BEGAN, KEEP);
    ck_assert_uint_eq(lq_min_hold_left_ms(&min_hold, BEGAN + 1), KEEP);
    ck_assert_uint_eq(lq_min_hold_left_ms(&min_hold, BEGAN + KEEP - 1), 1000);
    ck_assert(lq_min_hold_expires_on_time(&min_hold));
    lq_min_hold_begin(&min_hold, KEEP, BEGAN, 3600000);
    ck_assert(!lq_min_hold_expires_on_time(&min_hold));
}
