/* Tests of claims in sessions: their frames, the cancels that keep a position, and silent waiters. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

static void ask(struct lq_rig_client *client, const char *requests, const char *responses)
{
    lq_rig_send_text(client, "%s", requests);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(client, responses);
}

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_TEST(attempts_and_abandons_get_their_responses)
{
    ask(a, "Q 0 5000 1 1 a1 k; Q 0 5000 1 2 a1 k; Q 9000 5000 1 3 b1 k", "A 1 1 k; F Q 14 2 k");
    ask(b, "Q 0 5000 1 4 a2 k; Z 5 b1 k", "A 2 4 k; Z 5 k");
    LQ_RECEIVES(a, "F Q 14 3 k");
    ask(b, "Z 6 a2 k; R 2 k", "Z 6 k; N 2 k");
    lq_rig_advance(rig, 1000);
    lq_three_clients_check_idle(3);
}

LQ_TEST(a_claim_or_attempt_of_0_is_out_of_range)
{
    ask(a, "Q 0 5000 1 1 _1 k; Q 0 5000 1 2 a0 k; Q 0 999 1 3 a1 k; Z 4 _1 k; Z 5 a0 k",
        "F Q 2 1 k; F Q 2 2 k; F Q 2 3 k; F Z 2 4 k; F Z 2 5 k");
}

/* A broken connection (0) and a half-close (1) keep the position; a cancel (2) and a timeout (3) do not. */
LQ_LOOP_TEST(only_an_involuntary_departure_keeps_the_position, 0, 4)
{
    lq_three_clients_hold();
    ask(b, "Q 1000 60000 1 2 b1 k", "");
    ask(c, "A 60 60 3 k", "");
    if (_i == 0) {
        lq_rig_break(b);
    } else if (_i == 1) {
        lq_rig_send_eof(b);
    } else if (_i == 2) {
        lq_rig_send_text(b, "C 2 k");
    }
    lq_rig_advance(rig, 1001);
    LQ_RECEIVES(b, _i == 0 ? "" : "T 2 k");
    ask(a, "Q 9000 60000 1 4 b2 k; R 1 k", _i < 2 ? "R 1 k; A 2 4 k" : "R 1 k");
    LQ_RECEIVES(c, _i < 2 ? "" : "A 2 3 k");
}

/* ---- Silence. */

LQ_TEST(each_silent_waiter_leaves_after_half_its_lease_and_at_least_3_s)
{
    lq_three_clients_hold();
    ask(b, "Q 60000 1000 1 1 a1 k; Q 60000 20000 1 2 b1 k; A 60 1 3 k", "");
    lq_rig_advance(rig, 3000);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 500);
    LQ_RECEIVES(b, "F Q 15 1 k");
    lq_rig_advance(rig, 6500);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 500);
    LQ_RECEIVES(b, "F Q 15 2 k");
    lq_rig_advance(rig, 30000);
    LQ_RECEIVES(b, "");
    ask(c, "Q 60000 1000 1 4 a2 k; R 1 k", "R 1 k; A 2 4 k");
}

LQ_TEST(a_waiter_that_pings_stays)
{
    lq_three_clients_hold();
    ask(b, "Q 60000 1000 1 1 a1 k", "");
    for (int i = 0; i < 10; i++) {
        lq_rig_advance(rig, 2900);
        ask(b, "P 1", "P 1");
    }
}

LQ_TEST(a_pause_of_the_server_is_not_silence)
{
    lq_three_clients_hold();
    ask(b, "Q 60000 1000 1 1 a1 k", "");
    rig->now_ms += 30000;
    lq_rig_iterate(rig);
    lq_rig_advance(rig, 2000);
    LQ_RECEIVES(b, "");
}

LQ_TEST(a_client_that_cannot_ping_is_never_silent)
{
    lq_three_clients_hold();
    lq_session_set_cannot_ping(b->session);
    ask(b, "Q 60000 1000 1 1 a1 k", "");
    lq_rig_advance(rig, 50000);
    ask(a, "R 1 k", "R 1 k");
    LQ_RECEIVES(b, "A 2 1 k");
}

LQ_TEST(many_silent_waiters_leave_together)
{
    enum { N = 3 * LQ_ITERATION_CLOSE_WORK };
    lq_three_clients_hold();
    for (unsigned i = 0; i < N; i++) {
        lq_rig_send_text(b, "A 0 200 %u k%u; Q 60000 1000 1 %u a1 k%u", i, i, N + i, i);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, N);
    lq_rig_advance(rig, 3500);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_FAILED), N);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}
