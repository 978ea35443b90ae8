/* Tests when a lease is renewed and when the work under it is terminated. */
#include "lq_renewal_plan.h"
#include "lq_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

LQ_TEST(term_and_kill_are_due_before_the_lease_expires)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_init(&plan, 1000, 1000, 1980);
    ck_assert_uint_eq(plan.renew_ms, 1333);
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 1680);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1679), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1680), LQ_RENEWAL_PLAN_TERM);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1681), LQ_RENEWAL_PLAN_CONTINUE);
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 1880);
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
    lq_renewal_plan_end(&plan, 2500, 1000, 5000); /* postpones nothing */
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 2500);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 2500), LQ_RENEWAL_PLAN_TERM);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 3000), LQ_RENEWAL_PLAN_KILL);
    ck_assert(!lq_renewal_plan_is_lease_over(&plan, 3000));
}

LQ_TEST(the_retry_of_a_long_lease_is_soon_but_never_overdue)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_retry(&plan, 3600000, 1000, 2000);
    ck_assert_uint_eq(plan.renew_ms, 11000);
    lq_renewal_plan_retry(&plan, 3600000, 1000, 12000);
    ck_assert_uint_eq(plan.renew_ms, 12000);
}

LQ_TEST(a_stall_leaves_no_grace)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_init(&plan, 1000, 1000, 1980);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1880), LQ_RENEWAL_PLAN_KILL);
    lq_renewal_plan_init(&plan, 1000, 0, 0);
    ck_assert(lq_renewal_plan_is_lease_over(&plan, 0));
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 0), LQ_RENEWAL_PLAN_KILL);
}

LQ_TEST(the_grace_of_an_early_termination_lasts_as_long_as_the_lease_allows)
{
    struct lq_renewal_plan plan;
    lq_renewal_plan_init(&plan, 1000, 1000, 1980);
    lq_renewal_plan_end(&plan, 1000, 0, 5000);
    ck_assert_int_eq(lq_renewal_plan_next(&plan, 1000), LQ_RENEWAL_PLAN_TERM);
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 1880);
    lq_renewal_plan_renewed(&plan, 1000, 5500, 6480);
    ck_assert_uint_eq(lq_renewal_plan_due_ms(&plan), 6000);
    lq_renewal_plan_forget_lease(&plan);
    ck_assert(!lq_renewal_plan_is_lease_over(&plan, 7000));
}

LQ_TEST(work_starts_only_with_time_for_a_slow_renewal_and_a_busy_client)
{
    struct lq_renewal_plan plan;

    lq_renewal_plan_init(&plan, 5000, 0, 4900);
    ck_assert(lq_renewal_plan_may_start(&plan, 5000, plan.renew_ms));
    ck_assert(!lq_renewal_plan_may_start(&plan, 5000, plan.lease_term_ms - 5000 / 4 - 200));
}

/* Returns the text of a page from the first `start` after `heading`.
 * The next call overwrites it. */
static char *manual_from(const char *path, const char *heading, const char *start)
{
    static char page[1 << 16];
    FILE *file = fopen(path, "re");

    ck_assert_ptr_nonnull(file);
    page[fread(page, 1, sizeof page - 1, file)] = '\0';
    ck_assert_int_eq(fclose(file), 0);
    char *section = strstr(page, heading);
    ck_assert_ptr_nonnull(section);
    char *found = strstr(section, start);
    ck_assert_ptr_nonnull(found);
    return found;
}

/* Reads the next time, such as "22.4 s" or "3 min 43 s", and moves `at` behind it. */
static uint32_t next_ms(char **at)
{
    double seconds = strtod(*at + strcspn(*at, "0123456789"), at);

    if (strncmp(*at, " min", 4) == 0) {
        seconds = 60 * seconds + strtod(*at + 4, at);
    }
    return (uint32_t)(seconds * 1000);
}

static struct lq_renewal_plan plan_for(uint32_t lease_ms)
{
    struct lq_renewal_plan plan;

    lq_renewal_plan_init(&plan, lease_ms, 0, lq_renewal_plan_safe_ms(lease_ms));
    return plan;
}

LQ_TEST(the_manual_draws_the_schedule)
{
    char *at =
        manual_from(LQ_SOURCE_DIR "/docs/start/how-locks-work.md", "## Losing a lock", "```text");
    struct lq_renewal_plan plan = plan_for(30000);

    ck_assert_uint_eq(next_ms(&at), 0);
    ck_assert_uint_eq(next_ms(&at), plan.renew_ms);
    ck_assert_uint_eq(next_ms(&at), plan.lease_term_ms);
    ck_assert_uint_eq(next_ms(&at), plan.lease_kill_ms);
    ck_assert_uint_eq(next_ms(&at), 30000);
}

LQ_TEST(the_manual_draws_the_schedule_of_the_library)
{
    const char *page = LQ_SOURCE_DIR "/docs/start/how-locks-work.md";
    char *at = manual_from(page, "## In a library", "```text");
    struct lq_renewal_plan plan = plan_for(30000);

    ck_assert_uint_eq(next_ms(&at), 0);
    ck_assert_uint_eq(next_ms(&at), plan.renew_ms);
    at = manual_from(LQ_SOURCE_DIR "/docs/internals/protocol.md", "\nThe C library",
                     "With a lease of");
    ck_assert_uint_eq(next_ms(&at), 30000);
    ck_assert_uint_eq(next_ms(&at), lq_renewal_plan_kill_ms(30000, plan.ends_ms));
    ck_assert_uint_eq(next_ms(&at), plan.ends_ms);
}

LQ_TEST(the_manual_lists_the_schedule_in_whole_seconds)
{
    char *at = manual_from(LQ_SOURCE_DIR "/docs/start/how-locks-work.md", "## When renewals fail",
                           "| --- |");
    uint32_t stop_ms;

    do {
        struct lq_renewal_plan plan = plan_for(next_ms(&at));
        ck_assert_uint_eq(next_ms(&at) / 1000, plan.renew_ms / 1000);
        ck_assert_uint_eq(next_ms(&at) / 1000, (plan.lease_term_ms - plan.renew_ms) / 1000);
        stop_ms = next_ms(&at);
        ck_assert_uint_eq(stop_ms / 1000, (plan.lease_kill_ms - plan.lease_term_ms) / 1000);
        at += strcspn(at, "\n");
    } while (strncmp(at, "\n|", 2) == 0);

    /* No lease gives more time to stop than the last row. */
    struct lq_renewal_plan longest = plan_for(UINT32_MAX);
    ck_assert_uint_eq(stop_ms, longest.lease_kill_ms - longest.lease_term_ms);
}
