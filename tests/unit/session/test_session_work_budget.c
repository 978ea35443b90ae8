/* Tests that long-running work is batched: each event loop iteration does a bounded amount of it,
 * and requests another iteration immediately. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

#define N_WAITERS 20000u

static void queue_many(struct lq_rig_client *client)
{
    for (unsigned i = 0; i < N_WAITERS; i++) {
        lq_rig_send_text(client, "A 255 5 %u k%u", i, i % 4);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, N_WAITERS);
}

/* Checks that each event loop iteration cancels a bounded batch of waiters and requests another
 * iteration, until no waiter is left. */
static void check_batches(void)
{
    unsigned n_iterations = 0;
    while (lq_rig_counts(rig).waiters > 0) {
        uint64_t before = lq_rig_counts(rig).waiters;
        lq_rig_iterate(rig);
        ck_assert(lq_rig_counts(rig).waiters == 0 || lq_hub_deadline(rig->hub) <= rig->now_ms);
        ck_assert_uint_le(before - lq_rig_counts(rig).waiters, LQ_ITERATION_CLOSE_WORK);
        ck_assert_uint_lt(lq_rig_counts(rig).waiters, before);
        n_iterations++;
    }
    ck_assert_uint_ge(n_iterations, N_WAITERS / LQ_ITERATION_CLOSE_WORK / 2);
    lq_rig_run_until_idle(rig);
    lq_three_clients_check_idle(2);
}

static void hold_four(void)
{
    lq_rig_send_text(a, "A 0 255 1 k0; A 0 255 1 k1; A 0 255 1 k2; A 0 255 1 k3");
    lq_rig_run_until_idle(rig);
}

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_TEST(eof_with_many_waiters)
{
    hold_four();
    queue_many(b);
    lq_rig_send_eof(b);
    check_batches();
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_TIMEOUT), N_WAITERS);
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
}

/* All sessions close at shutdown, even if there are too many to close in a single event loop
 * iteration. */
LQ_TEST(a_stop_with_many_clients)
{
    enum { N_CLIENTS = 3 * LQ_ITERATION_CLOSE_WORK };
    for (int i = 0; i < N_CLIENTS; i++) {
        lq_rig_send_text(lq_rig_connect(rig), "A 0 255 %d k%d", i, i);
    }
    lq_rig_run_until_idle(rig);
    lq_rig_stop(rig);
    ck_assert(!lq_hub_has_stopped(rig->hub));
    lq_rig_run_until_idle(rig);
    ck_assert(lq_hub_has_stopped(rig->hub));
    for (size_t i = 0; i < rig->n_clients; i++) {
        ck_assert_int_eq(rig->clients[i]->end, LQ_RIG_CLOSED);
        ck_assert_uint_eq(lq_rig_recv_count(rig->clients[i], LQ_OP_ERROR), 1);
    }
}

/* If responses are still unwritten at the end of an event loop iteration, lq_hub_deadline requests
 * another iteration immediately. */
LQ_TEST(unwritten_responses_request_an_iteration)
{
    lq_rig_send_text(a, "A 0 255 1 k");
    lq_rig_iterate(rig);
    ck_assert_uint_gt(lq_hub_deadline(rig->hub), rig->now_ms);
    lq_session_input(a->session, (const uint8_t *)"Pnonce678\n", 10);
    lq_hub_iterate(rig->hub, rig->now_ms);
    ck_assert_uint_le(lq_hub_deadline(rig->hub), rig->now_ms);
    ck_assert_ptr_eq(lq_hub_take_touched(rig->hub), a->session);
    ck_assert_uint_gt(lq_hub_deadline(rig->hub), rig->now_ms);
}

LQ_TEST(connection_breaks_with_many_waiters)
{
    hold_four();
    queue_many(b);
    lq_rig_break(b);
    check_batches();
}

/* The connection breaks after the first batch of its waiters was canceled. The remaining waiters
 * are canceled without responses. */
LQ_TEST(connection_breaks_between_cancel_batches)
{
    hold_four();
    queue_many(b);
    lq_session_eof(b->session);
    lq_rig_iterate(rig);
    ck_assert_uint_lt(lq_rig_counts(rig).waiters, N_WAITERS);
    ck_assert_uint_gt(lq_rig_counts(rig).waiters, 0);
    lq_rig_break(b);
    check_batches();
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 0);
}

LQ_TEST(stop_with_many_waiters)
{
    hold_four();
    (void)lq_rig_recv_text(a);
    queue_many(b);
    lq_hub_stop(rig->hub);
    while (lq_rig_counts(rig).waiters > 0) {
        uint64_t before = lq_rig_counts(rig).waiters;
        lq_rig_iterate(rig);
        ck_assert_uint_le(before - lq_rig_counts(rig).waiters, LQ_ITERATION_CLOSE_WORK);
    }
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "E 6");
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_BUSY), N_WAITERS);
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
    LQ_RECEIVES(c, "E 6");
    lq_three_clients_check_idle(0);
}

/* Thousands of unsent grants are released in batches. */
LQ_TEST(connection_breaks_with_many_unsent_grants)
{
    lq_rig_set_window(b, 0);
    for (unsigned i = 0; i < N_WAITERS; i++) {
        lq_rig_send_text(b, "A 0 255 %u key-%u", i, i);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, N_WAITERS);
    lq_rig_break(b);
    while (lq_rig_counts(rig).keys > 0) {
        uint64_t before = lq_rig_counts(rig).keys;
        lq_rig_iterate(rig);
        ck_assert_uint_le(before - lq_rig_counts(rig).keys, LQ_ITERATION_CLOSE_WORK);
        ck_assert(lq_rig_counts(rig).keys == 0 || lq_hub_deadline(rig->hub) <= rig->now_ms);
    }
    lq_three_clients_check_idle(2);
}

/* A session that takes many iterations to close does not delay other clients. */
LQ_TEST(slow_close_does_not_delay_other_clients)
{
    hold_four();
    queue_many(b);
    lq_rig_break(b);
    lq_rig_send_text(c, "A 0 5 7 free");
    lq_rig_iterate(rig);
    LQ_RECEIVES(c, "A 5 7 free");
}
