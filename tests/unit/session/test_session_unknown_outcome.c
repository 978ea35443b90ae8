/* Tests requests whose outcome is not known in time (OVERDUE) or at all (LOST), using the scripted
 * backend. The server never guesses a response: it closes the connection, and releases a grant that
 * arrives late. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_scripted_backend.h"

/* Asserts that the latest request to the backend is a release of `token`. The release must come
 * from the session hub itself, not from a client. Then answers the release. */
static void check_released(size_t n_submitted, uint64_t token)
{
    const struct lq_request *last = lq_script.submitted[n_submitted - 1];
    ck_assert_uint_eq(lq_script.n_submitted, n_submitted);
    ck_assert_int_eq(last->op, LQ_OP_RELEASE);
    ck_assert_uint_eq(last->token, token);
    ck_assert_ptr_null(last->session);
    lq_script_answer(n_submitted - 1, LQ_ANSWER_RELEASED, 0);
}

/* Asserts that client `a` was aborted after receiving exactly the responses in `words`. */
static void check_aborted(const char *words)
{
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
    LQ_RECEIVES(a, words);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 0);
}

LQ_FIXTURE(.setup = lq_script_setup, .teardown = lq_script_teardown, .timeout_s = 60);

/* ---- Requests whose outcome is not known in time (LQ_ANSWER_OVERDUE). */

LQ_TEST(overdue_then_granted)
{
    lq_script_begin("A 9 5 1 k");
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 1); /* canceled, as for any closed connection */
    ck_assert_ptr_eq(lq_script.cancelled[0], lq_script.submitted[0]);
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    check_released(2, 7);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 1);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).granted, 0);
}

LQ_TEST(overdue_and_granted_before_the_close)
{
    lq_script_begin("A 9 5 1 k");
    lq_script_give(0, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 0);
    check_released(2, 7);
}

LQ_TEST(overdue_then_cancelled)
{
    lq_script_begin("A 9 5 1 k");
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(0, LQ_ANSWER_CANCELLED, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_submitted, 1);
}

/* The backend reports that an acquire's outcome is overdue (LQ_ANSWER_OVERDUE). At that point, it
 * has not yet reported the acquire as waiting (LQ_ANSWER_OPEN). */
LQ_TEST(overdue_before_reported_as_waiting)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 5 2 j");
    lq_rig_run_until_idle(rig);
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 0);
    lq_script_answer(0, LQ_ANSWER_TIMEOUT, 0);
    /* The server cannot cancel the second acquire until the backend reports it as waiting. */
    lq_script_answer(1, LQ_ANSWER_OPEN, 0);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(1, LQ_ANSWER_CANCELLED, 0);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
}

LQ_TEST(overdue_release_and_renewal)
{
    lq_script_begin("R 3 k; K 5 4 j");
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(1, LQ_ANSWER_RENEWED, 0);
    lq_script_answer(0, LQ_ANSWER_RELEASED, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_submitted, 2);
}

/* The wait expires, but the cancel cannot be committed in time, as happens when there is no leader.
 */
LQ_TEST(overdue_after_its_timeout)
{
    lq_script_begin("A 1 5 1 k");
    lq_rig_advance(rig, 1001);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 1); /* no second cancel */
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);   /* a repeated OVERDUE has no effect */
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    check_released(2, 7);
}

LQ_TEST(overdue_while_the_client_cancels)
{
    lq_script_begin("A 9 5 1 k; A 9 5 1 k");
    lq_rig_send_text(a, "C 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 2);
    lq_script_answer(0, LQ_ANSWER_CANCELLED, 0);
    lq_script_answer(1, LQ_ANSWER_CANCELLED, 0);
}

/* ---- Requests whose outcome will never be known (LQ_ANSWER_LOST). */

LQ_TEST(outcome_lost_while_other_requests_are_pending)
{
    lq_script_begin("A 9 5 1 k; A 9 5 2 j; A 9 5 3 i; R 9 k");
    lq_script_answer(0, LQ_ANSWER_LOST, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_cancelled, 2);
    lq_script_answer(1, LQ_ANSWER_CANCELLED, 0);
    lq_script_answer(3, LQ_ANSWER_RELEASED, 0);
    lq_script_answer(2, LQ_ANSWER_GRANTED, 7);
    check_released(5, 7);
}

/* The outcomes of all requests become unknown at once, as happens when the cluster stops accepting
 * this node's commands. */
LQ_TEST(all_outcomes_are_lost_at_once)
{
    lq_script_begin("A 9 5 1 k; A 9 5 1 k; R 9 k; K 5 9 k; A 0 5 2 j");
    for (size_t i = 0; i < 5; i++) {
        lq_script_give(i, LQ_ANSWER_LOST, 0);
    }
    lq_rig_run_until_idle(rig);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_submitted, 5);
    ck_assert_uint_eq(lq_script.n_cancelled, 0);
}

LQ_TEST(lost_after_overdue)
{
    lq_script_begin("A 9 5 1 k");
    lq_script_give(0, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(0, LQ_ANSWER_LOST, 0);
    check_aborted("");
}

LQ_TEST(lost_after_eof)
{
    lq_script_begin("A 9 5 1 k; R 9 k");
    lq_rig_send_eof(a);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_CANCELLED, 0);
    lq_script_answer(1, LQ_ANSWER_LOST, 0);
    check_aborted("T 1 k");
}

LQ_TEST(lost_after_a_bad_frame)
{
    lq_script_begin("A 9 5 1 k; R 9 k");
    lq_rig_send(a, "?", 1);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_LOST, 0);
    /* No ERROR frame is sent, because it would imply that all earlier requests were resolved. */
    check_aborted("");
    lq_script_answer(1, LQ_ANSWER_RELEASED, 0);
}

/* The session hub cannot deliver a grant, so it releases the lock itself. The outcome of that
 * release then becomes unknown. */
LQ_TEST(lost_release_without_a_session)
{
    lq_script_begin("A 9 5 1 k");
    lq_rig_break(a);
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(1, LQ_ANSWER_LOST, 0);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
}

/* ---- After a disconnect or a shutdown. */

LQ_TEST(overdue_when_the_connection_is_gone)
{
    lq_script_begin("A 9 5 1 k; R 9 k");
    lq_rig_break(a);
    lq_script_answer(0, LQ_ANSWER_OVERDUE, 0);
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    ck_assert_ptr_null(lq_hub_take_touched(rig->hub));
    lq_script_answer(1, LQ_ANSWER_NOT_HELD, 0);
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    check_released(3, 7);
    ck_assert_int_eq(a->end, LQ_RIG_BROKEN);
}

LQ_TEST(lost_when_the_connection_is_gone)
{
    lq_script_begin("A 9 5 1 k; R 9 k");
    lq_rig_break(a);
    lq_script_answer(0, LQ_ANSWER_LOST, 0);
    lq_script_answer(1, LQ_ANSWER_LOST, 0);
    ck_assert_ptr_null(lq_hub_take_touched(rig->hub));
    ck_assert_uint_eq(lq_script.n_submitted, 2);
    ck_assert_int_eq(a->end, LQ_RIG_BROKEN);
}

/* The error LQ_WIRE_SHUTTING_DOWN tells the client that its unanswered requests were not executed.
 * So the server must not send it while any outcome is unknown. */
LQ_TEST(unknown_when_the_server_stops)
{
    lq_script_begin("A 9 5 1 k; R 9 k");
    lq_rig_stop(rig);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_CANCELLED, 0);
    LQ_RECEIVES(a, "B 1 k");
    ck_assert(!lq_hub_has_stopped(rig->hub));
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    ck_assert(lq_hub_has_stopped(rig->hub));
    check_aborted("");
    /* The release is still pending, though no client is waiting. */
    ck_assert(!lq_hub_is_empty(rig->hub));
    lq_script_answer(1, LQ_ANSWER_RELEASED, 0);
    ck_assert(lq_hub_is_empty(rig->hub));
}

/* ---- What happens just before and after an unknown outcome aborts the session. */

LQ_TEST(responses_before_the_abort_stay_in_order)
{
    lq_script_begin("R 1 k; R 2 k; A 9 5 3 k; R 4 k");
    lq_script_give(1, LQ_ANSWER_NOT_HELD, 0);
    lq_script_give(0, LQ_ANSWER_RELEASED, 0);
    lq_script_give(2, LQ_ANSWER_OVERDUE, 0);
    lq_script_give(3, LQ_ANSWER_RELEASED, 0);
    lq_rig_send_text(a, "P 1");
    lq_rig_run_until_idle(rig);
    check_aborted("P 1; N 2 k; R 1 k");
    lq_script_answer(2, LQ_ANSWER_CANCELLED, 0);
}

/* A grant that was queued but never written is released, as on any close. */
LQ_TEST(unsent_grant_is_released)
{
    lq_script_begin("A 0 5 1 k; R 9 j");
    lq_rig_set_window(a, 0);
    lq_script_give(0, LQ_ANSWER_GRANTED, 7);
    lq_script_answer(1, LQ_ANSWER_LOST, 0);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
    check_released(3, 7);
}

/* Until the I/O layer closes it, an aborted session reads nothing, sends nothing and starts
 * nothing. */
LQ_TEST(aborted_session_ignores_all_events)
{
    static const char acquire[] = "A\x09\x05\0\0\0\0\0\0\0\x07k\n";
    lq_script_begin("A 9 5 1 k; R 9 j");
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1");
    lq_rig_run_until_idle(rig);
    lq_script_give(0, LQ_ANSWER_OVERDUE, 0);
    lq_hub_iterate(rig->hub, rig->now_ms);
    ck_assert_ptr_eq(lq_hub_take_touched(rig->hub), a->session);
    ck_assert_int_eq(lq_session_action(a->session), LQ_SESSION_ACTION_ABORT);
    ck_assert(!lq_session_wants_input(a->session));
    lq_session_input(a->session, (const uint8_t *)acquire, sizeof acquire - 1);
    lq_session_eof(a->session);
    lq_script_give(1, LQ_ANSWER_RELEASED, 0);
    rig->now_ms += 2 * LQ_UNREAD_TIMEOUT_S_DEFAULT * UINT64_C(1000);
    lq_hub_stop(rig->hub);
    ck_assert_int_eq(lq_session_action(a->session), LQ_SESSION_ACTION_ABORT);
    lq_rig_set_window(a, 1); /* one more byte is written, then the connection closes */
    check_aborted("...");
    lq_rig_run_until_idle(rig);
    lq_script_answer(0, LQ_ANSWER_CANCELLED, 0);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 0);
}

/* Requests that were held back by the limit on pending requests are not executed once the session
 * is aborted, even when the pending requests complete. */
LQ_TEST(held_back_input_is_not_executed)
{
    lq_script_teardown();
    lq_script_setup_with_limit(1);
    lq_script_begin("A 9 5 1 k; R 9 j");
    ck_assert_uint_eq(lq_script.n_submitted, 1);
    lq_script_answer(0, LQ_ANSWER_LOST, 0);
    check_aborted("");
    ck_assert_uint_eq(lq_script.n_submitted, 1);
}

/* Freeing the hub while an overdue request is pending must not leak (checked by the sanitizer). */
LQ_TEST(hub_is_freed_with_an_overdue_request)
{
    lq_script_begin("A 9 5 1 k; R 9 j; A 9 5 2 k");
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
}

/* ---- A client half-closes its connection, and its waiting acquire is granted while the server is
 * canceling it. */

/* Makes the backend grant token 7 to a waiter that is being canceled. The session hub responds by
 * submitting a release of that token, which is recorded in lq_script.submitted[1]. */
static void grant_after_eof(void)
{
    lq_script_begin("A 9 5 1 k");
    lq_script.submitted[0]->was_queued = true;
    lq_rig_send_eof(a);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    lq_script_answer(0, LQ_ANSWER_GRANTED, 7);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
    ck_assert_int_eq(lq_script.submitted[1]->op, LQ_OP_RELEASE);
    ck_assert_uint_eq(lq_script.submitted[1]->token, 7);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 1);
    LQ_RECEIVES(a, ""); /* no TIMEOUT response until the unwanted grant has been released */
}

static const enum lq_answer_kind lock_is_gone[] = {LQ_ANSWER_RELEASED, LQ_ANSWER_NOT_HELD};

LQ_LOOP_TEST(timeout_follows_the_release_of_an_unwanted_grant, 0, 2)
{
    grant_after_eof();
    lq_rig_advance(rig, 9001); /* the wait expires, but must not trigger a second cancel */
    lq_script_answer(1, lock_is_gone[_i], 0);
    LQ_RECEIVES(a, "T 1 k");
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    ck_assert_uint_eq(lq_script.n_submitted, 2);
}

static const enum lq_answer_kind lock_may_remain[] = {LQ_ANSWER_LOST, LQ_ANSWER_REFUSED};

LQ_LOOP_TEST(no_timeout_if_the_release_of_an_unwanted_grant_fails, 0, 2)
{
    grant_after_eof();
    lq_script_answer(1, lock_may_remain[_i], 0);
    check_aborted("");
}

LQ_TEST(no_timeout_if_the_release_of_an_unwanted_grant_is_overdue)
{
    grant_after_eof();
    lq_script_answer(1, LQ_ANSWER_OVERDUE, 0);
    check_aborted("");
    check_released(2, 7);
}

LQ_TEST(connection_breaks_during_the_release_of_an_unwanted_grant)
{
    grant_after_eof();
    lq_rig_break(a);
    lq_rig_run_until_idle(rig);
    check_released(2, 7);
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
}
