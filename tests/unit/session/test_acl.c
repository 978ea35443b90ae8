/* Tests the parsing of ACL files and the permissions that they grant. */
#include "lq_acl.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

static struct lq_acl *parse_acl(const char *text, struct lq_acl_fault *ret_fault)
{
    return lq_acl_new((const uint8_t *)text, strlen(text), ret_fault);
}

static const struct {
    const char *text, *names, *key;
    enum lq_need_kind kind;
    unsigned n_rights; /* expected permission: 0 none, 1 see (read), 2 lock, 3 admin */
} cases[] = {
    {"", "a", "k", LQ_NEED_ANY_KEY, 0},
    {"see a k", "a", "k", LQ_NEED_KEY, 1},
    {"lock a k", "a", "k", LQ_NEED_KEY, 2},
    {"admin a k\nsee a k", "a", "k", LQ_NEED_KEY, 3},
    {"admin a k", "a", "kk", LQ_NEED_KEY, 0},
    {"admin a k", "aa", "k", LQ_NEED_KEY, 0},
    {"admin a k", "A", "k", LQ_NEED_KEY, 0},
    {"admin a k", "a", "k", LQ_NEED_PREFIX, 0},
    {"lock a k", "a", "", LQ_NEED_ANY_KEY, 2},
    {"lock a k*", "a", "k", LQ_NEED_KEY, 2},
    {"lock a k*", "a", "kk", LQ_NEED_PREFIX, 2},
    {"lock a k*", "a", "", LQ_NEED_PREFIX, 0},
    {"lock a *", "a", "", LQ_NEED_PREFIX, 2},
    {"lock web-* k\nsee * *", "web-1", "k", LQ_NEED_KEY, 2},
    {"lock web-* k\nsee * *", "web", "k", LQ_NEED_KEY, 1},
    {"lock b k\nadmin a other", "a b c", "k", LQ_NEED_KEY, 2},
    {"lock a two  words#1", "a", "two  words#1", LQ_NEED_KEY, 2},
    {"\xef\xbb\xbf\tLock \t a\t k \r\n\r\n # admin a k\r\n", "a", "k", LQ_NEED_KEY, 2},
    {"# a\u00a0note\nlock Doe,%20J a,b", "Doe,%20J", "a,b", LQ_NEED_KEY, 2},
    {"lock a l\u2019\u00e9t\u00e9\u2764\ufe0f", "a", "l\u2019\u00e9t\u00e9\u2764\ufe0f",
     LQ_NEED_KEY, 2},
    {"Backup a *", "a", "", LQ_NEED_PREFIX, 1},
    {"backup a *", "a", "", LQ_NEED_BACKUP, 3},
    {"backup a *\nlock b *", "b", "", LQ_NEED_BACKUP, 0},
    {"# old line ends\rlock a k\r", "a", "k", LQ_NEED_KEY, 2},
};

LQ_TABLE_TEST(rules_allow_what_they_say, cases)
{
    struct lq_acl_fault fault;
    struct lq_acl *acl = parse_acl(cases[_i].text, &fault);
    struct lq_need need = {LQ_RIGHT_SEE, cases[_i].kind, (const uint8_t *)cases[_i].key,
                           strlen(cases[_i].key)};
    ck_assert_ptr_nonnull(acl);
    for (; need.right <= LQ_RIGHT_ADMIN; need.right++) {
        ck_assert(lq_acl_allow(acl, cases[_i].names, &need) == (need.right < cases[_i].n_rights));
    }
    lq_acl_free(acl);
}

static const struct {
    const char *text, *why;
    size_t line;
} faults[] = {
    {"deny a k", "see, lock or admin", 1},  {"locks a k", "see, lock or admin", 1},
    {"loc a k", "see, lock or admin", 1},   {"see a k\r\n\r\nlock a \r\n", "RIGHT NAME KEY", 3},
    {"lock a k* # why", "comment", 1},      {"lock a \"k\"", "quotes", 1},
    {"lock *.example k", "at the end", 1},  {"lock a k/*/x", "at the end", 1},
    {"\nlock a caf\xe9", "UTF-8", 2},       {"backup a k*", "must be *", 1},
    {"lock a \u00a0 k", "no-break", 1},     {"lock\u00a0a k", "no-break", 1},
    {"lock a k\u3000", "no-break", 1},      {"lock a k\u200b*", "invisible", 1},
    {"lock a\xa0k l", "UTF-8", 1},          {"lock a \u201ck\u201d", "quotes", 1},
    {"lock \u2018a\u2019 k", "quotes", 1},  {"lock a `k`", "quotes", 1},
    {"lock a \u201ak\u2018", "quotes", 1},  {"lock a;b k", "one rule for each", 1},
    {"lock a,b k", "one rule for each", 1}, {"lock a, b k", "one rule for each", 1},
};

LQ_TABLE_TEST(errors_report_line_and_cause, faults)
{
    struct lq_acl_fault fault = {0};
    ck_assert_ptr_null(parse_acl(faults[_i].text, &fault));
    ck_assert_uint_eq(fault.line, faults[_i].line);
    ck_assert_ptr_nonnull(strstr(fault.why, faults[_i].why));
}

LQ_TEST(the_bytes_after_a_key_match_no_prefix)
{
    struct lq_acl_fault fault;
    struct lq_acl *acl = parse_acl("lock a kk*", &fault);
    const struct lq_need need = {LQ_RIGHT_SEE, LQ_NEED_KEY, (const uint8_t *)"kk", 1};
    ck_assert(!lq_acl_allow(acl, "a", &need));
    lq_acl_free(acl);
}

LQ_TEST(lookup_among_many_names)
{
    char text[4096], name[16], key[16];
    struct lq_acl_fault fault;
    struct lq_acl *acl;
    size_t len = 0;
    for (int i = 0; i < 200; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "see %d %d\n", i * 7 % 50, i);
    }
    acl = parse_acl(text, &fault);
    for (int i = 0; i < 200 * 51; i++) {
        struct lq_need need = {LQ_RIGHT_SEE, LQ_NEED_KEY, (const uint8_t *)key,
                               (size_t)snprintf(key, sizeof key, "%d", i % 200)};
        (void)snprintf(name, sizeof name, "%d", i / 200);
        ck_assert(lq_acl_allow(acl, name, &need) == (i % 200 * 7 % 50 == i / 200));
    }
    lq_acl_free(acl);
}

LQ_TEST(permissions_list_only_the_rules_for_the_given_names)
{
    struct lq_acl_fault fault;
    struct lq_acl *acl = parse_acl("lock web-* jobs/*\nadmin ops *", &fault);
    struct lq_acl_permission found[2];
    ck_assert_uint_eq(lq_acl_permissions(acl, "other web-1", found, 2), 1);
    ck_assert(found[0].right == LQ_RIGHT_LOCK && found[0].is_prefix && found[0].key_len == 5);
    ck_assert_mem_eq(found[0].key, "jobs/", 5);
    ck_assert_uint_eq(lq_acl_permissions(acl, "other", found, 2), 0);
    lq_acl_free(acl);
}

static uint64_t digest_of(const char *text)
{
    struct lq_acl_fault fault;
    struct lq_acl *acl = parse_acl(text, &fault);
    uint64_t digest = lq_acl_digest(acl);
    ck_assert_uint_ne(digest, 0);
    lq_acl_free(acl);
    return digest;
}

LQ_TEST(digest_depends_on_the_rules_only)
{
    static const char *const texts[] = {"",         "see a *",   "backup a *",
                                        "lock a *", "admin a *", "see a k",
                                        "see a k*", "see a* k",  "see k a"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        for (size_t j = 0; j < i; j++) {
            ck_assert_uint_ne(digest_of(texts[i]), digest_of(texts[j]));
        }
    }
    ck_assert_uint_eq(digest_of("see a k\nlock a j"),
                      digest_of("# rules\r\nLOCK  a j\r\nsee a k "));
}
