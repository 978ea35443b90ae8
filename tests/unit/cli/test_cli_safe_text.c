/* Tests the escaping of untrusted text for terminal output. */
#include "lq_safe_text.h"
#include "lq_test.h"

#include <string.h>

static const struct {
    const char *text, *shown;
} texts[] = {
    {"", ""},
    {"plain \\ 'text'", "plain \\ 'text'"},
    {"caf\u00e9 \u9375 \U0001F512", "caf\u00e9 \u9375 \U0001F512"},
    {"\x1b[31mred\x7f", "\\x1b[31mred\\x7f"},
    {"two\nlines\r\t", "two\\x0alines\\x0d\\x09"},
    {"\u202egpj\u2066\u200f\u2069\u202c", "\\u202egpj\\u2066\\u200f\\u2069\\u202c"},
    {"\xc2\x9b"
     "31m\u2028",
     "\\x9b31m\\u2028"},
    {"\xff\xc3", "\\xff\\xc3"},
    {"\xed\xa0\x80", "\\xed\\xa0\\x80"},
    {"\U0001F469\u200d\U0001F680", "\U0001F469\u200d\U0001F680"}, /* two emoji joined into one */
};

LQ_TABLE_TEST(unsafe_characters_are_escaped, texts)
{
    char shown[100];
    lq_text_escape(shown, sizeof shown, texts[_i].text);
    ck_assert_str_eq(shown, texts[_i].shown);
}

LQ_TEST(text_is_truncated_at_a_character_boundary)
{
    char shown[8];
    lq_text_escape(shown, 6, "caf\u00e9s");
    ck_assert_str_eq(shown, "caf\u00e9");
    lq_text_escape(shown, 5, "caf\u00e9");
    ck_assert_str_eq(shown, "caf");
    lq_text_escape(shown, 4, "a\x1b");
    ck_assert_str_eq(shown, "a");
    lq_text_escape(shown, 4, " ~a");
    ck_assert_str_eq(shown, " ~a");
    lq_text_escape(shown, 4, " ~ab");
    ck_assert_str_eq(shown, " ~a");
    lq_text_escape(shown, 8, "~\x7f");
    ck_assert_str_eq(shown, "~\\x7f");
    lq_text_escape(shown, 8, " \x1f");
    ck_assert_str_eq(shown, " \\x1f");
    lq_text_escape(shown, 1, "a");
    ck_assert_str_eq(shown, "");
}

LQ_TEST(width_counts_terminal_columns)
{
    ck_assert_uint_eq(lq_text_width("abc"), 3);
    ck_assert_uint_eq(lq_text_width("caf\u00e9"), 4);
    ck_assert_uint_eq(lq_text_width("cafe\u0301"), 4);
    ck_assert_uint_eq(lq_text_width("\u9375"), 2);
}

LQ_TEST(non_ascii_characters_are_named)
{
    char hint[LQ_TEXT_HINT_MAX];
    lq_text_non_ascii_hint(hint, sizeof hint, "127.0.0.1:7311 ~");
    ck_assert_str_eq(hint, "");
    lq_text_non_ascii_hint(hint, sizeof hint, "1\uff15");
    ck_assert_str_eq(hint, " (contains a FULLWIDTH DIGIT FIVE, U+FF15)");
    lq_text_non_ascii_hint(hint, sizeof hint, "5\u00a0");
    ck_assert_str_eq(hint, " (contains a NO-BREAK SPACE, U+00A0)");
    lq_text_non_ascii_hint(hint, sizeof hint, "5\x1b");
    ck_assert_str_eq(hint, " (contains a control character, U+001B)");
    lq_text_non_ascii_hint(hint, sizeof hint, "\xff");
    ck_assert_str_eq(hint, " (not valid UTF-8)");
    lq_text_non_ascii_hint_for_line(hint, sizeof hint, "\u00e9\n1\uff15\r\n\u00e9", 2);
    ck_assert_str_eq(hint, " (contains a FULLWIDTH DIGIT FIVE, U+FF15)");
    lq_text_non_ascii_hint_for_line(hint, sizeof hint, "\u00e9\n15", 2);
    ck_assert_str_eq(hint, "");
}

LQ_TEST(unicode_dashes_and_spaces_are_detected)
{
    ck_assert(lq_text_has_unicode_dash("\u2013\u2013wait"));
    ck_assert(!lq_text_has_unicode_dash("--wait"));
    ck_assert(!lq_text_has_unicode_dash("\u00e9"));
    ck_assert(!lq_text_has_unicode_dash(""));
    ck_assert(lq_text_has_blank("a\u00a0"));
    ck_assert(lq_text_has_blank("a b"));
    ck_assert(lq_text_has_blank("\u200ba"));
    ck_assert(!lq_text_has_blank("m\u00fcller.local"));
}

static const struct {
    const char *key, *expected;
} keys[] = {
    {"nightly report", NULL}, {"caf\u00e9", NULL},    {"cafe\u0301", "NFC"},
    {"k\r", "Windows"},       {" k", "whitespace"},   {"k ", "whitespace"},
    {"k\t", "whitespace"},    {"\u2014json", "dash"}, {"-k", NULL},
    {"\u212bngstr", "NFC"},   {"\xff", NULL},
};

LQ_TABLE_TEST(misleading_keys_get_a_warning, keys)
{
    const char *warning = lq_text_key_warning(keys[_i].key);
    if (keys[_i].expected == NULL) {
        ck_assert_ptr_null(warning);
    } else {
        ck_assert_ptr_nonnull(warning);
        ck_assert_ptr_nonnull(strstr(warning, keys[_i].expected));
    }
}

LQ_TEST(keys_are_shell_quoted)
{
    static const char *const pairs[][2] = {{"jobs/caf\u00e9-1", "jobs/caf\u00e9-1"},
                                           {"a b\\", "'a b\\'"},
                                           {"it's\\", "$'it\\'s\\\\'"},
                                           {"a\u200bb\xff", "$'a\\xe2\\x80\\x8bb\\xff'"}};
    char quoted[LQ_TEXT_QUOTED_MAX], zeros[LQ_KEY_MAX] = "";

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        lq_text_quote(quoted, pairs[i][0], strlen(pairs[i][0]));
        ck_assert_str_eq(quoted, pairs[i][1]);
    }
    lq_text_quote(quoted, zeros, sizeof zeros);
    ck_assert_uint_eq(strlen(quoted), sizeof quoted - 1);
}

LQ_TEST(shortening_elides_the_middle)
{
    char plain[] = "0123456789";

    lq_text_shorten(plain, 10);
    ck_assert_str_eq(plain, "0123456789");
    lq_text_shorten(plain, 9);
    ck_assert_str_eq(plain, "012...789");
    for (size_t width = 3; width < 14; width++) {
        char wide[] = "\u9375e\u0301\u9375\u9375\u9375e\u0301\u9375\u9375";
        lq_text_shorten(wide, width);
        ck_assert_uint_le(lq_text_width(wide), width);
        ck_assert_uint_ge(lq_text_width(wide), width - 2);
    }
}
