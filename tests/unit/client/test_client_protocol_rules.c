/* Tests the client core against "Client rules" of docs/internals/protocol.md, without sockets.
 * test_client_server_readiness.c covers the "prefer a ready server" rule. */
#include "support/client_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- The "one deadline" rule: a retried acquire keeps its deadline and its owner id. */

LQ_TEST(retries_keep_deadline_and_owner)
{
    struct lq_connection *connection;
    (void)acquire(5000, 30, 1000);
    connection = connect_now(1001);
    ck_assert_int_eq(shown(connection, 1001).wait_ms, 4999); /* encoded, but not written */
    lq_core_lost(core, connection, 3001, LQ_WHY_BROKEN, 0);
    ck_assert_uint_eq(closed(), 1);
    connection = connect_now(4500);
    ck_assert_uint_eq(shown(connection, 4500).owner, last_owner);
    ck_assert_uint_eq(lq_core_due_ms(core), 0); /* output is pending */
    lq_core_full(core, connection);
    ck_assert_uint_le(lq_core_due_ms(core), 4500); /* another connection may take the request */
    connection = connect_now(4500);
    ck_assert_uint_eq(written(connection, 4500).owner, last_owner);
    lq_core_tick(core, 5999);
    ck_assert_int_eq(written(connection, 5999).op, 'P');
    ck_assert_uint_eq(lq_core_due_ms(core), 6000);
    lq_core_tick(core, 6000);
    ck_assert_int_eq(written(connection, 6000).op, 'C');
}

LQ_TEST(queued_until_the_one_deadline)
{
    (void)acquire(100, 30, 1000);
    for (uint64_t now_ms = 1000; now_ms < 1100; now_ms++) {
        size_t address;
        struct lq_connection *connection = lq_core_next_dial(core, now_ms, &address);
        if (connection != NULL) {
            lq_core_lost(core, connection, now_ms, LQ_WHY_DIAL, 0);
        }
        lq_core_tick(core, now_ms);
        expect_nothing(now_ms);
    }
    lq_core_tick(core, 1100);
    expect(LOQUET_TIMEOUT, 1100);
    ck_assert_int_eq(outcome.why, LQ_WHY_DIAL);
    ck_assert(lq_core_is_idle(core));
}

/* ---- The "recompute the wait" rule. */

LQ_TEST(wire_wait_shrinks)
{
    struct lq_connection *connection;
    (void)acquire(5000, 30, 1000);
    connection = connect_now(1001);
    ck_assert_int_eq(shown(connection, 1001).wait_ms, 4999);
    ck_assert_int_eq(shown(connection, 3000).wait_ms, 3000);
    lq_core_lost(core, connection, 3001, LQ_WHY_BROKEN, 0);
    connection = connect_now(4500);
    ck_assert_int_eq(shown(connection, 4500).wait_ms, 1500);
    ck_assert_int_eq(shown(connection, 5000).wait_ms, 1000);
    ck_assert_int_eq(written(connection, 5999).wait_ms, 1);
}

LQ_TEST(longest_wait_fits)
{
    struct lq_frame frame;
    (void)acquire_sent(LQ_WAIT_MAX_MS, 255, 1000, &frame);
    ck_assert_int_eq(frame.wait_ms, LQ_WAIT_MAX_MS);
    ck_assert_int_eq(frame.lease_ms, 255000);
}

LQ_TEST(partly_written_frame_is_not_reencoded)
{
    uint8_t whole[CLAIM_BYTES];
    struct lq_connection *connection;
    size_t n;
    (void)acquire(5000, 30, 1000);
    connection = connect_now(1000);
    memcpy(whole, lq_core_output(core, connection, 1000, &n), sizeof whole);
    write_some(connection, 1000, 2);
    ck_assert_mem_eq(lq_core_output(core, connection, 3000, &n), whole + 2, sizeof whole - 2);
    ck_assert_uint_eq(n, CLAIM_BYTES - 2);
}

/* ---- The "cancel at the deadline" rule, for queued and for sent requests. */

LQ_TEST(queued_at_the_deadline_is_a_timeout)
{
    struct lq_connection *connection;
    (void)acquire(2000, 30, 1000);
    connection = connect_now(2999);
    expect_silence(connection, 3000);
    expect(LOQUET_TIMEOUT, 3000);
    ck_assert(!outcome.maybe_sent);
    ck_assert_int_eq(outcome.why, LQ_WHY_NOT_SENT);
    lq_core_lost(core, connection, 3500, LQ_WHY_EOF, 0);
    (void)acquire(2000, 30, 4000);
    (void)dial(4000);
    lq_core_tick(core, 5999);
    expect_nothing(5999);
    lq_core_tick(core, 6000);
    expect(LOQUET_TIMEOUT, 6000);
}

LQ_TEST(outcome_is_unknown_after_one_byte_was_written)
{
    struct lq_connection *connection;
    (void)acquire(0, 30, 1000);
    connection = connect_now(1000);
    write_some(connection, 1000, 1);
    lq_core_lost(core, connection, 1100, LQ_WHY_BROKEN, 32);
    expect(LOQUET_INDETERMINATE, 1100);
    ck_assert(outcome.maybe_sent);
    ck_assert_int_eq(outcome.why, LQ_WHY_BROKEN);
    ck_assert_int_eq(outcome.code, 32);
    ck_assert_int_eq(written(connect_now(2000), 2000).op, 'Z'); /* abandoned, and not resent */
}

LQ_TEST(outcome_is_unknown_if_disconnected_after_sending)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(0, 30, 1000, &frame);
    lq_core_lost(core, connection, 1100, LQ_WHY_EOF, 0);
    expect(LOQUET_INDETERMINATE, 1100);
    ck_assert_int_eq(outcome.why, LQ_WHY_EOF);
}

LQ_LOOP_TEST(cancel_is_sent_at_the_deadline_and_response_is_awaited, 0, 2)
{
    static const char answers[] = {'T', 'B'};
    static const enum loquet_result results[] = {LOQUET_TIMEOUT, LOQUET_BUSY};
    struct lq_frame frame, cancel;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    lq_core_tick(core, 2999);
    answer(connection, written(connection, 2999), 'P', 2999); /* a waiting acquire pings */
    expect_silence(connection, 2999);
    lq_core_tick(core, 3000);
    cancel = written(connection, 3000);
    ck_assert_int_eq(cancel.op, 'C');
    ck_assert_uint_eq(cancel.owner, frame.owner);
    answer(connection, frame, answers[_i], 3000 + LQ_DEADLINE_MARGIN_MS);
    expect(results[_i], 4300);
    ck_assert(lq_core_is_open(connection));
}

LQ_TEST(grant_after_cancel_is_released)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    lq_core_tick(core, 3000);
    ck_assert_int_eq(written(connection, 3000).op, 'C');
    answer(connection, frame, 'A', 3100);
    expect_late(3100);
}

LQ_TEST(unanswered_cancel_closes_the_connection)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    lq_core_tick(core, 3000);
    lq_core_tick(core, 3000 + LQ_DEADLINE_MARGIN_MS - 1);
    expect_nothing(4249);
    lq_core_tick(core, 3000 + LQ_DEADLINE_MARGIN_MS);
    expect(LOQUET_INDETERMINATE, 4250);
    ck_assert_int_eq(outcome.why, LQ_WHY_RESPONSE_TIMEOUT);
    ck_assert(!lq_core_is_open(connection));
    ck_assert_uint_eq(closed(), 1);
}

LQ_TEST(outcome_is_unknown_if_disconnected_after_the_deadline)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    lq_core_tick(core, 3000);
    lq_core_lost(core, connection, 3001, LQ_WHY_EOF, 0);
    expect(LOQUET_INDETERMINATE, 3001);
}

/* ---- An acquire without a wait is never resent. test_client_claims.c covers those that wait. */

LQ_TEST(acquire_is_never_resent)
{
    struct lq_frame frame, next;
    struct lq_connection *connection;
    use_addresses(3);
    connection = acquire_sent(0, 30, 1000, &frame);
    lq_core_lost(core, connection, 1001, LQ_WHY_BROKEN, 0);
    expect(LOQUET_INDETERMINATE, 1001);
    (void)acquire(0, 30, 2000);
    connection = connect_now(2000);
    ck_assert_int_eq(written(connection, 2000).op, 'Z');
    next = written(connection, 2000);
    ck_assert(next.op == 'Q' && !lq_claim_matches(&next.claim, &frame.claim));
    expect_silence(connection, 2000);
}

/* ---- The "release a late grant" rule, including responses exactly at the deadline. */

LQ_TEST(grant_is_late_at_delivery)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    answer(connection, frame, 'A', 2999);
    expect_late(3000);
    ck_assert(lq_core_is_open(connection)); /* the connection can stay open */
}

LQ_TEST(grant_is_in_time_at_delivery)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    answer(connection, frame, 'A', 2998);
    ck_assert_uint_eq(lq_core_due_ms(core), 0);
    expect(LOQUET_ACQUIRED, 2999);
    ck_assert_uint_eq(outcome.token, TOKEN);
    ck_assert_uint_eq(outcome.owner, last_owner);
    ck_assert_uint_eq(outcome.sent_ms, 1000);
    ck_assert_uint_eq(outcome.ends_ms, 1000 + 29400); /* counted from when the acquire was sent */
    ck_assert_uint_eq(outcome.address, 0);
    ck_assert(lq_core_is_idle(core));
}

LQ_LOOP_TEST(answer_in_the_instant_of_the_deadline, 0, 3)
{
    static const char answers[] = {'A', 'T', 'B'};
    static const enum loquet_result results[] = {LOQUET_INDETERMINATE, LOQUET_TIMEOUT, LOQUET_BUSY};
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    /* The response is read before the core notices the deadline. */
    answer(connection, frame, answers[_i], 3000);
    lq_core_tick(core, 3000);
    if (answers[_i] == 'A') {
        expect_late(3000);
    } else {
        expect(results[_i], 3000);
    }
}

LQ_TEST(expired_grant_is_not_delivered)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(100000, 1, 1000, &frame);
    answer(connection, frame, 'A', 1400);
    expect_late(1980);
}

/* The client releases a grant that arrived too late. It retries that release on other connections
 * for the lease and the grace period. */
LQ_TEST(cleanup_release_is_retried)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 4, 1000, &frame);
    answer(connection, frame, 'A', 2999);
    expect(LOQUET_INDETERMINATE, 3000);
    connection = connect_now(3000);
    ck_assert_int_eq(written(connection, 3000).op, 'R');
    lq_core_lost(core, connection, 3001, LQ_WHY_EOF, 0);
    lq_core_lost(core, dial(3100), 3100, LQ_WHY_DIAL, 0);
    connection = connect_now(3200);
    ck_assert_int_eq(written(connection, 3200).op, 'R');
    ck_assert(!lq_core_is_idle(core));
    lq_core_tick(core, 7000); /* without a leader, the 4 s lease may still be running */
    ck_assert(!lq_core_is_idle(core));
    lq_core_tick(core, 7000 + LQ_RELEASE_GRACE_MS);
    ck_assert(lq_core_is_idle(core));
    expect_nothing(7000 + LQ_RELEASE_GRACE_MS);
}

/* ---- A "timeout" or "busy" response means that the lock was definitely not acquired. */

LQ_LOOP_TEST(timeout_and_busy_are_definitive, 0, 2)
{
    static const char answers[] = {'T', 'B'};
    static const enum loquet_result results[] = {LOQUET_TIMEOUT, LOQUET_BUSY};
    static const enum lq_why whys[] = {LQ_WHY_HELD, LQ_WHY_FULL};
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(2000, 30, 1000, &frame);
    answer(connection, frame, answers[_i], 1500);
    lq_core_lost(core, connection, 1500, LQ_WHY_EOF, 0);
    expect(results[_i], 9000); /* the result stands even if it is collected after the deadline */
    ck_assert_int_eq(outcome.why, whys[_i]);
}

/* ---- A non-waiting acquire makes only one attempt. */

LQ_TEST(non_waiting_acquire_times_out_after_five_seconds)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent(0, 30, 1000, &frame);
    ck_assert_int_eq(frame.wait_ms, 0);
    lq_core_tick(core, 3000); /* sends a PING */
    answer(connection, written(connection, 3000), 'P', 3000);
    lq_core_tick(core, 5999);
    expect_nothing(5999);
    lq_core_tick(core, 6000);
    expect(LOQUET_INDETERMINATE, 6000);
    ck_assert(!lq_core_is_open(connection));
    (void)acquire(0, 30, 7000);
    (void)dial(11000);
    lq_core_tick(core, 12000);
    expect(LOQUET_CLOSED, 12000);
    ck_assert(!outcome.maybe_sent);
}

LQ_TEST(unsent_acquire_goes_to_another_address)
{
    size_t first, second;
    struct lq_connection *connection;
    struct lq_frame frame;
    use_addresses(2);
    (void)acquire(0, 30, 1000);
    connection = lq_core_next_dial(core, 1000, &first);
    lq_core_lost(core, connection, 1001, LQ_WHY_DIAL, 0);
    connection = lq_core_next_dial(core, 1001, &second);
    ck_assert_ptr_nonnull(connection);
    ck_assert_uint_ne(first, second);
    lq_core_connected(core, connection, 1002);
    answer_probes(connection, 1002);
    frame = written(connection, 1002);
    ck_assert_uint_eq(frame.owner, last_owner);
    ck_assert_int_eq(frame.wait_ms, 0);
    answer(connection, frame, 'T', 1003);
    expect(LOQUET_TIMEOUT, 1003);
    ck_assert(outcome.maybe_sent);
}

LQ_TEST(each_server_is_tried_once)
{
    use_addresses(3);
    assume_outage();
    (void)acquire(0, 30, 1000);
    for (int i = 0; i < 3; i++) {
        expect_nothing(1000);
        lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    }
    expect(LOQUET_CLOSED, 1000);
    ck_assert_int_eq(outcome.code, 111);
    ck_assert_uint_lt(outcome.address, 3);
}
