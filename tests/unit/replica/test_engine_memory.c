/* Tests the Raft engine's assumptions about which memory libraft frees, and which memory its caller
 * must free. These tests count libraft's allocations and check that repeated operations do not
 * leak. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

#include <raft.h>
#include <stdlib.h>

#define ROUNDS      4
#define ROUND_TIMES 100

/* Allowance for short-lived allocations, such as those of a message in flight. */
#define SLACK 20

static long n_blocks;

/* ---- A counting allocator for libraft. */

static void *counted(void *block)
{
    n_blocks += block != NULL;
    return block;
}

static void *count_malloc(void *data, size_t size)
{
    (void)data;
    return counted(malloc(size));
}

static void *count_calloc(void *data, size_t n, size_t size)
{
    (void)data;
    return counted(calloc(n, size));
}

static void *count_realloc(void *data, void *block, size_t size)
{
    (void)data;
    return block == NULL ? counted(malloc(size)) : realloc(block, size);
}

static void *count_aligned_alloc(void *data, size_t alignment, size_t size)
{
    (void)data;
    return counted(aligned_alloc(alignment, size));
}

static void count_free(void *data, void *block)
{
    (void)data;
    n_blocks -= block != NULL;
    free(block);
}

static void count_aligned_free(void *data, size_t alignment, void *block)
{
    (void)alignment;
    count_free(data, block);
}

static struct raft_heap heap = {.malloc = count_malloc,
                                .free = count_free,
                                .calloc = count_calloc,
                                .realloc = count_realloc,
                                .aligned_alloc = count_aligned_alloc,
                                .aligned_free = count_aligned_free};

static void set_up(void)
{
    raft_heap_set(&heap);
    set_up_stopped();
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
}

static void tear_down_all(void)
{
    tear_down();
    ck_assert_msg(n_blocks == 0, "%ld libraft blocks were leaked", n_blocks);
    raft_heap_set_default();
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down_all);

/* ---- The operations that the tests repeat to look for leaks. */

static struct lq_members initial_members(void)
{
    const struct lq_raftlog_entry *entry = lq_raftlog_at(&engines.nodes[2].log, 1);
    struct lq_members members;
    ck_assert(lq_members_decode(&members, entry->bytes, entry->len));
    return members;
}

static void submit(void)
{
    ck_assert(lq_engines_submit(&engines, 1, "command"));
}

static void take_snapshot(void)
{
    struct lq_engines_node *one = &engines.nodes[1];
    struct lq_members members = initial_members();
    uint64_t index = lq_engine_commit(one->engine);
    struct lq_raftlog_point point = {index, lq_raftlog_term_of(&one->log, index)};
    lq_engine_snapshot_taken(one->engine, point, index - 1, &members, 1);
    while (lq_engine_compact(one->engine)) {
    }
    submit();
}

static void change_members(void)
{
    struct lq_members members = initial_members();
    ck_assert(lq_engines_submit_members(&engines, 1, &members));
}

static void restart(void)
{
    lq_engines_stop(&engines, 3);
    submit();
    lq_engines_run_until_idle(&engines);
    lq_engines_start(&engines, 3);
}

static const struct {
    const char *name;
    void (*act)(void);
} acts[] = {
    {"an entry", submit},
    {"a snapshot", take_snapshot},
    {"a change of members", change_members},
    {"a restart", restart},
};

LQ_TABLE_TEST(repeated_operations_do_not_leak, acts)
{
    long before = 0;
    for (int i = 0; i < ROUNDS * ROUND_TIMES; i++) {
        if (i == ROUND_TIMES) {
            before = n_blocks;
        }
        acts[_i].act();
        lq_engines_advance(&engines, 1);
    }
    lq_engines_advance(&engines, 1000);
    ck_assert_msg(n_blocks <= before + SLACK, "%.1f blocks were leaked for %s",
                  (double)(n_blocks - before) / ((ROUNDS - 1) * ROUND_TIMES), acts[_i].name);
}
