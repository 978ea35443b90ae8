/* Tests of how arbitrary client input is sanitized into a client name. */
#include "lq_holder_name.h"
#include "lq_key.h"
#include "lq_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uninorm.h>
#include <unistr.h>

static uint8_t name[LQ_NAME_MAX];

static size_t make(const char *known, const void *claim, size_t claim_len)
{
    return lq_name_make((const uint8_t *)known, strlen(known), claim, claim_len, name);
}

static const struct {
    const char *known, *claim, *name;
} names[] = {
    {"10.0.0.7", "", "10.0.0.7"},
    {"10.0.0.7", "web-3/4711 deploy", "10.0.0.7 web-3/4711 deploy"},
    {"2001:db8::7", "web-3", "2001:db8::7 web-3"},
    {"", "", ""},
    /* The first word is reserved for the client's address or identity as the server sees it. If
     * there is none, "?" takes its place, so a client cannot forge it. */
    {"", "10.0.0.1", "? 10.0.0.1"},
    {"a name", "b", "a_name b"},
    /* Any run of whitespace becomes one space, and both ends are trimmed. */
    {"x", "  a   b  ", "x a b"},
    {"x", " \t\r ", "x"},
    {"x", "a\u00a0\u2003b\u3000", "x a b"},
    {"x",
     "a\u2028b\u2029c\xc2\x85"
     "d\vE",
     "x a b c d E"},
    /* Control characters, and characters that hide or reorder text. */
    {"x", "\033[31mred", "x \ufffd[31mred"},
    {"x", "a\001\002\003b", "x a\ufffdb"},
    {"x", "a\177b", "x a\ufffdb"},
    {"x",
     "a\xc2\x9b"
     "b",
     "x a\ufffdb"},
    {"x", "a\u202egnp\u202c.exe", "x a\ufffdgnp\ufffd.exe"},
    {"x", "a\u2066b\u2069", "x a\ufffdb\ufffd"},
    {"x", "a\u200bb\ufeffc", "x a\ufffdb\ufffdc"},
    {"x", "\u06cc\u200c\u0634", "x \u06cc\ufffd\u0634"},
    {"\u06cc\u200d\u0634", "", "\u06cc\ufffd\u0634"},
    {"x", "a\u00adb\u2060c", "x a\ufffdb\ufffdc"},
    {"x", "a\u3164b", "x a\ufffdb"}, /* Hangul filler, which looks like a space */
    /* Invalid UTF-8. */
    {"x", "a\xff\xfe\xed\xa0\x80z", "x a\ufffdz"},
    {"x", "\xc3", "x \ufffd"},
    {"x", "a\xc0\xaf", "x a\ufffd"},
    /* Ordinary text is preserved, and normalized to NFC. */
    {"x", "J\u00f6rg", "x J\u00f6rg"},
    {"x", "Jo\u0308rg", "x J\u00f6rg"},
    {"x", "\u1112\u1161\u11ab", "x \ud55c"},
    {"x", "\u5317\u4eac \U0001f512", "x \u5317\u4eac \U0001f512"},
    {"x", "\u2764\ufe0f", "x \u2764"},
    {"x", "\u05d0\u05d1", "x \u05d0\u05d1"},
    {"x", "=1+1,\"a\"<b>", "x =1+1,\"a\"<b>"},
};

LQ_TABLE_TEST(names_are_sanitized, names)
{
    size_t len = make(names[_i].known, names[_i].claim, strlen(names[_i].claim));
    ck_assert_msg(len == strlen(names[_i].name) && memcmp(name, names[_i].name, len) == 0,
                  "'%s' became '%.*s'", names[_i].claim, (int)len, (const char *)name);
}

/* A reason without `stored` is stored as it is. */
static const struct {
    const char *text, *stored;
} reasons[] = {
    {"\u0645\u06cc\u200c\u0634\u0648\u062f", NULL}, /* Persian */
    {"PDF\u200c\u0647\u0627", NULL},                /* with a Persian plural */
    {"\u0d05\u0d35\u0d28\u0d4d\u200d", NULL},       /* Malayalam, which may end with a joiner */
    {"\u2764\ufe0f\u200d\U0001f525 1\ufe0f\u20e3", NULL},
    {"\u845b\U000e0100", NULL},
    {"a\u200db a\ufe0fb", "a\ufffdb ab"},
    {"\u200c", "\ufffd"},
    {"\u06cc\u200c\u200d\u200c\u200d\u0634", "\u06cc\u200c\ufffd\u200d\u0634"},
    {"\u2764\ufe0f\ufe01\ufe02", "\u2764\ufe0f"},
    {"\u06cc\u202e\u0634\u202c\u0634\u200b\u0634\u200f",
     "\u06cc\ufffd\u0634\ufffd\u0634\ufffd\u0634\ufffd"},
    {"a\u200d\u3164\u200d\xd8", "a\ufffd"},
};

LQ_TABLE_TEST(a_reason_keeps_only_its_spelling, reasons)
{
    const char *text = reasons[_i].text;
    const char *stored = reasons[_i].stored == NULL ? text : reasons[_i].stored;
    size_t len = lq_name_sanitize_reason((const uint8_t *)text, strlen(text), name);
    ck_assert_uint_eq(len, strlen(stored));
    ck_assert_mem_eq(name, stored, len);
    /* Clients look for the reason in the name of its reservation. */
    ck_assert_uint_eq(
        lq_name_make_with_reason((const uint8_t *)"a", 1, (const uint8_t *)stored, len, name),
        len == 0 ? 1 : len + 2);
    ck_assert_mem_eq(name + 2, stored, len);
}

/* A truncated name always ends with a complete character. */
LQ_TEST(long_names_are_truncated)
{
    char claim[1024];
    memset(claim, 'a', sizeof claim);
    ck_assert_uint_eq(make("10.0.0.7", claim, sizeof claim), LQ_NAME_MAX);
    for (size_t i = 0; i + 3 <= sizeof claim; i += 3) {
        memcpy(claim + i, "e\u0301", 3); /* NFC composes this into two bytes */
    }
    ck_assert_uint_eq(make("10.0.0.7", claim, 1023), LQ_NAME_MAX - 1);
    for (size_t i = 0; i + 3 <= sizeof claim; i += 3) {
        memcpy(claim + i, "x\u0301", 3); /* NFC has no composed form for this pair */
    }
    ck_assert_uint_eq(make("10.0.0.77", claim, 1023), 10 + 189);
    ck_assert_mem_eq(name + 10 + 186, "x\u0301", 3);
}

/* Each claim consists of `n` times `filler`, and then `end`. Both ways of cutting leave `kept` of that. */
static const struct {
    const char *filler;
    size_t n;
    const char *end, *kept;
} endings[] = {
    {"a", 180, " UTC+0100", "a UTC+0100"}, /* only the address forces the cut */
    {"a", 190, " (ShedLock)", "a (ShedLock)"},
    {"a", 1000, "  UTC-0330", "a UTC-0330"},
    {"a ", 300, "UTC+0100", "a UTC+0100"},
    {"e\u0301", 300, " UTC+0100", "\u00e9 UTC+0100"},
    {"x\u0301", 300, " UTC+0100", "x\u0301 UTC+0100"},
    {"a", 300, " twelve-bytes", "a twelve-bytes"},
    {"a", 300, " just-too-long", "aaa"},
    {"a", 300, " \033[2J", "aaa"},
    {"a", 300, " \u0301b", "aaa"},
};

static bool ends_with(size_t len, const char *end)
{
    return len >= strlen(end) && memcmp(name + len - strlen(end), end, strlen(end)) == 0;
}

LQ_TABLE_TEST(a_cut_keeps_a_short_last_word, endings)
{
    char claim[1024] = "";
    size_t at = 0, len;
    for (size_t i = 0; i <= endings[_i].n; i++) {
        const char *part = i < endings[_i].n ? endings[_i].filler : endings[_i].end;
        at += (size_t)snprintf(claim + at, sizeof claim - at, "%s", part);
    }
    len = make("worker", claim, at);
    ck_assert(ends_with(len, endings[_i].kept));
    len = lq_name_add_address(name, len, (const uint8_t *)"10.0.0.7", 8);
    ck_assert(ends_with(len, "  10.0.0.7") && ends_with(len - 10, endings[_i].kept));
    ck_assert_mem_eq(name, "worker ", 7);
}

/* Quotas and stored names depend on how an identity is cut, so that must be the same on every node. */
LQ_TEST(a_cut_identity_or_reason_keeps_no_last_word)
{
    char text[300];
    memset(text, 'k', sizeof text);
    memcpy(text + sizeof text - 5, " end", 5);
    ck_assert(make(text, "", 0) == LQ_NAME_MAX && ends_with(LQ_NAME_MAX, "kkk"));
    ck_assert_uint_eq(lq_name_sanitize((const uint8_t *)text, strlen(text), name), LQ_NAME_MAX);
    ck_assert(ends_with(LQ_NAME_MAX, "kkk"));
}

LQ_TEST(a_long_first_word_leaves_no_room)
{
    char known[2 * LQ_NAME_MAX];
    for (size_t len = LQ_NAME_MAX - 4; len < sizeof known; len++) {
        size_t made;
        memset(known, 'k', len);
        known[len] = '\0';
        made = make(known, "ccc", 3);
        ck_assert_uint_eq(made, len == LQ_NAME_MAX - 1 ? len : LQ_NAME_MAX);
    }
}

LQ_TEST(known_length_is_that_of_the_first_word)
{
    ck_assert_uint_eq(lq_name_known_len((const uint8_t *)"ab cd ef", 8), 2);
    ck_assert_uint_eq(lq_name_known_len((const uint8_t *)"ab", 2), 2);
    ck_assert_uint_eq(lq_name_known_len(NULL, 0), 0);
}

static bool is_name(size_t len)
{
    size_t composed_len;
    uint8_t *composed = u8_normalize(UNINORM_NFC, name, len, NULL, &composed_len);
    bool is_good = len <= LQ_NAME_MAX && lq_key_is_utf8(name, len) && composed_len == len &&
                   memcmp(composed, name, len) == 0;
    free(composed);
    for (size_t i = 0; i < len; i++) {
        bool is_lone_blank = i > 0 && i + 1 < len && name[i + 1] != ' ';
        is_good = is_good && name[i] >= ' ' && name[i] != 0x7f && (name[i] != ' ' || is_lone_blank);
    }
    return is_good;
}

/* Arbitrary bytes and characters yield a valid name, and sanitizing that name again does not change
 * it. */
LQ_TEST(anything_becomes_a_name)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    for (int i = 0; i < 5000; i++) {
        uint8_t claim[600], again[LQ_NAME_MAX];
        size_t len = 0, n = lq_rand_below(&rand, 150), made, known;
        for (size_t j = 0; j < n; j++) {
            uint64_t kind = lq_rand_below(&rand, 8);
            uint32_t character = (uint32_t)lq_rand_below(&rand, kind < 5 ? 0x3100 : 0x20000);
            if (kind == 0 || (character >= 0xd800 && character < 0xe000)) {
                claim[len++] = (uint8_t)character;
            } else {
                len += (size_t)u8_uctomb(claim + len, character, 4);
            }
        }
        if (i % 2 == 0) {
            len += (size_t)snprintf((char *)claim + len, sizeof claim - len, " end");
        }
        made = make("10.0.0.7", claim, len);
        ck_assert(i % 2 != 0 || ends_with(made, " end"));
        known = lq_name_known_len(name, made);
        ck_assert(known == 8 && is_name(made));
        n = known < made ? made - known - 1 : 0;
        ck_assert(lq_name_make(name, known, name + made - n, n, again) == made &&
                  memcmp(again, name, made) == 0);
    }
}

/* Whatever the lengths of its parts, a name yields its address and its first word again. */
LQ_TEST(an_address_survives_any_name)
{
    static const uint8_t address[] = "2001:db8::7";
    char known[LQ_NAME_MAX + 1] = "";
    uint8_t claim[LQ_NAME_MAX];
    for (size_t i = 0; i < sizeof claim; i++) {
        claim[i] = i % 5 < 2 ? ' ' : 'c';
    }
    for (size_t known_len = 1; known_len <= LQ_NAME_MAX; known_len++) {
        known[known_len - 1] = 'k';
        for (size_t claim_len = 0; claim_len <= sizeof claim; claim_len++) {
            size_t plain_len = make(known, claim, claim_len), found_len, len;
            bool fits = known_len + 2 + (sizeof address - 1) < LQ_NAME_MAX;
            const uint8_t *found;
            ck_assert(lq_name_len_without_address(name, plain_len) == plain_len);
            len = lq_name_add_address(name, plain_len, address, sizeof address - 1);
            found = lq_name_address(name, len, &found_len);
            ck_assert(
                len <= LQ_NAME_MAX && lq_name_known_len(name, len) == known_len &&
                name[lq_name_len_without_address(name, len) - 1] != ' ' &&
                (fits ? found_len == sizeof address - 1 && memcmp(found, address, found_len) == 0
                      : found_len == 0));
        }
    }
}
