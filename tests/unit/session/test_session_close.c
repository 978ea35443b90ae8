/* Tests how sessions end, in every state: EOF, malformed frames, broken connections and shutdown.
 */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

#include <stdlib.h>

LQ_FIXTURE(LQ_THREE_CLIENTS);

/* ---- EOF. */

LQ_TEST(eof_without_requests)
{
    lq_rig_send_eof(a);
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "");
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
    lq_three_clients_check_idle(2);
}

/* The client sends its requests and closes right away, as `printf ... | nc -N` does. */
LQ_TEST(eof_after_requests)
{
    lq_rig_send_text(a, "A 9 5 7 k; A 0 5 8 j; K 5 2 j; R 9 k; P 3");
    lq_rig_send(a, "A", 1); /* a partial frame, which is ignored */
    lq_rig_iterate(rig);
    lq_rig_send_eof(a);
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "P 3; A 1 7 k; A 2 8 j; K 2 j; N 9 k");
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 2); /* granted locks stay held */
}

/* The acquire and the EOF arrive in the same event loop iteration, before the acquire reaches the
 * table. */
LQ_TEST(acquire_and_eof_in_one_iteration)
{
    static const char acquire[] = "A\x09\x05\0\0\0\0\0\0\0\x07k\n";
    lq_three_clients_hold();
    lq_session_input(b->session, (const uint8_t *)acquire, sizeof acquire - 1);
    lq_session_eof(b->session);
    lq_rig_iterate(rig);
    LQ_RECEIVES(b, "T 7 k");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    lq_three_clients_check_idle(2);
}

LQ_TEST(eof_cancels_waiting_acquires)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k; A 9 5 3 k; A 9 5 2 k");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 9 5 5 k; A 0 5 6 j");
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 2 6 j; T 2 k; T 3 k; T 2 k; T 5 k");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "A 3 4 k"); /* c is now first in the queue */
}

/* A waiter's EOF and the holder's release arrive in the same event loop iteration. The lock goes to
 * the next waiter. */
LQ_TEST(eof_in_the_iteration_of_its_grant)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_eof(b);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 2 k");
    LQ_RECEIVES(c, "A 2 4 k");
    lq_three_clients_check_idle(2);
}

LQ_TEST(eof_in_the_iteration_of_an_expiry)
{
    lq_rig_send_text(a, "A 0 2 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_run_until_idle(rig);
    rig->now_ms += 2001;
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 2 k");
    lq_rig_send_text(c, "A 0 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "A 2 4 k");
    lq_three_clients_check_idle(2);
}

/* An acquire, its client's EOF and the holder's release arrive in the same event loop iteration.
 * The departed client must not end up with the lock. */
LQ_TEST(acquire_eof_and_release_in_one_iteration)
{
    static const uint8_t acquire[] = "A\x09\x05\0\0\0\0\0\0\0\x02k\n";
    lq_rig_send_text(b, "A 0 5 1 k");
    lq_rig_run_until_idle(rig);
    lq_session_input(a->session, acquire, sizeof acquire - 1);
    lq_session_eof(a->session);
    lq_rig_send_text(b, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 2 k");
    lq_rig_send_text(c, "A 0 5 4 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(c, LQ_OP_ACQUIRE), 1);
    lq_three_clients_check_idle(2);
}

/* The client has more waiters than one event loop iteration can cancel. None of them may end up
 * with the lock. */
LQ_TEST(eof_with_many_waiters_during_a_release)
{
    lq_three_clients_hold();
    for (int i = 0; i < 3 * LQ_ITERATION_CLOSE_WORK; i++) {
        lq_rig_send_text(b, "A 9 5 2 k");
    }
    lq_rig_run_until_idle(rig);
    lq_rig_send_eof(b);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_TIMEOUT), 3 * LQ_ITERATION_CLOSE_WORK);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    lq_three_clients_check_idle(2);
}

/* A client that has half-closed and reads slowly still gets all its responses before the close. */
LQ_TEST(eof_closes_after_the_last_answer)
{
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "A 0 5 7 k; P 1");
    lq_rig_send_eof(a);
    lq_rig_run_until_idle(rig);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    ck_assert_int_eq(lq_session_action(a->session), LQ_SESSION_ACTION_CLOSE);
    ck_assert(!lq_session_wants_input(a->session));
    lq_rig_set_window(a, 10);
    LQ_RECEIVES(a, "P 1");
    lq_rig_set_window(a, 18);
    LQ_RECEIVES(a, "...");
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_set_window(a, 1);
    LQ_RECEIVES(a, "A 1 7 k");
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
}

/* Input after EOF, and a second EOF, are ignored. */
LQ_TEST(input_after_eof_is_ignored)
{
    lq_three_clients_hold();
    lq_rig_set_window(b, 0);
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    lq_session_input(b->session, (const uint8_t *)"P", 1);
    lq_session_eof(b->session);
    lq_rig_run_until_idle(rig);
    lq_rig_set_window(b, LQ_RIG_OPEN_WINDOW);
    LQ_RECEIVES(b, "T 2 k");
    lq_three_clients_check_idle(2);
}

/* ---- Malformed frames (see also test_session_input.c). */

LQ_TEST(error_cancels_waiting_acquires_silently)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k; A 0 5 3 j");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 2 3 j");
    lq_rig_send_text(b, "A 9 5 5 k; A 0 5 6 k; P 1");
    lq_rig_send(b, "?", 1);
    lq_rig_send_text(b, "P 2; R 1 k");
    lq_rig_run_until_idle(rig);
    /* only acquire 6, which has no wait time, gets TIMEOUT (T) */
    LQ_RECEIVES(b, "P 1; T 6 k; E 1");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 2);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 1);
}

/* ---- A broken connection. */

LQ_TEST(broken_while_idle)
{
    lq_rig_break(a);
    lq_rig_iterate(rig);
    lq_three_clients_check_idle(2);
}

LQ_TEST(broken_with_half_a_frame)
{
    lq_rig_send(a, "A\x09", 2);
    lq_rig_iterate(rig);
    lq_rig_break(a);
    lq_rig_iterate(rig);
    lq_three_clients_check_idle(2);
}

/* Requests received just before the connection breaks are still executed. Afterwards, the client's
 * waiting acquires are canceled and its undelivered grants are released. */
LQ_TEST(connection_breaks_before_its_requests_execute)
{
    struct lq_rig_bytes bytes = {0};
    lq_three_clients_hold();
    lq_rig_encode(&bytes, "A 9 5 2 k; A 0 5 3 j; A 9 5 4 j; C 2 k; R 1 k; P 1; K 9 5 k; C 4 j");
    lq_session_input(b->session, bytes.at, bytes.len);
    free(bytes.at);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    lq_three_clients_check_idle(2);
}

LQ_TEST(broken_while_waiting)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k; A 9 5 3 k; A 9 5 2 k");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_iterate(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 1);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_iterate(rig);
    LQ_RECEIVES(c, "A 2 4 k");
    lq_three_clients_check_idle(2);
}

/* The holder releases the lock in the same event loop iteration in which the waiter's connection
 * breaks. If the dead client gets the lock, the server must release it right away. */
LQ_TEST(broken_in_the_iteration_of_its_grant)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(c, LQ_OP_ACQUIRE), 1);
    lq_three_clients_check_idle(2);
}

/* The holder's lease expires in the same event loop iteration in which the waiter's connection
 * breaks. The dead client must not keep the lock. */
LQ_TEST(broken_in_the_iteration_of_an_expiry)
{
    lq_rig_send_text(a, "A 0 2 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_send_text(c, "A 9 5 4 k");
    lq_rig_run_until_idle(rig);
    rig->now_ms += 2001;
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(c, LQ_OP_ACQUIRE), 1);
    lq_three_clients_check_idle(2);
}

LQ_TEST(connection_breaks_while_the_session_closes)
{
    lq_three_clients_hold();
    lq_rig_set_window(b, 0);
    lq_rig_send_text(b, "A 9 5 2 k; A 0 5 3 j");
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    ck_assert_int_eq(lq_session_action(b->session), LQ_SESSION_ACTION_CLOSE);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    /* the undelivered grant of key "j" was released */
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    lq_three_clients_check_idle(2);
}

LQ_TEST(connection_breaks_while_input_is_paused)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.requests_max = 1;
    lq_three_clients_teardown();
    rig = lq_rig_new(&options);
    a = lq_rig_connect(rig);
    b = lq_rig_connect(rig);
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k; R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert(!lq_session_wants_input(b->session));
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    lq_three_clients_check_idle(1);
}

/* ---- Shutdown. */

LQ_TEST(stop_notifies_all_clients)
{
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_send(c, "A\x09", 2);
    lq_rig_run_until_idle(rig);
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1");
    lq_rig_run_until_idle(rig);
    lq_hub_stop(rig->hub);
    lq_rig_send_text(b, "P 2");
    ck_assert(!lq_session_wants_input(b->session));
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "B 2 k; E 6"); /* the waiting acquire gets BUSY */
    LQ_RECEIVES(c, "E 6");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    lq_rig_set_window(a, LQ_RIG_OPEN_WINDOW);
    LQ_RECEIVES(a, "P 1; E 6");
    lq_three_clients_check_idle(0);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    lq_hub_stop(rig->hub);
}

/* Requests that were read before the shutdown are executed and get responses. */
LQ_TEST(stop_after_requests)
{
    struct lq_rig_bytes bytes = {0};
    lq_three_clients_hold();
    lq_rig_encode(&bytes, "A 9 5 2 k; A 0 5 3 j; R 1 k; R 7 k");
    lq_session_input(b->session, bytes.at, bytes.len);
    free(bytes.at);
    lq_session_eof(c->session);
    lq_hub_stop(rig->hub);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 2 3 j; R 1 k; A 3 2 k; N 7 k; E 6");
    LQ_RECEIVES(c, ""); /* client `c` sent EOF before the shutdown, so it gets no ERROR */
    lq_three_clients_check_idle(0);
}

/* ---- Freeing a hub in any state must not leak (checked by the sanitizer). */

LQ_TEST(hub_is_freed_with_requests_pending)
{
    struct lq_rig_bytes bytes = {0};
    lq_three_clients_hold();
    lq_rig_set_window(b, 0);
    lq_rig_send_text(b, "A 9 5 2 k; A 9 5 2 k; A 0 5 3 j");
    lq_rig_send(b, "A", 1);
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_encode(&bytes, "A 9 5 2 k; A 0 5 3 i; C 2 k; R 1 k; P 1; K 9 5 k");
    lq_session_input(c->session, bytes.at, bytes.len);
    lq_session_input(a->session, bytes.at, bytes.len);
    lq_rig_break(c);
    free(bytes.at);
}
