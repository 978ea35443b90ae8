/* Tests address selection, failure tracking and backoff in the client core. */
#include "lq_server_selection.h"
#include "support/client_rig.h"

/* Fails the next `n` dials, advancing `*now_ms` as far as necessary. */
static void fail_dials(size_t n, uint64_t *now_ms)
{
    for (size_t failed = 0; failed < n; ++*now_ms) {
        size_t address;
        struct lq_connection *connection = lq_core_next_dial(core, *now_ms, &address);
        if (connection != NULL) {
            lq_core_lost(core, connection, *now_ms, LQ_WHY_DIAL, 111);
            (void)closed();
            failed++;
        }
    }
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

LQ_TEST(every_address_is_tried)
{
    bool seen[5] = {false};
    use_addresses(5);
    (void)acquire(60000, 30, 1000);
    for (int i = 0; i < 5; i++) {
        size_t address;
        struct lq_connection *connection = lq_core_next_dial(core, 1000, &address);
        ck_assert_uint_lt(address, 5);
        ck_assert(!seen[address]);
        seen[address] = true;
        ck_assert(!lq_core_wants_lookup(core));
        lq_core_lost(core, connection, 1000, LQ_WHY_DIAL, 111);
    }
    expect_no_dial(1000);
    ck_assert(lq_core_wants_lookup(core));
    ck_assert(!lq_core_wants_lookup(core));
}

LQ_TEST(backoff_grows_with_jitter)
{
    uint64_t now_ms = 1000, before_ms;
    bool differ = false;
    (void)acquire(250000, 30, 1000);
    for (uint64_t backoff_ms = LQ_BACKOFF_MIN_MS; now_ms < 100000;) {
        uint64_t pause_ms;
        before_ms = now_ms - 1;
        fail_dials(1, &now_ms);
        pause_ms = now_ms - 1 - before_ms;
        if (before_ms >= 1000) {
            ck_assert_uint_ge(pause_ms, backoff_ms / 2);
            ck_assert_uint_le(pause_ms, backoff_ms);
            differ = differ || pause_ms != backoff_ms;
            backoff_ms = backoff_ms * 2 < LQ_BACKOFF_MAX_MS ? backoff_ms * 2 : LQ_BACKOFF_MAX_MS;
        }
    }
    ck_assert(differ);
}

LQ_TEST(success_ends_the_backoff)
{
    uint64_t now_ms = 1000;
    struct lq_connection *connection;
    (void)submit(LQ_GOAL_RELEASE, 1000);
    fail_dials(6, &now_ms);
    while (core->selection.not_before_ms > now_ms) {
        now_ms++;
    }
    connection = connect_now(now_ms);
    answer(connection, written(connection, now_ms), 'R', now_ms);
    expect(LOQUET_RELEASED, now_ms);
    ck_assert_uint_eq(core->selection.backoff_ms, LQ_BACKOFF_MIN_MS);
}

LQ_TEST(dial_times_out)
{
    (void)submit(LQ_GOAL_RELEASE, 1000);
    (void)dial(1000);
    ck_assert(lq_core_is_waiting(core));
    ck_assert_uint_eq(lq_core_timer_ms(core), 1000 + LQ_DIAL_TIMEOUT_MS);
    lq_core_tick(core, 1000 + LQ_DIAL_TIMEOUT_MS);
    ck_assert_uint_eq(closed(), 1);
    ck_assert_uint_gt(core->selection.not_before_ms, 3000);
}

/* A server that accepts connections and then closes them counts as unreachable. */
LQ_TEST(connection_without_an_answer_is_a_failure)
{
    struct lq_connection *connection;
    (void)submit(LQ_GOAL_RELEASE, 1000);
    connection = connect_now(1000);
    (void)written(connection, 1000);
    lq_core_lost(core, connection, 1001, LQ_WHY_EOF, 0);
    expect_no_dial(1001);
    ck_assert(lq_core_wants_lookup(core));
    ck_assert_uint_eq(closed(), 1);
    ck_assert_uint_eq(lq_core_due_ms(core), core->selection.not_before_ms);
}

LQ_TEST(stale_idle_connection_is_not_a_failure)
{
    struct lq_connection *connection;
    struct lq_frame frame;
    use_addresses(3);
    (void)submit(LQ_GOAL_PING, 1000);
    connection = connect_now(1000);
    answer(connection, written(connection, 1000), 'P', 1001);
    expect(LOQUET_ALIVE, 1001);
    ck_assert_uint_eq(outcome.address, connection->address);
    (void)submit(LQ_GOAL_RELEASE, 2000);
    frame = written(connection, 2000);
    /* Losing this connection does not count as a failure of the server's address. The connection
     * was idle before the release, and may have died long ago. */
    lq_core_lost(core, connection, 2000, LQ_WHY_EOF, 0);
    ck_assert_uint_eq(dial(2000)->address, connection->address);
    (void)frame;
}

LQ_TEST(broken_address_is_avoided)
{
    struct lq_connection *connection, *other;
    struct lq_frame frame;
    use_addresses(2);
    (void)submit(LQ_GOAL_RELEASE, 1000);
    (void)acquire(0, 30, 1000);
    connection = connect_now(1000);
    frame = written(connection, 1000);
    (void)written(connection, 1000);
    answer(connection, frame, 'R', 1001);
    expect(LOQUET_RELEASED, 1001);
    lq_core_lost(core, connection, 1002, LQ_WHY_BROKEN, 104);
    expect(LOQUET_INDETERMINATE, 1002);
    ck_assert_int_eq(outcome.code, 104);
    (void)submit(LQ_GOAL_RELEASE, 1003);
    other = dial(1003);
    ck_assert_uint_ne(other->address, connection->address);
    lq_core_lost(core, other, 1004, LQ_WHY_DIAL, 111); /* the first address is tried next */
    ck_assert_uint_eq(dial(1004)->address, connection->address);
}

/* When many connections to one dead server fail at once, that counts as a single failure. */
LQ_TEST(one_dead_server_is_one_failure)
{
    struct lq_connection *connections[5];
    use_addresses(2);
    for (int i = 0; i < 40; i++) {
        (void)acquire(60000, 30, 1000);
    }
    connections[0] = connect_now(1000);
    for (int i = 1; i < 5; i++) {
        connections[i] = dial(1000);
    }
    for (int i = 1; i < 5; i++) {
        lq_core_lost(core, connections[i], 1001, LQ_WHY_DIAL, 111);
    }
    ck_assert_uint_eq(core->selection.failures, 1);
    ck_assert_uint_ne(dial(1001)->address, connections[0]->address);
    expect_no_dial(1001); /* back to one dial at a time */
}

LQ_TEST(new_waiting_acquires_use_the_new_address)
{
    struct lq_frame frame;
    struct lq_connection *old, *common;
    use_addresses(2);
    old = acquire_sent(60000, 30, 1000, &frame);
    (void)submit(LQ_GOAL_RELEASE, 1000);
    common = connect_now(1000);
    (void)written(common, 1000);
    /* the response is slow, so the client switches to the other address */
    lq_core_tick(core, 2000);
    ck_assert_uint_ne(connect_now(2000)->address, old->address);
    /* The connection `old` has room for this acquire. It must not be used, because it is connected
     * to the previous address. */
    (void)acquire(60000, 30, 2001);
    ck_assert_uint_ne(dial(2001)->address, old->address);
    /* the old connection still delivers the grant (A) for the acquire that was waiting on it */
    answer(old, frame, 'A', 2002);
    expect(LOQUET_ACQUIRED, 2002);
    ck_assert(!lq_core_is_open(old));
}

LQ_TEST(each_request_tries_every_address)
{
    struct lq_request_params params;
    use_addresses(3);
    assume_outage();
    (void)acquire(60000, 30, 1000); /* keeps the core dialing */
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    params = params_of(LQ_GOAL_RELEASE, 1000);
    params.reconnect_until_ms = 0;
    (void)lq_core_submit(core, &params, 1000);
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    /* The release does not fail yet: only one of the three addresses has failed since it was
     * submitted. */
    expect_nothing(1000);
    for (int i = 0; i < 2; i++) {
        expect_nothing(1020);
        lq_core_lost(core, dial(1020), 1020, LQ_WHY_DIAL, 111);
    }
    expect(LOQUET_CLOSED, 1020);
    expect_nothing(1020);
}

LQ_TEST(addresses_are_replaced)
{
    struct lq_connection *connection, *other;
    struct lq_frame frame;
    use_addresses(9);
    (void)acquire(0, 30, 1000);
    connection = connect_now(1000);
    frame = written(connection, 1000);
    (void)acquire(60000, 30, 1000);
    (void)dial(1000);
    lq_core_set_addresses(core, 1, NULL);
    ck_assert_uint_eq(closed(), 1); /* the dial in progress is aborted */
    other = dial(1001);
    ck_assert_uint_eq(other->address, 0);
    answer(connection, frame, 'T',
           1002); /* the open connection still delivers a response (TIMEOUT) */
    expect(LOQUET_TIMEOUT, 1002);
    ck_assert_uint_eq(outcome.address, SIZE_MAX); /* the old address is no longer in the list */
}

/* The address list is replaced after two of its three addresses have failed. The acquire must then
 * try all three new addresses before it fails. */
LQ_TEST(each_address_is_tried_after_a_replacement)
{
    use_addresses(3);
    assume_outage();
    (void)acquire(0, 30, 1000);
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    lq_core_set_addresses(core, 3, NULL);
    for (int i = 0; i < 3; i++) {
        expect_nothing(1000);
        lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 111);
    }
    expect(LOQUET_CLOSED, 1000);
}

LQ_TEST(last_error_of_pending_request)
{
    struct lq_operation_outcome trouble = {.token = 5};
    struct lq_operation *request = acquire(60000, 30, 1000);
    struct lq_connection *connection = dial(1000);
    int io = 0;
    void *got;
    lq_core_set_io(connection, &io);
    ck_assert_ptr_eq(lq_core_io(connection), &io);
    lq_core_last_error(request, &trouble);
    ck_assert_int_eq(trouble.why, LQ_WHY_NOTHING);
    ck_assert_uint_eq(trouble.address, SIZE_MAX);
    lq_core_lost(core, connection, 1001, LQ_WHY_DIAL, 111);
    /* a second failure report for the same connection is ignored */
    lq_core_lost(core, connection, 1001, LQ_WHY_DIAL, 112);
    lq_core_last_error(request, &trouble);
    ck_assert_int_eq(trouble.why, LQ_WHY_DIAL);
    ck_assert_int_eq(trouble.code, 111);
    ck_assert_uint_eq(trouble.address, 0);
    ck_assert_uint_eq(trouble.token, 5);
    ck_assert_ptr_eq(lq_core_next_closed(core, &got), connection);
    ck_assert_ptr_eq(got, &io);
}

/* The client switches to another address, and leaves an idle connection to the old address. The
 * core must schedule a timer that closes this connection. */
LQ_TEST(idle_connection_to_previous_address)
{
    struct lq_frame frame;
    struct lq_connection *idle, *common, *other;
    use_addresses(2);
    idle = acquire_sent(60000, 30, 1000, &frame);
    answer(idle, frame, 'T', 1001);
    expect(LOQUET_TIMEOUT, 1001);
    (void)submit(LQ_GOAL_RELEASE, 1002);
    common = connect_now(1002);
    (void)written(common, 1002);
    /* the response is slow, so the client switches to the other address */
    lq_core_tick(core, 2002);
    (void)closed();
    other = connect_now(2002);
    (void)written(other, 2002);
    (void)acquire(60000, 30, 2003);
    (void)written(connect_now(2003), 2003);
    /* 0 would mean that output is pending; here only a timer is due. */
    ck_assert_uint_gt(lq_core_due_ms(core), 0);
    ck_assert_uint_le(lq_core_due_ms(core), 2003);
    lq_core_tick(core, 2003);
    ck_assert(!lq_core_is_open(idle));
}

LQ_TEST(backoff_resets_for_new_request)
{
    uint64_t now_ms = 1000;
    (void)acquire(2000, 30, 1000);
    fail_dials(8, &now_ms);
    lq_core_tick(core, 3000);
    expect(LOQUET_TIMEOUT, 3000);
    ck_assert_uint_gt(core->selection.not_before_ms, 3000);
    /* no other request is queued, so this acquire resets the dial backoff */
    (void)acquire(100, 30, 3000);
    (void)dial(3000);
    ck_assert_uint_eq(core->selection.backoff_ms, LQ_BACKOFF_MIN_MS);
}
