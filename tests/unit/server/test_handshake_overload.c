/* Tests the handshake scheduler in a simulated port that gets more connections than it can serve. */
#include "lq_handshake_scheduler.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define COST_MS   30  /* of one handshake */
#define NEEDED_MS 150 /* from the start of a handshake to the end of the client's call */
#define RUN_MS    60000
#define CAPACITY  (RUN_MS / COST_MS)
#define MANY      30000

struct client {
    struct lq_scheduled conn;
    unsigned address;
    uint64_t arrived_ms, leaves_ms, started_ms;
};

static struct lq_handshake_scheduler scheduler;
static struct client clients[MANY]; /* those from `n_accepted` on are in the kernel's backlog */
static size_t n_clients, n_accepted, n_ended, n_served, room;
static uint64_t now_ms;

static void setup(void)
{
    memset(clients, 0, sizeof clients);
    n_clients = n_accepted = n_ended = n_served = 0;
    room = MANY;
    now_ms = 0;
    lq_handshake_scheduler_init(&scheduler, 1);
}

static void teardown(void)
{
    lq_handshake_scheduler_done(&scheduler);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

static struct client *dial(unsigned address, uint64_t patience_ms)
{
    clients[n_clients] = (struct client){
        .address = address, .arrived_ms = now_ms, .leaves_ms = now_ms + patience_ms};
    return &clients[n_clients++];
}

static void accept_clients(void)
{
    while (n_accepted < n_clients &&
           (scheduler.all.count < room ||
            lq_handshake_scheduler_make_room(&scheduler, now_ms).evict != NULL)) {
        struct client *client = &clients[n_accepted++];
        char address[16];
        (void)snprintf(address, sizeof address, "%u", client->address);
        lq_handshake_scheduler_add(&scheduler, &client->conn, address, client->arrived_ms);
        lq_handshake_scheduler_enqueue(&scheduler, &client->conn);
    }
}

static void drop_departed(void)
{
    for (size_t i = n_ended; i < n_accepted; i++) {
        if (!lq_eviction_is_member(&clients[i].conn.in_all)) {
            n_ended += i == n_ended;
        } else if (clients[i].leaves_ms <= now_ms) {
            lq_handshake_scheduler_abandoned(&scheduler, &clients[i].conn, now_ms);
        }
    }
}

static void pass(uint64_t duration_ms)
{
    for (uint64_t i = 0; i < duration_ms; i++) {
        struct lq_scheduled *conn;
        if (++now_ms % COST_MS != 0) {
            continue;
        }
        drop_departed();
        accept_clients();
        conn = lq_handshake_scheduler_next(&scheduler, now_ms).start;
        if (conn != NULL) {
            struct client *client = LQ_CONTAINER(conn, struct client, conn);
            client->started_ms = now_ms;
            n_served += now_ms + NEEDED_MS <= client->leaves_ms;
            lq_handshake_scheduler_authenticated(&scheduler, conn);
        }
    }
}

static void overload(unsigned n_addresses, uint64_t gap_ms, uint64_t patience_ms,
                     uint64_t duration_ms)
{
    for (uint64_t end_ms = now_ms + duration_ms; now_ms < end_ms; pass(gap_ms)) {
        dial((unsigned)n_clients % n_addresses, patience_ms);
    }
}

LQ_LOOP_TEST(an_overloaded_port_serves_near_its_capacity, 0, 4 * 3 * 2 * 2)
{
    static const unsigned addresses[] = {1, 40, 250, MANY};
    static const uint64_t patience_ms[] = {500, 2000, LQ_HANDSHAKE_MS};
    room = _i / 24 == 0 ? MANY : 10;
    overload(addresses[_i % 4], _i / 12 % 2 == 0 ? COST_MS * 2 / 3 : COST_MS / 5,
             patience_ms[_i / 4 % 3], RUN_MS);
    ck_assert_uint_ge(n_served, CAPACITY * 9 / 10);
}

LQ_LOOP_TEST(floods_do_not_delay_another_address, 0, 4)
{
    unsigned n_floods = _i % 2 == 0 ? 1 : 20;
    room = _i / 2 == 0 ? MANY : 65;
    overload(n_floods, 3, 1000, 3000);
    for (int i = 0; i < 10; i++) {
        const struct client *other = dial(MANY, 1000);
        overload(n_floods, 3, 1000, 1000);
        ck_assert_uint_le(other->started_ms - other->arrived_ms, COST_MS);
    }
}

LQ_TEST(an_address_that_keeps_rejoining_does_not_starve_a_burst)
{
    const struct client *oldest;
    overload(1, 3, 1000, 3000);
    oldest = dial(MANY, LQ_HANDSHAKE_MS);
    for (int i = 0; i < 100; i++) {
        dial(MANY, LQ_HANDSHAKE_MS);
    }
    overload(1, COST_MS, COST_MS + 1, LQ_HANDSHAKE_MS);
    ck_assert_uint_ne(oldest->started_ms, 0);
}

LQ_LOOP_TEST(a_storm_is_served_in_order_although_spare_dials_close, 0, 2)
{
    enum { STORM = 200 };
    struct client *storm;
    overload(1, 3, 1000, 3000); /* an earlier overload must leave no trace */
    pass(3000);
    ck_assert_uint_eq(lq_handshake_scheduler_load(&scheduler, now_ms).busy_ms, 0);
    room = _i == 0 ? MANY : 10;
    storm = &clients[n_clients];
    for (int i = 0; i < STORM; i++) {
        dial(0, LQ_HANDSHAKE_MS);
    }
    pass(1000);
    for (uint64_t i = 0; i < STORM / 2; i++) {
        dial(0, i * COST_MS);
    }
    pass(LQ_HANDSHAKE_MS);
    for (uint64_t i = 0; i < STORM; i++) {
        ck_assert_uint_eq(storm[i].started_ms - storm[i].arrived_ms, (i + 1) * COST_MS);
    }
}

LQ_TEST(a_short_wait_of_another_address_does_not_reorder_a_storm)
{
    enum { STORM = 100 };
    for (int i = 0; i < STORM; i++) {
        dial(0, LQ_HANDSHAKE_MS);
    }
    pass(1000);
    for (uint64_t i = 0; i < 10; i++) {
        dial(0, 500 + i * COST_MS);
    }
    pass(500);
    dial(1, LQ_HANDSHAKE_MS);
    pass(LQ_HANDSHAKE_MS);
    for (int i = 1; i < STORM; i++) {
        ck_assert_uint_gt(clients[i].started_ms, clients[i - 1].started_ms);
    }
}
