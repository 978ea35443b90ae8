/* Tests the format of the file `tokens`. No disk is used. */
#include "lq_test.h"
#include "lq_token_state.h"

#include <string.h>

#define NOW UINT64_C(1766571513000000)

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
