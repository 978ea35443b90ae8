/* Tests that watch events stay within their budgets, and starve neither responses nor each other. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

enum { N_WATCHES = 10000 };

/* Upper bound on what the last turns of an iteration add beyond a budget. */
enum { OVERSHOOT = 40 };

static uint64_t n_events(void)
{
    return lq_hub_counters(rig->hub).watch_events;
}

/* Starts N_WATCHES watches of "k", `n_each` on each new connection. Returns the last client. */
static struct lq_rig_client *start_watches(int n_each)
{
    struct lq_rig_client *client = NULL;
    for (int i = 0; i < N_WATCHES; i++) {
        client = i % n_each == 0 ? lq_rig_connect(rig) : client;
        lq_rig_send_text(client, "O 0 %d k", i);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(n_events(), N_WATCHES);
    (void)lq_rig_recv_count(client, LQ_OP_WATCH);
    return client;
}

/* Client `a` changes "k" in the next iteration. */
static void change_key(void)
{
    lq_rig_send_text(a, "A 0 9 1 k; R %llu k",
                     (unsigned long long)lq_rig_counts(rig).last_token + 1);
}

static const int per_connection[] = {1, 100, N_WATCHES};

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_LOOP_TEST(each_iteration_sends_a_bounded_batch, 0, 3)
{
    uint64_t most = per_connection[_i] == 1 ? LQ_WATCH_WRITES : LQ_ITERATION_WATCH_WORK;
    int n_iterations = 0;
    (void)start_watches(per_connection[_i]);
    change_key();
    do {
        uint64_t before = n_events();
        lq_rig_iterate(rig);
        ck_assert_uint_le(n_events() - before, most + OVERSHOOT);
        n_iterations++;
    } while (lq_rig_is_busy(rig));
    ck_assert_uint_eq(n_events(), 2 * N_WATCHES);
    ck_assert_int_le(n_iterations, N_WATCHES / LQ_WATCH_WRITES + 1);
}

/* The I/O layer writes nothing here, as if it were busy with other connections. */
LQ_TEST(events_do_not_build_a_backlog_of_writes)
{
    int n_touched = 0;
    (void)start_watches(1);
    change_key();
    lq_rig_iterate(rig);
    for (int i = 0; i < 100; i++) {
        lq_hub_iterate(rig->hub, rig->now_ms);
    }
    while (lq_hub_take_touched(rig->hub) != NULL) {
        n_touched++;
    }
    ck_assert_int_gt(n_touched, 0);
    ck_assert_int_le(n_touched, LQ_WATCH_WRITES + OVERSHOOT);
}

LQ_LOOP_TEST(a_hot_key_starves_nobody, 0, 3)
{
    struct lq_rig_client *last = start_watches(per_connection[_i]);
    struct lq_frame event = {0};
    bool has_reached_last = false;
    lq_rig_send_text(b, "O 0 7 j");
    lq_rig_run_until_idle(rig);
    (void)lq_rig_recv_text(b);
    for (int i = 0; i <= N_WATCHES / LQ_WATCH_WRITES; i++) {
        change_key();
        if (i == 5) {
            lq_rig_send_text(a, "A 0 9 2 j");
        }
        lq_rig_iterate(rig);
        ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_RELEASE), 1);
        ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_WATCH), i == 5);
        while (lq_rig_next(last, &event)) {
            has_reached_last = has_reached_last || event.owner == N_WATCHES - 1;
        }
    }
    ck_assert(has_reached_last);
}

LQ_TEST(a_slow_reader_gets_the_latest_state_from_a_bounded_buffer)
{
    struct lq_rig_client *slow = start_watches(N_WATCHES);
    struct lq_frame event;
    int n_held = 0;
    lq_rig_set_window(slow, 0);
    for (int i = 0; i < 100; i++) {
        change_key();
        lq_rig_run_until_idle(rig);
    }
    lq_rig_send_text(a, "A 0 200 1 k");
    lq_rig_advance(rig, 2000 * LQ_UNREAD_TIMEOUT_S_DEFAULT);
    ck_assert_uint_lt(slow->answers.len - slow->delivered,
                      LQ_WATCH_UNREAD_BYTES + LQ_SHORT_FRAME_MAX);
    lq_rig_set_window(slow, LQ_RIG_OPEN_WINDOW);
    lq_rig_run_until_idle(rig);
    while (lq_rig_next(slow, &event)) {
        n_held += event.holders;
    }
    ck_assert_int_eq(n_held, N_WATCHES);
}

LQ_TEST(unread_responses_do_not_hold_events_back)
{
    lq_rig_send_text(b, "O 0 7 k");
    lq_rig_set_window(b, 0);
    for (int i = 0; i < LQ_WATCH_UNREAD_BYTES; i++) {
        lq_rig_send_text(b, "P 1");
    }
    lq_rig_run_until_idle(rig);
    lq_three_clients_hold();
    ck_assert_uint_eq(n_events(), 2);
}

LQ_LOOP_TEST(watches_end_in_batches, 0, 2)
{
    struct lq_rig_client *client = start_watches(N_WATCHES);
    if (_i == 0) {
        lq_rig_break(client);
    } else {
        lq_hub_stop(rig->hub);
    }
    change_key();
    for (uint64_t n = N_WATCHES; n > 0; n = lq_hub_counters(rig->hub).watches) {
        ck_assert(lq_rig_is_busy(rig));
        lq_rig_iterate(rig);
        ck_assert_uint_le(n - lq_hub_counters(rig->hub).watches,
                          LQ_ITERATION_CLOSE_WORK + LQ_ITERATION_WATCH_WORK + OVERSHOOT);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_FAILED), _i == 0 ? 0 : N_WATCHES);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), _i == 0 ? 3 : 0);
}
