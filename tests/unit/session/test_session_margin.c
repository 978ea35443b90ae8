/* Tests the margin: a waiter with another one behind it leaves its queue just before its wait ends. */
#include "lq_test.h"
#include "support/session_three_clients.h"

static uint64_t rtt_ms;

static uint64_t round_trip_ms(void *link)
{
    ck_assert_ptr_eq(link, b);
    return rtt_ms;
}

static void setup(void)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.round_trip_ms = round_trip_ms;
    rtt_ms = 0;
    lq_three_clients_begin(&options);
    lq_three_clients_hold();
}

LQ_FIXTURE(.setup = setup, .teardown = lq_three_clients_teardown);

static void ask(struct lq_rig_client *client, const char *requests, const char *responses)
{
    lq_rig_send_text(client, "%s", requests);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(client, responses);
}

static const struct {
    const char *acquire;
    uint64_t rtt_ms, wait_ms, margin_ms;
} margins[] = {{"S 1000 9000 1 2 k", 0, 1000, 20},
               {"Q 1500 9000 1 2 b1 k", 10, 1500, 50},
               {"V 1000 9000 1 2 x k", 90, 1000, 100},
               {"S 50 9000 1 2 k", 0, 50, 5},
               {"S 60000 9000 1 2 k", 900, 60000, 2000},
               {"S 9 9000 1 2 k", 0, 9, 0},
               {"A 1 9 2 k", 10, 1000, 0}};

LQ_LOOP_TEST(a_waiter_leaves_a_margin_early_and_times_out_on_time, 0, 7)
{
    rtt_ms = margins[_i].rtt_ms;
    ask(b, margins[_i].acquire, "");
    ask(c, "A 99 9 3 k", "");
    for (uint64_t left_ms = margins[_i].wait_ms + 1; left_ms > 0; left_ms--) {
        ck_assert_uint_eq(lq_rig_counts(rig).waiters, left_ms > margins[_i].margin_ms ? 2 : 1);
        LQ_RECEIVES(b, "");
        lq_rig_advance(rig, 1);
    }
    LQ_RECEIVES(b, "T 2 k");
}

LQ_TEST(the_last_waiter_keeps_its_whole_wait)
{
    ask(b, "S 1000 9000 1 2 k; S 1000 9000 1 3 k", "");
    lq_rig_advance(rig, 1000);
    ask(a, "R 1 k", "R 1 k");
    LQ_RECEIVES(b, "A 2 3 k");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(b, "T 2 k");
}

/* Client `b` has left its queue and has 10 ms to wait. */
static void enter_margin(void)
{
    ask(b, "Q 1000 9000 1 2 b1 k", "");
    ask(c, "A 99 9 3 k", "");
    lq_rig_advance(rig, 991);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 1);
}

LQ_LOOP_TEST(whatever_ends_a_wait_also_ends_its_margin, 0, 5)
{
    static const char *const responses[] = {"T 2 k", "T 2 k", "", "E 1", "F Q 5 2 k; E 6"};
    enter_margin();
    if (_i == 0) {
        lq_rig_send_text(b, "C 2 k; C 2 k");
    } else if (_i == 1) {
        lq_rig_send_eof(b);
    } else if (_i == 2) {
        lq_rig_break(b);
    } else if (_i == 3) {
        lq_rig_send(b, "?", 1);
    } else {
        lq_rig_stop(rig);
    }
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, responses[_i]);
    lq_rig_advance(rig, 100);
    LQ_RECEIVES(b, "");
}

LQ_TEST(an_attempt_after_the_margin_began_is_a_new_waiter)
{
    enter_margin();
    ask(b, "Q 9 9000 1 4 b2 k; R 1 k", "R 1 k");
    ask(c, "R 2 k", "A 2 3 k; R 2 k");
    lq_rig_advance(rig, 10);
    LQ_RECEIVES(b, "A 3 4 k; T 2 k");
}
