/* Tests the log texts that operators see when one node refuses another. */
#include "lq_link_refusal.h"
#include "lq_repair_advice.h"
#include "lq_test.h"

#include <string.h>

static struct lq_link_refusal_text words;

static void assert_text(const char *about, const char *advice)
{
    ck_assert_msg(strstr(words.why, about) != NULL, "no \"%s\" in: %s", about, words.why);
    ck_assert_msg(strstr(words.advice, advice) != NULL, "no \"%s\" in: %s", advice, words.advice);
    ck_assert_uint_lt(strlen(words.why), sizeof words.why - 1);
    ck_assert_uint_lt(strlen(words.advice), sizeof words.advice - 1);
}

#define MOST UINT32_MAX

/* Node 1 refuses node 2. */
static void refuse(enum lq_link_verdict verdict, bool is_new, bool is_other_new)
{
    struct lq_hello mine = {.from = 1, .to = 2, .cluster = 0xa1, .is_blank = is_new};
    struct lq_hello theirs = {.from = 2, .to = 1, .cluster = 0xa2, .is_fresh = is_other_new};
    lq_link_refusal_of_other(verdict, &mine, &theirs, &words);
}

LQ_TEST(different_clusters)
{
    refuse(LQ_LINK_WRONG_CLUSTER, true, true);
    assert_text("another cluster", "different cluster ids");
    refuse(LQ_LINK_WRONG_CLUSTER, true, false);
    assert_text("another cluster", "node 1 is new, and node 2 has the data of another cluster");
    assert_text("", "it needs cluster-id 00000000000000a2");
    assert_text("", "keep the data of node 2");
    refuse(LQ_LINK_WRONG_CLUSTER, false, true);
    assert_text("another cluster", "node 2 is new, and node 1 has the data of another cluster");
    assert_text("", "it needs cluster-id 00000000000000a1");
    refuse(LQ_LINK_WRONG_CLUSTER, false, false);
    assert_text("another cluster", "both nodes have data");
}

LQ_TEST(wrong_addresses)
{
    struct lq_hello mine = {.from = 1, .to = 2}, theirs = {.from = 1, .to = 3};
    lq_link_refusal_of_other(LQ_LINK_WRONG_NODE, &mine, &theirs, &words);
    assert_text("the same id as this node", "points back to this node");
    theirs.from = 2;
    lq_link_refusal_of_other(LQ_LINK_WRONG_NODE, &mine, &theirs, &words);
    assert_text("expects node 3, but this is node 1", "this node's address for node 3");
    theirs.to = 1;
    lq_link_refusal_of_other(LQ_LINK_WRONG_NODE, &mine, &theirs, &words);
    assert_text("not a member", "loquet member add 2");
}

LQ_TEST(lost_and_rolled_back_disks_are_explained)
{
    refuse(LQ_LINK_LOST_DISK, false, true);
    assert_text("came back with an empty data directory", "loquet member replace 2,");
    assert_text("", "keep the data of node 1");
    refuse(LQ_LINK_ROLLED_BACK, false, false);
    assert_text("old copy", "repair node 2. " LQ_ADVICE_REPAIR);
}

/* Both sides have a text for each verdict, and even the largest ids do not truncate it. */
LQ_TEST(no_text_is_truncated)
{
    const struct lq_hello mine = {.from = MOST, .to = MOST - 1, .cluster = UINT64_MAX};
    struct lq_hello theirs = {.from = MOST - 1, .to = MOST - 2, .cluster = 1, .is_blank = true};
    for (int verdict = LQ_LINK_OK + 1; verdict <= LQ_LINK_OLD_BOOT; verdict++) {
        ck_assert_int_eq(
            (int)lq_link_refusal_of(lq_link_refusal_reason((enum lq_link_verdict)verdict)),
            verdict);
        lq_link_refusal_of_other((enum lq_link_verdict)verdict, &mine, &theirs, &words);
        ck_assert(words.why[0] != '\0' && words.advice[0] != '\0');
        assert_text("", "");
        lq_link_refusal_of_self((enum lq_link_verdict)verdict, &mine, &words);
        ck_assert(words.why[0] != '\0' && words.advice[0] != '\0');
        assert_text("", "");
    }
    ck_assert_int_eq((int)lq_link_refusal_of(LQ_REFUSAL_DUPLICATE), LQ_LINK_OK);
}
