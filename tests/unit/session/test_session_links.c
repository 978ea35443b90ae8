/* Tests of links in sessions. test_session_rights.c tests the right that they need. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_scripted_backend.h"

static void ask(struct lq_rig_client *client, const char *requests, const char *responses)
{
    lq_rig_send_text(client, "%s", requests);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(client, responses);
}

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_TEST(the_links_of_a_waiting_attempt_are_refused_at_once_and_not_counted)
{
    struct lq_hub_counters counters;
    lq_three_clients_hold();
    ask(b, "Q 9000 5000 1 7 a1 k; n 5000 1 7 a1 k l; n 5000 1 7 a1 l m", "F n 18 7 l; F n 18 7 m");
    counters = lq_hub_counters(rig->hub);
    ck_assert_uint_eq(counters.busy + counters.timeouts, 0);
    ck_assert_uint_eq(counters.until_not_granted.counts[0], 0);
    ask(b, "C 7 l; C 7 k", "T 7 k");
}

LQ_TEST(the_grants_of_a_chain_that_were_not_sent_are_released)
{
    lq_rig_set_window(a, 0);
    ask(a, "Q 0 5000 1 7 a1 j; n 5000 1 7 a1 j k", "");
    lq_rig_break(a);
    lq_rig_run_until_idle(rig);
    ask(b, "A 0 5 1 j; A 0 5 2 k", "A 3 1 j; A 4 2 k");
}

static const char *const out_of_range[] = {
    "n 999 1 7 a1 j k",  "n 86400001 1 7 a1 j k", "n 5000 0 7 a1 j k",
    "n 5000 1 7 a0 j k", "n 5000 1 7 a1 j\nj k",  "n 5000 1 7 a1 \xff k",
};

LQ_TABLE_TEST(a_field_is_out_of_range, out_of_range)
{
    ask(a, out_of_range[_i], "F n 2 7 k");
}

LQ_TEST(the_previous_key_has_at_most_1024_bytes)
{
    lq_rig_send_text(a, "Q 0 5000 1 7 a1 %0*d", LQ_KEY_MAX, 0);
    lq_rig_send_text(a, "n 5000 1 7 a1 %0*d k", LQ_KEY_MAX, 0);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_ACQUIRE), 2);
    lq_rig_send_text(a, "n 5000 1 7 a1 %0*d l", LQ_KEY_MAX + 1, 0);
    ask(a, "", "F n 2 7 l");
}

LQ_FIXTURE(.setup = lq_script_setup, .teardown = lq_script_teardown);

LQ_LOOP_TEST(a_link_needs_level_7, 1, 8)
{
    lq_script.backend.level = (uint8_t)_i;
    ask(a, "n 5000 1 7 a1 j k", _i < 7 ? "F n 3 7 k" : "");
    ck_assert_uint_eq(lq_script.n_submitted, _i == 7);
}

LQ_TEST(a_link_that_no_leader_saw_does_not_count_as_busy)
{
    lq_script.backend.level = 7;
    ask(a, "n 5000 1 7 a1 j k", "");
    lq_script_answer(0, LQ_ANSWER_WITHDRAWN, 0);
    LQ_RECEIVES(a, "F n 4 7 k");
    ck_assert_uint_eq(lq_hub_counters(rig->hub).busy, 0);
}

static void set_up_with_four_requests(void)
{
    lq_script_setup_with_limit(4);
    lq_script.backend.level = 7;
}

LQ_FIXTURE(.setup = set_up_with_four_requests, .teardown = lq_script_teardown);

LQ_TEST(links_leave_half_of_the_pending_requests_to_others)
{
    ask(a, "Q 0 5000 1 7 a1 j; n 5000 1 7 a1 j k; n 5000 1 7 a1 k l; Q 0 5000 1 8 b1 m",
        "F n 18 7 l");
    ck_assert_uint_eq(lq_hub_counters(rig->hub).busy, 0);
}
