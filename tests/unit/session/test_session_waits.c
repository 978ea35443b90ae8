/* Tests timing in sessions: wait timeouts, lease expiry, the periodic sweep of expired locks, and
 * the order of events within one event loop iteration. */
#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

LQ_FIXTURE(LQ_THREE_CLIENTS);

/* ---- Waits. */

/* A wait never times out early, even with a millisecond clock. It times out in the first event loop
 * iteration after its deadline. */
LQ_TEST(a_wait_times_out_just_after_its_deadline)
{
    lq_rig_send_text(a, "A 0 255 1 k; A 1 5 2 k; A 2 5 3 k; A 255 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), rig->now_ms + 1001);
    lq_rig_advance(rig, 1000);
    LQ_RECEIVES(a, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "T 2 k");
    lq_rig_advance(rig, 999);
    LQ_RECEIVES(a, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "T 3 k");
    lq_rig_send_text(a, "K 255 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "K 1 k");
    lq_rig_advance(rig, 252999);
    LQ_RECEIVES(a, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "T 4 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

/* A wait is measured from the arrival of the request, not from server startup. */
LQ_TEST(a_wait_counts_from_its_request)
{
    lq_rig_send_text(a, "A 0 255 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 7777);
    lq_rig_send_text(b, "A 3 5 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 3000);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(b, "T 2 k");
}

/* If the server wakes up late, it times out all waits that have expired in the meantime. */
LQ_TEST(late_iteration_times_out_all_expired_waits)
{
    lq_rig_send_text(a, "A 0 255 1 k; A 1 5 2 k; A 2 5 3 k; A 30 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    rig->now_ms += 10000;
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "T 2 k; T 3 k");
}

/* If more waits expire than one event loop iteration can handle, the hub requests more iterations
 * immediately. */
LQ_TEST(many_waits_time_out_in_batches)
{
    unsigned n = 3 * LQ_ITERATION_TIMEOUTS + 10;
    struct lq_table_counts before;
    lq_rig_send_text(a, "A 0 255 1 k");
    for (unsigned i = 0; i < n; i++) {
        lq_rig_send_text(a, "A 1 5 %u k", i + 2);
    }
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    rig->now_ms += 1001;
    do {
        before = lq_rig_counts(rig);
        ck_assert_uint_le(lq_hub_deadline(rig->hub), rig->now_ms);
        lq_rig_iterate(rig);
        ck_assert_uint_le(before.waiters - lq_rig_counts(rig).waiters, LQ_ITERATION_TIMEOUTS);
        ck_assert_uint_lt(lq_rig_counts(rig).waiters, before.waiters);
    } while (lq_rig_counts(rig).waiters > 0);
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_TIMEOUT), n);
}

/* ---- Expiry. */

LQ_TEST(an_expired_key_is_taken_over)
{
    lq_rig_send_text(a, "A 0 1 1 k; A 0 1 1 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 1 j");
    rig->now_ms += 1000;
    lq_rig_send_text(b, "A 0 5 2 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 2 k");
    rig->now_ms += 1;
    lq_rig_send_text(b, "A 0 5 2 k; A 9 5 3 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 3 2 k; A 4 3 j");
    lq_rig_send_text(a, "R 1 k; K 9 2 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "N 1 k; N 2 j");
}

/* Even without client input, the server wakes up when a lease expires and grants the lock to the
 * first waiter. */
LQ_TEST(expiry_grants_to_waiters_in_order)
{
    lq_rig_send_text(a, "A 0 2 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 9 1 2 k");
    lq_rig_send_text(c, "A 9 1 3 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 9 1 4 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), LQ_RIG_START_MS + 2001);
    lq_rig_advance(rig, 2000);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(b, "A 2 2 k");
    lq_rig_advance(rig, 1000);
    LQ_RECEIVES(c, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(c, "A 3 3 k");
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 1001);
    LQ_RECEIVES(b, "A 4 4 k");
}

/* A lease starts at the grant, however long the wait was. */
LQ_TEST(a_lease_counts_from_its_grant)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 3 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 4000);
    lq_rig_send_text(b, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 2 k");
    lq_rig_advance(rig, 3000);
    lq_rig_send_text(b, "A 0 1 3 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "R 1 k; T 3 k");
    lq_rig_advance(rig, 1);
    lq_rig_send_text(b, "A 0 1 3 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 3 3 k");
}

/* A renewal postpones the expiry, but not the waiters' deadlines. */
LQ_TEST(a_renewal_postpones_expiry_but_not_wait_deadlines)
{
    lq_rig_send_text(a, "A 0 2 1 k");
    lq_rig_send_text(b, "A 3 5 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 1500);
    lq_rig_send_text(a, "K 2 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; K 1 k");
    lq_rig_advance(rig, 1501);
    LQ_RECEIVES(b, "T 2 k");
}

/* More contended locks expire at once than one event loop iteration can process. */
LQ_TEST(many_locks_expire_in_batches)
{
    unsigned n = 2 * LQ_ITERATION_EXPIRES + 10;
    for (unsigned i = 0; i < n; i++) {
        lq_rig_send_text(a, "A 0 1 %u key-%u", i, i);
        lq_rig_send_text(b, "A 9 9 %u key-%u", i, i);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_ACQUIRE), n);
    rig->now_ms += 1001;
    lq_rig_iterate(rig);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_ACQUIRE), LQ_ITERATION_EXPIRES);
    ck_assert_uint_le(lq_hub_deadline(rig->hub), rig->now_ms);
    lq_rig_send_text(c, "A 0 5 1 key-%u; A 0 5 1 key-0", n - 1);
    lq_rig_run_until_idle(rig); /* client c must not get a lock ahead of b's remaining waiters */
    ck_assert_uint_eq(lq_rig_recv_count(c, LQ_OP_TIMEOUT), 2);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_ACQUIRE), n - LQ_ITERATION_EXPIRES);
}

/* ---- The order of events within one event loop iteration. */

/* If a lease and a wait expire at the same instant, the waiter gets the lock. */
LQ_TEST(a_grant_wins_over_a_timeout)
{
    lq_rig_send_text(a, "A 0 2 1 k; A 2 5 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 2001);
    LQ_RECEIVES(a, "A 1 1 k; A 2 2 k");
}

/* If a release arrives in the event loop iteration in which the wait expires, the waiter gets the
 * lock. */
LQ_TEST(a_release_wins_over_a_timeout)
{
    lq_rig_send_text(a, "A 0 9 1 k");
    lq_rig_send_text(b, "A 2 5 2 k");
    lq_rig_run_until_idle(rig);
    rig->now_ms += 2001;
    lq_rig_send_text(a, "R 1 k");
    lq_rig_iterate(rig);
    LQ_RECEIVES(b, "A 2 2 k");
}

/* A client sends a malformed frame just as its wait expires. It gets only ERROR and no TIMEOUT,
 * because each event loop iteration closes sessions before it times out waits. */
LQ_TEST(a_protocol_error_takes_precedence_over_a_timeout)
{
    lq_rig_send_text(a, "A 0 9 1 k");
    lq_rig_send_text(b, "A 2 5 2 k");
    lq_rig_run_until_idle(rig);
    rig->now_ms += 2001;
    lq_rig_send(b, "?", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "E 1");
}

/* An event loop iteration first ends the expired leases of locks that have waiters. Only then does
 * it execute releases, renewals and acquires. */
LQ_TEST(contended_leases_expire_before_requests_run)
{
    lq_rig_send_text(a, "A 0 2 1 k; A 0 2 1 j; A 0 2 1 i");
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 1 j; A 3 1 i");
    rig->now_ms += 2001;
    /* All three leases have expired. Key "i" has no waiters, so its lock is still in the table, and
     * the release of "i" succeeds. */
    lq_rig_send_text(a, "R 1 k; K 9 2 j; R 3 i");
    lq_rig_send_text(c, "A 0 5 3 k; A 0 5 3 j");
    lq_rig_iterate(rig);
    LQ_RECEIVES(b, "A 4 2 k");
    LQ_RECEIVES(a, "N 1 k; N 2 j; R 3 i");
    LQ_RECEIVES(c, "T 3 k; A 5 3 j");
}

/* ---- The periodic sweep, which removes expired locks. */

LQ_TEST(the_sweep_removes_what_has_expired)
{
    lq_rig_advance(rig, 1000);
    lq_rig_send_text(a, "A 0 1 1 k; A 0 9 2 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 2 j");
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), LQ_RIG_START_MS + LQ_SWEEP_MS_DEFAULT);
    lq_rig_advance(rig, 3999);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 2);
    lq_rig_advance(rig, 1);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "N 1 k");
    /* Key "j" expires 1 ms after a sweep, so it stays in the table until the next sweep. */
    lq_rig_advance(rig, 9999);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    lq_rig_advance(rig, 1);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), LQ_NEVER);
}

LQ_TEST(the_sweep_respects_renewals)
{
    lq_rig_send_text(a, "A 0 1 1 k; A 0 255 2 j; K 60 1 k; K 1 2 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 2 j; K 1 k; K 2 j");
    lq_rig_advance(rig, LQ_SWEEP_MS_DEFAULT);
    lq_rig_send_text(a, "R 1 k; R 2 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 1 k; N 2 j");
}

LQ_TEST(release_succeeds_until_the_sweep)
{
    lq_rig_send_text(a, "A 0 1 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 4000);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; R 1 k");
}
