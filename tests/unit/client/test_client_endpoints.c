/* Tests the parsing of endpoint lists. */
#include "lq_endpoints.h"
#include "lq_test.h"

static const struct {
    /* `host` and `port` of the last endpoint; NULL if the list is invalid */
    const char *text, *host, *port;
    size_t n;
} lists[] = {
    {"127.0.0.1:7311", "127.0.0.1", "7311", 1},
    {"a,b:1,c", "c", "7311", 3},
    {"[::1]:65535", "::1", "65535", 1},
    {"x:1,[fe80::1]", "fe80::1", "7311", 2},
    {" a:1 ,\tb:2,\r\n", "b", "2", 2},
    {"a:1 b:2", "b", "2", 2},
    {",a:1,,b,", "b", "7311", 2},
    {"http://a:1", "a", "1", 1},
    {"HTTP://[::1]:1/,tcp://b:2/", "b", "2", 2},
    {"a:1/", "a", "1", 1},
    {"a/", "a", "7311", 1},
    {"", NULL, NULL, 0},
    {" , ", NULL, NULL, 0},
    {"/", NULL, NULL, 0},
    {"http://", NULL, NULL, 0},
    {"http:///", NULL, NULL, 0},
    {"https://a:1", NULL, NULL, 0},
    {"http://a:1/x", NULL, NULL, 0},
    {"http://http://a", NULL, NULL, 0},
    {"a//", NULL, NULL, 0},
    {"a:1;b:2", NULL, NULL, 0},
    {"\"a:1\"", NULL, NULL, 0},
    {":1", NULL, NULL, 0},
    {"a:", NULL, NULL, 0},
    {"a:0", NULL, NULL, 0},
    {"a:65536", NULL, NULL, 0},
    {"a:1x", NULL, NULL, 0},
    {"a:+1", NULL, NULL, 0},
    {"::1", NULL, NULL, 0},
    {"[::1", NULL, NULL, 0},
    {"[::1]7311", NULL, NULL, 0},
    {"[]:1", NULL, NULL, 0},
    {"root@a:1", NULL, NULL, 0},
    {"a\t:1", NULL, NULL, 0},
    {"a\x01:1", NULL, NULL, 0},
    {"a]:1", NULL, NULL, 0},
    {"[[]:1", NULL, NULL, 0},
    {"1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17", NULL, NULL, 0},
};

LQ_TABLE_TEST(lists_of_endpoints, lists)
{
    static struct lq_endpoints endpoints;
    char error[200] = "";
    bool valid =
        lq_endpoints_parse(&endpoints, lists[_i].text, LQ_ENDPOINTS_PORT, error, sizeof error);

    ck_assert_msg(valid == (lists[_i].host != NULL), "'%s': %s", lists[_i].text, error);
    if (valid) {
        ck_assert_uint_eq(endpoints.n, lists[_i].n);
        ck_assert_str_eq(endpoints.items[endpoints.n - 1].host, lists[_i].host);
        ck_assert_str_eq(endpoints.items[endpoints.n - 1].port, lists[_i].port);
    } else {
        ck_assert_str_ne(error, "");
    }
}

LQ_TEST(an_error_omits_a_password)
{
    static struct lq_endpoints endpoints;
    char error[200];

    ck_assert(
        !lq_endpoints_parse(&endpoints, "tcp://u:p@ss@host:1,a@b", NULL, error, sizeof error));
    ck_assert_ptr_eq(strstr(error, "endpoint '...@host:1': "), error);
}
