/* Tests the eviction policy for unauthenticated connections. */
#include "lq_eviction.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define GRACE_MS 1000
#define NOW_MS   50000
#define N        256

static struct lq_eviction_set set;
static struct lq_evictable members[N];

static void setup(void)
{
    memset(members, 0, sizeof members);
    lq_eviction_init(&set, GRACE_MS, 1);
}

static void teardown(void)
{
    lq_eviction_done(&set);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Adds one member per letter. The letter is the member's address. */
static void add_all(const char *letters)
{
    for (size_t i = 0; letters[i] != '\0'; i++) {
        lq_eviction_add(&set, &members[i], (char[]){letters[i], '\0'}, NOW_MS);
    }
}

/* Evicts `n` victims, each of which reconnects from the address "a". */
static void churn(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct lq_evictable *victim = lq_eviction_victim(&set);
        lq_eviction_evict(&set, victim, NOW_MS);
        lq_eviction_add(&set, victim, "a", NOW_MS);
    }
}

LQ_TEST(an_empty_set_has_no_victim)
{
    lq_eviction_remove(&set, &members[0]);
    lq_eviction_authenticated(&set, &members[0]);
    ck_assert_ptr_null(lq_eviction_victim(&set));
    ck_assert_ptr_null(lq_eviction_take_next(&set, LQ_QUEUE_OLDEST));
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), LQ_NEVER);
    ck_assert(!lq_eviction_is_flooded(&set, NOW_MS));
}

LQ_TEST(a_flood_from_one_address_evicts_only_itself)
{
    add_all("bcaa");
    churn(1000);
    ck_assert_uint_eq(members[0].sequence, 1);
    ck_assert_uint_eq(members[1].sequence, 2);
}

LQ_TEST(evictions_shorten_the_grace_period_until_the_flood_ends)
{
    for (size_t i = 0; i < N; i++) {
        lq_eviction_add(&set, &members[i], "a", NOW_MS);
    }
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), NOW_MS + GRACE_MS);
    churn(N);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), NOW_MS + GRACE_MS - N);
    churn(3 * N);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS + LQ_EVICTION_MEMORY_MS - 1),
                      NOW_MS + LQ_EVICTION_GRACE_MIN_MS);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS + LQ_EVICTION_MEMORY_MS), NOW_MS + GRACE_MS);
}

LQ_TEST(only_a_source_that_authenticated_keeps_the_full_grace_period)
{
    add_all("aaaabb");
    churn(100);
    lq_eviction_authenticated(&set, &members[4]);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), NOW_MS + LQ_EVICTION_GRACE_MIN_MS);
    lq_eviction_authenticated(&set, &members[0]);
    churn(LQ_EVICTION_CREDIT - 1);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), NOW_MS + GRACE_MS);
    churn(1);
    ck_assert_uint_eq(lq_eviction_due_ms(&set, NOW_MS), NOW_MS + LQ_EVICTION_GRACE_MIN_MS);
}

LQ_LOOP_TEST(the_queue_alternates_between_sources, 0, 3)
{
    static const size_t orders[3][6] = {[LQ_QUEUE_OLDEST] = {0, 3, 5, 1, 4, 2},
                                        [LQ_QUEUE_NEWEST] = {2, 4, 5, 1, 3, 0},
                                        [LQ_QUEUE_BOTH_ENDS] = {2, 4, 5, 0, 3, 1}};
    add_all("aaabbc");
    for (size_t i = 0; i < 6; i++) {
        ck_assert_ptr_eq(lq_eviction_take_next(&set, (enum lq_queue_end)_i),
                         &members[orders[_i][i]]);
    }
    ck_assert_uint_eq(set.count, 0);
}

#define SOURCES 40

/* Finds the victim by brute force. `added_at` is 0 for a member that is not in the set. */
static struct lq_evictable *expected_victim(const size_t *source_of, const size_t *added_at)
{
    size_t counts[SOURCES] = {0}, best = N;
    for (size_t i = 0; i < N; i++) {
        counts[source_of[i]] += added_at[i] != 0;
    }
    for (size_t i = 0; i < N; i++) {
        if (added_at[i] != 0 &&
            (best == N || counts[source_of[i]] > counts[source_of[best]] ||
             (counts[source_of[i]] == counts[source_of[best]] && added_at[i] < added_at[best]))) {
            best = i;
        }
    }
    return best == N ? NULL : &members[best];
}

LQ_TEST(the_victim_is_the_oldest_member_of_the_largest_source)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 0);
    size_t source_of[N] = {0}, added_at[N] = {0};
    for (size_t step = 1; step <= 5000; step++) {
        size_t i = lq_rand_below(&rand, N);
        char address[32];
        if (added_at[i] != 0 && lq_rand_below(&rand, 2) == 0) {
            lq_eviction_restart(&set, &members[i], NOW_MS);
            added_at[i] = step;
        } else if (added_at[i] != 0) {
            lq_eviction_remove(&set, &members[i]);
            added_at[i] = 0;
        } else {
            source_of[i] = lq_rand_below(&rand, SOURCES);
            (void)snprintf(address, sizeof address, "127.0.0.%zu", source_of[i]);
            lq_eviction_add(&set, &members[i], address, NOW_MS);
            added_at[i] = step;
        }
        ck_assert_ptr_eq(lq_eviction_victim(&set), expected_victim(source_of, added_at));
    }
}
