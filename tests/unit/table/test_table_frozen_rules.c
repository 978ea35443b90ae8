/* Tests of the rules that apply only while entries of the levels below LQ_LEVEL_MIN are replayed, and
 * of what a raise does to the state that those entries left. Stored data depends on these rules, so
 * they never change. test_table_released_levels.c pins whole histories of each level. */
#include "lq_heap.h"
#include "lq_slots.h"
#include "lq_test.h"
#include "support/table_fixture.h"

/* Each test creates the table at its own level. */
LQ_FIXTURE(.teardown = teardown, .timeout_s = 60);

static uint64_t granted_ms(void)
{
    struct lq_holder holder;
    ck_assert(lq_table_holder(rig.table, (const uint8_t *)"k", 1, 0, &holder));
    return holder.granted_ms;
}

/* ---- Rules of old levels. */

LQ_TEST(the_digest_of_level_1_has_a_fixed_value)
{
    const uint64_t digest = UINT64_C(16026286668612992767);
    lq_table_rig_init(&rig, 1);
    lq_table_rig_do(&rig, "A 1 0 5 7 key; A 1 9 6 8 key; A 2 9 7 9 key; A 1 9 8 10 key");
    ck_assert_uint_eq(lq_table_digest(rig.table), digest);
    lq_table_rig_raise(rig.table, 2);
    ck_assert_uint_ne(lq_table_digest(rig.table), digest);
}

LQ_TEST(level_2_lets_a_renewal_reuse_a_lease_above_max_lease)
{
    lq_table_rig_init(&rig, 2);
    DO("S 1 0 60000 1 1 k", "1/1 granted 1");
    rig.stamp.limits.lease_ms = 30000;
    DO("L 1 0 1 k; L 1 60000 1 k", "1/2 renewed; 1/3 too long");
    lq_table_rig_raise(rig.table, 3);
    DO("L 1 0 1 k", "1/4 too long");
}

LQ_LOOP_TEST(below_level_3_an_expire_needs_the_token, 1, 3)
{
    lq_table_rig_init(&rig, (uint8_t)_i);
    DO("A 1 0 5 7 k", "1/1 granted 1");
    AFTER(5001, "X 2 k; X 1 k", "stale; expired");
}

LQ_TEST(level_2_removes_all_expired_holders_at_once)
{
    lq_table_rig_init(&rig, 2);
    lq_table_rig_do(&rig,
                    "S 1 0 2000 9 1 k; S 1 0 1500 9 2 k; S 1 0 1000 9 3 k; S 1 900 5000 2 4 k");
    AFTER(1600, "X 1 k; X 2 k; X 3 k", "stale; expired; 1/4 granted 4; stale");
    ck_assert_uint_eq(lq_table_counts(rig.table).ended, 0);
}

LQ_LOOP_TEST(below_level_3_closing_an_origin_drops_all_its_waiters, 1, 3)
{
    lq_table_rig_init(&rig, (uint8_t)_i);
    DO("A 2 0 5 7 k", "2/1 granted 1");
    for (int i = 0; i <= LQ_DROP_MAX; i++) {
        lq_table_rig_do(&rig, "A 1 9 5 7 k");
    }
    DO("Q 1", "1/0 closed");
    ck_assert_uint_eq(lq_table_counts(rig.table).waiters, 0);
}

LQ_TEST(level_4_gives_a_later_attempt_the_lowest_slot)
{
    lq_table_rig_init(&rig, 4);
    DO("T 1 a1 0 3 #5 k; T 1 b1 0 3 #5 k; T 1 b2 0 3 #5 k",
       "1/1 granted 1; 1/2 granted 2 slot 1; 1/3 granted 3 slot 1");
    DO("R 1 1 k; T 1 b3 0 3 #5 k", "1/4 released; 1/5 granted 4");
}

/* The digests of the next two snapshots are valid. */
LQ_TEST(a_snapshot_of_level_4_with_two_pools_on_a_key_is_rejected)
{
    static const uint8_t key[] = "k";
    struct lq_lock *lock;
    struct lq_waiter *waiter;
    lq_table_rig_init(&rig, 4);
    DO("T 1 a1 0 3 #5 k; T 1 b1 9 1 #5 k", "1/1 granted 1; 1/2 queued");
    ck_assert(lq_table_rig_restore(&rig));
    lock = lq_lock_find(rig.table, key, 1, lq_key_hash(rig.table, key, 1));
    waiter = LQ_CONTAINER(lock->queue->waiters.next, struct lq_waiter, in_queue);
    lq_digest_waiter_remove(rig.table, waiter);
    waiter->use->digest = 6;
    lq_digest_waiter_add(rig.table, waiter);
    ck_assert(!lq_table_rig_restore(&rig));
}

LQ_TEST(a_snapshot_of_level_2_with_a_value_is_rejected)
{
    lq_table_rig_init(&rig, 2);
    rig.value = (const uint8_t *)"x";
    rig.value_len = 1;
    DO("A 1 0 5 1 k", "1/1 granted 1");
    ck_assert(!lq_table_rig_restore(&rig));
}

/* ---- Raises. The loop tests run once for each level that a raise can reach. */

LQ_LOOP_TEST(a_raise_from_level_1_changes_no_lock, 2, LQ_LEVEL_MAX + 1)
{
    uint64_t before_bytes;
    lq_table_rig_init(&rig, 1);
    DO("A 1 0 5 1 k; A 2 9 5 2 k", "1/1 granted 1; 2/1 queued");
    before_bytes = lq_table_counts(rig.table).state_bytes;
    lq_table_raise_level(
        rig.table, &(struct lq_level_entry){.level = (uint8_t)_i, .token = 100, .instance = 1});
    ck_assert_uint_eq(lq_table_level(rig.table), (uint8_t)_i);
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, before_bytes);
    ck_assert_uint_eq(lq_table_digest(rig.table), lq_table_digest_recomputed(rig.table));
    ck_assert_uint_eq(granted_ms(), LQ_NEVER);
    DO("K 1 5 1 k; R 1 1 k", "1/2 renewed; 1/3 released; 2/1 granted 101");
    ck_assert_uint_eq(granted_ms(), 1000);
}

LQ_LOOP_TEST(waiters_from_before_level_4_stay_first, 4, LQ_LEVEL_MAX + 1)
{
    lq_table_rig_init(&rig, 1);
    lq_table_rig_do(&rig, "A 1 0 5 1 k; A 1 9 5 2 k");
    lq_table_rig_raise(rig.table, (uint8_t)_i);
    lq_table_rig_do(&rig, "T 2 a1 9 1 k; U 2 1; T 2 a2 9 1 k");
    DO("F 1 k; F 1 k", "1/3 released; 1/2 granted 2; 1/4 released; 2/3 granted 3");
}

LQ_LOOP_TEST(a_pool_of_level_4_grows_after_the_raise, 5, LQ_LEVEL_MAX + 1)
{
    lq_table_rig_init(&rig, 4);
    DO("J 1 a1 9 1 1 k; J 1 b1 9 1 1 k; J 1 c1 9 1 2 k",
       "1/1 granted 1; 1/2 queued; 1/3 busy with another pool");
    lq_table_rig_raise(rig.table, (uint8_t)_i);
    DO("J 1 c1 9 1 2 k; R 2 1 k", "1/4 granted 2 slot 1; 2/1 released; 1/2 granted 3");
}

/* At level 4, the holder's limit of 1 keeps the waiter from the free slot 1. No command touches the key
 * after the raise, so the raise itself must make the table ask for an ADMIT. */
LQ_LOOP_TEST(a_raise_admits_a_waiter_that_a_smaller_limit_held_up, 5, LQ_LEVEL_MAX + 1)
{
    struct lq_command admit;
    lq_table_rig_init(&rig, 4);
    DO("T 1 a1 9 1 #5 k; T 1 b1 9 2 #5 k", "1/1 granted 1; 1/2 queued");
    ck_assert(!lq_table_admit(rig.table, &admit));
    lq_table_rig_raise(rig.table, (uint8_t)_i);
    ck_assert(lq_table_admit(rig.table, &admit));
    ck_assert(admit.key_len == 1 && admit.key[0] == 'k');
    DO("D k", "admitted; 1/2 granted 2 slot 1");
    ck_assert(!lq_table_admit(rig.table, &admit));
    ck_assert(lq_table_rig_restore(&rig));
}
