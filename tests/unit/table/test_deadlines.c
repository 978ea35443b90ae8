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
    /* The duration, if the queue did not round it. Both `exact_ms` and `length` are 0 if the
     * deadline is not running. */
    uint32_t exact_ms;
};

struct checked_queue {
    struct lq_deadlines deadlines;
    struct item *items;
    size_t n;
    uint64_t now_ms;
};

static void checked_init(struct checked_queue *checked, size_t n)
{
    *checked =
        (struct checked_queue){.items = calloc(n, sizeof *checked->items), .n = n, .now_ms = 100};
    lq_deadlines_init(&checked->deadlines);
    for (size_t i = 0; i < n; i++) {
        lq_deadline_init(&checked->items[i].deadline);
    }
}

static void checked_done(struct checked_queue *checked)
{
    lq_deadlines_done(&checked->deadlines);
    free(checked->items);
}

static bool is_running(const struct item *item)
{
    return item->length != 0 || item->exact_ms != 0;
}

static void begin(struct checked_queue *checked, size_t at, uint16_t length)
{
    struct item *item = &checked->items[at];
    item->length = length;
    item->end_ms = checked->now_ms + lq_deadline_ms(length) + 1;
    lq_deadlines_begin(&checked->deadlines, &item->deadline, checked->now_ms, length);
    LQ_FAST_ASSERT(item->deadline.end_ms == item->end_ms);
    LQ_FAST_ASSERT(lq_deadline_is_running(&item->deadline));
}

static void begin_exact(struct checked_queue *checked, size_t at, uint32_t ms)
{
    struct item *item = &checked->items[at];
    item->exact_ms = ms;
    item->end_ms = checked->now_ms + ms + 1;
    lq_deadlines_begin_exact(&checked->deadlines, &item->deadline, checked->now_ms, ms);
    LQ_FAST_ASSERT(item->deadline.end_ms == item->end_ms);
    LQ_FAST_ASSERT(lq_deadline_is_running(&item->deadline));
}

static void drop(struct checked_queue *checked, size_t at)
{
    struct item *item = &checked->items[at];
    if (item->exact_ms != 0) {
        lq_deadlines_remove_exact(&checked->deadlines, &item->deadline, item->exact_ms);
    } else {
        lq_deadlines_remove(&checked->deadlines, &item->deadline, item->length);
    }
    item->exact_ms = item->length = 0;
    LQ_FAST_ASSERT(!lq_deadline_is_running(&item->deadline));
}

/* Checks the queue's earliest deadline against a linear search. */
static void check_first(const struct checked_queue *checked)
{
    const struct lq_deadline *first = lq_deadlines_first(&checked->deadlines);
    uint64_t end_ms = LQ_NEVER;
    for (size_t i = 0; i < checked->n; i++) {
        if (is_running(&checked->items[i]) && checked->items[i].end_ms < end_ms) {
            end_ms = checked->items[i].end_ms;
        }
    }
    LQ_FAST_ASSERT(lq_deadlines_first_ms(&checked->deadlines) == end_ms);
    LQ_FAST_ASSERT((first == NULL) == (end_ms == LQ_NEVER));
    LQ_FAST_ASSERT(first == NULL || first->end_ms == end_ms);
}

LQ_FIXTURE(.timeout_s = 60);

LQ_TEST(a_deadline_never_expires_early)
{
    ck_assert_uint_eq(lq_deadline_end(0, 1), 1001);
    ck_assert_uint_eq(lq_deadline_end(5, 255), 255006);
}

/* A rounded duration is never shorter than the requested duration, and exceeds it by less than
 * 1/64. */
LQ_TEST(lengths_are_rounded_up)
{
    for (uint32_t ms = LQ_LEASE_MIN_MS; ms <= LQ_LEASE_MAX_MS; ms += 1 + ms / 3000) {
        uint16_t length = lq_deadline_length_class(ms);
        uint32_t is_ms = lq_deadline_ms(length);
        LQ_FAST_ASSERT(length < LQ_DEADLINE_CLASSES && is_ms >= ms && 64 * (is_ms - ms) < ms);
        LQ_FAST_ASSERT(lq_deadline_length_class(is_ms) == length);
    }
    for (uint32_t seconds = 1; seconds <= LQ_SECONDS_MAX; seconds++) {
        ck_assert_uint_eq(lq_deadline_length_class(1000 * seconds), seconds);
        ck_assert_uint_eq(lq_deadline_ms((uint16_t)seconds), 1000 * seconds);
    }
    ck_assert_uint_eq(lq_deadline_ms(lq_deadline_length_class(LQ_LEASE_MAX_MS)),
                      LQ_DEADLINE_MAX_MS);
}

static void begin_some(struct checked_queue *checked, size_t at, struct lq_rand *rand,
                       uint64_t n_lengths)
{
    uint32_t ms = 1000 * (uint32_t)(1 + lq_rand_below(rand, n_lengths));
    switch (lq_rand_below(rand, 3)) {
    case 0:
        begin_exact(checked, at, ms - (uint32_t)lq_rand_below(rand, 1000));
        break;
    case 1:
        begin(checked, at, lq_deadline_length_class(ms + (uint32_t)lq_rand_below(rand, 1000)));
        break;
    default:
        begin(checked, at, lq_deadline_length_class(ms));
    }
}

/* Runs with an even `_i` use few distinct durations, which produces long lists. The clock often
 * stands still, so these runs also produce equal expiry times. Runs with an odd `_i` use many
 * durations. */
LQ_LOOP_TEST(matches_an_array_on_random_operations, 0, 20)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    uint64_t n_lengths = _i % 2 == 0 ? 3 : 255;
    struct checked_queue checked;
    checked_init(&checked, 1 + lq_rand_below(&rand, 50));
    for (int i = 0; i < 5000; i++) {
        size_t at = lq_rand_below(&rand, checked.n);
        checked.now_ms += lq_rand_below(&rand, 3) == 0 ? lq_rand_below(&rand, 700) : 0;
        if (is_running(&checked.items[at])) {
            drop(&checked, at);
        }
        if (lq_rand_below(&rand, 3) != 0) {
            begin_some(&checked, at, &rand, n_lengths);
        }
        check_first(&checked);
    }
    checked_done(&checked);
}

/* Deadlines of the same duration expire in FIFO order, even if their expiry times are equal. */
LQ_TEST(equal_lengths_keep_their_order)
{
    struct checked_queue checked;
    checked_init(&checked, 100);
    for (size_t i = 0; i < 100; i++) {
        checked.now_ms += i % 3;
        begin(&checked, i, 7);
    }
    for (size_t i = 0; i < 100; i += 5) {
        drop(&checked, i);
    }
    for (size_t i = 0; i < 100; i++) {
        if (i % 5 != 0) {
            ck_assert_ptr_eq(lq_deadlines_first(&checked.deadlines), &checked.items[i].deadline);
            drop(&checked, i);
        }
    }
    check_first(&checked);
    checked_done(&checked);
}

static void record_expired(const struct lq_deadline *deadline, void *argument)
{
    uint64_t **ends_ms = argument;
    *(*ends_ms)++ = deadline->end_ms;
}

/* Deadlines are grouped by duration. Expired deadlines are taken from the groups in round-robin
 * order, so that no group starves. */
LQ_TEST(expired_deadlines_are_visited_round_robin)
{
    static const uint32_t lengths_ms[] = {1000, 1000, 1000, 2000, 2000, 1500, 9000};
    struct checked_queue checked;
    uint64_t ends_ms[16] = {0}, *next = ends_ms;
    checked_init(&checked, 7);
    for (size_t i = 0; i < 7; i++) {
        checked.now_ms++;
        begin(&checked, i, lq_deadline_length_class(lengths_ms[i]));
    }
    ck_assert_uint_eq(
        lq_deadlines_each_expired(&checked.deadlines, 100 + 1001, 9, record_expired, &next), 0);
    ck_assert_uint_eq(lq_deadlines_each_expired(&checked.deadlines, 5000, 4, record_expired, &next),
                      4);
    ck_assert_uint_eq(ends_ms[0], 101 + 1001);
    ck_assert_uint_eq(ends_ms[1], 104 + 2001);
    ck_assert_uint_eq(ends_ms[2], 106 + 1505);
    ck_assert_uint_eq(ends_ms[3], 102 + 1001);
    ck_assert_uint_eq(lq_deadlines_each_expired(&checked.deadlines, 5000, 9, record_expired, &next),
                      6);
    checked_done(&checked);
}
