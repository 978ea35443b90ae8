/* Tests of the validation and the digest of pools. The digests are those of
 * tests/unit/golden/requests_pools.json. */
#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define ITEM(text)                                                                                 \
    {                                                                                              \
        (text), sizeof(text) - 1                                                                   \
    }

static uint64_t digest_of(const struct lq_pool_item *items, size_t size)
{
    struct lq_pool_error error;
    uint64_t digest = 0;
    ck_assert(lq_pool_digest(items, size, &digest, &error));
    return digest;
}

static void expect_fault(const struct lq_pool_item *items, size_t size, enum lq_pool_fault fault,
                         size_t index)
{
    struct lq_pool_error error;
    uint64_t digest = 7;
    ck_assert(!lq_pool_digest(items, size, &digest, &error));
    ck_assert_uint_eq(digest, 7);
    ck_assert_str_eq(lq_pool_fault_text(error.fault), lq_pool_fault_text(fault));
    ck_assert_uint_eq(error.index, index);
}

LQ_TEST(digests_are_those_of_the_protocol)
{
    static const struct lq_pool_item gpus[] = {ITEM("gpu0"), ITEM("gpu1"), ITEM("gpu2")};
    static const struct lq_pool_item signs[] = {ITEM("café"), ITEM("€"), ITEM("🔒")};
    ck_assert_uint_eq(digest_of(gpus, 3), 0x9bde52d414ebf979);
    ck_assert_uint_eq(digest_of(signs, 3), 0x01f7527b36f4f7a9);
    ck_assert_uint_eq(digest_of(NULL, 1), 0x08328707b4eb6e3a);
    ck_assert_uint_eq(digest_of(NULL, 1024), 0x0824f007b4dfe349);
    ck_assert_uint_eq(digest_of(NULL, LQ_POOL_SIZE_MAX), 0x0a99c907b6f64763);
}

LQ_TEST(a_size_out_of_range_is_refused)
{
    expect_fault(NULL, 0, LQ_POOL_BAD_SIZE, 0);
    expect_fault(NULL, LQ_POOL_SIZE_MAX + 1, LQ_POOL_BAD_SIZE, 0);
    expect_fault(NULL, LQ_POOL_SIZE_MAX + 4, LQ_POOL_BAD_SIZE, 0);
}

LQ_TEST(a_malformed_item_is_named)
{
    static const struct {
        struct lq_pool_item item;
        enum lq_pool_fault fault;
    } cases[] = {{{NULL, 0}, LQ_POOL_EMPTY_ITEM},
                 {ITEM("caf\xe9"), LQ_POOL_NOT_UTF8},
                 {ITEM("a\xc2"), LQ_POOL_NOT_UTF8},
                 {ITEM("a\0b"), LQ_POOL_CONTROL_CHARACTER},
                 {ITEM("a\n"), LQ_POOL_CONTROL_CHARACTER},
                 {ITEM("\x1f"), LQ_POOL_CONTROL_CHARACTER},
                 {ITEM("\x7f"), LQ_POOL_CONTROL_CHARACTER},
                 {ITEM("\xc2\x80"), LQ_POOL_CONTROL_CHARACTER},
                 {ITEM("\xc2\x9f"), LQ_POOL_CONTROL_CHARACTER}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct lq_pool_item items[] = {ITEM(" ~,\xc2\xa0"), cases[i].item};
        expect_fault(items, 2, cases[i].fault, 1);
    }
}

LQ_TEST(an_item_has_at_most_255_bytes)
{
    char text[LQ_POOL_ITEM_MAX + 1];
    struct lq_pool_item items[] = {{text, sizeof text - 1}, {text, sizeof text}};
    memset(text, 'x', sizeof text);
    expect_fault(items, 2, LQ_POOL_LONG_ITEM, 1);
}

LQ_TEST(the_first_repetition_is_named)
{
    static const struct lq_pool_item items[] = {ITEM("a"), ITEM("b"), ITEM("bb"), ITEM("B"),
                                                ITEM("b"), ITEM("a"), ITEM("b")};
    (void)digest_of(items, 4);
    expect_fault(items, 7, LQ_POOL_DUPLICATE_ITEM, 4);
}

LQ_TEST(the_longest_list_is_checked)
{
    static char texts[LQ_POOL_SIZE_MAX][8];
    static struct lq_pool_item items[LQ_POOL_SIZE_MAX];
    for (unsigned i = 0; i < LQ_POOL_SIZE_MAX; i++) {
        items[i] = (struct lq_pool_item){texts[i], (size_t)snprintf(texts[i], 8, "%u", i)};
    }
    ck_assert_uint_ne(digest_of(items, LQ_POOL_SIZE_MAX), digest_of(NULL, LQ_POOL_SIZE_MAX));
    items[LQ_POOL_SIZE_MAX - 1] = items[0];
    expect_fault(items, LQ_POOL_SIZE_MAX, LQ_POOL_DUPLICATE_ITEM, LQ_POOL_SIZE_MAX - 1);
}
