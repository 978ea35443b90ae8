/* Tests the per-connection limits (pending requests, unread responses and their timeout), and the
 * lock table's limits as a client sees them. */
#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

static void begin_with_requests_max(uint64_t requests_max)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.requests_max = requests_max;
    lq_three_clients_begin(&options);
}

static void begin_with_unread_max(uint64_t unread_max, uint64_t unread_total_max)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.unread_max = unread_max;
    options.hub.unread_total_max = unread_total_max;
    lq_three_clients_begin(&options);
}

/* Makes client `a` hold key "k" with token 1 and key "j" with token 2. */
static void hold(void)
{
    lq_rig_send_text(a, "A 0 255 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(a, "A 0 255 1 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 1 j");
}

LQ_FIXTURE(.teardown = lq_three_clients_teardown, .timeout_s = 60);

/* ---- Pending requests. */

LQ_TEST(acquire_over_the_limit_is_busy)
{
    begin_with_requests_max(2);
    hold();
    lq_rig_send_text(b, "A 9 5 1 k; A 9 5 2 k; A 9 5 3 k; A 0 5 4 k; A 0 5 5 free");
    lq_rig_run_until_idle(rig);
    /* an acquire over the request limit gets BUSY (B), even if its key is free */
    LQ_RECEIVES(b, "B 3 k; B 4 k; B 5 free");
    lq_rig_send_text(b, "A 0 5 6 free; P 1; C 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "B 6 free; P 1; T 1 k");
    lq_rig_send_text(b, "A 0 5 7 free");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "A 3 7 free");
    ck_assert_uint_eq(lq_hub_counters(rig->hub).busy, 4);
}

/* Requests that were received but not yet submitted count against the limit. */
LQ_TEST(limit_counts_unsubmitted_requests)
{
    begin_with_requests_max(2);
    lq_rig_send_text(a, "A 0 5 1 k; A 0 5 2 j; A 0 5 3 i");
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "B 3 i; A 1 1 k; A 2 2 j");
    lq_rig_send_text(a, "A 0 5 3 i");
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "A 3 3 i");
}

LQ_TEST(cancel_is_exempt_from_the_request_limit)
{
    begin_with_requests_max(1);
    lq_rig_send_text(a, "C 7 k; C 8 k; A 0 5 7 k; C 7 k; C 8 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k");
    lq_rig_send_text(b, "A 9 5 1 k; C 1 k; C 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 1 k");
}

/* Releases and renewals over the limit are held back instead of rejected, along with all later
 * input. They execute in order once a slot is free. */
LQ_TEST(releases_over_the_limit_are_held_back)
{
    begin_with_requests_max(1);
    hold();
    lq_rig_send_text(b, "A 2 5 1 k; R 2 j; P 1; A 0 5 2 j; A 0 5 3 j; K 5 9 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "");
    ck_assert(!lq_session_wants_input(b->session));
    ck_assert_uint_eq(lq_rig_holder(rig, "j", 1), 2);
    lq_rig_send_text(b, "P 2");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 2001);
    LQ_RECEIVES(b, "T 1 k; P 1; B 2 j; B 3 j; R 2 j; P 2; N 9 j");
    ck_assert(lq_session_wants_input(b->session));
}

/* With a limit of one pending request, a long run of releases executes in order, one per event loop
 * iteration. */
LQ_TEST(held_back_input_resumes_incrementally)
{
    struct lq_frame answer;
    begin_with_requests_max(1);
    for (unsigned i = 0; i < 3000; i++) {
        lq_rig_send_text(a, "R %u some-key-of-middling-length", i);
    }
    lq_rig_send_eof(a);
    lq_rig_run_until_idle(rig);
    for (unsigned i = 0; i < 3000; i++) {
        ck_assert(lq_rig_next(a, &answer));
        ck_assert_uint_eq(answer.op, LQ_OP_NOT_HELD);
        ck_assert_uint_eq(answer.token, i);
    }
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
}

LQ_TEST(bad_frame_after_held_back_input)
{
    begin_with_requests_max(1);
    hold();
    lq_rig_send_text(b, "A 2 5 1 k; R 2 j; R 9 j");
    lq_rig_send(b, "?", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 2001);
    LQ_RECEIVES(b, "T 1 k; R 2 j; N 9 j; E 1");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
}

/* The client has too many pending requests, so the server postpones one of its acquires. When the
 * server resumes processing the input, that acquire starts to wait for the lock. The next frame is
 * malformed, which must cancel the wait. */
LQ_TEST(bad_frame_after_a_held_back_acquire)
{
    begin_with_requests_max(3);
    hold();
    lq_rig_send_text(b, "A 2 5 1 k; A 2 5 2 k; A 2 5 3 k; R 9 j; A 200 5 4 k");
    lq_rig_send(b, "?", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 2001);
    LQ_RECEIVES(b, "T 1 k; T 2 k; T 3 k; N 9 j; E 1");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

/* If the request limit has delayed some input, a later EOF is noticed only once that input has been
 * processed. */
LQ_TEST(eof_after_held_back_input)
{
    begin_with_requests_max(1);
    hold();
    lq_rig_send_text(b, "A 2 5 1 k; R 2 j; R 9 j");
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "");
    lq_rig_advance(rig, 2001);
    LQ_RECEIVES(b, "T 1 k; R 2 j; N 9 j");
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
}

LQ_TEST(stop_with_input_held_back)
{
    begin_with_requests_max(1);
    hold();
    lq_rig_send_text(b, "A 9 5 1 k; R 2 j");
    lq_rig_run_until_idle(rig);
    lq_hub_stop(rig->hub);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "B 1 k; E 6");
    ck_assert_uint_eq(lq_rig_holder(rig, "j", 1), 2);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 0);
}

/* ---- Unread responses. */

LQ_TEST(reading_pauses_while_answers_pile_up)
{
    begin_with_unread_max(30, 1000000);
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1; P 2");
    lq_rig_run_until_idle(rig);
    ck_assert(lq_session_wants_input(a->session));
    lq_rig_send_text(a, "P 3");
    lq_rig_run_until_idle(rig);
    ck_assert(!lq_session_wants_input(a->session));
    lq_rig_send_text(a, "A 0 5 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    lq_rig_set_window(a, 1);
    ck_assert(lq_session_wants_input(a->session));
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    lq_rig_set_window(a, LQ_RIG_OPEN_WINDOW);
    LQ_RECEIVES(a, "P 1; P 2; P 3; A 1 1 k");
}

/* The server aborts a connection whose unread responses stay over the limit for 30 s. It also
 * releases the lock whose grant it could not send to that client. */
LQ_TEST(a_client_that_does_not_read_is_aborted)
{
    begin_with_unread_max(30, 1000000);
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1; P 2; A 0 200 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 29999);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 1);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 2);
}

/* The abort timeout restarts when a client's unread responses drop below the limit. It does not
 * restart if the client reads a little but stays above the limit. */
LQ_TEST(stall_timer_runs_while_over_the_limit)
{
    begin_with_unread_max(30, 1000000);
    lq_rig_set_window(a, 0);
    lq_rig_set_window(b, 0);
    lq_rig_send_text(a, "P 1; P 2; P 3");
    lq_rig_send_text(b, "P 1; P 2; P 3; P 4; P 5");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 20000);
    lq_rig_set_window(a, 1);
    lq_rig_set_window(b, 10);
    lq_rig_send_text(a, "P 4");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 9999);
    ck_assert_int_eq(b->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 1);
    ck_assert_int_eq(b->end, LQ_RIG_ABORTED);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 20000);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
}

/* The server aborts a client that stops reading, after a timeout. Here the server has been idle for
 * a long time when that timeout starts. The timeout must count from the current time, not from the
 * previous event loop iteration. */
LQ_TEST(stall_timeout_excludes_earlier_idle_time)
{
    begin_with_unread_max(30, 1000000);
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1; P 2");
    lq_rig_run_until_idle(rig);
    rig->now_ms += 100000; /* time passes while the server is idle */
    lq_rig_send_text(a, "P 3");
    lq_rig_run_until_idle(rig);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 29999);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 1);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
}

/* A client has ended its input, and the server only has responses left to deliver. The server
 * aborts the session if the client stops reading them. */
LQ_TEST(a_finished_session_is_aborted_when_nothing_is_read)
{
    begin_with_unread_max(1000, 1000000);
    lq_rig_set_window(a, 0);
    lq_rig_set_window(b, 0);
    lq_rig_send_text(a, "P 1; P 2");
    lq_rig_send_text(b, "P 1; P 2");
    lq_rig_send_eof(a);
    lq_rig_send_eof(b);
    lq_rig_run_until_idle(rig);
    rig->now_ms += 29000; /* time passes while the server is idle */
    lq_rig_set_window(b, 5);
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 999);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 1);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
    lq_rig_advance(rig, 28999);
    ck_assert_int_eq(b->end, LQ_RIG_CONNECTED);
    lq_rig_set_window(b, 15);
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    LQ_RECEIVES(b, "P 1; P 2");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), LQ_NEVER);
}

/* Several clients can together exceed the server-wide limit on unread responses, although each is
 * below the per-client limit. Clients with unread responses are then paused, while a client that
 * reads is still served. */
LQ_TEST(total_unread_limit_pauses_slow_clients)
{
    begin_with_unread_max(1000, 50);
    lq_rig_set_window(a, 0);
    lq_rig_set_window(b, 0);
    lq_rig_send_text(a, "P 1; P 2; P 3");
    lq_rig_send_text(b, "P 1; P 2");
    lq_rig_run_until_idle(rig);
    ck_assert(!lq_session_wants_input(a->session));
    ck_assert(!lq_session_wants_input(b->session));
    lq_rig_send_text(c, "P 1; A 0 5 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "P 1; A 1 1 k");
    lq_rig_set_window(b, 1);
    lq_rig_run_until_idle(rig);
    ck_assert(lq_session_wants_input(a->session));
    ck_assert(lq_session_wants_input(b->session));
    lq_rig_send_text(b, "P 3");
    lq_rig_run_until_idle(rig);
    ck_assert(!lq_session_wants_input(a->session));
    lq_rig_break(a);
    lq_rig_run_until_idle(rig);
    ck_assert(lq_session_wants_input(b->session));
}

/* While the server-wide limit on unread responses is exceeded, the server aborts a client that does
 * not read, so that this client cannot block the others forever. */
LQ_TEST(total_unread_limit_aborts_slow_clients)
{
    begin_with_unread_max(1000, 30);
    lq_rig_set_window(a, 0);
    lq_rig_send_text(a, "P 1; P 2; P 3");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 29999);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    lq_rig_advance(rig, 1);
    ck_assert_int_eq(a->end, LQ_RIG_ABORTED);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_hub_deadline(rig->hub), LQ_NEVER);
}

/* ---- Lock table limits. */

LQ_TEST(table_limits_give_busy)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.local.limits = (struct lq_table_limits){
        .keys = 2, .waiters_per_key = 2, .waiters = 3, .state_bytes = UINT64_MAX};
    lq_three_clients_begin(&options);
    hold();
    lq_rig_send_text(b,
                     "A 9 5 1 i; A 0 5 2 i; A 9 5 3 k; A 9 5 4 k; A 9 5 5 k; A 0 5 6 k; A 9 5 7 j");
    lq_rig_send_text(c, "A 9 5 8 j; A 0 5 9 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "B 1 i; B 2 i; B 5 k; T 6 k");
    LQ_RECEIVES(c, "B 8 j; T 9 j");
}

/* An expired key can be acquired again even when the table is at its key limit. */
LQ_TEST(expired_key_is_taken_over_at_the_limit)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.local.limits.keys = 1;
    lq_three_clients_begin(&options);
    lq_rig_send_text(a, "A 0 1 1 k");
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 1001);
    lq_rig_send_text(a, "A 0 5 2 k; A 0 5 3 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; A 2 2 k; B 3 j");
}
