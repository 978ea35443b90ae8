/* Tests of origins. An origin is one incarnation of a node, and may submit commands while it is
 * open. The tests cover opening and closing origins, and that each command is applied exactly once.
 */
#include "lq_test.h"
#include "support/table_fixture.h"

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

LQ_TEST(an_origin_that_was_never_opened_is_skipped)
{
    DO("A 3/1 0 5 7 k; R 3/1 1 k; K 3/1 5 1 k; C 3/1 1; F 3/1 k",
       "3/1 skipped; 3/1 skipped; 3/1 skipped; 3/1 skipped; 3/1 skipped");
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 0);
    DO("O 3; A 3/1 0 5 7 k", "3/0 opened; 3/1 granted 1");
}

LQ_TEST(only_the_next_sequence_number_takes_effect)
{
    DO("A 1/0 0 5 7 k; A 1/2 0 5 7 k; A 1/18446744073709551615 0 5 7 k",
       "1/0 skipped; 1/2 skipped; 1/18446744073709551615 skipped");
    DO("A 1/1 0 5 7 k; A 1/1 0 5 7 k; A 1/3 0 5 7 k; R 1/1 1 k",
       "1/1 granted 1; 1/1 skipped; 1/3 skipped; 1/1 skipped");
    DO("R 1/2 1 k; R 1/2 1 k", "1/2 released; 1/2 skipped");
}

/* A refused or queued command consumes its sequence number like any other. */
LQ_TEST(every_command_consumes_its_sequence_number)
{
    DO("A 1/1 0 5 1 k; A 1/2 0 5 2 k; A 1/3 9 5 3 k; R 1/4 9 k; K 1/5 5 9 k; C 1/6 99; F 1/7 j",
       "1/1 granted 1; 1/2 timeout; 1/3 queued; 1/4 not held; 1/5 not held; 1/6 not queued; "
       "1/7 not held");
    DO("A 1/3 9 5 3 k; C 1/8 3; C 1/8 3; R 1/9 1 k",
       "1/3 skipped; 1/3 cancelled; 1/8 skipped; 1/9 released");
}

LQ_TEST(each_origin_has_its_own_sequence_numbers)
{
    DO("A 1/1 0 5 1 a; A 2/1 0 5 2 b; A 2/2 9 5 3 a; A 1/2 9 5 4 a",
       "1/1 granted 1; 2/1 granted 2; 2/2 queued; 1/2 queued");
    DO("C 1/3 2; R 2/3 1 a", "1/2 cancelled; 2/3 released; 2/2 granted 3");
}

LQ_TEST(reopening_an_open_origin_changes_nothing)
{
    DO("A 1/1 0 5 1 a; A 1/2 9 5 2 a; O 1; A 1/2 9 5 2 a; R 1/3 1 a",
       "1/1 granted 1; 1/2 queued; 1/0 opened; 1/2 skipped; 1/3 released; 1/2 granted 2");
}

LQ_TEST(a_closed_origin_cannot_reopen)
{
    DO("Q 1; O 1; A 1/1 0 5 1 a", "1/0 closed; 1/0 refused; 1/1 skipped");
    DO("O 1.2; O 1.1; O 1.2; A 1.2/1 0 5 1 a; A 1.1/2 0 5 1 b",
       "1.2/0 opened; 1/0 refused; 1.2/0 opened; 1.2/1 granted 1; 1/2 skipped");
    /* Revoking the right to submit commands (Q) from an older incarnation of the node has no
     * effect. */
    DO("Q 1.1; A 1.2/2 0 5 2 b", "1/0 closed; 1.2/2 granted 2");
    /* Revoking the right to submit commands (Q) from a newer incarnation that never had it has no
     * effect either. */
    DO("Q 1.3; A 1.2/3 0 5 2 c", "1.3/0 closed; 1.2/3 granted 3");
    DO("O 1.3; O 1.2; A 1.3/1 0 5 2 d", "1.3/0 opened; 1.2/0 refused; 1.3/1 granted 4");
    DO("Q 5; O 5.0; A 5.0/1 0 5 1 e", "5/0 closed; 5.0/0 opened; 5.0/1 granted 5");
}

/* A node restarts, and its new incarnation is allowed to submit commands. The previous incarnation
 * then loses that right, and sequence numbers restart at 1. */
LQ_TEST(a_new_incarnation_replaces_the_old)
{
    DO("A 1/1 0 5 1 a; A 1/2 9 5 2 a; A 2/1 9 5 3 a; A 1/3 9 5 4 a",
       "1/1 granted 1; 1/2 queued; 2/1 queued; 1/3 queued");
    DO("O 1.9; A 1.9/4 0 5 5 b; C 1/4 2", "1.9/0 opened; 1.9/4 skipped; 1/4 skipped");
    ck_assert_uint_eq(lq_table_counts(rig.table).waiters, 1);
    DO("C 1.9/1 2; C 1.9/2 3; R 1.9/3 1 a",
       "1.9/1 not queued; 1.9/2 not queued; 1.9/3 released; 2/1 granted 2");
}

/* When a node loses the right to submit commands (its origin is closed), its waiters are dropped.
 * Its existing grants stay until they are released or expire. */
LQ_TEST(closing_removes_the_waiters_only)
{
    DO("A 1/1 0 5 1 a; A 1/2 9 5 2 a; A 2/1 9 5 3 a; A 1/3 9 5 4 a; A 2/2 0 5 5 b; A 1/4 9 5 6 b",
       "1/1 granted 1; 1/2 queued; 2/1 queued; 1/3 queued; 2/2 granted 2; 1/4 queued");
    DO("Q 1", "1/0 closed");
    ck_assert_uint_eq(lq_table_counts(rig.table).waiters, 1);
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 2);
    DO("A 2/3 0 5 7 a; R 2/4 1 a; R 2/5 2 b; R 2/6 3 a",
       "2/3 timeout; 2/4 released; 2/1 granted 3; 2/5 released; 2/6 released");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

LQ_TEST(closing_an_origin_twice_is_harmless)
{
    DO("Q 1; Q 1; Q 4; A 1/1 0 5 1 a", "1/0 closed; 1/0 closed; 4/0 closed; 1/1 skipped");
    /* Earlier, Q revoked the right of node 4 to submit commands, although the node never had that
     * right. That had no effect, so O can still grant the right. */
    DO("O 4; A 4/1 0 5 1 a", "4/0 opened; 4/1 granted 1");
}

/* Grants made to an earlier incarnation of a node expire and can be released like any others. */
LQ_TEST(grants_outlive_their_origin)
{
    DO("A 1/1 0 1 1 a; A 1/2 0 1 2 b; O 1.2; R 1.2/1 1 a",
       "1/1 granted 1; 1/2 granted 2; 1.2/0 opened; 1.2/1 released");
    ck_assert_str_eq(lq_table_rig_after(&rig, 1001, "X 2 b"), "expired");
}
