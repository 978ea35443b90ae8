/* Tests of the preprocessor that checks a configuration file before libconfig parses it. */
#include "lq_conf_preprocess.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

static char text[512];
static struct lq_conf conf;

static enum lq_conf_result begin(const char *what)
{
    memset(text, 'x', sizeof text);
    (void)snprintf(text, sizeof text, "%s", what);
    lq_conf_begin(&conf, text);
    return lq_conf_next(&conf);
}

static const struct {
    const char *text;
    enum lq_conf_result found;
    unsigned line;
} rows[] = {
    {"", LQ_CONF_END, 2},
    {"a = 2147483647;", LQ_CONF_END, 2},
    {"a = 2147483648;", LQ_CONF_TOO_LARGE, 1},
    {"a = +2147483648;", LQ_CONF_TOO_LARGE, 1},
    {"a = 99999999999999999999999999999999999999999999999", LQ_CONF_TOO_LARGE, 1},
    {"a = 8589934592L;", LQ_CONF_END, 2},
    {"a = 8589934592LL;", LQ_CONF_END, 2},
    {"a = 8589934592b = 3;", LQ_CONF_TOO_LARGE, 1},
    {"a = 8589934592e = 3;", LQ_CONF_TOO_LARGE, 1},
    {"a = 0x7fffffff;", LQ_CONF_END, 2},
    {"a = 0X80000000;", LQ_CONF_TOO_LARGE, 1},
    {"a = 0x200000000L;", LQ_CONF_END, 2},
    {"a = 3.99999999999;", LQ_CONF_END, 2},
    {"a = .99999999999;", LQ_CONF_END, 2},
    {"a = 99999999999e-3;", LQ_CONF_END, 2},
    {"a = 0;", LQ_CONF_END, 2},
    {"a = 0.5;", LQ_CONF_END, 2},
    {"a = 010;", LQ_CONF_LEADING_ZERO, 1},
    {"a = 010L;", LQ_CONF_LEADING_ZERO, 1},
    {"a = # 8589934592\n\n  3 // 8589934592\n;", LQ_CONF_END, 5},
    {"# a = 3\n\na = /* 3\n */ 8589934592;", LQ_CONF_TOO_LARGE, 3},
    {"a8589934592 = \"8589934592 # \\\" /*\"; b = 8589934592;", LQ_CONF_TOO_LARGE, 1},
    {"a = 3; /* 8589934592 * / \n", LQ_CONF_OPEN_COMMENT, 1},
    {"a = 3;\r\nb = \"x;\r\nc = \"y\";", LQ_CONF_OPEN_STRING, 2},
    {"a = \"x", LQ_CONF_OPEN_STRING, 1},
    {"a = \"x\\", LQ_CONF_OPEN_STRING, 1},
    {"@include \"x", LQ_CONF_OPEN_STRING, 1},
    {"@include \"x\\", LQ_CONF_OPEN_STRING, 1},
    {"@include x", LQ_CONF_END, 2},
    {"@include", LQ_CONF_END, 2},
    {"# a\r# b\ra = 8589934592;", LQ_CONF_TOO_LARGE, 3},
};

LQ_TABLE_TEST(scan_results, rows)
{
    enum lq_conf_result found = begin(rows[_i].text);
    ck_assert_msg(found == rows[_i].found && conf.line == rows[_i].line, "%s: %d at line %u",
                  rows[_i].text, (int)found, conf.line);
}

LQ_TEST(a_fault_names_its_key)
{
    ck_assert_int_eq(begin("max_keys = 5;\nsweep_ms =\n 8589934592;"), LQ_CONF_TOO_LARGE);
    ck_assert_str_eq(conf.name, "sweep_ms");
    ck_assert_uint_eq(conf.line, 2);
    for (int fault = LQ_CONF_TOO_LARGE; fault <= LQ_CONF_LONG_PATH; fault++) {
        ck_assert_str_ne(lq_conf_fault_text((enum lq_conf_result)fault), "no fault");
    }
}

static const struct {
    const char *text;
    unsigned line; /* of the key "a" if its value lacks quotes, or 0 */
} quotes[] = {
    {"a = 10m;", 1},
    {"b = 1;\na = 10m\nc = 2h", 2},
    {"b = 1; a: 10 minutes # c", 1},
    {"a = 1.5h", 1},
    {"a = 127.0.0.1:7311;", 1},
    {"a = /var/lib;", 1},
    {"a = 'x';", 1},
    {"a = trueish;", 1},
    {"a = 1,000,000;", 1},
    {"a = 100,b=5 , c = 1.5e-3;", 0},
    {"a = 1=b:2;", 1},
    {"a = 0123abc;", 1},
    {"a = \"b = c\"; # d = e\n/* f = g */", 0},
    {"a = -1 b = 0x1FL, c : .5 // d\ne = TRUE /* f */ g = false,\nh = { i = 1 }", 0},
    {"a =\xC2\xA0"
     "1\xC2\xA0;\r\nb = [1]; c = (1); d = # e\n1",
     0},
    {"a = 1;\n= b", 0},
};

LQ_TABLE_TEST(missing_quotes_are_noticed, quotes)
{
    (void)begin(quotes[_i].text);
    ck_assert_msg(conf.unquoted_line == quotes[_i].line, "%s: line %u", quotes[_i].text,
                  conf.unquoted_line);
    ck_assert_str_eq(conf.unquoted_name, quotes[_i].line == 0 ? "" : "a");
}

LQ_TEST(includes_are_reported_in_order)
{
    ck_assert_int_eq(
        begin("a = 1;\n @include \t\"b \\\"c\\\\d\" # e\n@include \"f\"\n#@include \"g\"\n"),
        LQ_CONF_INCLUDE);
    ck_assert_str_eq(conf.path, "b \"c\\d");
    ck_assert_int_eq(lq_conf_next(&conf), LQ_CONF_INCLUDE);
    ck_assert_str_eq(conf.path, "f");
    ck_assert_int_eq(lq_conf_next(&conf), LQ_CONF_END);
    ck_assert_str_eq(text, "a = 1;\n                      # e\n            \n#@include \"g\"\n\n");
}

LQ_TEST(a_path_that_is_too_long)
{
    char long_text[400];
    memset(long_text, 'x', sizeof long_text);
    memcpy(long_text, "@include \"", 10);
    memcpy(long_text + 10 + LQ_CONF_PATH - 1, "\"", 2);
    ck_assert_int_eq(begin(long_text), LQ_CONF_INCLUDE);
    ck_assert_uint_eq(strlen(conf.path), LQ_CONF_PATH - 1);
    memcpy(long_text + 10 + LQ_CONF_PATH - 1, "x\"", 3);
    ck_assert_int_eq(begin(long_text), LQ_CONF_LONG_PATH);
}

LQ_TEST(bom_nbsp_and_cr_are_normalized)
{
    ck_assert_int_eq(begin("\xEF\xBB\xBF"
                           "a\xC2\xA0= \"\xC2\xA0\";\r\nb = 2;\r# c"),
                     LQ_CONF_END);
    ck_assert_str_eq(text, "   a  = \"\xC2\xA0\"; \nb = 2;\n# c\n");
}
