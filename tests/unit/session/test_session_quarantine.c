/* Tests the quarantine: after a restart, no lock is granted until the previous run's leases must
 * have expired. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_frame_notation.h"

#include <inttypes.h>

static struct lq_rig *rig;
static struct lq_rig_client *a, *b, *c;

/* Starts a server with a 3 s quarantine. */
static void begin(uint64_t waiters_max)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.local.quarantine_s = 3;
    options.local.limits.waiters = waiters_max;
    rig = lq_rig_new(&options);
    a = lq_rig_connect(rig);
    b = lq_rig_connect(rig);
    c = lq_rig_connect(rig);
}

static void setup(void)
{
    begin(100);
}

static void teardown(void)
{
    lq_rig_free(rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

LQ_TEST(quarantine_grants_nothing)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 1 5 2 k; A 9 5 3 k; R 1 k; K 5 1 k; P 1");
    lq_rig_send_text(b, "A 9 5 4 k; A 2 5 5 j; A 9 5 6 i");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "P 1; T 1 k; N 1 k; N 1 k");
    lq_rig_advance(rig, 1001);
    LQ_RECEIVES(a, "T 2 k");
    lq_rig_advance(rig, 1000);
    LQ_RECEIVES(b, "T 5 j");
    lq_rig_advance(rig, 999);
    LQ_RECEIVES(a, "");
    LQ_RECEIVES(b, "");
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "A 1 3 k");
    LQ_RECEIVES(b, "A 2 6 i");
    lq_rig_send_text(c, "R 1 k; A 0 5 1 h");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "R 1 k; A 4 1 h");
    LQ_RECEIVES(b, "A 3 4 k");
}

/* A client gets the reason that a cluster would give it, but the server stays ready for its other
 * waits. Token 0 tests a lease length, and no run issues it. */
LQ_TEST(quarantine_is_unavailable_not_held)
{
    lq_rig_send_text(a, "P %" PRIu64, LQ_PROBE_3_NONCE);
    lq_rig_run_until_idle(rig);
    (void)lq_rig_recv_text(a);
    lq_rig_send_text(a, "A 0 5 1 k; A 1 5 2 k; A 9 5 3 k; C 3 k; A 9 5 4 k");
    lq_rig_send_text(b, "S 0 5000 1 5 k; S 1000 5000 1 6 k; L 5000 1 k");
    lq_rig_advance(rig, 0);
    lq_rig_advance(rig, 1001);
    LQ_RECEIVES(a, "F A 6 1 k; F A 6 3 k; I 6 1 ; F A 6 2 k; I 6 1 ");
    LQ_RECEIVES(b, "F S 4 5 k; F L 4 1 k; F S 4 6 k");
    lq_rig_send_text(a, "K 5 1 k; X 5000 1 k; X 1 1 k; X 5000 0 k; R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "F K 6 1 k; F X 6 1 k; F X 2 1 k; N 0 k; N 1 k");
    lq_rig_advance(rig, 2000);
    LQ_RECEIVES(a, "A 1 4 k");
}

/* A wait that the server ends for another reason reports that reason. */
LQ_TEST(a_shutdown_in_quarantine_is_reported_as_a_shutdown)
{
    lq_rig_send_text(a, "S 9000 5000 1 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_stop(rig);
    LQ_RECEIVES(a, "F S 5 1 k; E 6");
}

LQ_TEST(quarantine_fails_queries_and_watches)
{
    lq_rig_send_text(a, "W 0 k; O 0 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "F W 6 0 k; F O 6 7 k");
}

LQ_TEST(a_lease_starts_when_the_quarantine_ends)
{
    lq_rig_send_text(a, "A 9 1 1 k; A 9 1 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 4001);
    LQ_RECEIVES(a, "A 1 1 k");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "A 2 2 k");
}

/* A token of the previous run may still hold its key, so "not held" would be a guess. */
LQ_TEST(quarantine_fails_checks_and_delays_pools)
{
    lq_rig_send_text(
        a, "H 1 1 k; Q 9000 20000 2 2 a1 #5 k; Q 9000 20000 2 3 b1 #6 k; Q 9000 20000 2 4 c1 #5 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "F H 6 1 k");
    lq_rig_advance(rig, 3001);
    LQ_RECEIVES(a, "G 1 2 0 k; F Q 16 3 k; G 2 4 1 k");
}

/* An acquire that waits through the quarantine and then joins a wait queue keeps its original
 * deadline. */
LQ_TEST(quarantine_does_not_lengthen_waits)
{
    lq_rig_send_text(a, "A 9 50 1 k; A 4 5 2 k; A 9 5 3 k; A 5 5 4 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 4000);
    LQ_RECEIVES(a, "A 1 1 k");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "T 2 k");
    lq_rig_send_text(a, "C 3 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 3 k");
    lq_rig_advance(rig, 1000);
    LQ_RECEIVES(a, "T 4 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

LQ_TEST(quarantined_acquires_can_be_cancelled)
{
    lq_rig_send_text(a, "A 9 5 1 k; A 9 5 2 k; C 1 k");
    lq_rig_send_text(b, "A 9 5 3 k");
    lq_rig_send_eof(b);
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 1 k");
    LQ_RECEIVES(b, "T 3 k");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    lq_rig_break(c);
    lq_rig_advance(rig, 3001);
    LQ_RECEIVES(a, "A 1 2 k");
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 1);
}

LQ_TEST(quarantine_enforces_the_waiter_limit)
{
    teardown();
    begin(2);
    lq_rig_send_text(a, "A 9 5 1 k; A 9 5 2 k; A 9 5 3 k; A 0 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "B 3 k; T 4 k");
    lq_rig_send_text(a, "C 1 k; A 9 5 5 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 1 k");
    lq_rig_advance(rig, 3001);
    LQ_RECEIVES(a, "A 1 2 k");
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 1 k; A 2 5 k");
}

/* Many acquires are waiting for the quarantine to end, more than one event loop iteration can
 * apply. They must still be applied in order, and a new acquire must not overtake them. */
LQ_TEST(many_quarantined_acquires_are_applied_in_order)
{
    unsigned n = LQ_ITERATION_EXPIRES + 100;
    struct lq_frame answer;
    teardown();
    begin(100000);
    for (unsigned i = 0; i < n; i++) {
        lq_rig_send_text(a, "A 255 5 %u key-%u", i, i);
    }
    lq_rig_run_until_idle(rig);
    rig->now_ms += 3001;
    lq_rig_send_text(b, "A 9 5 1 key-%u", n - 1);
    lq_rig_iterate(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, LQ_ITERATION_EXPIRES);
    lq_rig_run_until_idle(rig);
    for (unsigned i = 0; i < n; i++) {
        ck_assert(lq_rig_next(a, &answer));
        ck_assert_uint_eq(answer.op, LQ_OP_ACQUIRE);
        ck_assert_uint_eq(answer.owner, i);
        ck_assert_uint_eq(answer.token, i + 1);
    }
    LQ_RECEIVES(b, "");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 1);
}
