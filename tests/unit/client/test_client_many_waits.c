/* Tests that waiting acquires share connections when the client may not open more. */
#include "support/client_rig.h"

#include <errno.h>

/* Writes all of the connection's output, and returns the number of frames with the opcode `op`. */
static size_t count_written(struct lq_connection *connection, uint8_t op, uint64_t now_ms)
{
    size_t n = 0, len;

    while ((void)lq_core_output(core, connection, now_ms, &len), len > 0) {
        n += written(connection, now_ms).op == op;
    }
    return n;
}

static void acquire_many(size_t n)
{
    for (size_t i = 0; i < n; i++) {
        (void)acquire(60000, 30, 1000);
    }
}

static void refuse_connection(bool is_quota)
{
    struct lq_connection *connection = dial(1000);

    if (is_quota) {
        lq_core_lost(core, connection, 1000, LQ_WHY_CONNECTION_QUOTA, 0);
    } else {
        lq_core_out_of_descriptors(core, connection, 1000, EMFILE);
    }
    expect_no_dial(1000);
    expect_nothing(1000);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

LQ_TEST(waits_are_spread_over_the_maximum)
{
    struct lq_connection *connections[LQ_WAIT_CONNECTIONS_MAX];

    acquire_many((size_t)20 * LQ_WAIT_CONNECTIONS_MAX);
    for (size_t i = 0; i < LQ_WAIT_CONNECTIONS_MAX; i++) {
        connections[i] = connect_now(1000);
    }
    expect_no_dial(1000);
    for (size_t i = 0; i < LQ_WAIT_CONNECTIONS_MAX; i++) {
        ck_assert_uint_eq(count_written(connections[i], 'Q', 1000), 20);
    }
    (void)submit(LQ_GOAL_RELEASE, 1000); /* a release still gets a connection of its own */
    ck_assert_int_eq(written(connect_now(1000), 1000).op, 'R');
}

/* The bits of `_i` select the limit, and the kind of the only connection. */
LQ_LOOP_TEST(all_requests_share_the_only_connection, 0, 4)
{
    struct lq_frame frame;
    struct lq_connection *connection = acquire_sent((_i & 1) != 0 ? 60000 : 0, 30, 1000, &frame);

    acquire_many(30);
    refuse_connection((_i & 2) != 0);
    ck_assert_uint_eq(count_written(connection, 'Q', 1000), 30);
    (void)submit(LQ_GOAL_RELEASE, 1000);
    ck_assert_int_eq(written(connection, 1000).op, 'R');
    ck_assert_uint_eq(core->selection.failures, 0);
    (void)acquire(60000, 30, 1000 + LQ_SHORTAGE_PAUSE_MS); /* the limit may be gone by now */
    (void)dial(1000 + LQ_SHORTAGE_PAUSE_MS);
}

LQ_TEST(without_any_connection_the_limit_is_an_error)
{
    assume_outage();
    (void)acquire(0, 30, 1000);
    lq_core_out_of_descriptors(core, dial(1000), 1000, EMFILE);
    expect(LOQUET_CLOSED, 1000);
    ck_assert_int_eq(outcome.code, EMFILE);
}

LQ_TEST(cancels_may_exceed_the_output_buffer)
{
    const size_t n = LQ_CONNECTION_OUT_MAX / 8;
    struct lq_connection *connection;

    acquire_many(n);
    connection = connect_now(1000);
    refuse_connection(false);
    ck_assert_uint_eq(count_written(connection, 'Q', 1000), n);
    lq_core_shutdown(core, 1001);
    ck_assert_uint_eq(count_written(connection, 'C', 1001), n);
    ck_assert_ptr_null(lq_core_next_output(core));
}

/* Searching the queue for each wait's position would take quadratic time. */
LQ_TEST(requeued_waits_are_appended_but_sent_in_order)
{
    struct lq_frame first, second;
    struct lq_connection *connection = acquire_sent(60000, 30, 1000, &first);
    const struct lq_list *queue = &core->queues[LQ_CONNECTION_WAITING];

    (void)acquire(60000, 31, 1000);
    second = written(connection, 1000);
    refuse(connection, second, LQ_REASON_STOPPING, 1001);
    refuse(connection, first, LQ_REASON_STOPPING, 1001);
    ck_assert_uint_eq(LQ_CONTAINER(queue->prev, struct lq_operation, link)->lease_ms, 30000);
    connection = connect_now(1500);
    ck_assert_uint_eq(written(connection, 1500).lease_ms, 30000);
    ck_assert_uint_eq(written(connection, 1500).lease_ms, 31000);
}
