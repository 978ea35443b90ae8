/* Compares the deadline queue with a plain array. After any sequence of starts and removals, with
 * monotonic time, both must agree on which deadline expires first. */
#include "lq_deadlines.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <stdlib.h>

struct item {
    struct lq_deadline deadline;
    uint64_t end_ms;
    uint16_t length;
    uint32_t exact_ms; /* not running if this and `length` are both 0 */
};

struct both {
    struct lq_deadlines deadlines;
    struct item *items;
    size_t n;
    uint64_t now_ms;
};

static void both_init(struct both *both, size_t n)
{
    *both = (struct both){.items = calloc(n, sizeof *both->items), .n = n, .now_ms = 100};
    lq_deadlines_init(&both->deadlines);
    for (size_t i = 0; i < n; i++) {
        lq_deadline_init(&both->items[i].deadline);
    }
}

static void both_done(struct both *both)
{
    lq_deadlines_done(&both->deadlines);
    free(both->items);
}

static bool is_running(const struct item *item)
{
    return item->length != 0 || item->exact_ms != 0;
}

static void begin(struct both *both, size_t at, uint16_t length)
{
    struct item *item = &both->items[at];
    item->length = length;
    item->end_ms = both->now_ms + lq_deadline_ms(length) + 1;
    lq_deadlines_begin(&both->deadlines, &item->deadline, both->now_ms, length);
    LQ_FAST_ASSERT(item->deadline.end_ms == item->end_ms);
    LQ_FAST_ASSERT(lq_deadline_is_running(&item->deadline));
}

static void begin_exact(struct both *both, size_t at, uint32_t ms)
{
    struct item *item = &both->items[at];
    item->exact_ms = ms;
    item->end_ms = both->now_ms + ms + 1;
    lq_deadlines_begin_exact(&both->deadlines, &item->deadline, both->now_ms, ms);
    LQ_FAST_ASSERT(item->deadline.end_ms == item->end_ms);
    LQ_FAST_ASSERT(lq_deadline_is_running(&item->deadline));
}

static void drop(struct both *both, size_t at)
{
    struct item *item = &both->items[at];
    if (item->exact_ms != 0) {
        lq_deadlines_remove_exact(&both->deadlines, &item->deadline, item->exact_ms);
    } else {
        lq_deadlines_remove(&both->deadlines, &item->deadline, item->length);
    }
    item->exact_ms = item->length = 0;
    LQ_FAST_ASSERT(!lq_deadline_is_running(&item->deadline));
}

/* Checks the queue's earliest deadline against a linear search. */
static void check_first(const struct both *both)
{
    const struct lq_deadline *first = lq_deadlines_first(&both->deadlines);
    uint64_t end_ms = LQ_NEVER;
    for (size_t i = 0; i < both->n; i++) {
        if (is_running(&both->items[i]) && both->items[i].end_ms < end_ms) {
            end_ms = both->items[i].end_ms;
        }
    }
    LQ_FAST_ASSERT(lq_deadlines_first_ms(&both->deadlines) == end_ms);
    LQ_FAST_ASSERT((first == NULL) == (end_ms == LQ_NEVER));
    LQ_FAST_ASSERT(first == NULL || first->end_ms == end_ms);
}

START_TEST(a_deadline_never_expires_early)
{
    ck_assert_uint_eq(lq_deadline_end(0, 1), 1001);
    ck_assert_uint_eq(lq_deadline_end(5, 255), 255006);
}
END_TEST

/* A length class is never shorter than the requested duration, and exceeds it by less than 1/64. */
START_TEST(lengths_are_rounded_up)
{
    for (uint32_t ms = LQ_LEASE_MIN_MS; ms <= LQ_LEASE_MAX_MS; ms += 1 + ms / 3000) {
        uint16_t length = lq_deadline_length(ms);
        uint32_t is_ms = lq_deadline_ms(length);
        LQ_FAST_ASSERT(length < LQ_DEADLINE_CLASSES && is_ms >= ms && 64 * (is_ms - ms) < ms);
        LQ_FAST_ASSERT(lq_deadline_length(is_ms) == length);
    }
    for (uint32_t seconds = 1; seconds <= LQ_SECONDS_MAX; seconds++) {
        ck_assert_uint_eq(lq_deadline_length(1000 * seconds), seconds);
        ck_assert_uint_eq(lq_deadline_ms((uint16_t)seconds), 1000 * seconds);
    }
    ck_assert_uint_eq(lq_deadline_ms(lq_deadline_length(LQ_LEASE_MAX_MS)), LQ_DEADLINE_MAX_MS);
}
END_TEST

static void begin_some(struct both *both, size_t at, struct lq_rand *rand, uint64_t n_lengths)
{
    uint32_t ms = 1000 * (uint32_t)(1 + lq_rand_below(rand, n_lengths));
    switch (lq_rand_below(rand, 3)) {
    case 0:
        begin_exact(both, at, ms - (uint32_t)lq_rand_below(rand, 1000));
        break;
    case 1:
        begin(both, at, lq_deadline_length(ms + (uint32_t)lq_rand_below(rand, 1000)));
        break;
    default:
        begin(both, at, lq_deadline_length(ms));
    }
}

/* Even runs use few durations, which produces ties and long lists because the time often stands
 * still. Odd runs use many durations. */
START_TEST(matches_an_array_on_random_operations)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    uint64_t n_lengths = _i % 2 == 0 ? 3 : 255;
    struct both both;
    both_init(&both, 1 + lq_rand_below(&rand, 50));
    for (int i = 0; i < 5000; i++) {
        size_t at = lq_rand_below(&rand, both.n);
        both.now_ms += lq_rand_below(&rand, 3) == 0 ? lq_rand_below(&rand, 700) : 0;
        if (is_running(&both.items[at])) {
            drop(&both, at);
        }
        if (lq_rand_below(&rand, 3) != 0) {
            begin_some(&both, at, &rand, n_lengths);
        }
        check_first(&both);
    }
    both_done(&both);
}
END_TEST

/* Deadlines of the same duration expire in FIFO order, even if their expiry times are equal. */
START_TEST(equal_lengths_keep_their_order)
{
    struct both both;
    both_init(&both, 100);
    for (size_t i = 0; i < 100; i++) {
        both.now_ms += i % 3;
        begin(&both, i, 7);
    }
    for (size_t i = 0; i < 100; i += 5) {
        drop(&both, i);
    }
    for (size_t i = 0; i < 100; i++) {
        if (i % 5 != 0) {
            ck_assert_ptr_eq(lq_deadlines_first(&both.deadlines), &both.items[i].deadline);
            drop(&both, i);
        }
    }
    check_first(&both);
    both_done(&both);
}
END_TEST

static void record_expired(const struct lq_deadline *deadline, void *argument)
{
    uint64_t **ends_ms = argument;
    *(*ends_ms)++ = deadline->end_ms;
}

/* Expired deadlines are visited round-robin by length class, so that no class starves. */
START_TEST(expired_deadlines_are_visited_round_robin)
{
    static const uint32_t lengths_ms[] = {1000, 1000, 1000, 2000, 2000, 1500, 9000};
    struct both both;
    uint64_t ends_ms[16] = {0}, *next = ends_ms;
    both_init(&both, 7);
    for (size_t i = 0; i < 7; i++) {
        both.now_ms++;
        begin(&both, i, lq_deadline_length(lengths_ms[i]));
    }
    ck_assert_uint_eq(
        lq_deadlines_each_expired(&both.deadlines, 100 + 1001, 9, record_expired, &next), 0);
    ck_assert_uint_eq(lq_deadlines_each_expired(&both.deadlines, 5000, 4, record_expired, &next),
                      4);
    ck_assert_uint_eq(ends_ms[0], 101 + 1001);
    ck_assert_uint_eq(ends_ms[1], 104 + 2001);
    ck_assert_uint_eq(ends_ms[2], 106 + 1505);
    ck_assert_uint_eq(ends_ms[3], 102 + 1001);
    ck_assert_uint_eq(lq_deadlines_each_expired(&both.deadlines, 5000, 9, record_expired, &next),
                      6);
    both_done(&both);
}
END_TEST

static Suite *deadlines_suite(void)
{
    Suite *suite = suite_create("deadlines");
    TCase *tcase = tcase_create("deadlines");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_deadline_never_expires_early);
    tcase_add_test(tcase, lengths_are_rounded_up);
    tcase_add_loop_test(tcase, matches_an_array_on_random_operations, 0, 20);
    tcase_add_test(tcase, equal_lengths_keep_their_order);
    tcase_add_test(tcase, expired_deadlines_are_visited_round_robin);
    suite_add_tcase(suite, tcase);
    return suite;
}

int main(void)
{
    (void)lq_test_seed();
    return lq_test_run(deadlines_suite());
}
