/* Tests of lists, counts and reservations in the lock table and in its snapshots.
 * tests/sim/test_table_model.c compares random commands with a reference model. */
#include "lq_identity_usage.h"
#include "lq_slots.h"
#include "lq_test.h"
#include "support/fast_assert.h"
#include "support/table_fixture.h"

#include <stdio.h>
#include <string.h>

static const uint8_t key[] = "k";

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

/* Loop tests run once as they are, and once with a snapshot at this point. */
static void maybe_restore(int iteration)
{
    ck_assert(iteration == 0 || lq_table_rig_restore(&rig));
}

/* ---- Lists. */

LQ_LOOP_TEST(a_list_is_asked_for_once_and_outlives_its_key, 0, 2)
{
    DO("J 1 a1 0 1 ?a,b k; J 1 a2 0 1 a,b k; R 1 1 k",
       "1/1 busy without its list; 1/2 granted 1; 1/3 released");
    maybe_restore(_i);
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
    DO("J 2 b1 0 1 ?a,b j; J 2 b1 0 1 ?a k", "2/1 busy without its list; 2/2 granted 2");
    DO("R 2 2 k; J 2 c1 0 1 b,a k", "2/3 released; 2/4 granted 3");
}

LQ_TEST(asking_for_the_list_leaves_the_claim_alone)
{
    DO("J 1 a1 0 1 #a k; J 1 a2 0 1 ?a k; R 1 1 k",
       "1/1 granted 1; 1/2 busy without its list; 1/3 released");
}

LQ_LOOP_TEST(a_request_must_agree_with_every_pool_in_use, 0, 2)
{
    DO("J 1 a1 0 1 #a,b k; J 1 b1 0 1 #a,b,c k; J 1 c1 0 1 a,b,c k",
       "1/1 granted 1; 1/2 busy with another pool; 1/3 granted 2 slot 1");
    maybe_restore(_i);
    DO("J 2 d1 0 1 a,b,d k; J 2 e1 0 1 3 k; J 2 f1 0 1 #a,b,c k",
       "2/1 busy with another pool; 2/2 busy with another pool; 2/3 granted 3 slot 2");
    DO("R 2 2 k; R 2 3 k; J 2 g1 0 1 a,b,d k", "2/4 released; 2/5 released; 2/6 granted 4 slot 1");
}

static const struct {
    const char *script, *text;
} mismatches[] = {
    {"J 1 a1 0 1 a,b,c k; J 1 b1 0 1 a,x k",
     "slot 1 is 'x' in this list, but 'b' in the list that is in use"},
    {"V 1 a a,b k; J 1 b1 0 1 a,x k", "in use; the reservation of 'a' keeps that pool in use"},
    {"J 1 a1 0 1 4 k; J 1 b1 0 1 a k",
     "this pool is a list, but the one in use is only a size (4)"},
    {"J 1 a1 0 1 a k; J 1 b1 0 1 4 k", "this pool is only a size"},
    {"J 1 a1 0 1 #a,b k; J 1 b1 0 1 b,a,c k", "differs from the one in use below slot 2"},
    {"J 1 a1 0 1 #a,b k; J 1 b1 0 1 a k",
     "(size 1) cannot be compared with the one in use (size 2)"},
    {"J 1 a1 0 1 a k", "another pool was in use"},
};

LQ_TABLE_TEST(a_mismatch_is_explained, mismatches)
{
    char text[LQ_MISMATCH_TEXT_MAX + 1];
    lq_table_rig_do(&rig, mismatches[_i].script);
    text[lq_table_explain_mismatch(rig.table, &rig.command, text)] = '\0';
    ck_assert_msg(strstr(text, mismatches[_i].text) != NULL, "%s", text);
}

/* Applies a command for the key with this number, without the rig's check of the digest. */
static struct lq_outcome apply(struct lq_command command, uint32_t number)
{
    char name[16];
    command.origin = (struct lq_origin_id){1, 1};
    command.seq = ++rig.seqs[1];
    command.key = (const uint8_t *)name;
    command.key_len = (uint16_t)snprintf(name, sizeof name, "%u", number);
    rig.outcomes.count = 0;
    lq_table_apply(rig.table, &command, &rig.stamp, &rig.outcomes);
    return rig.outcomes.items[0];
}

static bool has_list(const char *name)
{
    return lq_table_pool(rig.table, (const uint8_t *)name, strlen(name)).list != NULL;
}

/* The first run reaches the bound on the number of lists, and the second the bound on their bytes. */
LQ_LOOP_TEST(only_unused_lists_are_forgotten_and_the_longest_unused_first, 0, 2)
{
    static uint8_t list[LQ_LIST_BYTES_MAX];
    struct lq_command acquire = {.type = LQ_COMMAND_ACQUIRE,
                                 .has_list = true,
                                 .lease_ms = 30000,
                                 .claim = {{1}, 1},
                                 .list = list};
    uint32_t n = 0;
    char name[16];
    while (acquire.limit < (_i == 0 ? 1 : 64)) {
        acquire.list_len +=
            (uint16_t)sprintf((char *)list + acquire.list_len, "%0200u\n", acquire.limit++);
    }
    acquire.pool = lq_pool_list_digest(list, acquire.list_len, acquire.limit);
    do {
        n++;
        LQ_FAST_ASSERT(apply(acquire, n).token == n && n <= LQ_LISTS_MAX + 1);
        (void)snprintf(name, sizeof name, "%u", n);
    } while (has_list(name));
    ck_assert(_i == 0 ? n == LQ_LISTS_MAX + 1 : n == LQ_LISTS_BYTES_MAX / (64 * 209) + 1);
    DO("R 2 200 200; R 2 100 100", "2/1 released; 2/2 released");
    ck_assert(lq_table_rig_restore(&rig));
    (void)apply(acquire, 0);
    ck_assert(has_list("0") && has_list("1") && has_list("100") && !has_list("200"));
}

/* ---- Counts and passing. */

LQ_LOOP_TEST(a_waiter_keeps_its_place_until_enough_slots_are_free, 0, 2)
{
    DO("J 1 a1 9 1 4 k; J 1 b1 9 2 4 k; J 1 c1 9 2 4 k; J 1 d1 9 1 4 k",
       "1/1 granted 1; 1/2 also slot 2; 1/2 granted 2 slot 1; 1/3 queued; 1/4 queued");
    maybe_restore(_i);
    DO("R 2 1 k", "2/1 released; 1/3 also slot 3; 1/3 granted 3");
    maybe_restore(_i);
    DO("R 2 3 k; J 2 b2 0 2 4 k",
       "2/2 released; 1/4 granted 4; 2/3 also slot 2; 2/3 granted 5 slot 1");
}

LQ_LOOP_TEST(a_request_passes_only_onto_slots_that_no_waiter_can_use, 0, 2)
{
    DO("J 1 a1 9 1 2 k; J 1 b1 9 2 2 k; J 1 c1 9 1 3 k; J 1 d1 9 1 3 k",
       "1/1 granted 1; 1/2 queued; 1/3 granted 2 slot 2; 1/4 queued");
    maybe_restore(_i);
    DO("R 2 2 k", "2/1 released; 1/4 granted 3 slot 2");
    DO("A 1 9 5 7 k; J 1 e1 0 1 9 k", "1/5 queued; 1/6 timeout");
}

LQ_TEST(a_holder_without_a_pool_shares_one_capacity_with_the_slots)
{
    DO("T 1 a1 0 4 k; J 1 b1 0 2 2 k; J 1 c1 0 2 3 k",
       "1/1 granted 1; 1/2 timeout; 1/3 also slot 1; 1/3 granted 2");
    DO("T 1 d1 0 9 k; J 1 e1 0 2 9 k; J 1 f1 0 1 9 k",
       "1/4 timeout; 1/5 timeout; 1/6 granted 3 slot 2");
}

LQ_TEST(each_slot_counts_toward_the_quota)
{
    rig.stamp.limits.lock_quota.limit = 5;
    DO("I ann; J 1 a1 9 2 2 k; J 1 b1 9 2 2 k; J 1 c1 9 2 2 k; J 1 d1 9 1 2 k",
       "1/1 also slot 1; 1/1 granted 1; 1/2 queued; 1/3 busy; 1/4 queued");
    lq_table_rig_do(&rig, "R 1 1 k; R 1 2 k");
    ck_assert_uint_eq(lq_table_identity_locks(rig.table, (const uint8_t *)"ann", 3), 1);
}

LQ_TEST(a_handoff_adds_nothing_to_the_size_of_the_state)
{
    uint64_t before;
    DO("A 1 0 5 7 k; J 1 a1 9 64 64 k", "1/1 granted 1; 1/2 queued");
    before = lq_table_counts(rig.table).state_bytes;
    lq_table_rig_do(&rig, "R 2 1 k");
    ck_assert_uint_le(lq_table_counts(rig.table).state_bytes, before);
}

/* ---- Reservations. */

LQ_LOOP_TEST(a_reserved_key_is_kept_by_its_holder_and_granted_to_nobody, 0, 2)
{
    struct lq_holder holder;
    DO("A 1 9 5 7 k; A 1 9 5 8 k; V 2 - - k; V 2 - - k; K 1 5 1 k; R 1 1 k",
       "1/1 granted 1; 1/2 queued; 2/1 changed; 2/2 unchanged; 1/3 renewed; 1/4 released");
    maybe_restore(_i);
    ck_assert(!lq_table_holder(rig.table, key, 1, 0, &holder) && holder.n_waiters == 1);
    ck_assert_uint_eq(lq_table_next_deadline(rig.table, LQ_LEASES_CONTENDED), LQ_NEVER);
    DO("F 1 k; A 1 0 5 9 k; Y 2 - k; Y 2 - k",
       "1/5 not held; 1/6 timeout; 2/3 changed; 1/2 granted 2; 2/4 unchanged");
}

static const char *const departures[] = {"C 1 1", "Z 2 a1 k", "Q 1", "O 1.2", "J 2 a2 0 1 2 k"};

LQ_TABLE_TEST(a_lock_without_a_holder_ends_with_its_last_waiter, departures)
{
    DO("V 2 - - k; J 1 a1 9 1 2 k", "2/1 changed; 1/1 queued");
    lq_table_rig_do(&rig, departures[_i]);
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

LQ_LOOP_TEST(a_waiter_for_more_slots_than_are_unreserved_blocks_nobody, 0, 2)
{
    DO("J 1 a1 9 1 a,b k; J 1 b1 9 2 a,b k; J 1 c1 9 1 a,b k; V 2 a - k",
       "1/1 granted 1; 1/2 queued; 1/3 queued; 2/1 changed; 1/3 granted 2 slot 1");
    maybe_restore(_i);
    DO("R 2 1 k; R 2 2 k; A 2 0 5 7 k", "2/2 released; 2/3 released; 2/4 granted 3");
    DO("J 1 d1 9 1 a,b k; Y 2 a k; R 2 3 k",
       "1/4 queued; 2/5 changed; 2/6 released; 1/2 also slot 1; 1/2 granted 4");
}

LQ_TEST(a_later_attempt_does_not_get_a_reserved_item)
{
    DO("J 1 a1 0 1 a,b k; V 2 a - k; J 1 a2 0 1 a,b k; V 2 - - k; J 1 a3 0 1 a,b k",
       "1/1 granted 1; 2/1 changed; 1/2 granted 2 slot 1; 2/2 changed; 1/3 timeout");
}

LQ_LOOP_TEST(an_item_is_found_in_the_pool_of_its_key, 0, 2)
{
    const struct lq_reservation *reservation;
    DO("V 2 b - k; V 2 b a,b k; V 2 c - k; V 2 a b,a k",
       "2/1 no list; 2/2 changed; 2/3 no item; 2/4 other pool");
    DO("J 1 a1 0 1 10 j; V 2 10 - j; V 2 07 - j; V 2 7 - j",
       "1/1 granted 1; 2/5 no item; 2/6 no item; 2/7 changed");
    rig.reason = "replaced";
    ck_assert_str_eq(lq_table_rig_after(&rig, 5, "V 2 b - k"), "2/8 changed");
    maybe_restore(_i);
    reservation = lq_table_reservation(rig.table, key, 1, 0);
    ck_assert(reservation->slot == 1 && reservation->since_ms == 1000);
    ck_assert_mem_eq(reservation->reason, "replaced", reservation->reason_len);
    ck_assert_uint_eq(lq_table_next_reservation(rig.table, reservation)->slot, 7);
}

LQ_LOOP_TEST(a_reservation_pins_no_list_that_the_jobs_have_left_behind, 0, 2)
{
    lq_table_rig_do(&rig, "J 1 a1 0 1 a,b,c k; R 1 1 k; J 1 b1 0 1 ?a,b k; R 1 2 k");
    lq_table_rig_do(&rig, "J 1 a1 0 1 a,b j; R 1 3 j; J 1 b1 0 1 2 j; R 1 4 j");
    maybe_restore(_i);
    DO("V 2 a - j; V 2 a - k; J 2 c1 0 1 a,b,d k",
       "2/1 no list; 2/2 changed; 2/3 granted 5 slot 1");
}

LQ_TEST(reserving_again_can_change_the_pinned_pool)
{
    DO("V 2 a a,b,c k; V 2 a a,b,d k; V 2 a a,b k; V 2 a a,b k; J 2 c1 0 1 a,b,d k",
       "2/1 changed; 2/2 other pool; 2/3 changed; 2/4 unchanged; 2/5 granted 1 slot 1");
}

LQ_TEST(reservations_are_bounded)
{
    struct lq_command reserve = {.type = LQ_COMMAND_RESERVE, .reason = key, .reason_len = 1};
    for (uint32_t i = 0; i < LQ_RESERVATIONS_MAX; i++) {
        LQ_FAST_ASSERT(apply(reserve, i).cause == LQ_RESERVATION_CHANGED);
    }
    ck_assert(lq_table_rig_restore(&rig));
    DO("V 2 - - k; V 2 - - 5; Y 2 - 5; V 2 - - k",
       "2/1 too many; 2/2 changed; 2/3 changed; 2/4 changed");
}

/* Each snapshot has a correct digest, so only the reader's own checks can reject it. */
static const uint16_t forged_slots[][2] = {{1, 3}, {0, 3}, {1, 4}, {2, 2}, {2, 1}};

LQ_TABLE_TEST(a_snapshot_with_conflicting_slots_is_rejected, forged_slots)
{
    struct lq_sharer *holder;
    lq_table_rig_do(&rig, "J 1 a1 0 1 4 k; J 1 b1 0 2 4 k");
    holder = lq_sharer_find(rig.table,
                            lq_lock_find(rig.table, key, 1, lq_key_hash(rig.table, key, 1)), 2);
    lq_digest_grant_remove(rig.table, &holder->grant);
    memcpy(lq_sharer_slots(holder)->numbers, forged_slots[_i], sizeof forged_slots[_i]);
    lq_digest_grant_add(rig.table, &holder->grant);
    ck_assert(lq_table_rig_restore(&rig) == (_i == 0));
}
