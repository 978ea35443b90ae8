/* Tests of pools in the lock table and in its snapshots. tests/sim/test_table_model.c compares random
 * commands with a reference model. */
#include "lq_slots.h"
#include "lq_test.h"
#include "support/fast_assert.h"
#include "support/table_fixture.h"

static const uint8_t key[] = "k";

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

/* Loop tests run once as they are, and once with a snapshot at this point. */
static void maybe_restore(int iteration)
{
    ck_assert(iteration == 0 || lq_table_rig_restore(&rig));
}

/* ---- Slots. */

LQ_LOOP_TEST(the_lowest_free_slot_is_granted, 0, 2)
{
    DO("T 1 a1 9 3 #5 k; T 1 b1 9 3 #5 k; T 1 c1 9 3 #5 k; T 1 d1 9 3 #5 k",
       "1/1 granted 1; 1/2 granted 2 slot 1; 1/3 granted 3 slot 2; 1/4 queued");
    maybe_restore(_i);
    DO("R 2 2 k", "2/1 released; 1/4 granted 4 slot 1");
    DO("R 2 3 k; R 2 1 k", "2/2 released; 2/3 released");
    maybe_restore(_i);
    DO("T 1 e1 9 3 #5 k; T 1 f1 9 3 #5 k", "1/5 granted 5; 1/6 granted 6 slot 2");
}

LQ_LOOP_TEST(a_pool_of_1_is_exclusive, 0, 2)
{
    DO("T 1 a1 9 1 #5 k; A 1 9 5 7 k; T 1 b1 9 1 #5 k; T 1 c1 0 2 k",
       "1/1 granted 1; 1/2 queued; 1/3 queued; 1/4 timeout");
    maybe_restore(_i);
    DO("R 2 1 k", "2/1 released; 1/2 granted 2");
    maybe_restore(_i);
    DO("R 2 2 k; T 2 b2 0 1 #5 k; R 2 4 k",
       "2/2 released; 1/3 granted 3; 2/3 granted 4; 2/4 released");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

/* Applies a command without the rig, which would recompute the digest each time. */
static struct lq_outcome apply(uint8_t type, uint64_t token)
{
    uint64_t seq = ++rig.seqs[1];
    struct lq_command command = {
        .type = type, .origin = {1, 1}, .seq = seq, .token = token, .key = key, .key_len = 1};
    if (type == LQ_COMMAND_ACQUIRE) {
        command.lease_ms = 30000;
        command.limit = UINT16_MAX;
        command.pool = 5;
        command.claim =
            (struct lq_claim){{1, (uint8_t)seq, (uint8_t)(seq >> 8), (uint8_t)(seq >> 16)}, 1};
    }
    rig.outcomes.count = 0;
    lq_table_apply(rig.table, &command, &rig.stamp, &rig.outcomes);
    return rig.outcomes.items[0];
}

LQ_TEST(the_largest_pool_grants_each_slot_once)
{
    static const uint16_t freed[] = {0, 32767, 32768, 65534};
    for (uint32_t slot = 0; slot < UINT16_MAX; slot++) {
        struct lq_outcome outcome = apply(LQ_COMMAND_ACQUIRE, 0);
        LQ_FAST_ASSERT(outcome.kind == LQ_OUTCOME_GRANTED && outcome.slot == slot);
    }
    ck_assert_uint_eq(apply(LQ_COMMAND_ACQUIRE, 0).kind, LQ_OUTCOME_TIMEOUT);
    for (size_t i = 4; i-- > 0;) {
        ck_assert_uint_eq(apply(LQ_COMMAND_RELEASE, freed[i] + UINT64_C(1)).kind,
                          LQ_OUTCOME_RELEASED);
    }
    ck_assert(lq_table_rig_restore(&rig));
    for (size_t i = 0; i < 4; i++) {
        struct lq_outcome outcome = apply(LQ_COMMAND_ACQUIRE, 0);
        ck_assert(outcome.kind == LQ_OUTCOME_GRANTED && outcome.slot == freed[i]);
    }
}

LQ_TEST(a_holder_without_a_pool_counts_but_has_no_slot)
{
    struct lq_holder holder;
    DO("T 1 a1 0 3 k; T 1 b1 0 3 #5 k; S 1 0 5000 3 7 k; T 1 c1 9 3 #5 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 granted 3; 1/4 queued");
    ck_assert(lq_table_grant(rig.table, key, 1, 1, &holder) && holder.slot == LQ_NO_SLOT);
    ck_assert(lq_table_grant(rig.table, key, 1, 2, &holder) && holder.slot == 0);
    DO("R 2 3 k", "2/1 released; 1/4 granted 4 slot 1");
}

/* Tokens 1, 3 and 4 end together, and token 2 is renewed. The first EXPIRE removes only token 4. */
LQ_LOOP_TEST(ended_holders_free_their_slots_before_they_are_removed, 0, 2)
{
    struct lq_holder holder;
    lq_table_rig_do(
        &rig, "T 1 a1 0 4 #5 k; T 1 b1 0 4 #5 k; T 1 c1 0 4 #5 k; T 1 d1 0 4 #5 k; K 1 60 2 k");
    ck_assert_str_eq(lq_table_rig_after(&rig, 30001, "X 4 k"), "expired");
    ck_assert_uint_eq(lq_table_counts(rig.table).ended, 2);
    ck_assert(!lq_table_grant(rig.table, key, 1, 1, &holder));
    maybe_restore(_i);
    DO("T 2 e1 0 4 #5 k; T 2 f1 0 4 #5 k", "2/1 granted 5; 2/2 granted 6 slot 2");
    maybe_restore(_i);
    DO("X 1 k; X 3 k; T 2 g1 0 4 #5 k", "expired; expired; 2/3 granted 7 slot 3");
}

LQ_TEST(a_slot_counts_toward_the_state_size)
{
    const uint64_t first =
        LQ_LOCK_BYTES + 1 + LQ_SHARER_BYTES + LQ_HOLDER_CLAIM_BYTES + LQ_SLOT_BYTES;
    rig.stamp.limits.state_bytes = first - 1;
    DO("T 1 a1 0 1 #5 k", "1/1 busy");
    rig.stamp.limits.state_bytes = first;
    DO("T 1 b1 0 1 #5 k", "1/2 granted 1");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, first);
}

/* ---- Digests. */

LQ_LOOP_TEST(a_holder_or_a_waiter_determines_the_pool, 0, 2)
{
    DO("T 1 a1 0 2 #5 k; T 1 b1 9 2 #6 k; A 1 0 5 7 j; T 1 c1 9 2 #5 j",
       "1/1 granted 1; 1/2 busy with another pool; 1/3 granted 2; 1/4 queued");
    maybe_restore(_i);
    DO("T 2 d1 0 2 #6 k; T 2 e1 0 2 #6 j",
       "2/1 busy with another pool; 2/2 busy with another pool");
    DO("A 1 9 5 8 j; C 1 4; T 2 f1 9 2 #6 j", "1/5 queued; 1/4 cancelled; 2/3 queued");
}

LQ_LOOP_TEST(ended_holders_do_not_determine_the_pool, 0, 2)
{
    lq_table_rig_do(&rig, "T 1 a1 0 3 #5 k; T 1 b1 0 3 #5 k; T 1 c1 0 3 #5 k");
    ck_assert_str_eq(lq_table_rig_after(&rig, 30001, "X 3 k; T 2 d1 0 3 #6 k"),
                     "expired; 2/1 granted 4");
    maybe_restore(_i);
    DO("T 2 e1 0 3 #5 k; T 2 f1 0 3 #6 k", "2/2 busy with another pool; 2/3 granted 5 slot 1");
}

/* ---- Claims. */

LQ_TEST(a_later_attempt_takes_the_slot_of_an_unseen_grant_only)
{
    lq_table_rig_do(
        &rig, "T 1 a1 0 3 #5 k; T 1 b1 0 3 #5 k; T 1 c1 0 3 #5 k; T 1 d1 9 3 #5 k; K 1 30 3 k");
    DO("T 2 b2 0 3 #5 k; T 2 c2 0 3 #5 k", "2/1 granted 4 slot 1; 2/2 timeout");
    DO("Z 2 b2 k", "2/3 abandoned; 1/4 granted 5 slot 1");
    DO("R 2 1 k; T 2 d2 0 3 #5 k", "2/4 released; 2/5 granted 6 slot 1");
}

LQ_TEST(a_later_attempt_with_another_pool_ends_the_grant)
{
    DO("T 1 a1 0 2 #5 k; T 1 a2 0 2 #6 k; T 1 b1 0 2 #6 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 granted 3 slot 1");
    DO("T 2 a3 0 2 #5 k; R 2 2 k", "2/1 busy with another pool; 2/2 not held");
}

/* ---- Forged snapshots. Each has a correct digest, so only the reader's own checks can reject it. */

static const struct {
    uint64_t holder_pool, waiter_pool;
    uint16_t slot;
    bool is_valid;
} forgeries[] = {
    {5, 5, 2, true},  {5, 5, 0, false}, {5, 5, 3, false}, {5, 5, LQ_NO_SLOT, false},
    {6, 5, 1, false}, {0, 5, 1, false}, {5, 6, 1, false},
};

LQ_TABLE_TEST(a_snapshot_with_conflicting_slots_or_pools_is_rejected, forgeries)
{
    struct lq_lock *lock;
    struct lq_sharer *holder;
    struct lq_waiter *waiter;
    lq_table_rig_do(&rig, "T 1 a1 0 3 #5 k; T 1 b1 0 3 #5 k; A 1 9 5 7 k; T 1 c1 9 3 #5 k");
    lock = lq_lock_find(rig.table, key, 1, lq_key_hash(rig.table, key, 1));
    holder = lq_sharer_find(rig.table, lock, 2);
    waiter = LQ_CONTAINER(lock->queue->waiters.prev, struct lq_waiter, in_queue);
    lq_digest_grant_remove(rig.table, &holder->grant);
    lq_digest_waiter_remove(rig.table, waiter);
    lq_sharer_slots(holder)->pool = forgeries[_i].holder_pool;
    lq_sharer_slots(holder)->numbers[0] = forgeries[_i].slot;
    waiter->use->digest = forgeries[_i].waiter_pool;
    lq_digest_grant_add(rig.table, &holder->grant);
    lq_digest_waiter_add(rig.table, waiter);
    ck_assert(lq_table_rig_restore(&rig) == forgeries[_i].is_valid);
}
