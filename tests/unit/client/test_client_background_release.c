/* Releases that continue in the background (lq_background_release.h). */
#include "lq_lock_state.h"
#include "support/client_rig.h"

#define OLD 7 /* cluster instances */
#define NEW 8

#define LEASE_MS 30000
#define ENDED_MS LQ_REQUEST_TIMEOUT_MS /* when a release that began at time 0 fails */

static struct lq_lock_state lock;

static void setup_lock(void)
{
    struct lq_connection *connection;

    setup();
    (void)acquire(0, LEASE_MS / 1000, 0);
    connection = connect_to(OLD, true, 0);
    answer(connection, written(connection, 0), 'A', 0);
    expect(LOQUET_ACQUIRED, 0);
    lq_lock_state_init(&lock, "key", 3, 0);
    lq_lock_state_granted(&lock, LEASE_MS, &outcome);
    lq_core_lost(core, connection, 0, LQ_WHY_EOF, 0);
    (void)closed();
}

static void teardown_lock(void)
{
    lq_lock_state_done(&lock);
    teardown();
}

LQ_FIXTURE(.setup = setup_lock, .teardown = teardown_lock);

static void begin_release(uint64_t now_ms)
{
    const struct lq_request_params params =
        lq_lock_state_params(&lock, LQ_GOAL_RELEASE, now_ms + LQ_REQUEST_TIMEOUT_MS);

    lq_lock_state_begin_release(&lock, core);
    (void)lq_core_submit(core, &params, now_ms);
}

static void release_without_server(uint64_t now_ms)
{
    begin_release(now_ms);
    lq_core_tick(core, now_ms + ENDED_MS);
    expect(LOQUET_CLOSED, now_ms + ENDED_MS);
    lq_lock_state_end_release(&lock, &outcome);
}

LQ_LOOP_TEST(continues_for_a_lease_and_the_grace_period, 0, 2)
{
    uint64_t last_ms = ENDED_MS + LEASE_MS + LQ_RELEASE_GRACE_MS - 1;

    release_without_server(0);
    ck_assert(outcome.is_continued && !lq_lock_state_is_certain(&lock, ENDED_MS));
    ck_assert_uint_le(lq_core_linger_ms(core), ENDED_MS); /* it keeps no process alive */
    lq_core_tick(core, last_ms);
    ck_assert(lq_core_has_cleanup(core));
    if (_i == 0) {
        expect_cleanup_release(connect_to(OLD, true, last_ms), last_ms);
    } else {
        lq_core_tick(core, last_ms + 1);
        ck_assert(lq_core_is_idle(core));
    }
}

LQ_TEST(allows_for_an_unanswered_longer_renewal)
{
    lq_lock_state_begin_renewal(&lock, core, 3600000, 0);
    release_without_server(0);
    lq_core_tick(core, 3600000 + LQ_RELEASE_GRACE_MS);
    ck_assert(lq_core_has_cleanup(core));
}

LQ_TEST(second_call_adds_no_second_release)
{
    release_without_server(0);
    release_without_server(ENDED_MS);
    expect_cleanup_release(connect_to(OLD, true, 10000), 10000);
}

LQ_TEST(refusal_is_not_continued)
{
    struct lq_connection *connection;

    begin_release(0);
    connection = connect_to(OLD, true, 0);
    (void)written(connection, 0);
    lq_core_lost(core, connection, 0, LQ_WHY_EOF, 0);
    connection = connect_to(OLD, true, 100);
    refuse(connection, written(connection, 100), LQ_REASON_NO_RIGHT, 100);
    expect(LOQUET_INDETERMINATE, 100);
    ck_assert(!outcome.is_continued && lq_core_is_idle(core));
}

LQ_TEST(is_dropped_for_another_instance)
{
    struct lq_connection *connection;

    release_without_server(0);
    connection = connect_to(NEW, true, ENDED_MS);
    expect_silence(connection, ENDED_MS);
    expect_no_dial(ENDED_MS);
    ck_assert(lq_core_is_idle(core));
}

LQ_TEST(waits_until_the_server_knows_its_instance)
{
    struct lq_connection *connection;

    release_without_server(0);
    connection = connect_to(0, true, ENDED_MS);
    expect_no_dial(ENDED_MS);
    expect_silence(connection, ENDED_MS);
    answer_frame(connection, &(struct lq_frame){.op = LQ_OP_INSTANCE, .owner = OLD}, ENDED_MS);
    expect_cleanup_release(connection, ENDED_MS);
}

LQ_LOOP_TEST(enters_only_the_quarantine_of_its_instance, 0, 2)
{
    struct lq_connection *connection;

    release_without_server(0);
    connection = connect_to(_i == 0 ? OLD : NEW, false, ENDED_MS);
    refuse(connection, written(connection, ENDED_MS), LQ_REASON_QUARANTINE, ENDED_MS);
    if (_i == 0) {
        expect_cleanup_release(connection, ENDED_MS);
    } else {
        expect_silence(connection, ENDED_MS);
    }
}

LQ_TEST(closing_skips_the_backoff_and_is_bounded)
{
    release_without_server(0);
    lq_core_lost(core, dial(ENDED_MS), ENDED_MS, LQ_WHY_DIAL, 0);
    expect_no_dial(ENDED_MS);
    lq_core_shutdown(core, ENDED_MS);
    (void)dial(ENDED_MS);
    lq_core_tick(core, ENDED_MS + LQ_CLEANUP_RELEASE_MS);
    ck_assert(lq_core_is_idle(core));
}

LQ_TEST(many_are_sent_a_few_at_a_time)
{
    struct lq_request_params params = lq_lock_state_params(&lock, LQ_GOAL_RELEASE, 0);
    const uint64_t n = 3 * (uint64_t)LQ_RELEASES_MAX;
    struct lq_connection *connection;

    for (params.token = 1; params.token <= n; params.token++) {
        (void)lq_core_release_grant(core, &params, 0);
    }
    connection = connect_to(OLD, true, 0);
    ck_assert_uint_eq(connection->n_queued, LQ_RELEASES_MAX);
    for (uint64_t token = 1; token <= n; token++) {
        struct lq_frame release = written(connection, 0);
        ck_assert_uint_eq(release.token, token);
        answer(connection, release, 'R', 0);
        if (lq_core_timer_ms(core) == 0) {
            lq_core_tick(core, 0);
        }
        ck_assert_uint_le(connection->n_queued, LQ_RELEASES_MAX);
    }
    ck_assert(lq_core_is_idle(core));
}
