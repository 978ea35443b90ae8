/* Builds listings incrementally while the table changes, and compares each with a key-by-key record
 * of the table at the reported point in time. */
#include "lq_listing.h"
#include "lq_test.h"
#include "support/fast_assert.h"
#include "table_fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS      24
#define STEPS_MAX 400

/* The expected state of one key. `place` holds the token of the grant that made the key held. */
struct seen {
    char key[8];
    struct lq_holder holder;
    struct lq_listing_sort_key place;
};
static struct seen present[KEYS];

static void setup(void)
{
    setup_table();
    for (unsigned i = 0; i < KEYS; i++) {
        present[i] = (struct seen){0};
        (void)snprintf(present[i].key, sizeof present[i].key, "%c%u", 'a' + i % 3, i);
    }
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Updates the array `present`, the expected state of each key, after a command. If none of a key's
 * earlier holders remain, the key counts as newly acquired. */
static void refresh(uint64_t last_token)
{
    for (struct seen *seen = present; seen < present + KEYS; seen++) {
        (void)lq_table_holder(rig.table, (const uint8_t *)seen->key, strlen(seen->key), 0,
                              &seen->holder);
        if (seen->holder.token > last_token) {
            seen->place.token = seen->holder.token;
        }
    }
}

static void change(struct lq_rand *rand)
{
    const struct seen *seen = &present[lq_rand_below(rand, KEYS)];
    uint64_t what = lq_rand_below(rand, 10), last_token = lq_table_counts(rig.table).last_token;
    char script[80];
    if (what < 4 && seen->holder.n_waiters < 4) {
        (void)snprintf(script, sizeof script, "S 1 9000 900000 %d 1 %s", what == 0 ? 3 : 1,
                       seen->key);
    } else if (what < 8) {
        (void)snprintf(script, sizeof script, "R 2 %" PRIu64 " %s", seen->holder.token, seen->key);
    } else if (what < 9) {
        (void)snprintf(script, sizeof script, "L 2 0 %" PRIu64 " %s", seen->holder.token,
                       seen->key);
    } else {
        (void)snprintf(script, sizeof script, "C 1 %" PRIu64, rig.seqs[1]);
    }
    (void)lq_table_rig_after(&rig, 1, script);
    refresh(last_token);
}

static int compare(const void *a, const void *b)
{
    struct lq_listing_sort_key left = ((const struct seen *)a)->place,
                               right = ((const struct seen *)b)->place;
    if (left.n_waiters != right.n_waiters) {
        return left.n_waiters > right.n_waiters ? -1 : 1;
    }
    return (left.token > right.token) - (left.token < right.token);
}

static size_t expect(const struct seen *then, const struct lq_listing_query *query,
                     struct seen *ret_rows)
{
    struct seen after = {.place = query->after};
    size_t n = 0;
    for (size_t i = 0; i < KEYS; i++) {
        struct seen row = then[i];
        row.place.n_waiters = query->kind == LQ_LIST_BY_QUEUE_LENGTH ? row.holder.n_waiters : 0;
        if (row.holder.n_holders > 0 && (query->kind == LQ_LIST_ALL || row.holder.n_waiters > 0) &&
            memcmp(row.key, query->prefix, query->prefix_len) == 0 &&
            (after.place.token == 0 || compare(&after, &row) < 0)) {
            ret_rows[n++] = row;
        }
    }
    qsort(ret_rows, n, sizeof *ret_rows, compare);
    return n > query->limit ? query->limit + 1 : n;
}

static void assert_shows(const struct lq_listing *listing, const struct seen *then,
                         const struct lq_listing_query *query)
{
    struct seen rows[KEYS];
    LQ_FAST_ASSERT(listing->n == expect(then, query, rows));
    for (size_t i = 0; i < listing->n; i++) {
        const struct lq_row *row = listing->rows[i];
        const struct lq_holder *wanted = &rows[i].holder;
        LQ_FAST_ASSERT_MSG(row->key_len == strlen(rows[i].key) &&
                               memcmp(row->key, rows[i].key, row->key_len) == 0 &&
                               row->holder.token == wanted->token &&
                               row->holder.end_ms == wanted->end_ms &&
                               row->holder.n_holders == wanted->n_holders &&
                               row->holder.n_waiters == wanted->n_waiters,
                           "query %" PRIu64 ", row %zu does not match the state of %s",
                           query->number, i, rows[i].key);
    }
}

static struct lq_listing_query draw_query(struct lq_rand *rand, uint64_t number)
{
    const struct seen *like = &present[lq_rand_below(rand, KEYS)];
    struct lq_listing_query query = {.number = number,
                                     .kind = (enum lq_listing_kind)lq_rand_below(rand, 3)};
    query.limit = 1 + lq_rand_below(rand, KEYS);
    query.prefix_len = lq_rand_below(rand, 3);
    memcpy(query.prefix, like->key, query.prefix_len);
    if (lq_rand_below(rand, 3) == 0) {
        query.after.token = like->place.token;
        query.after.n_waiters = query.kind == LQ_LIST_BY_QUEUE_LENGTH ? like->holder.n_waiters : 0;
    }
    return query;
}

LQ_TEST(a_listing_matches_the_state_at_its_index)
{
    static struct seen moments[STEPS_MAX][KEYS];
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    uint64_t n_queries = lq_test_number("LQ_OPS", 30000) / 10, n_incremental = 0;
    for (uint64_t number = 1; number <= n_queries; number++) {
        struct lq_listing_query query = draw_query(&rand, number);
        const struct lq_listing *listing = NULL;
        uint64_t step = 0,
                 /* abandon some queries early */
            last = lq_rand_below(&rand, 10) == 0 ? 2 : STEPS_MAX;
        for (; listing == NULL && step < last; step++) {
            change(&rand);
            memcpy(moments[step], present, sizeof present);
            listing = lq_table_list(rig.table, &query, (struct lq_moment){.index = step}, 2);
        }
        LQ_FAST_ASSERT(listing != NULL || last == 2);
        if (listing != NULL) {
            assert_shows(listing, moments[listing->as_of.index], &query);
            n_incremental += step > 1;
        }
    }
    ck_assert_uint_gt(n_incremental, n_queries / 4);
}

/* Completes a query in steps of ten locks, and returns the number of steps. */
static unsigned steps_of(struct lq_listing_query *query, const struct lq_listing **ret_listing)
{
    unsigned n = 1;
    query->number++;
    while ((*ret_listing = lq_table_list(rig.table, query, (struct lq_moment){0}, 10)) == NULL) {
        n++;
    }
    return n;
}

LQ_TEST(repeating_and_paging_rescan_nothing)
{
    struct lq_listing_query rare = {.limit = 5, .prefix = "z", .prefix_len = 1},
                            pages = {.limit = 9};
    const struct lq_listing *listing;
    char script[40];
    for (unsigned i = 0; i < 300; i++) {
        (void)snprintf(script, sizeof script, "A 1 0 60 1 k%u", i);
        (void)lq_table_rig_do(&rig, script);
    }
    ck_assert_uint_eq(steps_of(&rare, &listing), 30);
    (void)lq_table_rig_do(&rig, "R 1 300 k299; A 1 0 60 1 z");
    ck_assert_uint_eq(steps_of(&rare, &listing), 1);
    ck_assert_uint_eq(listing->n, 1);
    for (unsigned page = 0; page < 33; page++) {
        ck_assert_uint_eq(steps_of(&pages, &listing), 1);
        ck_assert_uint_eq(listing->rows[0]->holder.token, 9 * page + 1);
        pages.after = listing->rows[8]->place;
    }
}
