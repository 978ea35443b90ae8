/* Tests the parsing of --pool and --pool-file. */
#include "lq_mem.h"
#include "lq_pool_option.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

/* Returns "size N", the items in brackets, or the error message. */
static const char *show(const char *problem, const struct lq_pool_option *pool)
{
    static char shown[200];
    int len = 0;

    if (problem != NULL) {
        return problem;
    }
    (void)snprintf(shown, sizeof shown, "size %zu", pool->size);
    for (size_t i = 0; pool->items != NULL && i < pool->size; i++) {
        len += snprintf(shown + len, sizeof shown - (size_t)len, "[%s]", pool->items[i]);
    }
    lq_free(pool->items);
    return shown;
}

static const char *parse(const char *text)
{
    struct lq_pool_option pool;
    return show(lq_pool_option_parse(text, &pool), &pool);
}

#define FILE_OF(text) (const uint8_t *)(text), sizeof(text) - 1

static const struct {
    const uint8_t *bytes;
    size_t len;
    const char *result;
} files[] = {
    {FILE_OF("0,1\n2,3\n"), "[0,1][2,3]"},
    {FILE_OF("4711"), "[4711]"},
    {FILE_OF("0-3\nboard #2\nf(a,"), "[0-3][board #2][f(a,]"},
    {FILE_OF("\xef\xbb\xbf# lab\r\n\r\n a b\t\r\n  #old\rz"), "[a b][z]"},
    {FILE_OF("\xff\xfex\0\r\0\n\0\xe9\0"), "[x][\xc3\xa9]"},
    {FILE_OF("\xfe\xff\0x\0\n\0y"), "[x][y]"},
    {FILE_OF("\xff\xfe\0\xd8x\0"), "save the file as UTF-8"},
    {FILE_OF("x\0y\0"), "save the file as UTF-8"},
    {FILE_OF(""), "no items"},
    {FILE_OF("# none\n"), "no items"},
    {FILE_OF("a\nb #broken\n"), "own line, but see item 2"},
    {FILE_OF("\"0,1\"\n"), "quotes"},
    {FILE_OF("[\"a\", \"b\"]\n"), "quotes"},
    {FILE_OF("a\nb\tdevice\n"), "control characters"},
    {FILE_OF("a\n a\n"), "twice"},
};

LQ_TABLE_TEST(each_line_of_a_file_is_one_item, files)
{
    struct lq_pool_option pool;
    const char *result =
        show(lq_pool_option_parse_file(files[_i].bytes, files[_i].len, &pool), &pool);
    ck_assert_msg(strstr(result, files[_i].result) != NULL, "%s", result);
}

LQ_TEST(lists_and_sizes_are_read_as_typed)
{
    static const char *const cases[][2] = {
        {"a,b,c", "[a][b][c]"},
        {" a ,\tb c , ", "[a][b c]"},
        {",a,,b,", "[a][b]"},
        {"a\r\nb\r\n\r\n", "[a][b]"},
        {"\xef\xbb\xbfx,\xc2\xa0y\xc2\xa0", "[x][y]"},
        {"\xc3\xa0,A,a", "[\xc3\xa0][A][a]"},
        {"a\rb\r", "[a][b]"},
        {"x\xe2\x80\x8b,\xe3\x80\x80y", "[x][y]"},
        {"# rack 3, left\r\na\r\n #b\r\nc\r\n# end,", "[a][c]"},
        {"#1,#2", "[#1][#2]"},
        {"[::1]:80,Bob's (old)", "[[::1]:80][Bob's (old)]"},
        {"gpu[0],", "[gpu[0]]"},
        {"gpu0", "[gpu0]"},
        {"Pixel 8,", "[Pixel 8]"},
        {"0,1", "[0][1]"},
        {"3,", "[3]"},
        {"3\n,", "[3]"},
        {"101,102", "[101][102]"},
        {"1,100,200", "[1][100][200]"},
        {"50,100,", "[50][100]"},
        {"10.0.0.1,10.0.0.2", "[10.0.0.1][10.0.0.2]"},
        {"4\n# spare,", "[4]"},
        {"Pixel #1\nPixel #2", "[Pixel #1][Pixel #2]"},
        {"#1,#2\r", "[#1][#2]"},
        {"1-1,1-2,", "[1-1][1-2]"},
        {"node1-1,node1-2", "[node1-1][node1-2]"},
        {"rack1-node2", "[rack1-node2]"},
        {"us-east-1", "[us-east-1]"},
        {"4,\n# end", "[4]"},
        {"007,", "[007]"},
        {"1", "size 1"},
        {" +1024\r\n", "size 1024"},
        {"65535", "size 65535"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_str_eq(parse(cases[i][0]), cases[i][1]);
    }
}

LQ_TEST(ambiguous_and_invalid_text_is_refused)
{
    static const char *const cases[][2] = {
        {"", "expected a size, or items"},
        {" , \r\n", "expected a size, or items"},
        {"0", "from 1 to 65535"},
        {"-3", "from 1 to 65535"},
        {"65536", "from 1 to 65535"},
        {"18446744073709551617", "from 1 to 65535"},
        {"2.5", "from 1 to 65535"},
        {"1k", "from 1 to 65535"},
        {"1 024", "from 1 to 65535"},
        {"0-7", "from 1 to 65535"},
        {"1,024", "thousands separator"},
        {" 65,535\r\n", "thousands separator"},
        {"1.000", "thousands separator"},
        {"100,000", "thousands separator"},
        {"a b", "separate items with commas"},
        {"a;b", "separate items with commas"},
        {"x\xef\xbc\x8cy", "separate items with commas"},
        {"a|b", "separate items with commas"},
        {"x\xe3\x80\x81y", "separate items with commas"},
        {"gpu[0-7]", "ranges are not expanded"},
        {"gpu{0..7}", "ranges are not expanded"},
        {"gpu0..gpu7", "ranges are not expanded"},
        {"\xef\xbc\x98", "from 1 to 65535"},
        {"a,\"b\"", "quotes, but see item 2"},
        {"'a','b'", "quotes, but see item 1"},
        {"\xe2\x80\x9cx,y\xe2\x80\x9d", "quotes, but see item 1"},
        {"[0,1,2]", "brackets, but see item 1"},
        {"gpu{0,1}", "brackets, but see item 1"},
        {"a,Pixel (blue, EU)", "brackets, but see item 2"},
        {"\xef\xbb\xbf"
         "1,024\xc2\xa0",
         "thousands separator"},
        {"007", "from 1 to 65535"},
        {"# free\n3", "add a comma"},
        {"# rack 1, left\n3", "add a comma"},
        {"gpu0-3", "ranges are not expanded"},
        {"gpu0-gpu3", "ranges are not expanded"},
        {"0-3,5", "ranges are not expanded"},
        {"gpu7,gpu[0-3]", "see item 2"},
        {"gpu{0..3}\ngpu7", "ranges are not expanded"},
        {"#phone,", "comment"},
        {"# none, for now", "comment"},
        {"a,#b", "comment"},
        {"a # new\nb,", "comment"},
        {"a,b, a", "twice in a pool, but see item 3, 'a'"},
        {"a,b\tc", "control characters, but see item 2"},
        {"a,\xff", "UTF-8, but see item 2"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *result = parse(cases[i][0]);
        ck_assert_msg(strstr(result, cases[i][1]) != NULL, "'%s' gave: %s", cases[i][0], result);
    }
}
