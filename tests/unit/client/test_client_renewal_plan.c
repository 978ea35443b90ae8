/* Tests when a lease is renewed and when the work under it is terminated. */
#include "lq_renewal_plan.h"
#include "lq_test.h"

LQ_TEST(term_and_kill_are_due_before_the_lease_expires)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_init(&plan, 1000, 1000, 1980);
    ck_assert_uint_eq(plan.renew_ms, 1333);
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 1680);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1679), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1680), LQ_RENEWAL_PLAN_TERM);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1681), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1880), LQ_RENEWAL_PLAN_KILL);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1881), LQ_RENEWAL_PLAN_KILL);
    ck_assert(lq_renewal_plan_is_lease_over(&plan, 1680));
}

LQ_TEST(renewal_and_early_termination_move_the_schedule)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_init(&plan, 1000, 1000, 1980);
    lq_renewal_plan_renewed(&plan, 1000, 1500, 2480);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1900), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 2180), LQ_RENEWAL_PLAN_TERM);
    lq_renewal_plan_renewed(&plan, 1000, 2190, 3170); /* too late to prevent the kill */
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 2379), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 2380), LQ_RENEWAL_PLAN_KILL);
    lq_renewal_plan_init(&plan, 30000, 1000, 30400);
    lq_renewal_plan_end(&plan, 2000, 1000, 5000);
    lq_renewal_plan_end(&plan, 2500, 0, 500);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 2500), LQ_RENEWAL_PLAN_TERM);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 3000), LQ_RENEWAL_PLAN_KILL);
    ck_assert(!lq_renewal_plan_is_lease_over(&plan, 3000));
}

LQ_TEST(work_starts_only_with_time_for_a_slow_renewal_and_a_busy_client)
{
    struct lq_renewal_plan plan;

    lq_renewal_plan_init(&plan, 5000, 0, 4900);
    ck_assert(lq_renewal_plan_may_start(&plan, 5000, plan.renew_ms));
    ck_assert(!lq_renewal_plan_may_start(&plan, 5000, plan.lease_term_ms - 5000 / 4 - 200));
}
