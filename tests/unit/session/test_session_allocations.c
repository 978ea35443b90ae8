/* Counts the allocations of a warmed-up server. A waiting acquire takes one or two allocations: for
 * the waiter, and for its key's queue. Other requests allocate nothing. The fixture's own
 * allocations are not counted. */
#include "lq_mem.h"
#include "lq_test.h"
#include "support/session_frame_notation.h"

#define N_CLIENTS 16u
#define DEPTH     16u
#define ROUNDS    50u

static struct lq_rig *rig;
static struct lq_rig_client *clients[N_CLIENTS];

static void setup(void)
{
    rig = lq_rig_new(NULL);
    for (size_t i = 0; i < N_CLIENTS; i++) {
        clients[i] = lq_rig_connect(rig);
    }
}

static void teardown(void)
{
    lq_rig_free(rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Sends the requests of client number `i` for one round. */
typedef void send_fn(struct lq_rig_client *client, unsigned i, unsigned round);

static void play(send_fn *send_requests, unsigned round)
{
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        send_requests(clients[i], i, round);
    }
    lq_rig_run_until_idle(rig);
}

/* Warms up for ROUNDS rounds, then returns the number of allocations in another ROUNDS.
 * `ret_counters` receives the counters of the measured rounds. */
static uint64_t count_allocations(send_fn *send_requests, struct lq_hub_counters *ret_counters)
{
    struct lq_hub_counters before, after;
    uint64_t allocations;
    for (unsigned round = 0; round < ROUNDS; round++) {
        play(send_requests, round);
    }
    before = lq_hub_counters(rig->hub);
    allocations = lq_mem_allocations();
    for (unsigned round = 0; round < ROUNDS; round++) {
        play(send_requests, round);
    }
    allocations = lq_mem_allocations() - allocations;
    after = lq_hub_counters(rig->hub);
    ret_counters->requests = after.requests - before.requests;
    ret_counters->granted = after.granted - before.granted;
    ret_counters->timeouts = after.timeouts - before.timeouts;
    ret_counters->busy = after.busy - before.busy;
    return allocations;
}

/* ---- Uncontended keys: each client pipelines DEPTH pairs of acquire and release. */

static uint64_t last_token; /* the last token issued in any round */

static void send_pairs(struct lq_rig_client *client, unsigned i, unsigned round)
{
    (void)round;
    for (unsigned at = 0; at < DEPTH; at++) {
        last_token++;
        lq_rig_send_text(client,
                         "A 5 30 %u a-key-of-thirty-two-bytes-%04u; R %llu "
                         "a-key-of-thirty-two-bytes-%04u",
                         at, i * DEPTH + at, (unsigned long long)last_token, i * DEPTH + at);
    }
}

LQ_TEST(acquire_and_release_reuse_memory)
{
    struct lq_hub_counters counters;
    uint64_t allocations = count_allocations(send_pairs, &counters);
    ck_assert_uint_eq(counters.granted, ROUNDS * N_CLIENTS * DEPTH);
    ck_assert_uint_eq(counters.requests, 2 * counters.granted);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
#ifdef LOQUET_FREES_ALL /* sanitized builds keep no freed locks */
    ck_assert_uint_eq(allocations, counters.granted);
#else
    ck_assert_uint_eq(allocations, 0);
#endif
}

/* ---- Requests that need neither a new key nor a waiter. */

static void send_small(struct lq_rig_client *client, unsigned i, unsigned round)
{
    (void)i;
    (void)round;
    for (unsigned at = 0; at < DEPTH; at++) {
        lq_rig_send_text(
            client, "A 0 5 1 held; R 99 held; K 5 99 held; K 255 1 held; P 3; C 9 held; R 7 j");
    }
}

LQ_TEST(other_requests_allocate_nothing)
{
    struct lq_hub_counters counters;
    lq_rig_send_text(clients[0], "A 0 255 1 held");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(count_allocations(send_small, &counters), 0);
    ck_assert_uint_eq(counters.requests, 7 * ROUNDS * N_CLIENTS * DEPTH);
    ck_assert_uint_eq(counters.timeouts, ROUNDS * N_CLIENTS * DEPTH);
}

/* ---- One contended key: acquires wait and get the lock in order. */

static void send_shared(struct lq_rig_client *client, unsigned i, unsigned round)
{
    if (i == 0) {
        lq_rig_send_text(client, "A 0 200 1 shared");
        last_token++;
    } else {
        lq_rig_send_text(client, "A 200 200 1 shared");
    }
    (void)round;
}

static void send_release(struct lq_rig_client *client, unsigned i, unsigned round)
{
    lq_rig_send_text(client, "R %llu shared", (unsigned long long)last_token + i);
    last_token += i == N_CLIENTS - 1 ? N_CLIENTS - 1 : 0;
    (void)round;
}

static void send_alternating(struct lq_rig_client *client, unsigned i, unsigned round)
{
    if (i == 0 && round % 2 == 1) {
        ck_assert_uint_eq(lq_rig_counts(rig).waiters, N_CLIENTS - 1);
    }
    (round % 2 == 0 ? send_shared : send_release)(client, i, round);
}

LQ_TEST(a_waiter_allocates_twice_at_most)
{
    struct lq_hub_counters counters;
    uint64_t allocations = count_allocations(send_alternating, &counters);
    ck_assert_uint_eq(counters.granted, ROUNDS / 2 * N_CLIENTS);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    ck_assert_uint_le(allocations, 2 * counters.granted);
}

/* ---- Waiting acquires whose CANCEL arrives in the same socket read. */

static void send_cancelled(struct lq_rig_client *client, unsigned i, unsigned round)
{
    (void)round;
    for (unsigned at = 0; at < DEPTH; at++) {
        lq_rig_send_text(client, "A 9 9 %u held; C %u held; A 9 9 %u held; C %u held", at, at, i,
                         i);
    }
}

LQ_TEST(a_cancelled_waiter_allocates_twice_at_most)
{
    struct lq_hub_counters counters;
    uint64_t allocations;
    lq_rig_send_text(clients[0], "A 0 255 1 held");
    lq_rig_run_until_idle(rig);
    allocations = count_allocations(send_cancelled, &counters);
    ck_assert_uint_eq(counters.timeouts, 2 * ROUNDS * N_CLIENTS * DEPTH);
    ck_assert_uint_le(allocations, 2 * counters.timeouts);
}

/* ---- Keys that are acquired again and again after their leases expire. */

static void send_expired(struct lq_rig_client *client, unsigned i, unsigned round)
{
    (void)round;
    if (i == 0) {
        rig->now_ms += 1001;
    }
    for (unsigned at = 0; at < DEPTH; at++) {
        lq_rig_send_text(client, "A 0 1 1 key-%u", i * DEPTH + at);
    }
}

LQ_TEST(acquiring_an_expired_key_allocates_once_at_most)
{
    struct lq_hub_counters counters;
    uint64_t allocations = count_allocations(send_expired, &counters);
    ck_assert_uint_eq(counters.granted, ROUNDS * N_CLIENTS * DEPTH);
    ck_assert_uint_le(allocations, counters.granted);
}
