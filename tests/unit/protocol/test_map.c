/* Compares the hash map with a plain array: lookups in every phase of growing and shrinking,
 * duplicate keys, and the bound on how many buckets one operation migrates. */
#include "lq_limits.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

struct item {
    struct lq_map_node node;
    uint64_t key;
    size_t at;   /* index in `items` */
    int n_found; /* number of times that lq_map_each visited this item */
};

static struct item *item_of(struct lq_map_node *node)
{
    return LQ_CONTAINER(node, struct item, node);
}

/* ---- Hash functions: a good one, one with constant low bits, and one with only three values. */

static uint64_t hash_well(uint64_t key)
{
    struct lq_rand rand = {.state = key};
    return lq_rand_next(&rand);
}

static uint64_t hash_high(uint64_t key)
{
    return key << 8;
}

static uint64_t hash_poorly(uint64_t key)
{
    return key % 3;
}

typedef uint64_t hash_fn(uint64_t key);
static hash_fn *const hashes[] = {hash_well, hash_high, hash_poorly};
#define N_HASHES (sizeof hashes / sizeof *hashes)

/* ---- A map paired with a reference array of its items. */

struct checked_map {
    struct lq_map map;
    hash_fn *hash;
    struct item **items;
    size_t n, cap;
};

static uint64_t hash_node(const struct lq_map_node *node, const void *context)
{
    const struct checked_map *checked = context;
    return checked->hash(LQ_CONTAINER(node, const struct item, node)->key);
}

static void checked_init(struct checked_map *checked, hash_fn *hash)
{
    *checked = (struct checked_map){.hash = hash};
    lq_map_init(&checked->map, hash_node, checked);
}

static void free_item(struct lq_map_node *node, void *argument)
{
    ++*(size_t *)argument;
    free(item_of(node));
}

/* Frees the items from within lq_map_each, as the lock table does. */
static void checked_done(struct checked_map *checked)
{
    size_t freed = 0;
    lq_map_each(&checked->map, free_item, &freed);
    LQ_FAST_ASSERT(freed == checked->n);
    lq_map_done(&checked->map);
    free(checked->items);
}

/* Checks that one operation migrated at most LQ_MAP_STEP buckets and kept the map's invariants. */
static void check_step(const struct lq_map *before, const struct lq_map *after)
{
    if (before->old == NULL) {
        LQ_FAST_ASSERT(after->old == NULL || after->moved == 0);
    } else if (after->old == NULL) {
        LQ_FAST_ASSERT(before->n_old - before->moved <= LQ_MAP_STEP);
    } else {
        LQ_FAST_ASSERT(after->old == before->old);
        LQ_FAST_ASSERT(after->moved - before->moved <= LQ_MAP_STEP);
    }
    LQ_FAST_ASSERT(after->count <= 2 * after->n_buckets);
    LQ_FAST_ASSERT((after->n_buckets & (after->n_buckets - 1)) == 0);
}

static void checked_insert(struct checked_map *checked, uint64_t key)
{
    struct item *item = calloc(1, sizeof *item);
    struct lq_map before = checked->map;
    if (checked->n == checked->cap) {
        checked->cap = checked->cap == 0 ? 16 : 2 * checked->cap;
        checked->items = realloc(checked->items, checked->cap * sizeof(struct item *));
    }
    item->key = key;
    item->at = checked->n;
    checked->items[checked->n++] = item;
    lq_map_insert(&checked->map, &item->node, checked->hash(key));
    check_step(&before, &checked->map);
}

static void checked_remove(struct checked_map *checked, size_t at)
{
    struct item *item = checked->items[at];
    struct lq_map before = checked->map;
    lq_map_remove(&checked->map, &item->node);
    LQ_FAST_ASSERT(item->node.link == NULL);
    check_step(&before, &checked->map);
    checked->items[at] = checked->items[--checked->n];
    checked->items[at]->at = at;
    free(item);
}

/* Returns the number of nodes with `key` that a lookup finds. */
static size_t find(const struct checked_map *checked, uint64_t key)
{
    size_t count = 0;
    for (struct lq_map_node *node = lq_map_chain(&checked->map, checked->hash(key)); node != NULL;
         node = node->next) {
        count += item_of(node)->key == key;
    }
    return count;
}

static size_t find_plainly(const struct checked_map *checked, uint64_t key)
{
    size_t count = 0;
    for (size_t i = 0; i < checked->n; i++) {
        count += checked->items[i]->key == key;
    }
    return count;
}

static void count_visit(struct lq_map_node *node, void *argument)
{
    item_of(node)->n_found++;
    ++*(size_t *)argument;
}

/* Checks that a lookup finds every node and that lq_map_each visits each node once. */
static void check_all(struct checked_map *checked)
{
    size_t visited = 0;
    LQ_FAST_ASSERT(checked->map.count == checked->n);
    lq_map_each(&checked->map, count_visit, &visited);
    LQ_FAST_ASSERT(visited == checked->n);
    for (size_t i = 0; i < checked->n; i++) {
        struct lq_map_node *node =
            lq_map_chain(&checked->map, checked->hash(checked->items[i]->key));
        LQ_FAST_ASSERT(checked->items[i]->n_found == 1);
        checked->items[i]->n_found = 0;
        while (node != NULL && node != &checked->items[i]->node) {
            node = node->next;
        }
        LQ_FAST_ASSERT(node != NULL);
    }
}

LQ_FIXTURE(.timeout_s = 60);

/* ---- Tests. */

/* Grows the map to various sizes and empties it again, checking all nodes after every operation. */
LQ_LOOP_TEST(grows_and_shrinks_without_losing_any, 0, N_HASHES)
{
    static const size_t sizes[] = {1, 15, 16, 17, 18, 31, 32, 33, 40, 65, 129, 200, 257, 700};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct checked_map checked;
        checked_init(&checked, hashes[_i]);
        for (size_t key = 0; key < sizes[i]; key++) {
            LQ_FAST_ASSERT(find(&checked, key) == 0);
            checked_insert(&checked, key);
            check_all(&checked);
        }
        while (checked.n > 0) {
            checked_remove(&checked, checked.n / 2);
            check_all(&checked);
        }
        LQ_FAST_ASSERT(find(&checked, 0) == 0);
        checked_done(&checked);
    }
}

/* Inserts and removes at random, so that resizes start, progress and finish at arbitrary points. */
LQ_LOOP_TEST(matches_an_array_on_random_operations, 0, 3 * N_HASHES)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    struct checked_map checked;
    checked_init(&checked, hashes[(size_t)_i % N_HASHES]);
    for (int round = 0; round < 20; round++) {
        size_t n_keys = 1 + lq_rand_below(&rand, 400);
        uint64_t grow = 1 + lq_rand_below(&rand, 9);
        for (int i = 0; i < 400; i++) {
            uint64_t key = lq_rand_below(&rand, n_keys);
            if (checked.n == 0 || lq_rand_below(&rand, 10) < grow) {
                checked_insert(&checked, key);
            } else {
                checked_remove(&checked, lq_rand_below(&rand, checked.n));
            }
            LQ_FAST_ASSERT(find(&checked, key) == find_plainly(&checked, key));
        }
        check_all(&checked);
    }
    checked_done(&checked);
}

LQ_TEST(duplicate_keys_coexist)
{
    struct checked_map checked;
    checked_init(&checked, hash_well);
    for (size_t i = 0; i < 100; i++) {
        checked_insert(&checked, 7);
        checked_insert(&checked, i + 1000);
        LQ_FAST_ASSERT(find(&checked, 7) == i + 1);
    }
    for (size_t i = 100; i > 0; i--) {
        size_t at = 0;
        while (checked.items[at]->key != 7) {
            at++;
        }
        checked_remove(&checked, at);
        LQ_FAST_ASSERT(find(&checked, 7) == i - 1);
    }
    check_all(&checked);
    checked_done(&checked);
}

LQ_TEST(shrinks_after_removals)
{
    struct checked_map checked;
    size_t most;
    checked_init(&checked, hash_well);
    for (size_t i = 0; i < 80000; i++) {
        checked_insert(&checked, i);
    }
    most = checked.map.n_buckets;
    LQ_FAST_ASSERT(most >= 65536);
    while (checked.n > 10) {
        checked_remove(&checked, checked.n - 1);
    }
    for (size_t i = 0; i < 160000; i++) { /* extra operations let the pending resizes finish */
        checked_insert(&checked, i);
        checked_remove(&checked, checked.n - 1);
    }
    LQ_FAST_ASSERT(checked.map.n_buckets == 32768);
    LQ_FAST_ASSERT(checked.map.old == NULL);
    check_all(&checked);
    checked_done(&checked);
}

LQ_TEST(reserving_avoids_resizes)
{
    struct checked_map checked;
    size_t reserved;
    checked_init(&checked, hash_well);
    lq_map_reserve(&checked.map, 80000);
    reserved = checked.map.n_buckets;
    LQ_FAST_ASSERT(reserved >= 80000 && reserved < 160000);
    for (size_t i = 0; i < 80000; i++) {
        checked_insert(&checked, i);
        LQ_FAST_ASSERT(checked.map.n_buckets == reserved && checked.map.old == NULL);
    }
    check_all(&checked);
    while (checked.n > 10) {
        checked_remove(&checked, checked.n - 1);
    }
    for (size_t i = 0; i < 160000; i++) {
        checked_insert(&checked, i);
        checked_remove(&checked, checked.n - 1);
    }
    LQ_FAST_ASSERT(checked.map.n_buckets == 32768);
    checked_done(&checked);
}

/* With a good hash function, chains stay short at every stage of a resize. */
LQ_TEST(chains_stay_short)
{
    struct checked_map checked;
    checked_init(&checked, hash_well);
    for (size_t i = 0; i < 30000; i++) {
        size_t len = 0;
        checked_insert(&checked, i);
        for (struct lq_map_node *node = lq_map_chain(&checked.map, hash_well(i)); node != NULL;
             node = node->next) {
            len++;
        }
        LQ_FAST_ASSERT(len <= 16);
    }
    checked_done(&checked);
}
