/* Tests of parsing and formatting human-readable durations. */
#include "lq_duration.h"
#include "lq_test.h"

#define WRONG UINT64_MAX
#define DAY   86400000

static const struct {
    const char *text;
    uint64_t ms;
} durations[] = {
    {"0", 0},
    {"90", 90000},
    {"1.5", 1500},
    {".5", 500},
    {"5.", 5000},
    {"+5", 5000},
    {" 5 ", 5000},
    {"5\r\n", 5000},
    {"030", 30000},
    {"30s", 30000},
    {" 30s ", 30000},
    {"10m", 600000},
    {"1.5m", 90000},
    {"2h", 7200000},
    {"0.25h", 900000},
    {"24h", DAY},
    {"1440m", DAY},
    {"86400", DAY},
    /* Alternative unit names, multiple components and decimal commas. */
    {"500ms", 500},
    {"5S", 5000},
    {"5 s", 5000},
    {"45 sec", 45000},
    {"1 second", 1000},
    {"10M", 600000},
    {"10 min", 600000},
    {"10 Minutes\n", 600000},
    {"2 hrs", 7200000},
    {"1 hour", 3600000},
    {"1d", DAY},
    {"1h30m", 5400000},
    {"2 h 5 min", 7500000},
    {"1 h 0.5 s 1 ms", 3600501},
    {"1,5", 1500},
    {"0,25 h", 900000},
    {"1.500", 1500},
    /* Fractions of a millisecond are rounded up. */
    {"0.0001", 1},
    {"0.0010", 1},
    {"0.0010000000000000000000000000000000000001", 2},
    {"0.00001m", 1},
    {"1.0000001h", 3600001},
    {"86399.9999", DAY},
    /* Durations above the maximum. */
    {"86400.0001", WRONG},
    {"24.0000001h", WRONG},
    {"25h", WRONG},
    {"18446744073709551616", WRONG},
    {"18446744073709551616h", WRONG},
    {"99999999999999999999999999999999999999999999999999999999999999999999999999999999", WRONG},
    /* Syntax errors. */
    {"", WRONG},
    {" ", WRONG},
    {".", WRONG},
    {"+", WRONG},
    {"s", WRONG},
    {"h", WRONG},
    {".h", WRONG},
    {"-1", WRONG},
    {"++1", WRONG},
    {"1e1", WRONG},
    {"1.2.3", WRONG},
    {"1,500", WRONG},
    {"5 parsecs", WRONG},
    {"5 mss", WRONG},
    {"5 month", WRONG},
    {"1h 30", WRONG},
    {"30m 1h", WRONG},
    {"1m 1m", WRONG},
    {"5 5", WRONG},
    {"5s,", WRONG},
    {"12:30", WRONG},
    {"PT5M", WRONG},
    {"23h 61m", WRONG},
    {"5mm", WRONG},
    {"0x10", WRONG},
    {"\uff15", WRONG},
};

LQ_TABLE_TEST(durations_are_read, durations)
{
    uint64_t ms = WRONG;
    bool is_read = lq_duration_parse(durations[_i].text, DAY, &ms);
    ck_assert_msg(is_read == (durations[_i].ms != WRONG), "'%s'", durations[_i].text);
    ck_assert_msg(ms == durations[_i].ms, "'%s': %llu", durations[_i].text, (unsigned long long)ms);
}

static const struct {
    uint64_t ms;
    const char *text, *about;
} texts[] = {
    {0, "0 s", "0 s"},
    {1, "0.001 s", "0 s"},
    {1500, "1.5 s", "1.5 s"},
    {9990, "9.99 s", "9.9 s"},
    {10990, "10.99 s", "10 s"},
    {119999, "119.999 s", "119 s"},
    {120000, "120 s", "2 min"},
    {255000, "255 s", "4 min"},
    {256000, "4 min 16 s", "4 min"},
    {720000, "12 min", "12 min"},
    {1000000, "16 min 40 s", "16 min"},
    {3600000, "1 h", "1 h"},
    {7500000, "2 h 5 min", "2 h 5 min"},
    {7200500, "2 h 0.5 s", "2 h"},
    {DAY, "1 d", "1 d"},
    {3 * (uint64_t)DAY + 14700000, "3 d 4 h 5 min", "3 d 4 h"},
};

LQ_TABLE_TEST(durations_are_written, texts)
{
    char text[LQ_DURATION_TEXT_MAX];
    uint64_t ms = texts[_i].ms, again;

    lq_duration_text(text, sizeof text, ms);
    ck_assert_str_eq(text, texts[_i].text);
    ck_assert(lq_duration_parse(text, LQ_DURATION_MAX_MS, &again) && again == ms);
    lq_duration_approx(text, sizeof text, ms);
    ck_assert_str_eq(text, texts[_i].about);
    ck_assert(lq_duration_parse(text, ms, &again));
}

/* The longest durations fit in LQ_DURATION_TEXT_MAX, and a smaller buffer truncates the text. */
LQ_TEST(formatted_durations_fit)
{
    char text[LQ_DURATION_TEXT_MAX];
    for (uint64_t ms = UINT64_MAX; ms > 0; ms /= 3) {
        lq_duration_text(text, sizeof text, ms);
        ck_assert_uint_lt(strlen(text), sizeof text - 1);
    }
    for (size_t cap = 1; cap < 20; cap++) {
        lq_duration_text(text, cap, UINT64_MAX);
        ck_assert_uint_lt(strlen(text), cap);
    }
}
