/* Tests sessions whose requests wait in the scheduler. The in-memory backend's limit on grants per
 * millisecond causes the overload, so that a test controls it with the clock. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

#include <string.h>

#define GRANTS_PER_MS 100

static void set_up(void)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.local.grants_per_ms = GRANTS_PER_MS;
    lq_three_clients_begin(&options);
    lq_three_clients_hold();
}

LQ_FIXTURE(.setup = set_up, .teardown = lq_three_clients_teardown, .timeout_s = 60);

static void flood(struct lq_rig_client *client, unsigned n)
{
    static unsigned next_key;
    for (unsigned i = 0; i < n; i++) {
        lq_rig_send_text(client, "A 0 200 %u f%u", i, next_key++);
    }
    lq_rig_run_until_idle(rig);
}

static uint64_t last_token(void)
{
    return lq_rig_counts(rig).last_token;
}

LQ_TEST(grants_never_outrun_the_clock)
{
    flood(b, 20000);
    for (uint64_t ms = 1; ms < 200; ms++) {
        ck_assert_uint_eq(last_token(), ms * GRANTS_PER_MS);
        lq_rig_advance(rig, 1);
    }
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_ACQUIRE), 20000);
}

LQ_TEST(unused_credit_allows_a_burst_of_one_second)
{
    lq_rig_advance(rig, 60000);
    flood(b, 1100 * GRANTS_PER_MS);
    ck_assert_uint_eq(last_token(), 1 + 1000 * GRANTS_PER_MS);
}

LQ_TEST(a_flood_waits_in_its_socket_while_others_are_served)
{
    flood(b, 50000);
    ck_assert(!lq_session_wants_input(b->session));
    ck_assert_uint_le(lq_hub_counters(rig->hub).requests, GRANTS_PER_MS + LQ_READ_AHEAD_MAX);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).overloaded, GRANTS_PER_MS - 1);
    lq_rig_send_text(a, "K 9 1 k");
    lq_rig_send_text(c, "A 0 5 7 quiet");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "K 1 k");
    LQ_RECEIVES(c, "A 101 7 quiet");
}

LQ_TEST(pings_cancels_and_renewals_pass_the_backlog_of_their_connection)
{
    lq_rig_send_text(a, "A 60 5 77 k");
    flood(a, 2000);
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_ACQUIRE), GRANTS_PER_MS - 1);
    lq_rig_send_text(a, "C 77 k; K 9 1 k; P 5");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "P 5; T 77 k; K 1 k");
}

LQ_TEST(a_cancel_stays_behind_its_acquire)
{
    flood(b, 500);
    lq_rig_send_text(b, "A 60 5 77 k; C 77 k");
    lq_rig_advance(rig, 10);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_TIMEOUT), 1);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

LQ_TEST(a_half_closed_connection_gets_every_response)
{
    flood(b, 10000);
    lq_rig_send_eof(b);
    lq_rig_advance(rig, 200);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_ACQUIRE), 10000);
    ck_assert_int_eq(b->end, LQ_RIG_CLOSED);
}

/* The backlog ends with a cancel, which does not count as a pending request. */
LQ_TEST(the_backlog_of_a_closed_connection_leaves_no_lock_behind)
{
    lq_rig_send_text(b, "A 60 5 77 k");
    flood(b, 1000);
    lq_rig_send_text(b, "C 1 f0");
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
    lq_rig_advance(rig, 50);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, GRANTS_PER_MS); /* the delivered grants */
    lq_three_clients_check_idle(2);
}

LQ_TEST(a_broken_connection_is_read_beyond_its_read_ahead)
{
    flood(a, 2 * LQ_READ_AHEAD_MAX);
    lq_rig_send_text(a, "R 1 k");
    lq_session_broken(a->session);
    lq_rig_run_until_idle(rig);
    lq_rig_break(a);
    lq_rig_advance(rig, 200);
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 0);
}

LQ_TEST(a_shutdown_responds_to_every_request_that_was_read)
{
    uint64_t n_read;
    flood(b, 10000);
    n_read = lq_hub_counters(rig->hub).requests - 1;
    lq_rig_stop(rig);
    lq_rig_advance(rig, 200);
    ck_assert(lq_hub_has_stopped(rig->hub));
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_ACQUIRE), n_read);
    ck_assert_uint_eq(last_token(), 1 + n_read);
}

LQ_TEST(a_new_acl_applies_to_queued_acquires)
{
    static const char rules[] = "lock other *\n";
    struct lq_acl_fault fault;
    struct lq_acl *acl = lq_acl_new((const uint8_t *)rules, strlen(rules), &fault);
    ck_assert_ptr_nonnull(acl);
    lq_session_set_names(b->session, "revoked", "");
    flood(b, 1000);
    lq_rig_send_text(b, "A 60 5 77 k");
    lq_rig_run_until_idle(rig);
    lq_hub_set_acl(rig->hub, acl);
    lq_rig_run_until_idle(rig);
    lq_rig_advance(rig, 20);
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_BUSY), 1002 - GRANTS_PER_MS);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
    lq_hub_set_acl(rig->hub, NULL);
    lq_acl_free(acl);
}

/* Neither pings nor names pass the scheduler, so they need their own backpressure. */
LQ_LOOP_TEST(pings_and_names_are_processed_in_turns, 0, 2)
{
    enum { N_CLIENTS = 64, N_EACH = 800 };
    uint64_t n_expected = lq_hub_counters(rig->hub).requests + N_CLIENTS * N_EACH;
    uint8_t bytes[10 * N_EACH];
    for (size_t i = 0; i < N_EACH; i++) {
        memcpy(bytes + 10 * i, _i == 0 ? "Pnonce678\n" : "Imy-name1\n", 10);
    }
    for (int i = 0; i < N_CLIENTS; i++) {
        struct lq_session *session = lq_rig_connect(rig)->session;
        lq_session_input(session, bytes, sizeof bytes);
        ck_assert(!lq_session_wants_input(session));
    }
    while (lq_rig_is_busy(rig)) {
        uint64_t before = lq_hub_counters(rig->hub).requests;
        lq_rig_iterate(rig);
        ck_assert_uint_le(lq_hub_counters(rig->hub).requests - before, 2 * LQ_ITERATION_WORK);
    }
    ck_assert_uint_eq(lq_hub_counters(rig->hub).requests, n_expected);
}

LQ_TEST(a_broken_connection_is_not_read_beyond_a_flood_of_pings)
{
    lq_session_broken(b->session);
    for (int i = 0; i < 10 * LQ_ITERATION_WORK && lq_session_wants_input(b->session); i++) {
        lq_session_input(b->session, (const uint8_t *)"Pnonce678\n", 10);
    }
    ck_assert_uint_eq(lq_hub_input_work(rig->hub), LQ_ITERATION_WORK);
    lq_rig_break(b);
}

/* The read-ahead pauses the connection just when it reaches its limit on pending requests. */
LQ_TEST(a_connection_at_its_request_limit_resumes_after_a_pause)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.requests_max = 1;
    options.local.grants_per_ms = GRANTS_PER_MS;
    lq_three_clients_teardown();
    lq_three_clients_begin(&options);
    lq_three_clients_hold();
    lq_rig_send_text(b, "A 60 5 77 k");
    for (int i = 0; i < 4 * LQ_READ_AHEAD_MAX; i++) {
        lq_rig_send_text(b, "C 1 x");
    }
    lq_rig_send_text(b, "P 5; C 77 k");
    lq_rig_advance(rig, 10);
    LQ_RECEIVES(b, "P 5; T 77 k");
}
