/* Tests the policy that starts and evicts TLS handshakes. */
#include "lq_handshake_scheduler.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define START_MS   50000
#define STALLED_MS (START_MS + LQ_GRACE_MS)
#define BURST      600
#define RESERVE    (LQ_ACTIVE_HANDSHAKES_MAX - LQ_STALLED_HANDSHAKES_MAX)

static struct lq_handshake_scheduler scheduler;
static struct lq_scheduled conns[4 * BURST];
static size_t n_conns, n_started, n_evicted;
static bool are_hellos_complete;

static void setup(void)
{
    memset(conns, 0, sizeof conns);
    n_conns = n_started = n_evicted = 0;
    are_hellos_complete = true;
    lq_handshake_scheduler_init(&scheduler, 1);
}

static void teardown(void)
{
    lq_handshake_scheduler_done(&scheduler);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Queues `n` connections, and returns the last one. */
static struct lq_scheduled *arrive(const char *address, size_t n, uint64_t arrived_ms)
{
    for (size_t i = 0; i < n; i++, n_conns++) {
        lq_handshake_scheduler_add(&scheduler, &conns[n_conns], address, arrived_ms);
        lq_handshake_scheduler_enqueue(&scheduler, &conns[n_conns]);
    }
    return &conns[n_conns - 1];
}

/* Starts all handshakes that can start, whose clients then stall. Returns when to run again. */
static uint64_t run(uint64_t now_ms)
{
    struct lq_schedule schedule;
    while ((schedule = lq_handshake_scheduler_next(&scheduler, now_ms)).start != NULL) {
        n_started++;
        n_evicted += schedule.evict != NULL;
        if (are_hellos_complete) {
            lq_handshake_scheduler_answered(&scheduler, schedule.start, now_ms);
        }
        ck_assert_uint_le(scheduler.stages[LQ_STAGE_STARTED].count +
                              scheduler.stages[LQ_STAGE_ANSWERED].count,
                          LQ_ACTIVE_HANDSHAKES_MAX);
    }
    ck_assert_ptr_null(schedule.evict);
    return schedule.again_ms;
}

static void stall_burst(void)
{
    arrive("a", BURST, START_MS);
    ck_assert_uint_eq(run(START_MS), STALLED_MS);
    ck_assert_uint_eq(n_started, LQ_SHARED_HANDSHAKES_MAX);
    ck_assert_uint_eq(run(STALLED_MS), LQ_NEVER);
    ck_assert_uint_eq(n_started, LQ_STALLED_HANDSHAKES_MAX);
}

LQ_TEST(a_stalled_burst_completes_without_evictions)
{
    stall_burst();
    arrive("a", BURST, START_MS); /* these connected with the burst, but sent their hellos later */
    for (size_t i = 0; i < n_conns; i++) {
        run(START_MS + LQ_HANDSHAKE_MS - 1);
        ck_assert_int_eq(conns[i].stage, LQ_STAGE_ANSWERED);
        lq_handshake_scheduler_authenticated(&scheduler, &conns[i]);
    }
    ck_assert_uint_eq(n_evicted, 0);
    ck_assert_uint_eq(scheduler.n_jumped, 0);
}

LQ_TEST(other_clients_pass_a_stalled_burst_without_evictions)
{
    stall_burst();
    for (size_t i = 0; i < BURST; i++) {
        struct lq_scheduled *conn = arrive(i % 2 == 0 ? "a" : "b", 1, STALLED_MS);
        run(STALLED_MS);
        ck_assert_int_eq(conn->stage, LQ_STAGE_ANSWERED);
        lq_handshake_scheduler_authenticated(&scheduler, conn);
    }
    ck_assert_uint_eq(n_evicted, 0);
}

LQ_TEST(a_client_just_behind_a_burst_waits_one_grace_period)
{
    struct lq_scheduled *conn;
    arrive("a", BURST, START_MS);
    run(START_MS);
    conn = arrive("a", 1, START_MS + 1);
    ck_assert_uint_eq(run(START_MS + 1), STALLED_MS);
    run(STALLED_MS);
    ck_assert_int_eq(conn->stage, LQ_STAGE_ANSWERED);
}

LQ_TEST(bursts_from_other_addresses_share_the_reserve)
{
    stall_burst();
    for (unsigned i = 0; i < RESERVE / LQ_HANDSHAKE_SHARE; i++) {
        char address[16];
        (void)snprintf(address, sizeof address, "b%u", i);
        arrive(address, 100, STALLED_MS);
    }
    ck_assert_uint_eq(run(STALLED_MS + LQ_GRACE_MS), LQ_NEVER);
    ck_assert_uint_eq(n_started, LQ_ACTIVE_HANDSHAKES_MAX);
    ck_assert_uint_eq(n_evicted, 0);
    arrive("c", 1, STALLED_MS + LQ_GRACE_MS);
    ck_assert_ptr_eq(lq_handshake_scheduler_next(&scheduler, STALLED_MS + LQ_GRACE_MS).evict,
                     &conns[0]);
}

LQ_TEST(a_continuing_flood_evicts_one_handshake_per_arrival)
{
    struct lq_scheduled *conn;
    stall_burst();
    arrive("a", RESERVE + 10, STALLED_MS);
    run(STALLED_MS);
    ck_assert_uint_eq(n_evicted, 10);
    arrive("a", BURST, STALLED_MS);
    run(STALLED_MS);
    conn = arrive("a", 1, STALLED_MS);
    run(STALLED_MS + LQ_GRACE_MS);
    ck_assert_int_eq(conn->stage, LQ_STAGE_ANSWERED);
}

LQ_TEST(a_few_stale_handshakes_do_not_make_a_burst_late)
{
    arrive("a", LQ_HANDSHAKE_SHARE - 1, START_MS);
    run(START_MS);
    for (size_t i = 0; i < BURST; i++) {
        arrive("a", 1, STALLED_MS);
        run(STALLED_MS);
    }
    run(STALLED_MS + LQ_GRACE_MS);
    ck_assert_uint_eq(n_evicted, 0);
}

LQ_TEST(incomplete_hellos_are_evicted_for_any_queued_connection)
{
    are_hellos_complete = false;
    arrive("a", BURST, START_MS);
    ck_assert_uint_eq(run(START_MS), STALLED_MS);
    ck_assert_uint_eq(run(STALLED_MS), LQ_NEVER);
    ck_assert_uint_eq(n_evicted, BURST - LQ_ACTIVE_HANDSHAKES_MAX);
}

LQ_TEST(a_full_port_evicts_queued_connections_only_while_clients_stall)
{
    arrive("a", BURST, START_MS - LQ_GRACE_MS);
    ck_assert_uint_eq(lq_handshake_scheduler_make_room(&scheduler, START_MS).again_ms, LQ_NEVER);
    run(START_MS);
    ck_assert_uint_eq(lq_handshake_scheduler_make_room(&scheduler, START_MS).again_ms, STALLED_MS);
    ck_assert_ptr_eq(lq_handshake_scheduler_make_room(&scheduler, STALLED_MS).evict,
                     &conns[LQ_SHARED_HANDSHAKES_MAX]);
}
