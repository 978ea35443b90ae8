/* Tests the parts of the peer connection code that need no socket: the choice between two
 * connections to the same peer, the reconnect backoff, the log rate limiter and the send queue. */
#include "lq_link_tiebreak_backoff.h"
#include "lq_mem.h"
#include "lq_outqueue.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

/* ---- Choosing between two connections to the same peer. */

/* An independent statement of the rules in lq_link_tiebreak_backoff.h. */
static enum lq_link_policy expected(const struct lq_link_policy_state *state)
{
    bool is_same_boot = state->is_linked && state->boot == state->link_boot;
    bool competes = is_same_boot ||
                    (!state->is_linked && state->awaits_hello_reply && state->node < state->peer);
    if (is_same_boot && state->is_link_alive) {
        return LQ_LINK_POLICY_DROP;
    }
    return competes && state->waited_ms < LQ_LINK_POLICY_HOLD_MS ? LQ_LINK_POLICY_WAIT
                                                                 : LQ_LINK_POLICY_TAKE;
}

LQ_FIXTURE(.timeout_s = 60);

LQ_TEST(every_state_follows_the_rules)
{
    static const uint64_t waits[] = {0, 1, LQ_LINK_POLICY_HOLD_MS - 1, LQ_LINK_POLICY_HOLD_MS,
                                     60000};
    unsigned seen[3] = {0};
    for (unsigned bits = 0; bits < 64; bits++) {
        for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
            struct lq_link_policy_state state = {
                .node = (bits & 1) != 0 ? 1 : 2,
                .peer = (bits & 1) != 0 ? 2 : 1,
                .boot = 9 + (bits >> 1 & 3) % 3,
                .link_boot = 10,
                .waited_ms = waits[i],
                .is_linked = (bits & 8) != 0,
                .is_link_alive = (bits & 16) != 0,
                .awaits_hello_reply = (bits & 32) != 0,
            };
            enum lq_link_policy decision = lq_link_policy_decide(&state);
            ck_assert_int_eq(decision, expected(&state));
            seen[decision]++;
        }
    }
    ck_assert(seen[LQ_LINK_POLICY_TAKE] > 0 && seen[LQ_LINK_POLICY_WAIT] > 0 &&
              seen[LQ_LINK_POLICY_DROP] > 0);
}

/* When two nodes dial each other at once, the node with the higher id accepts the incoming
 * connection, and the other node waits. */
LQ_TEST(both_sides_keep_the_same_connection)
{
    struct lq_link_policy_state low = {.node = 1, .peer = 2, .awaits_hello_reply = true};
    struct lq_link_policy_state high = {.node = 2, .peer = 1, .awaits_hello_reply = true};
    ck_assert_int_eq(lq_link_policy_decide(&low), LQ_LINK_POLICY_WAIT);
    ck_assert_int_eq(lq_link_policy_decide(&high), LQ_LINK_POLICY_TAKE);
}

LQ_TEST(a_distant_peer_gets_time_to_reply_on_the_winning_connection)
{
    struct lq_link_policy_state low = {
        .node = 1, .peer = 2, .awaits_hello_reply = true, .round_trip_ms = 1200, .waited_ms = 1300};
    ck_assert_int_eq(lq_link_policy_decide(&low), LQ_LINK_POLICY_WAIT);
    low.round_trip_ms = 60000;
    low.waited_ms = LQ_LINK_POLICY_HOLD_MAX_MS;
    ck_assert_int_eq(lq_link_policy_decide(&low), LQ_LINK_POLICY_TAKE);
}

/* ---- The backoff between connection attempts. */

LQ_TEST(backoff_doubles_up_to_the_maximum)
{
    static const uint64_t wanted[] = {20, 40, 80, 160, 320, 640, 1000, 1000};
    uint64_t delay_ms = 0;
    for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++) {
        delay_ms = lq_backoff_next(delay_ms, 20, 1000);
        ck_assert_uint_eq(delay_ms, wanted[i]);
    }
    ck_assert_uint_eq(lq_backoff_next(7, 7, 7), 7);
    ck_assert_uint_eq(lq_backoff_next(5000, 20, 1000), 1000);
}

LQ_TEST(jitter_is_between_half_and_all)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    uint64_t smallest = UINT64_MAX, largest = 0;
    ck_assert_uint_eq(lq_backoff_jitter(0, lq_rand_next(&rand)), 0);
    ck_assert_uint_eq(lq_backoff_jitter(1, lq_rand_next(&rand)), 1);
    for (int i = 0; i < 1000; i++) {
        uint64_t drawn = lq_backoff_jitter(20, lq_rand_next(&rand));
        smallest = drawn < smallest ? drawn : smallest;
        largest = drawn > largest ? drawn : largest;
    }
    ck_assert_uint_eq(smallest, 10);
    ck_assert_uint_eq(largest, 20);
}

/* ---- The log rate limiter. */

LQ_TEST(a_key_is_logged_once_per_period)
{
    static struct lq_limiter limiter;
    ck_assert(lq_limiter_allows(&limiter, "a", 1000, 100));
    ck_assert(!lq_limiter_allows(&limiter, "a", 1000, 100));
    ck_assert(lq_limiter_allows(&limiter, "b", 1050, 100));
    ck_assert(!lq_limiter_allows(&limiter, "a", 1099, 100));
    ck_assert(lq_limiter_allows(&limiter, "a", 1100, 100));
    ck_assert(!lq_limiter_allows(&limiter, "b", 1149, 100));
    ck_assert(!lq_limiter_allows(&limiter, "a", 1199, 100));
}

/* However many distinct message keys arrive, the number of log lines does not exceed the size of
 * the rate limiter's table. */
LQ_TEST(distinct_keys_are_limited)
{
    static struct lq_limiter limiter;
    unsigned n_logged = 0;
    for (unsigned i = 0; i < 1000; i++) {
        char key[100];
        /* zero-padded to 90 digits; the limiter gets the last 40 */
        (void)snprintf(key, sizeof key, "%090u", i);
        n_logged += lq_limiter_allows(&limiter, key + 50, 1000, 100);
        ck_assert(!lq_limiter_allows(&limiter, key + 50, 1000, 100));
    }
    ck_assert_uint_eq(n_logged, LQ_LIMITER_ITEMS);
}

/* ---- The send queue. */

/* Returns whether the front of the queue matches the start of `bytes`. */
static bool is_next(const struct lq_outqueue *queue, const uint8_t *bytes, size_t n_views)
{
    struct lq_view views[LQ_LIMITER_ITEMS];
    size_t n = lq_outqueue_views(queue, views, n_views), sum = 0;
    for (size_t i = 0; i < n; i++) {
        if (views[i].len == 0 || memcmp(views[i].bytes, bytes + sum, views[i].len) != 0) {
            return false;
        }
        sum += views[i].len;
    }
    return n > 0 ? sum <= queue->len : queue->len == 0;
}

LQ_TEST(what_is_queued_comes_out_in_order)
{
    enum { ALL = 8 << 20 };
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 2);
    uint8_t *bytes = lq_malloc(ALL);
    struct lq_outqueue queue;
    size_t added = 0, taken = 0;
    lq_rand_fill(&rand, bytes, ALL);
    lq_outqueue_init(&queue);
    while (taken < ALL) {
        size_t most = lq_rand_below(&rand, 4) == 0 ? 300000 : 3000;
        size_t len = lq_rand_below(&rand, most), part;
        len = len < ALL - added ? len : ALL - added;
        lq_outqueue_add(&queue, bytes + added, len);
        added += len;
        ck_assert_uint_eq(queue.len, added - taken);
        ck_assert(is_next(&queue, bytes + taken, 1 + lq_rand_below(&rand, 8)));
        part = lq_rand_below(&rand, 3) == 0 ? queue.len : lq_rand_below(&rand, queue.len + 1);
        lq_outqueue_wrote(&queue, part);
        taken += part;
    }
    ck_assert(is_next(&queue, bytes, 4) && queue.len == 0);
    lq_outqueue_add(&queue, bytes, 100000);
    lq_outqueue_done(&queue);
    ck_assert(is_next(&queue, bytes, 4) && queue.len == 0);
    lq_free(bytes);
}
