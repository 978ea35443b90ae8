/* Compares the tree with a sorted array over random insertions, removals and updates. */
#include "lq_test.h"
#include "lq_tree.h"
#include "support/fast_assert.h"

#define NODES  300
#define KEYS   100
#define VALUES 40

static struct lq_tree tree;
static struct lq_tree_node nodes[NODES], *sorted[NODES];
static size_t n_sorted;

static void toggle(struct lq_tree_node *node, uint64_t key, uint64_t value)
{
    size_t at = 0;
    while (at < n_sorted && sorted[at] != node) {
        at++;
    }
    if (at < n_sorted) {
        lq_tree_remove(&tree, node);
        for (n_sorted--; at < n_sorted; at++) {
            sorted[at] = sorted[at + 1];
        }
        return;
    }
    lq_tree_insert(&tree, node, key, value);
    for (at = n_sorted++; at > 0 && sorted[at - 1]->key > key; at--) {
        sorted[at] = sorted[at - 1];
    }
    sorted[at] = node;
}

static uint32_t height_of(const struct lq_tree_node *node)
{
    return node == NULL ? 0 : node->height;
}

static void check_balance(void)
{
    LQ_FAST_ASSERT(lq_tree_count(&tree) == n_sorted);
    for (size_t i = 0; i < n_sorted; i++) {
        uint32_t left = height_of(sorted[i]->children[0]),
                 right = height_of(sorted[i]->children[1]);
        LQ_FAST_ASSERT(sorted[i]->height == 1 + (left > right ? left : right));
        LQ_FAST_ASSERT(left <= right + 1 && right <= left + 1);
    }
}

static void check_after(uint64_t key)
{
    struct lq_tree_tail expected = {.min_value = UINT64_MAX}, actual = lq_tree_after(&tree, key);
    for (size_t i = n_sorted; i > 0 && sorted[i - 1]->key > key; i--) {
        expected.first = sorted[i - 1];
        expected.count++;
        if (expected.first->value < expected.min_value) {
            expected.min_value = expected.first->value;
        }
    }
    LQ_FAST_ASSERT(actual.first == expected.first && actual.count == expected.count);
    LQ_FAST_ASSERT(actual.min_value == expected.min_value);
}

static void check_values(uint64_t value, size_t offset, size_t max)
{
    struct lq_tree_node *actual[NODES], *first_up_to = NULL;
    size_t n = lq_tree_select(&tree, value, offset, actual, max), n_above = 0, n_expected = 0;
    for (size_t i = 0; i < n_sorted; i++) {
        if (sorted[i]->value <= value) {
            first_up_to = first_up_to == NULL ? sorted[i] : first_up_to;
        } else if (n_above++ >= offset && n_expected < max) {
            LQ_FAST_ASSERT(n_expected < n && actual[n_expected] == sorted[i]);
            n_expected++;
        }
    }
    LQ_FAST_ASSERT(n == n_expected);
    LQ_FAST_ASSERT(lq_tree_first_up_to(&tree, value) == first_up_to);
}

static void check_ends(uint64_t key, uint64_t value)
{
    struct lq_tree_node *first = NULL, *last = NULL;
    uint64_t max_before = 0;
    for (size_t i = 0; i < n_sorted; i++) {
        LQ_FAST_ASSERT(lq_tree_next(sorted[i]) == (i + 1 < n_sorted ? sorted[i + 1] : NULL));
        if (sorted[i]->value > value) {
            first = first == NULL ? sorted[i] : first;
            last = sorted[i];
        }
        if (sorted[i]->key < key && sorted[i]->value > max_before) {
            max_before = sorted[i]->value;
        }
    }
    LQ_FAST_ASSERT(lq_tree_first_above(&tree, value) == first);
    LQ_FAST_ASSERT(lq_tree_last_above(&tree, value) == last);
    LQ_FAST_ASSERT(lq_tree_max_before(&tree, key) == max_before);
}

LQ_FIXTURE(.timeout_s = 120);

LQ_TEST(the_tree_matches_a_sorted_array)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    for (int i = 0; i < 20000; i++) {
        toggle(&nodes[lq_rand_below(&rand, NODES)], lq_rand_below(&rand, KEYS),
               1 + lq_rand_below(&rand, VALUES));
        if (n_sorted > 0) {
            lq_tree_set_value(&tree, sorted[lq_rand_below(&rand, n_sorted)],
                              1 + lq_rand_below(&rand, VALUES));
        }
        check_balance();
        check_after(lq_rand_below(&rand, KEYS));
        check_ends(lq_rand_below(&rand, KEYS), lq_rand_below(&rand, VALUES + 1));
        check_values(lq_rand_below(&rand, VALUES + 1), lq_rand_below(&rand, n_sorted + 1),
                     lq_rand_below(&rand, 10));
    }
    while (n_sorted > 0) {
        toggle(sorted[0], 0, 0);
        check_balance();
    }
    ck_assert_ptr_null(tree.root);
}
