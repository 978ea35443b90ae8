/* Tests the state that keeps a standalone server's fencing tokens increasing across restarts: the
 * file format, the first token after a start, and when more tokens are reserved. No disk is used.
 */
#include "lq_test.h"
#include "lq_token_state.h"

#include <string.h>

#define STEP UINT64_C(1000000)
#define HOUR UINT64_C(3600000000)
#define NOW  UINT64_C(1766571513000000)

static struct lq_tokens next;
static uint64_t first;

static uint64_t begin_after(uint64_t last, uint64_t clock_us, uint64_t now_us)
{
    struct lq_tokens before = {.last = last, .clock_us = clock_us};
    uint64_t behind_us = lq_tokens_begin(&before, now_us, STEP, &first, &next);
    ck_assert_uint_gt(first, last);
    ck_assert_uint_gt(next.last, first);
    ck_assert_uint_ge(next.clock_us, clock_us);
    return behind_us;
}

LQ_TEST(the_first_run_begins_at_the_clock)
{
    ck_assert_uint_eq(begin_after(0, 0, NOW), 0);
    ck_assert_uint_eq(first, NOW);
    ck_assert_uint_eq(next.clock_us, NOW);
}

LQ_TEST(clock_ahead_of_the_last_token)
{
    ck_assert_uint_eq(begin_after(NOW, NOW + HOUR, NOW + 2 * HOUR), 0);
    ck_assert_uint_eq(first, NOW + 2 * HOUR);
    /* The clock was set back, but its value still exceeds the last token. */
    ck_assert_uint_eq(begin_after(NOW, NOW + HOUR, NOW + 1), 0);
    ck_assert_uint_eq(first, NOW + 1);
    ck_assert_uint_eq(next.clock_us, NOW + HOUR);
}

LQ_TEST(a_clock_that_was_set_back)
{
    ck_assert_uint_eq(begin_after(NOW, NOW + HOUR, NOW - HOUR), 2 * HOUR);
    ck_assert_uint_eq(first, NOW + 1);
    /* Each later start also reports how far the clock has gone back, until the clock catches up. */
    ck_assert_uint_eq(begin_after(next.last, next.clock_us, NOW - HOUR / 2), HOUR + HOUR / 2);
    ck_assert_uint_eq(begin_after(NOW, NOW, 0), NOW); /* the clock was reset to 1970 */
}

/* Tokens are derived from the wall clock and reserved in advance. After a kill, the highest
 * reserved token is therefore ahead of the clock. The next start must not report this as a clock
 * error. */
LQ_TEST(a_start_right_after_a_kill)
{
    (void)begin_after(0, 0, NOW);
    ck_assert_uint_eq(begin_after(next.last, next.clock_us, NOW + 1000), 0);
}

LQ_TEST(limit_is_raised_in_advance)
{
    uint64_t last = lq_tokens_next_bound(0, NOW, STEP);
    ck_assert_uint_eq(last, NOW + STEP);
    ck_assert_uint_eq(lq_tokens_next_bound(last, NOW + 1, STEP), last);
    ck_assert_uint_eq(lq_tokens_next_bound(last, NOW + STEP / 2, STEP), NOW + STEP / 2 + STEP);
    ck_assert_uint_gt(lq_tokens_next_bound(last, last, STEP), last);
}

LQ_TEST(format_round_trips)
{
    static const struct lq_tokens some[] = {
        {.last = 0}, {.last = NOW, .clock_us = NOW + 1}, {LQ_TOKENS_MAX, LQ_TOKENS_MAX}};
    for (size_t i = 0; i < sizeof some / sizeof *some; i++) {
        char text[LQ_TOKENS_TEXT_SIZE];
        struct lq_tokens read = {.last = 1};
        lq_tokens_format(&some[i], text);
        ck_assert(lq_tokens_parse(text, &read));
        ck_assert_uint_eq(read.last, some[i].last);
        ck_assert_uint_eq(read.clock_us, some[i].clock_us);
    }
}

/* Corrupts every byte in turn, and truncates the text at every length. */
LQ_TEST(damage_is_noticed)
{
    const struct lq_tokens tokens = {.last = NOW, .clock_us = NOW};
    struct lq_tokens read = {.last = 1};
    char text[LQ_TOKENS_TEXT_SIZE], bad[LQ_TOKENS_TEXT_SIZE];
    size_t len;
    lq_tokens_format(&tokens, text);
    len = strlen(text);
    for (size_t i = 0; i < len; i++) {
        memcpy(bad, text, len + 1);
        bad[i] ^= 1;
        ck_assert_msg(!lq_tokens_parse(bad, &read), "byte %zu", i);
        bad[i] = '\0';
        ck_assert_msg(!lq_tokens_parse(bad, &read), "cut at %zu", i);
    }
    ck_assert_uint_eq(read.last, 1);
    /* A token above LQ_TOKENS_MAX is rejected even with a valid checksum. */
    lq_tokens_format(&(struct lq_tokens){.last = LQ_TOKENS_MAX + 1}, text);
    ck_assert(!lq_tokens_parse(text, &read));
}
