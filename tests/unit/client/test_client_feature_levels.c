/* Tests how the client core refuses servers below LQ_LEVEL_MIN. */
#include "lq_campaign.h"
#include "lq_error_text.h"
#include "support/client_rig.h"

#define LOW (LQ_LEVEL_MIN - 1)

static struct lq_holder holder;
static struct lq_key_state state;

LQ_FIXTURE(.setup = setup_three, .teardown = teardown);

static void announce(struct lq_connection *connection, uint8_t level, bool ready, uint64_t now_ms)
{
    const struct lq_frame info = {
        .op = LQ_OP_INFO, .level = level, .ready = ready, .key = (const uint8_t *)""};

    answer_frame(connection, &info, now_ms);
}

static struct lq_connection *connect_old(void)
{
    return connect_at_level(LOW, INSTANCE, true, 0);
}

/* Dials a server that only echoes the probe. */
static void connect_without_info(void)
{
    struct lq_connection *connection = dial(0);

    lq_core_connected(core, connection, 0);
    answer(connection, probes_written(connection, 0), 'P', 0);
    ck_assert(lq_core_is_closed(connection));
}

static void expect_refusal(struct lq_connection *connection)
{
    char text[256];

    expect_silence(connection, 0);
    expect_no_dial(0);
    expect(LOQUET_INVALID, 0);
    lq_error_text(&outcome, "h:1", text, sizeof text);
    ck_assert_str_eq(text, "h:1 is below feature level 5: upgrade all servers, then run "
                           "'loquet cluster raise'");
    ck_assert(!outcome.maybe_sent && outcome.address == connection->address);
    ck_assert(lq_core_is_idle(core));
}

static const struct {
    enum lq_goal goal;
    uint32_t wait_ms, lease_ms;
} refused[] = {{LQ_GOAL_ACQUIRE, 0, 30000},  {LQ_GOAL_ACQUIRE, 60000, 30000},
               {LQ_GOAL_ACQUIRE, 0, 300000}, {LQ_GOAL_RENEW, 0, 30000},
               {LQ_GOAL_WHO, 0, 0},          {LQ_GOAL_CHECK, 0, 0},
               {LQ_GOAL_WATCH, 0, 0}};

LQ_TABLE_TEST(requests_fail_at_once, refused)
{
    struct lq_request_params params = params_of(refused[_i].goal, 0);

    params.wait_ms = refused[_i].wait_ms;
    params.lease_ms = refused[_i].lease_ms;
    params.holder = &holder;
    params.state = &state;
    (void)lq_core_submit(core, &params, 0);
    expect_refusal(connect_old());
}

LQ_LOOP_TEST(a_server_without_info_is_skipped, 0, 2)
{
    struct lq_connection *connection;

    (void)acquire(_i == 0 ? 0 : 60000, 30, 0);
    connect_without_info();
    connection = connect_now(0);
    answer(connection, written(connection, 0), 'A', 0);
    expect(LOQUET_ACQUIRED, 0);
}

LQ_LOOP_TEST(a_request_is_invalid_if_no_server_sends_info, 0, 2)
{
    (void)acquire(_i == 0 ? 0 : 60000, 30, 0);
    for (int i = 0; i < 3; i++) {
        connect_without_info();
    }
    expect(LOQUET_INVALID, 0);
    ck_assert(outcome.why == LQ_WHY_NO_INFO && !outcome.maybe_sent);
}

LQ_TEST(a_campaign_ends)
{
    struct lq_request_params params = params_of(LQ_GOAL_ACQUIRE, 0);

    lq_campaign_prepare(&params, 0);
    (void)lq_core_submit(core, &params, 0);
    expect_refusal(connect_old());
}

LQ_TEST(an_observer_ends)
{
    const struct lq_request_params key = params_of(LQ_GOAL_WATCH, 0);
    const struct lq_client_watch *observer = lq_client_watch_observe(core, &key, 0);

    expect_silence(connect_old(), 0);
    ck_assert(observer->phase == LQ_CLIENT_WATCH_ENDED &&
              observer->outcome.why == LQ_WHY_FEATURE_LEVEL);
}

LQ_TEST(releases_and_pings_pass)
{
    struct lq_connection *connection;

    (void)submit(LQ_GOAL_RELEASE, 0);
    (void)submit(LQ_GOAL_PING, 0);
    connection = connect_old();
    answer(connection, written(connection, 0), 'R', 0);
    expect(LOQUET_RELEASED, 0);
    answer(connection, written(connection, 0), 'P', 0);
    expect(LOQUET_ALIVE, 0);
}

LQ_TEST(the_same_connection_works_after_the_raise)
{
    struct lq_connection *connection;

    (void)acquire(0, 30, 0);
    connection = connect_old();
    expect_refusal(connection);
    announce(connection, LQ_LEVEL_MIN, true, 10);
    (void)acquire(0, 30, 10);
    answer(connection, written(connection, 10), 'A', 10);
    expect(LOQUET_ACQUIRED, 10);
}

/* A node announces level 1 while it restarts, or awaits the creation of its cluster. */
LQ_TEST(a_server_that_is_not_ready_is_not_refused)
{
    struct lq_connection *connection;

    use_addresses(1);
    (void)acquire(60000, 30, 0);
    connection = connect_at_level(1, 0, false, 0);
    answer_inquiry(connection, LQ_REASON_NO_LEADER, 0);
    announce(connection, LQ_LEVEL_MAX, true, 5);
    announce(connection, 1, false, 5);
    expect_silence(connection, 5);
    expect_nothing(5);
    announce(connection, LQ_LEVEL_MAX, true, 10);
    ck_assert_int_eq(written(connection, 10).op, 'Q');
}

LQ_TEST(the_holder_query_of_an_acquire_is_not_sent)
{
    struct lq_request_params params = params_of(LQ_GOAL_ACQUIRE, 0);
    struct lq_connection *connection;

    params.holder = &holder;
    (void)lq_core_submit(core, &params, 0);
    connection = connect_now(0);
    answer(connection, written(connection, 0), 'T', 0);
    announce(connection, LOW, true, 0);
    expect_silence(connection, 0);
    expect(LOQUET_TIMEOUT, 0);
    ck_assert_int_eq(outcome.why, LQ_WHY_HELD);
}

LQ_TEST(an_unknown_attempt_stays_unknown_and_its_abandon_is_not_sent)
{
    struct lq_frame frame;

    lq_core_lost(core, acquire_sent(60000, 30, 0, &frame), 0, LQ_WHY_EOF, 0);
    expect_silence(connect_old(), 0);
    expect(LOQUET_INDETERMINATE, 0);
    expect_silence(connect_old(), 0);
    ck_assert(lq_core_is_idle(core));
}
