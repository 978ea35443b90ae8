/* Tests of links in the lock table. tests/sim/test_table_model.c compares random ones with a reference
 * model. */
#include "lq_table_stats.h"
#include "lq_test.h"
#include "support/table_fixture.h"

LQ_FIXTURE(.setup = setup_table, .teardown = teardown);

/* Replaces each % in the script with a holder limit: 1 for _i 0, and otherwise 2. */
static const char *with_limit(const char *script, int i)
{
    static char text[256];
    size_t n = 0;
    for (; script[n] != '\0'; n++) {
        text[n] = script[n] == '%' ? (char)('1' + i) : script[n];
    }
    text[n] = '\0';
    return text;
}

/* ---- When a link is granted. */

LQ_LOOP_TEST(a_chain_gets_the_free_keys_in_order, 0, 2)
{
    DO(with_limit("T 1 a1 9 % j; P 1 a1 % j k; P 1 a1 % k l", _i),
       "1/1 granted 1; 1/2 granted 2; 1/3 granted 3");
    ck_assert(lq_table_rig_restore(&rig));
    DO(with_limit("P 2 a1 % l m", _i), "2/1 granted 4");
    ck_assert_uint_eq(lq_table_counts(rig.table).records, 0);
}

LQ_TEST(a_chain_ends_at_a_held_key_and_leaves_no_trace_beyond_it)
{
    DO("A 2 0 5 1 k", "2/1 granted 1");
    DO("T 1 a1 9 1 j; P 1 a1 1 j k; P 1 a1 1 k l", "1/1 granted 2; 1/2 busy link; 1/3 busy link");
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 2);
    DO("R 2 1 k", "2/2 released");
}

LQ_TEST(a_link_follows_neither_a_waiter_nor_another_claim_or_attempt)
{
    DO("T 1 a2 9 1 j; T 1 b2 9 1 j; A 1 0 5 1 plain", "1/1 granted 1; 1/2 queued; 1/3 granted 2");
    DO("P 2 b2 1 j k; P 2 c2 1 j k; P 2 a1 1 j k; P 2 a3 1 j l; P 2 a2 1 plain m",
       "2/1 busy link; 2/2 busy link; 2/3 busy link; 2/4 busy link; 2/5 busy link");
    DO("P 2 a2 1 j k", "2/6 granted 3");
}

LQ_TEST(a_link_that_arrives_first_is_refused)
{
    DO("P 1 a1 1 j k; T 1 a1 0 1 j", "1/1 busy link; 1/2 granted 1");
}

LQ_TEST(a_link_to_itself_is_never_granted)
{
    DO("P 1 a1 1 k k; T 1 a1 0 1 k; P 1 a1 1 k k", "1/1 busy link; 1/2 granted 1; 1/3 superseded");
    DO("P 1 a2 1 k k; R 1 1 k", "1/4 busy link; 1/5 not held");
}

LQ_LOOP_TEST(a_link_does_not_follow_a_grant_whose_lease_has_ended, 0, 2)
{
    DO(with_limit("T 1 a1 0 % j", _i), "1/1 granted 1");
    AFTER(30000, "P 1 a1 1 j k", "1/2 granted 2");
    AFTER(1, "P 1 a1 1 j l", "1/3 busy link");
}

LQ_TEST(a_link_shares_a_key_but_passes_no_waiter)
{
    DO("S 2 0 5000 3 1 k; T 1 a1 0 3 j; P 1 a1 3 j k",
       "2/1 granted 1; 1/1 granted 2; 1/2 granted 3");
    DO("A 2 9 5 2 k; T 1 b1 0 3 j; P 1 b1 3 j k", "2/2 queued; 1/3 granted 4; 1/4 busy link");
}

LQ_TEST(a_link_does_not_get_a_reserved_key)
{
    DO("V 2 - - k; T 1 a1 0 1 j; P 1 a1 1 j k", "2/1 changed; 1/1 granted 1; 1/2 busy link");
}

LQ_TEST(a_previous_key_is_no_list_of_a_pool)
{
    DO("J 2 p1 0 1 x,y k; R 2 1 k", "2/1 granted 1; 2/2 released");
    DO("T 1 a1 0 2 j; P 1 a1 2 j k; T 1 a2 0 2 j; P 1 a2 2 j k",
       "1/1 granted 2; 1/2 granted 3; 1/3 granted 4; 1/4 granted 5");
    DO("J 2 q1 0 1 ?x,y k", "2/3 granted 6");
}

LQ_TEST(a_limit_in_the_middle_ends_the_chain)
{
    rig.stamp.limits.lock_quota.limit = 2;
    DO("I web; T 1 a1 0 1 j; P 1 a1 1 j k; P 1 a1 1 k l",
       "1/1 granted 1; 1/2 granted 2; 1/3 busy link");
    rig.stamp.limits.keys = 3;
    DO("I cron; T 2 b1 0 1 m; P 2 b1 1 m n", "2/1 granted 3; 2/2 busy link");
}

LQ_TEST(superseded_and_too_long_take_precedence_and_end_nothing)
{
    DO("T 1 a2 0 1 j; P 1 a2 1 j k", "1/1 granted 1; 1/2 granted 2");
    rig.stamp.limits.lease_ms = 29999;
    DO("P 2 a2 1 j k; P 2 a1 1 j k; P 2 a3 1 j k", "2/1 superseded; 2/2 superseded; 2/3 too long");
    DO("R 1 2 k", "1/3 released");
}

/* ---- Later attempts. */

LQ_LOOP_TEST(a_later_chain_replaces_the_unseen_grants_ahead_of_the_queue, 0, 2)
{
    DO(with_limit("T 1 a1 9 % j; P 1 a1 % j k; A 1 9 5 7 k", _i),
       "1/1 granted 1; 1/2 granted 2; 1/3 queued");
    DO(with_limit("T 2 a2 9 % j; P 2 a2 % j k", _i), "2/1 granted 3; 2/2 granted 4");
    DO("R 1 2 k; R 2 4 k", "1/4 not held; 2/3 released; 1/3 granted 5");
}

LQ_LOOP_TEST(a_refused_link_ends_the_unseen_grant, 0, 2)
{
    DO(with_limit("T 1 a1 9 % j; P 1 a1 % j k; R 1 1 j", _i),
       "1/1 granted 1; 1/2 granted 2; 1/3 released");
    DO("T 1 b1 9 1 j; T 1 c1 9 1 k", "1/4 granted 3; 1/5 queued");
    DO(with_limit("T 2 a2 9 % j; P 2 a2 % j k", _i), "2/1 queued; 1/5 granted 4; 2/2 busy link");
}

LQ_TEST(a_refused_link_leaves_a_renewed_grant)
{
    DO("T 1 a1 9 1 j; P 1 a1 1 j k; K 1 30 2 k", "1/1 granted 1; 1/2 granted 2; 1/3 renewed");
    DO("P 2 a2 1 j k; R 1 2 k", "2/1 busy link; 1/4 released");
}

LQ_TEST(a_refused_link_or_an_abandon_supersedes_a_late_one)
{
    DO("T 1 a1 9 1 j; P 2 a2 1 j k; Z 2 a1 l", "1/1 granted 1; 2/1 busy link; 2/2 abandoned");
    DO("P 1 a1 1 j k; P 1 a1 1 j l", "1/2 superseded; 1/3 superseded");
}

LQ_TEST(a_link_supersedes_a_waiter_of_its_claim_and_does_not_queue)
{
    DO("A 1 0 5 1 k; T 1 a1 9 1 k", "1/1 granted 1; 1/2 queued");
    DO("T 2 a2 0 1 j; P 2 a2 1 j k", "2/1 granted 2; 1/2 superseded; 2/2 busy link");
    DO("R 1 1 k", "1/3 released");
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 1);
}

/* ---- What an operator sees. */

LQ_TEST(only_a_granted_link_counts_as_an_acquire)
{
    struct lq_monitor monitor;
    lq_monitor_init(&monitor, 0);
    lq_monitor_attach(&monitor, rig.table, (struct lq_gap){0});
    monitor.index = 1;
    DO("T 1 a1 0 1 j; P 1 a1 1 j k; P 1 b1 1 j k; P 1 b1 1 j l; T 1 a2 0 1 j; P 1 a2 1 j k",
       "1/1 granted 1; 1/2 granted 2; 1/3 busy link; 1/4 busy link; 1/5 granted 3; 1/6 granted 4");
    ck_assert_uint_eq(monitor.counts.acquires, 4);
    teardown();
    lq_monitor_done(&monitor);
    setup_table();
}
