/* Tests the in-memory log against a plain array that is never compacted. */
#include "lq_raftlog.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <string.h>

#define ENTRIES_MAX 2000
#define LEN_MAX     40

struct log_and_model {
    struct lq_raftlog log;
    uint64_t base, last; /* log indexes, also used to index the arrays */
    uint64_t terms[ENTRIES_MAX + 1];
    uint64_t seeds[ENTRIES_MAX + 1]; /* seed for each entry's other fields */
};

static struct lq_raftlog_entry made_of(uint64_t seed, uint8_t bytes[LEN_MAX])
{
    struct lq_rand rand = lq_rand_of(seed, 0);
    struct lq_raftlog_entry entry = {.check = lq_rand_next(&rand), .bytes = bytes};
    entry.type = (uint8_t)lq_rand_below(&rand, 3);
    entry.len = (uint32_t)lq_rand_below(&rand, LEN_MAX + 1);
    lq_rand_fill(&rand, bytes, entry.len);
    return entry;
}

static void append(struct log_and_model *pair, struct lq_rand *rand)
{
    uint8_t bytes[LEN_MAX];
    struct lq_raftlog_entry entry;
    uint64_t term = pair->terms[pair->last] + (lq_rand_below(rand, 4) == 0);
    if (pair->last == ENTRIES_MAX) {
        return;
    }
    pair->last++;
    pair->terms[pair->last] = term;
    pair->seeds[pair->last] = lq_rand_next(rand);
    entry = made_of(pair->seeds[pair->last], bytes);
    lq_raftlog_append(&pair->log, term, entry.type, entry.check, bytes, entry.len);
}

static void check_entry(const struct log_and_model *pair, uint64_t index)
{
    const struct lq_raftlog_entry *entry = lq_raftlog_at(&pair->log, index);
    uint8_t bytes[LEN_MAX];
    struct lq_raftlog_entry expected = made_of(pair->seeds[index], bytes);
    LQ_FAST_ASSERT(entry != NULL && entry->term == pair->terms[index]);
    LQ_FAST_ASSERT(entry->check == expected.check && entry->type == expected.type);
    LQ_FAST_ASSERT(entry->len == expected.len && memcmp(entry->bytes, bytes, entry->len) == 0);
    LQ_FAST_ASSERT(lq_raftlog_term_of(&pair->log, index) == pair->terms[index]);
}

static void check_all(const struct log_and_model *pair)
{
    struct lq_raftlog_point last = lq_raftlog_last(&pair->log);
    uint64_t bytes = 0;
    LQ_FAST_ASSERT(last.index == pair->last && last.term == pair->terms[pair->last]);
    LQ_FAST_ASSERT(pair->log.base.index == pair->base);
    LQ_FAST_ASSERT(lq_raftlog_term_of(&pair->log, pair->base) == pair->terms[pair->base]);
    LQ_FAST_ASSERT(lq_raftlog_at(&pair->log, pair->base) == NULL);
    LQ_FAST_ASSERT(lq_raftlog_at(&pair->log, pair->last + 1) == NULL);
    LQ_FAST_ASSERT(lq_raftlog_term_of(&pair->log, pair->last + 1) == 0);
    LQ_FAST_ASSERT(pair->base == 0 || lq_raftlog_term_of(&pair->log, pair->base - 1) == 0);
    for (uint64_t index = pair->base + 1; index <= pair->last; index++) {
        check_entry(pair, index);
        bytes += lq_raftlog_at(&pair->log, index)->len;
    }
    LQ_FAST_ASSERT(pair->log.count == pair->last - pair->base && pair->log.bytes == bytes);
}

/* Performs a random operation on the log: usually an append, sometimes a truncation or compaction,
 * and rarely lq_raftlog_restart, which empties the log. */
static void step(struct log_and_model *pair, struct lq_rand *rand)
{
    uint64_t kept = pair->last - pair->base, index;
    switch (lq_rand_below(rand, 200)) {
    case 0:
        index = pair->base + 1 + lq_rand_below(rand, kept + 2);
        lq_raftlog_truncate(&pair->log, index);
        pair->last = index <= pair->last ? index - 1 : pair->last;
        break;
    case 1:
    case 2:
        index = lq_rand_below(rand, pair->last + 1);
        lq_raftlog_compact(&pair->log, index);
        pair->base = index > pair->base ? index : pair->base;
        break;
    case 3:
        if (lq_rand_below(rand, 10) == 0 && pair->last + 10 <= ENTRIES_MAX) {
            uint64_t term = pair->terms[pair->last];
            pair->base = pair->last = pair->last + lq_rand_below(rand, 10);
            pair->terms[pair->last] = term + 1;
            lq_raftlog_restart(&pair->log, (struct lq_raftlog_point){pair->last, term + 1});
        }
        break;
    default:
        append(pair, rand);
        break;
    }
}

LQ_FIXTURE(.timeout_s = 60);

LQ_LOOP_TEST(matches_an_array_under_random_operations, 0, 20)
{
    static struct log_and_model pair;
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    pair = (struct log_and_model){0};
    lq_raftlog_init(&pair.log, (struct lq_raftlog_point){0, 0});
    for (int i = 0; i < 2500; i++) {
        step(&pair, &rand);
        if (i % 16 == 0) {
            check_all(&pair);
        }
    }
    check_all(&pair);
    lq_raftlog_done(&pair.log);
}

LQ_TEST(an_empty_log_reports_its_base_index_and_term)
{
    struct lq_raftlog log;
    lq_raftlog_init(&log, (struct lq_raftlog_point){7, 3});
    ck_assert_uint_eq(lq_raftlog_last(&log).index, 7);
    ck_assert_uint_eq(lq_raftlog_last(&log).term, 3);
    ck_assert_uint_eq(lq_raftlog_term_of(&log, 7), 3);
    ck_assert_uint_eq(lq_raftlog_term_of(&log, 6), 0);
    ck_assert_uint_eq(lq_raftlog_term_of(&log, 8), 0);
    ck_assert_ptr_null(lq_raftlog_at(&log, 0));
    ck_assert_ptr_null(lq_raftlog_at(&log, 7));
    ck_assert_ptr_null(lq_raftlog_at(&log, UINT64_MAX));
    lq_raftlog_truncate(&log, 8);
    lq_raftlog_compact(&log, 7);
    lq_raftlog_compact(&log, 2);
    ck_assert_uint_eq(lq_raftlog_last(&log).index, 7);
    lq_raftlog_done(&log);
}

/* An entry's payload must not move when the ring buffer grows. */
LQ_TEST(an_entry_of_the_log_can_be_appended_again)
{
    static const uint8_t bytes[3] = "abc";
    struct lq_raftlog log;
    lq_raftlog_init(&log, (struct lq_raftlog_point){0, 0});
    lq_raftlog_append(&log, 1, 0, 5, bytes, 3);
    for (uint64_t index = 2; index < 300; index++) {
        const struct lq_raftlog_entry *first = lq_raftlog_at(&log, 1);
        lq_raftlog_append(&log, first->term, first->type, first->check, first->bytes, first->len);
        ck_assert_mem_eq(lq_raftlog_at(&log, index)->bytes, bytes, 3);
    }
    lq_raftlog_done(&log);
}

LQ_TEST(byte_offsets_continue_across_a_compaction)
{
    struct lq_raftlog log;
    lq_raftlog_init(&log, (struct lq_raftlog_point){0, 0});
    for (size_t len = 1; len <= 3; len++) {
        lq_raftlog_append(&log, 1, 0, 5, (const uint8_t *)"abc", len);
    }
    lq_raftlog_compact(&log, 2);
    ck_assert_uint_eq(lq_raftlog_end(&log, 2), 1 + 2);
    ck_assert_uint_eq(lq_raftlog_end(&log, 3), 1 + 2 + 3);
    lq_raftlog_done(&log);
}
