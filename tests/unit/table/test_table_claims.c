/* Tests of claims in the lock table: superseding, abandoning, immunity, positions and records.
 * tests/sim/test_table_model.c compares random commands with a reference model. */
#include "lq_claim_records.h"
#include "lq_frame.h"
#include "lq_table_stats.h"
#include "lq_test.h"
#include "support/table_fixture.h"

#include <stdio.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

static uint64_t n_records(void)
{
    return lq_table_counts(rig.table).records;
}

/* ---- Superseding and abandoning. */

LQ_TEST(a_later_attempt_replaces_an_unseen_grant_ahead_of_the_queue)
{
    DO("T 1 a1 9 1 k; A 1 9 5 7 k", "1/1 granted 1; 1/2 queued");
    DO("T 2 a2 0 1 k", "2/1 granted 2");
    DO("R 1 1 k; R 2 2 k", "1/3 not held; 2/2 released; 1/2 granted 3");
}

LQ_TEST(a_later_attempt_takes_no_second_slot_of_a_semaphore)
{
    DO("T 1 a1 9 2 k; T 2 a2 9 2 k; T 1 b1 0 2 k", "1/1 granted 1; 2/1 granted 2; 1/2 granted 3");
    DO("T 1 c1 9 2 k; T 2 b2 0 2 k", "1/3 queued; 2/2 granted 4");
    ck_assert_uint_eq(lq_table_counts(rig.table).sharers, 2);
}

LQ_TEST(an_attempt_with_another_limit_ends_the_grant_and_queues)
{
    DO("T 1 a1 9 2 k; T 1 b1 9 2 k; T 1 c1 9 2 k", "1/1 granted 1; 1/2 granted 2; 1/3 queued");
    DO("T 2 a2 9 1 k", "1/3 granted 3; 2/1 queued");
}

LQ_TEST(a_later_attempt_takes_the_position_of_a_waiter)
{
    DO("A 1 0 5 1 k; T 1 a1 9 1 k; T 1 b1 9 1 k; A 1 9 5 2 k",
       "1/1 granted 1; 1/2 queued; 1/3 queued; 1/4 queued");
    DO("T 2 b2 9 1 k; T 2 a5 9 1 k", "1/3 superseded; 2/1 queued; 1/2 superseded; 2/2 queued");
    DO("F 1 k; F 1 k; F 1 k",
       "1/5 released; 2/2 granted 2; 1/6 released; 2/1 granted 3; 1/7 released; 1/4 granted 4");
}

LQ_TEST(an_origin_counts_the_claims_that_still_wait)
{
    struct lq_origin_state origin;
    lq_table_rig_do(&rig, "A 1 0 5 1 k; T 1 a1 9 1 k; T 1 b1 9 1 k; T 1 c1 9 1 k; A 1 9 5 2 k");
    DO("R 2 1 k; C 1 3", "2/1 released; 1/2 granted 2; 1/3 cancelled");
    ck_assert(lq_table_origin(rig.table, 1, &origin));
    ck_assert_uint_eq(origin.n_waiters, 2);
    ck_assert_uint_eq(origin.n_claimed, 1);
}

LQ_TEST(a_repeated_or_late_attempt_has_no_effect)
{
    DO("T 1 a2 9 1 k; T 2 a2 9 1 k; T 2 a1 9 1 k", "1/1 granted 1; 2/1 superseded; 2/2 superseded");
    DO("T 1 b1 9 1 k; T 2 b1 0 1 k", "1/2 queued; 2/3 superseded");
    DO("R 1 1 k; R 1 2 k", "1/3 released; 1/2 granted 2; 1/4 released");
    DO("T 2 a1 9 1 k", "2/4 superseded");
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 0);
}

LQ_TEST(a_claim_belongs_to_one_key)
{
    DO("T 1 a1 0 1 k; T 1 a2 0 1 other; Z 1 a3 third",
       "1/1 granted 1; 1/2 granted 2; 1/3 abandoned");
    DO("R 1 1 k; R 1 2 other", "1/4 released; 1/5 released");
}

LQ_TEST(an_abandon_ends_its_attempt_and_earlier_ones_only)
{
    DO("T 1 a2 9 1 k; T 1 b1 9 1 k; T 1 c1 9 1 k", "1/1 granted 1; 1/2 queued; 1/3 queued");
    DO("Z 2 a1 k", "2/1 abandoned");
    DO("Z 2 b4 k; T 1 b3 9 1 k", "2/2 abandoned; 1/2 superseded; 1/4 superseded");
    DO("Z 2 a2 k; Z 2 a2 k", "2/3 abandoned; 1/3 granted 2; 2/4 abandoned");
    DO("Z 2 d1 free; T 1 d1 0 1 free; T 1 d2 0 1 free",
       "2/5 abandoned; 1/5 superseded; 1/6 granted 3");
}

/* _i + 1 is the holder limit. */
LQ_LOOP_TEST(only_a_renewal_by_the_client_makes_a_grant_immune, 0, 2)
{
    char script[128];
    (void)snprintf(script, sizeof script, "T 1 a1 0 %d k; M 1 30000 1 k; T 1 a2 0 %d k; K 1 30 2 k",
                   _i + 1, _i + 1);
    DO(script, "1/1 granted 1; 1/2 renewed; 1/3 granted 2; 1/4 renewed");
    DO("T 2 a2 0 1 k; Z 2 a2 k; T 2 a3 9 1 k", "2/1 superseded; 2/2 abandoned; 2/3 queued");
    DO("R 1 2 k", "1/5 released; 2/3 granted 3");
}

LQ_TEST(a_replacement_cannot_exceed_a_limit)
{
    DO("I one; T 1 a1 0 1 k; I two; A 1 0 5 1 other", "1/1 granted 1; 1/2 granted 2");
    rig.stamp.limits.lock_quota.limit = 1;
    DO("I one; T 1 a2 0 1 k; I two; T 1 a3 0 1 k", "1/3 granted 3; 1/4 busy");
    ck_assert_uint_eq(rig.outcomes.items[0].cause, LQ_REASON_LOCK_QUOTA);
    DO("I one; T 1 a4 0 1 k", "1/5 granted 4");
    rig.stamp.limits.state_bytes = lq_table_counts(rig.table).state_bytes;
    rig.value = (const uint8_t *)"a longer value";
    rig.value_len = 14;
    DO("T 1 a5 0 1 k", "1/6 busy");
}

LQ_TEST(claims_count_toward_the_state_size)
{
    lq_table_rig_do(&rig, "T 1 a1 0 1 k; T 1 b1 9 1 k");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes,
                      LQ_LOCK_BYTES + 1 + LQ_HOLDER_CLAIM_BYTES + lq_waiter_bytes(1) +
                          LQ_WAITER_CLAIM_BYTES);
    lq_table_rig_do(&rig, "K 1 5 1 k; T 1 a2 0 1 k; R 1 1 k; Z 1 b1 k");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

/* ---- Positions and records. */

LQ_LOOP_TEST(a_waiter_returns_to_its_position, 0, 3)
{
    static const char *const departures[] = {"U 2 1", "Q 2; O 2.2", "O 2.2"};
    lq_table_rig_do(&rig, "A 1 0 5 1 k; A 1 9 5 2 k; T 2 a1 9 1 k; A 1 9 5 3 k");
    lq_table_rig_do(&rig, departures[_i]);
    ck_assert_uint_eq(lq_table_counts(rig.table).waiters, 2);
    DO("T 1 a1 9 1 k; T 1 a2 9 1 k", "1/4 superseded; 1/5 queued");
    DO("F 1 k; F 1 k", "1/6 released; 1/2 granted 2; 1/7 released; 1/5 granted 3");
}

LQ_TEST(a_busy_attempt_keeps_the_position)
{
    rig.stamp.limits.waiters_per_key = 2;
    lq_table_rig_do(&rig, "A 1 0 5 1 k; T 2 a1 9 1 k; A 1 9 5 2 k; U 2 1; A 1 9 5 3 k");
    DO("T 2 a2 9 1 k; C 1 3; T 2 a3 9 1 k", "2/3 busy; 1/3 cancelled; 2/4 queued");
    DO("R 1 1 k", "1/5 released; 2/4 granted 2");
}

LQ_TEST(a_position_is_used_only_once)
{
    lq_table_rig_do(
        &rig, "A 1 0 5 1 k; T 2 a1 9 1 k; A 1 9 5 2 k; A 1 9 5 3 k; T 2 a2 9 1 k; F 1 k; F 1 k");
    DO("T 2 a3 9 1 k; F 1 k", "2/3 queued; 1/6 released; 1/3 granted 4");
}

LQ_TEST(a_returning_reader_passes_a_later_writer)
{
    lq_table_rig_do(&rig, "A 1 0 5 1 k; T 2 a1 9 9 k; T 1 b1 9 9 k; A 1 9 5 2 k; U 2 1");
    DO("R 1 1 k; T 1 c1 0 9 k", "1/4 released; 1/2 granted 2; 1/5 timeout");
    DO("T 2 a2 0 9 k", "2/3 granted 3");
}

LQ_TEST(a_first_attempt_that_ends_normally_leaves_no_record)
{
    lq_table_rig_do(&rig,
                    "T 1 a1 0 1 k; T 1 b1 0 1 k; T 1 c1 9 1 k; C 1 3; A 1 9 5 1 k; U 1 5; R 1 1 k");
    ck_assert_uint_eq(n_records(), 0);
}

LQ_TEST(records_expire)
{
    lq_table_rig_do(&rig, "Z 1 a1 k; Z 1 b1 k");
    ck_assert_str_eq(lq_table_rig_after(&rig, LQ_RECORD_MS - 1, "T 1 a1 0 1 k"), "1/3 superseded");
    ck_assert_str_eq(lq_table_rig_after(&rig, 1, "T 1 a1 0 1 k"), "1/4 granted 1");
    ck_assert_uint_eq(n_records(), 0);
}

/* Bypasses the script, which would recompute the digest after each command. */
static void abandon_many(const char *identity, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        struct lq_command abandon = {.type = LQ_COMMAND_ABANDON,
                                     .origin = {2, 1},
                                     .seq = ++rig.seqs[2],
                                     .claim.attempt = 1,
                                     .key = (const uint8_t *)"k",
                                     .key_len = 1,
                                     .name = (const uint8_t *)identity,
                                     .name_len = (uint8_t)strlen(identity)};
        memcpy(abandon.claim.id + 1, &abandon.seq, sizeof abandon.seq);
        rig.outcomes.count = 0;
        lq_table_apply(rig.table, &abandon, &rig.stamp, &rig.outcomes);
    }
}

LQ_TEST(one_identity_cannot_displace_the_records_of_others)
{
    lq_table_rig_do(&rig, "I calm; Z 1 a1 k; I noisy; Z 1 b1 k");
    abandon_many("noisy host", LQ_RECORDS_MAX);
    ck_assert_uint_eq(n_records(), LQ_RECORDS_PER_IDENTITY_MAX + 1);
    DO("T 1 a1 0 1 k; T 1 b1 0 1 k", "1/3 superseded; 1/4 granted 1");
    abandon_many("second", LQ_RECORDS_PER_IDENTITY_MAX);
    abandon_many("third", LQ_RECORDS_PER_IDENTITY_MAX);
    abandon_many("fourth", LQ_RECORDS_PER_IDENTITY_MAX);
    ck_assert_uint_eq(n_records(), LQ_RECORDS_MAX);
    DO("T 1 a1 0 1 k", "1/5 timeout");
}

/* ---- Monitoring. */

LQ_TEST(an_unseen_grant_is_not_counted_as_a_release_or_a_loss)
{
    struct lq_monitor monitor;
    lq_monitor_init(&monitor, 0);
    lq_monitor_attach(&monitor, rig.table, (struct lq_gap){.kind = LQ_GAP_START});
    monitor.index = 1;
    lq_table_rig_do(&rig, "T 1 a1 0 1 k; T 1 a2 0 1 k; T 1 a3 0 1 k; T 1 b1 9 1 k; Z 1 a3 k");
    ck_assert_uint_eq(monitor.counts.superseded, 2);
    ck_assert_uint_eq(monitor.counts.abandoned, 1);
    ck_assert_uint_eq(monitor.counts.handovers, 1);
    ck_assert_uint_eq(monitor.counts.releases + monitor.counts.expiries + monitor.counts.forced, 0);
    lq_monitor_done(&monitor);
}
