/* How long a lock stays held with --keep-at-least. Times are in ms. */
#include "lq_min_hold.h"
#include "lq_test.h"

#define BEGAN 1000000
#define KEEP  600000

static struct lq_min_hold stay;

START_TEST(without_it_nothing_changes)
{
    lq_min_hold_begin(&stay, 0, BEGAN, 30000);
    ck_assert_uint_eq(lq_min_hold_left_ms(&stay, BEGAN), 0);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&stay, 30000, BEGAN + 10000), 30000);
}
END_TEST

/* A renewal does not cut it short: until 30 s before its end, the lease is what is left of it. */
START_TEST(renewals_last_until_its_end)
{
    lq_min_hold_begin(&stay, KEEP, BEGAN, KEEP);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&stay, 30000, BEGAN + 10000), KEEP - 10000);
    ck_assert_uint_eq(lq_min_hold_lease_ms(&stay, 30000, BEGAN + 569001), 31000);
    ck_assert(lq_min_hold_ends_alone(&stay));
    ck_assert_uint_eq(lq_min_hold_lease_ms(&stay, 30000, BEGAN + 580000), 30000);
    ck_assert(!lq_min_hold_ends_alone(&stay));
    ck_assert_uint_eq(lq_min_hold_left_ms(&stay, BEGAN + 590000), 10000);
    ck_assert_uint_eq(lq_min_hold_left_ms(&stay, BEGAN + KEEP), 0);
}
END_TEST

/* After a short command the lease is left alone, unless --lease made it longer than it is to stay. */
START_TEST(what_is_left_of_it)
{
    lq_min_hold_begin(&stay, KEEP, BEGAN, KEEP);
    ck_assert_uint_eq(lq_min_hold_left_ms(&stay, BEGAN + 1), KEEP);
    ck_assert_uint_eq(lq_min_hold_left_ms(&stay, BEGAN + KEEP - 1), 1000);
    ck_assert(lq_min_hold_ends_alone(&stay));
    lq_min_hold_begin(&stay, KEEP, BEGAN, 3600000);
    ck_assert(!lq_min_hold_ends_alone(&stay));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli stay");
    TCase *tcase = tcase_create("cli stay");
    tcase_add_test(tcase, without_it_nothing_changes);
    tcase_add_test(tcase, renewals_last_until_its_end);
    tcase_add_test(tcase, what_is_left_of_it);
    suite_add_tcase(suite, tcase);
    return lq_test_run(suite);
}
