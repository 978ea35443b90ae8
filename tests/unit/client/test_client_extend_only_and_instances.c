/* Tests the client core's extend-only renewals, and how it handles instance IDs and quarantine. */
#include "lq_error_text.h"
#include "lq_lease.h"
#include "support/client_rig.h"

static void expect_why(enum loquet_result result, enum lq_why why, uint64_t now_ms)
{
    expect(result, now_ms);
    ck_assert_int_eq(outcome.why, why);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- Extend-only renewals. */

LQ_TEST(renewal_is_resent_as_extend_only)
{
    struct lq_connection *connection;
    struct lq_frame frame;

    (void)submit(LQ_GOAL_RENEW, 0);
    connection = connect_to(1, true, 0);
    ck_assert_int_eq(written(connection, 0).op, 'X');
    lq_core_lost(core, connection, 10, LQ_WHY_EOF, 0);
    connection = connect_to(1, true, 100);
    frame = written(connection, 100);
    ck_assert(frame.op == 'X' && frame.lease_ms == 30000);
    answer(connection, frame, 'K', 110);
    expect(LOQUET_RENEWED, 110);
    ck_assert_uint_eq(outcome.n_stray, 0);
}

/* Starts a renewal that shortens the lease. The client first sends EXTEND_ONLY, which the server
 * answers with "unchanged". `ret_frame` receives the EXTEND that the client sends next. */
static struct lq_connection *shortening(struct lq_frame *ret_frame)
{
    struct lq_connection *connection;

    use_addresses(2);
    (void)submit(LQ_GOAL_RENEW, 0);
    connection = connect_to(1, true, 0);
    answer(connection, written(connection, 0), 'X', 10);
    expect_nothing(10);
    *ret_frame = written(connection, 10);
    ck_assert(ret_frame->op == 'L' && ret_frame->lease_ms == 30000);
    return connection;
}

LQ_TEST(unchanged_response_is_followed_by_a_shortening_renewal)
{
    struct lq_frame frame;
    struct lq_connection *connection = shortening(&frame);

    answer(connection, frame, 'K', 20);
    expect(LOQUET_RENEWED, 20);
    ck_assert(outcome.n_stray == 0 && outcome.ends_ms == 10 + 29400);
}

LQ_TEST(shortening_is_not_resent_after_a_loss)
{
    struct lq_frame frame;
    struct lq_connection *connection = shortening(&frame);

    lq_core_lost(core, connection, 20, LQ_WHY_EOF, 0);
    expect(LOQUET_INDETERMINATE, 20);
    ck_assert_uint_eq(outcome.n_stray, 1);
}

LQ_TEST(shortening_does_not_fail_over)
{
    struct lq_frame frame;

    (void)shortening(&frame);
    lq_core_tick(core, 2999);
    expect_no_dial(2999);
    lq_core_tick(core, 3000);
    expect(LOQUET_INDETERMINATE, 3000);
    ck_assert_uint_eq(outcome.n_stray, 1);
}

LQ_TEST(refused_shortening_changed_nothing)
{
    struct lq_frame frame;
    struct lq_connection *connection = shortening(&frame);

    refuse(connection, frame, LQ_REASON_NO_LEADER, 20);
    lq_core_tick(core, 3000);
    expect_why(LOQUET_CLOSED, LQ_WHY_NO_LEADER, 3000);
    ck_assert_uint_eq(outcome.n_stray, 0);
}

LQ_TEST(unchanged_response_to_a_shortening_renewal_closes_the_connection)
{
    struct lq_frame frame;
    struct lq_connection *connection = shortening(&frame);

    answer(connection, frame, 'X', 20);
    ck_assert(lq_core_is_closed(connection));
}

/* ---- Connections to two different cluster instances. */

/* Connects the connection for non-waiting requests to a cluster with instance ID 1, and the
 * connection of a waiting acquire to a cluster with instance ID 2. */
static void connect_both(struct lq_connection **ret_old, struct lq_connection **ret_new)
{
    (void)submit(LQ_GOAL_RELEASE, 0);
    *ret_old = connect_to(1, true, 0);
    answer(*ret_old, written(*ret_old, 0), 'R', 0);
    expect(LOQUET_RELEASED, 0);
    (void)acquire(10000, 30, 100);
    *ret_new = connect_to(2, true, 100);
    expect_no_dial(100);
}

static void answer_ping(struct lq_connection *connection, uint64_t now_ms)
{
    struct lq_frame ping = written(connection, now_ms);

    ck_assert_int_eq(ping.op, 'P');
    expect_silence(connection, now_ms);
    answer(connection, ping, 'P', now_ms);
    expect_no_dial(now_ms);
}

LQ_TEST(two_live_instances_refuse_acquires)
{
    struct lq_connection *old, *new;

    connect_both(&old, &new);
    answer_ping(new, 110);
    expect_nothing(110);
    answer_ping(old, 120);
    expect_why(LOQUET_CLOSED, LQ_WHY_TWO_INSTANCES, 120);
    ck_assert(!outcome.maybe_sent && lq_error_text_is_outage(&outcome));
    ck_assert(outcome.conflict.instances[0] == 1 && outcome.conflict.instances[1] == 2);
    (void)submit(LQ_GOAL_RENEW, 200);
    answer(old, written(old, 200), 'K', 200);
    expect(LOQUET_RENEWED, 200);
}

LQ_TEST(silent_instance_is_dropped)
{
    struct lq_connection *old, *new;

    connect_both(&old, &new);
    answer_ping(new, 110);
    lq_core_tick(core, 100 + LQ_INSTANCE_CHECK_TIMEOUT_MS - 1);
    ck_assert(lq_core_is_open(old));
    lq_core_tick(core, 100 + LQ_INSTANCE_CHECK_TIMEOUT_MS);
    ck_assert(lq_core_is_closed(old));
    expect_no_dial(2100);
    answer_ping(new, 2100); /* the connection was quiet */
    ck_assert_int_eq(written(new, 2100).op, 'Q');
}

LQ_TEST(unsent_acquire_is_requeued_on_an_instance_conflict)
{
    struct lq_connection *common, *waiting;

    (void)submit(LQ_GOAL_PING, 0);
    common = connect_to(1, true, 0);
    (void)acquire(10000, 30, 0);
    waiting = connect_to(0, true, 0);
    ck_assert_int_eq(shown(waiting, 0).op, 'Q');
    answer_frame(waiting, &(struct lq_frame){.op = LQ_OP_INSTANCE, .owner = 2}, 0);
    expect_no_dial(0);
    answer_ping(waiting, 0);
    ck_assert(lq_core_is_open(common));
}

static void record_failure(void *context, const struct lq_notice *notice)
{
    if (notice->kind == LOQUET_EVENT_RENEW_FAILED) {
        *(enum lq_why *)context = notice->outcome->why;
    }
}

LQ_TEST(auto_renewal_names_another_instance_as_its_failure)
{
    static enum lq_why why;
    struct lq_request_params lock = params_of(LQ_GOAL_RENEW, 0);
    struct lq_lease lease = {0};

    lq_core_on_notice(core, record_failure, &why);
    lq_core_start_auto_renewal(core, &lease, &lock, &(struct lq_lease_info){0, 29400, UINT32_MAX});
    lease.instance = INSTANCE + 1;
    stop_watching(&lease);
    lq_core_tick(core, 10000);
    expect_silence(connect_now(10000), 10000);
    expect_no_dial(10000);
    ck_assert_int_eq(why, LQ_WHY_OTHER_INSTANCE);
    lq_core_stop_auto_renewal(core, &lease);
}

/* ---- Servers that are not ready, because of a quarantine or an outage. */

LQ_TEST(acquire_fails_in_quarantine_without_being_sent)
{
    assume_outage();
    (void)acquire(0, 30, 0);
    expect_silence(connect_unready(LQ_REASON_QUARANTINE, 0), 0);
    expect_why(LOQUET_BUSY, LQ_WHY_QUARANTINE, 0);
    ck_assert(lq_error_text_is_outage(&outcome));
}

/* The client sends a release even to a server that is in quarantine. When `_i` is 1, the client is
 * not permitted to learn why the server is not ready. It must send the release in that case too. */
LQ_LOOP_TEST(release_is_sent_during_quarantine, 0, 2)
{
    struct lq_connection *connection;

    (void)submit(LQ_GOAL_RENEW, 0);
    (void)submit(LQ_GOAL_RELEASE, 0);
    connection = connect_unready(_i == 0 ? LQ_REASON_QUARANTINE : LQ_REASON_NO_RIGHT, 0);
    answer(connection, written(connection, 0), 'R', 10);
    expect(LOQUET_RELEASED, 10);
    expect_silence(connection, 10);
}

LQ_TEST(release_waits_for_a_leader)
{
    struct lq_connection *connection;

    (void)submit(LQ_GOAL_RELEASE, 0);
    connection = connect_unready(LQ_REASON_NO_LEADER, 0);
    expect_silence(connection, 0);
    inform(connection, true, 10);
    ck_assert_int_eq(written(connection, 10).op, 'R');
}

LQ_TEST(server_becomes_ready_while_asked_why_it_is_not)
{
    struct lq_connection *connection;
    struct lq_frame inquiry;

    (void)acquire(0, 30, 0);
    connection = connect_to(1, false, 0);
    inquiry = written(connection, 0);
    inform(connection, true, 10);
    answer(connection, inquiry, 'N', 10);
    ck_assert_int_eq(written(connection, 10).op, 'Q');
}

/* A FAILED response arrives after the client has sent CANCEL. Bit 0 of the loop index `_i` selects
 * the reason in that response. Bit 1 selects whether the caller canceled the acquire or its wait
 * timed out. */
LQ_LOOP_TEST(failed_response_after_cancel_is_not_reported_as_lock_held, 0, 4)
{
    bool is_quarantine = (_i & 1) != 0, is_given_up = (_i & 2) != 0;
    struct lq_operation *request = acquire(1000, 30, 0);
    struct lq_connection *connection = connect_to(1, true, 0);
    struct lq_frame frame = written(connection, 0);

    if (is_given_up) {
        lq_core_cancel(core, request, 999);
    }
    lq_core_tick(core, 1000);
    ck_assert_int_eq(written(connection, 1000).op, 'C');
    refuse(connection, frame, is_quarantine ? LQ_REASON_QUARANTINE : LQ_REASON_NO_LEADER, 1010);
    expect_why(LOQUET_TIMEOUT,
               is_given_up     ? LQ_WHY_CANCELED
               : is_quarantine ? LQ_WHY_QUARANTINE
                               : LQ_WHY_NO_LEADER,
               1010);
    ck_assert(lq_error_text_is_outage(&outcome) == !is_given_up);
}
