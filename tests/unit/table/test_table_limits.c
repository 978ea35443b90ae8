/* Tests of the lock table's limits: each limit at its exact boundary, the order in which an acquire
 * checks them, and limits that change between commands. */
#include "lq_test.h"
#include "support/table_fixture.h"

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

LQ_TEST(keys)
{
    rig.stamp.limits.keys = 2;
    DO("A 1 0 5 1 a; A 1 9 5 2 b; A 1 0 5 3 c; A 1 9 5 4 c",
       "1/1 granted 1; 1/2 granted 2; 1/3 busy; 1/4 busy");
    DO("A 1 0 5 5 a; A 1 9 5 6 a", "1/5 timeout; 1/6 queued"); /* these acquires add no key */
    DO("R 1 2 b; A 1 0 5 7 c; A 1 0 5 8 b", "1/7 released; 1/8 granted 3; 1/9 busy");
    /* The released key passes to its waiter, so it still counts toward the key limit. */
    DO("R 1 1 a; A 1 0 5 9 b", "1/10 released; 1/6 granted 4; 1/11 busy");
}

LQ_TEST(waiters_per_key)
{
    rig.stamp.limits.waiters_per_key = 2;
    DO("A 1 0 5 1 a; A 1 9 5 2 a; A 2 9 5 3 a; A 1 9 5 4 a; A 2 0 5 5 a",
       "1/1 granted 1; 1/2 queued; 2/1 queued; 1/3 busy; 2/2 timeout");
    DO("A 1 0 5 6 b; A 1 9 5 7 b", "1/4 granted 2; 1/5 queued");
    DO("C 1 2; A 1 9 5 8 a; A 1 9 5 9 a", "1/2 cancelled; 1/7 queued; 1/8 busy");
    DO("R 1 1 a; A 1 9 5 9 a", "1/9 released; 2/1 granted 3; 1/10 queued");
}

LQ_TEST(waiters)
{
    rig.stamp.limits.waiters = 2;
    DO("A 1 0 5 1 a; A 1 0 5 2 b; A 1 9 5 3 a; A 1 9 5 4 b; A 1 9 5 5 a; A 1 9 5 6 b",
       "1/1 granted 1; 1/2 granted 2; 1/3 queued; 1/4 queued; 1/5 busy; 1/6 busy");
    /* Neither acquire needs to queue, so the waiter limit does not apply. */
    DO("A 1 0 5 7 a; A 1 9 5 8 c", "1/7 timeout; 1/8 granted 3");
    DO("R 1 1 a; A 1 9 5 9 b", "1/9 released; 1/3 granted 4; 1/10 queued");
}

LQ_TEST(no_waiters_at_all)
{
    rig.stamp.limits.waiters = 0;
    DO("A 1 0 5 1 a; A 1 9 5 2 a; A 1 0 5 3 a", "1/1 granted 1; 1/2 busy; 1/3 timeout");
}

/* The size limit has room for the lock "abc" and exactly one more lock with a 4-byte key. */
LQ_TEST(state_bytes_for_a_key)
{
    rig.stamp.limits.state_bytes = 2 * LQ_LOCK_BYTES + 3 + 4;
    DO("A 1 0 5 1 abc; A 1 0 5 2 abcde", "1/1 granted 1; 1/2 busy");
    DO("A 1 0 5 3 abcd; A 1 0 5 4 x", "1/3 granted 2; 1/4 busy");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, rig.stamp.limits.state_bytes);
    DO("A 1 0 5 5 abc; A 1 9 5 6 abc", "1/5 timeout; 1/6 busy");
    DO("R 1 1 abc; A 1 0 5 7 abc", "1/7 released; 1/8 granted 3");
}

LQ_TEST(state_bytes_for_a_waiter)
{
    rig.stamp.limits.state_bytes = LQ_LOCK_BYTES + 1 + 2 * lq_waiter_bytes(1);
    DO("A 1 0 5 1 a; A 1 9 5 2 a; A 1 9 5 3 a; A 1 9 5 4 a; A 1 0 5 5 a",
       "1/1 granted 1; 1/2 queued; 1/3 queued; 1/4 busy; 1/5 timeout");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, rig.stamp.limits.state_bytes);
    DO("R 1 1 a; A 1 9 5 6 a; A 1 9 5 7 a", "1/6 released; 1/2 granted 2; 1/7 queued; 1/8 busy");
}

/* An acquire is checked in this order:
 * 1. If the key is new, the limit on the number of keys applies.
 * 2. If the key is held and the acquire does not wait, it times out regardless of any limit.
 * 3. The limits on the number of waiters apply. */
LQ_TEST(the_order_of_the_limit_checks)
{
    DO("A 1 0 5 1 a", "1/1 granted 1");
    rig.stamp.limits = (struct lq_table_limits){0};
    DO("A 1 0 5 2 a; A 1 9 5 3 a; A 1 0 5 4 b; A 1 9 5 5 b",
       "1/2 timeout; 1/3 busy; 1/4 busy; 1/5 busy");
    DO("K 1 5 1 a; R 1 1 a; R 1 1 a; A 1 0 5 6 a",
       "1/6 renewed; 1/7 released; 1/8 not held; 1/9 busy"); /* release and renew ignore limits */
}

/* Lowering a limit below the current usage refuses new acquires but evicts nothing. */
LQ_TEST(limits_may_change_with_every_command)
{
    DO("A 1 0 5 1 a; A 1 0 5 2 b; A 1 9 5 3 a; A 1 9 5 4 a",
       "1/1 granted 1; 1/2 granted 2; 1/3 queued; 1/4 queued");
    rig.stamp.limits = (struct lq_table_limits){
        .keys = 1, .waiters_per_key = 1, .waiters = 1, .state_bytes = LQ_LOCK_BYTES};
    DO("A 1 0 5 5 c; A 1 9 5 6 a; A 1 9 5 7 b", "1/5 busy; 1/6 busy; 1/7 busy");
    DO("R 1 1 a; R 1 3 a; R 1 4 a; R 1 2 b",
       "1/8 released; 1/3 granted 3; 1/9 released; 1/4 granted 4; 1/10 released; 1/11 released");
    DO("A 1 0 5 8 c", "1/12 busy"); /* one byte over the limit */
    rig.stamp.limits.state_bytes++;
    DO("A 1 0 5 9 c", "1/13 granted 5");
}

LQ_TEST(counts_add_up)
{
    struct lq_table_counts counts;
    DO("A 1 0 5 1 abc; A 1 9 5 2 abc; A 2 9 5 3 abc; A 1 0 5 4 d",
       "1/1 granted 1; 1/2 queued; 2/1 queued; 1/3 granted 2");
    counts = lq_table_counts(rig.table);
    ck_assert_uint_eq(counts.keys, 2);
    ck_assert_uint_eq(counts.waiters, 2);
    ck_assert_uint_eq(counts.state_bytes, 2 * LQ_LOCK_BYTES + 4 + 2 * lq_waiter_bytes(3));
    ck_assert_uint_eq(counts.last_token, 2);
    ck_assert_uint_eq(counts.time_ms, 1000);
    ck_assert_str_eq(lq_table_rig_after(&rig, 5, "X 2 d"), "stale");
    ck_assert_uint_eq(lq_table_counts(rig.table).time_ms, 1005);
}
