/* Tests the latency histogram of `loquet bench`. */
#include "lq_latency_histogram.h"
#include "lq_test.h"

#include <check.h>
#include <string.h>

static struct lq_latency latency;

static void set_up(void)
{
    memset(&latency, 0, sizeof latency);
}

LQ_FIXTURE(.setup = set_up);

LQ_TEST(nothing_was_measured)
{
    ck_assert_uint_eq(lq_latency_percentile(&latency, 50), 0);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 100), 0);
}

LQ_TEST(short_times_are_exact)
{
    for (uint64_t us = 1; us <= 60; us++) {
        lq_latency_add(&latency, us);
    }
    ck_assert_uint_eq(lq_latency_percentile(&latency, 1), 1);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 50), 30);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 100), 60);
}

/* A reported value is never below the sample, and at most 1/32 above it. */
LQ_TEST(bucket_error_is_bounded)
{
    for (uint64_t us = 1; us <= UINT32_MAX; us += us / 77 + 1) {
        uint64_t reported;
        set_up();
        lq_latency_add(&latency, us);
        reported = lq_latency_percentile(&latency, 50);
        ck_assert_uint_ge(reported, us);
        ck_assert_uint_le(reported, us + us / 32);
    }
    set_up();
    lq_latency_add(&latency, UINT64_MAX);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 50), UINT32_MAX);
}

LQ_TEST(percentiles_with_one_outlier)
{
    static struct lq_latency other;
    for (int i = 0; i < 50; i++) {
        lq_latency_add(&latency, 10);
        lq_latency_add(&other, i == 0 ? 20000 : 11);
    }
    lq_latency_merge(&latency, &other);
    ck_assert_uint_eq(latency.n, 100);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 50), 10);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 51), 11);
    ck_assert_uint_eq(lq_latency_percentile(&latency, 99), 11);
    ck_assert_uint_ge(lq_latency_percentile(&latency, 100), 20000);
}
