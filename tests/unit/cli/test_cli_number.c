/* Tests the parsing of numbers and tokens typed by users. */
#include "lq_number.h"
#include "lq_test.h"

#include <string.h>

#define WRONG UINT64_MAX

static const struct {
    const char *text;
    uint64_t value;
} numbers[] = {
    {"0", 0},
    {"30", 30},
    {" 30 ", 30},
    {"30\r\n", 30},
    {"+30", 30},
    {"030", 30},
    {"30.", 30},
    {"30.00", 30},
    {"1000", 1000},
    {"1001", WRONG},
    {"99999999999999999999999999999999999999", WRONG},
    {"30.5", WRONG},
    {".0", WRONG},
    {"", WRONG},
    {" ", WRONG},
    {"+", WRONG},
    {"-1", WRONG},
    {"++1", WRONG},
    {"1e1", WRONG},
    {"1,000", WRONG},
    {"30s", WRONG},
    {"0x10", WRONG},
    {"\uff15", WRONG},
};

LQ_TABLE_TEST(numbers_are_read, numbers)
{
    uint64_t value = WRONG;
    bool is_read = lq_number_read(numbers[_i].text, 1000, &value);
    ck_assert_msg(is_read == (numbers[_i].value != WRONG), "'%s'", numbers[_i].text);
    ck_assert_uint_eq(value, numbers[_i].value);
}

static const struct {
    const char *text, *problem; /* a NULL `problem` means that the text parses as 4711 */
} tokens[] = {
    {"4711", NULL},
    {"04711", NULL},
    {"4711\r", NULL},
    {" 4711 \n", NULL},
    {"", "acquire printed"},
    {"-4711", "acquire printed"},
    {"+4711", "acquire printed"},
    {"4711x", "acquire printed"},
    {"47 11", "acquire printed"},
    {"0x1267", "hexadecimal"},
    {"1267ab", "hexadecimal"},
    {"4711.0", "floating-point"},
    {"4.711e+03", "floating-point"},
    {"18446744073709551616", "64 bits"},
};

LQ_TABLE_TEST(tokens_are_read, tokens)
{
    uint64_t token = 0;
    const char *problem = lq_number_token(tokens[_i].text, &token);
    if (tokens[_i].problem == NULL) {
        ck_assert_ptr_null(problem);
        ck_assert_uint_eq(token, 4711);
    } else {
        ck_assert_ptr_nonnull(problem);
        ck_assert_msg(strstr(problem, tokens[_i].problem) != NULL, "'%s': %s", tokens[_i].text,
                      problem);
        ck_assert_uint_eq(token, 0);
    }
}

LQ_TEST(a_grant_may_have_items_after_its_token)
{
    static const char *const good[] = {"4711", "4711 0", " 4711 Pixel 8,gpu1\r\n", "4711 100"};
    static const char *const bad[] = {"",      "4 711",       "4711,gpu0",     "gpu0 4711",
                                      "4711x", "4711.0 gpu0", "4711 a\n4712 b"};
    uint64_t token = 0;

    for (size_t i = 0; i < sizeof good / sizeof *good; i++, token = 0) {
        ck_assert_msg(lq_number_grant(good[i], &token) == NULL && token == 4711, "'%s'", good[i]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(lq_number_grant(bad[i], &token) != NULL, "'%s'", bad[i]);
    }
}

LQ_TEST(greatest_token)
{
    uint64_t token = 0;
    ck_assert_ptr_null(lq_number_token("18446744073709551615", &token));
    ck_assert_uint_eq(token, UINT64_MAX);
}

LQ_TEST(forever)
{
    ck_assert(lq_number_is_forever("forever") && lq_number_is_forever(" FOREVER\r\n"));
    ck_assert(!lq_number_is_forever("") && !lq_number_is_forever("for"));
    ck_assert(!lq_number_is_forever("forever1") && !lq_number_is_forever("forever 1"));
}
