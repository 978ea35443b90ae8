/* Tests how the engine persists, truncates and commits log entries. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

/* Only node 1 of the three-node cluster is running. The tests inject the messages of nodes 2 and 3.
 */
static struct lq_engines_node *const one = &engines.nodes[1];

static void set_up(void)
{
    set_up_stopped();
    engines.is_mute = true;
    lq_engines_start(&engines, 1);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

/* Sends node 1 `count` entries of `term`, starting at index `first`, after an entry of `prev_term`.
 */
static void append(uint32_t from, uint64_t term, uint64_t first, uint64_t prev_term, uint32_t count,
                   uint64_t commit)
{
    struct lq_message_entry entries[32];
    struct lq_message message = {.kind = LQ_MESSAGE_APPEND,
                                 .term = term,
                                 .prev_index = first - 1,
                                 .prev_term = prev_term,
                                 .commit = commit,
                                 .count = count};
    for (uint32_t i = 0; i < count; i++) {
        entries[i] = lq_engines_entry(first + i, term, term % 2 ? "odd" : "even");
    }
    lq_engines_feed(&engines, 1, from, &message, entries);
}

static uint64_t acknowledged_to(uint32_t node)
{
    const struct lq_engines_sent *sent =
        lq_engines_last(&engines, 1, node, LQ_MESSAGE_APPEND_RESULT);
    ck_assert_ptr_nonnull(sent);
    ck_assert_uint_eq(sent->message.rejected, 0);
    return sent->message.last_index;
}

LQ_TEST(nothing_is_acknowledged_before_it_is_durable)
{
    one->holds_writes = true;
    append(2, 2, 2, 1, 3, 1);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 4);
    ck_assert_ptr_null(lq_engines_last(&engines, 1, 2, LQ_MESSAGE_APPEND_RESULT));
    append(2, 2, 5, 2, 0, 1); /* a heartbeat gets an immediate response */
    ck_assert_uint_eq(acknowledged_to(2), 1);
    lq_engine_stored(one->engine, 3);
    ck_assert_uint_eq(acknowledged_to(2), 3);
    lq_engine_stored(one->engine, 4);
    ck_assert_uint_eq(acknowledged_to(2), 4);
}

/* When a new leader overwrites entries, the old entries no longer count as durable. A disk write of
 * the old entries may still complete afterwards. The engine ignores that completion unless it
 * reports an index above the last durable index. */
LQ_TEST(a_stale_write_completion_is_ignored_after_a_truncation)
{
    one->holds_writes = true;
    append(2, 2, 2, 1, 4, 1);
    lq_engine_stored(one->engine, 5);
    ck_assert_uint_eq(acknowledged_to(2), 5);
    append(3, 3, 3, 2, 3, 1); /* replaces entries 3, 4 and 5 */
    ck_assert_uint_eq(lq_engine_last_stored(one->engine), 2);
    /* The earlier write of entries 2 to 5 completes. Entries 3 to 5 have been replaced since, so
     * the log store reports only index 2 as durable. */
    lq_engine_stored(one->engine, 2);
    lq_engine_stored(one->engine, 1);
    ck_assert_uint_eq(lq_engine_last_stored(one->engine), 2);
    append(3, 3, 6, 3, 0, 1);
    ck_assert_uint_eq(acknowledged_to(3), 2);
    lq_engine_stored(one->engine, 5);
    ck_assert_uint_eq(acknowledged_to(3), 5);
}

/* A delayed AppendEntries may carry a newer commit index, but end at an earlier entry. libraft then
 * lowers its commit index to that entry. The commit index that the engine reports must not fall. */
LQ_TEST(the_commit_index_never_falls)
{
    append(2, 2, 2, 1, 6, 5);
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 5);
    append(2, 2, 2, 1, 1, 7); /* a delayed message that ends at index 2 */
    ck_assert_uint_eq(lq_engine_commit(one->engine), 5);
    ck_assert_uint_eq(one->applied, 5);
    append(2, 2, 8, 2, 0, 7);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 7);
}

LQ_TEST(an_old_message_truncates_nothing)
{
    append(2, 2, 2, 1, 6, 1);
    append(2, 2, 2, 1, 2, 1);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 7);
    append(2, 2, 3, 2, 0, 1);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 7);
}

LQ_TEST(entries_that_fail_the_consistency_check_are_rejected)
{
    const struct lq_engines_sent *sent;
    append(2, 2, 2, 1, 2, 1);
    append(2, 2, 6, 2, 1, 5); /* entries 4 and 5 are missing */
    sent = lq_engines_last(&engines, 1, 2, LQ_MESSAGE_APPEND_RESULT);
    ck_assert_uint_eq(sent->message.rejected, 5);
    ck_assert_uint_eq(sent->message.last_index, 3);
    append(3, 4, 4, 3, 1, 3); /* entry 3 has term 2 on this node */
    sent = lq_engines_last(&engines, 1, 3, LQ_MESSAGE_APPEND_RESULT);
    ck_assert_uint_eq(sent->message.rejected, 3);
    ck_assert_uint_eq(sent->message.last_index, 2);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 3);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 1);
    ck_assert_ptr_null(lq_engine_fault(one->engine));
}

/* Entries from an earlier term are not committed by counting replicas (Raft paper, figure 8). */
LQ_TEST(entries_of_older_terms_are_not_committed_by_counting)
{
    struct lq_message result = {
        .kind = LQ_MESSAGE_APPEND_RESULT, .term = 3, .rejected = 0, .last_index = 3};
    append(2, 2, 2, 1, 2, 1);
    lq_engines_run_until_idle(&engines);
    ck_assert(lq_engine_campaign(one->engine));
    lq_engines_feed(
        &engines, 1, 3,
        &(struct lq_message){
            .kind = LQ_MESSAGE_VOTE_RESULT, .term = 3, .is_pre_vote = true, .is_granted = true},
        NULL);
    lq_engines_feed(
        &engines, 1, 3,
        &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT, .term = 3, .is_granted = true}, NULL);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 4); /* libraft's no-op entry */
    lq_engines_feed(&engines, 1, 3, &result, NULL);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 1);
    result.last_index = 4;
    lq_engines_feed(&engines, 1, 3, &result, NULL);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 4);
}

LQ_TEST(entries_loaded_at_startup_count_as_durable)
{
    append(2, 2, 2, 1, 5, 4);
    lq_engines_run_until_idle(&engines);
    lq_engines_stop(&engines, 1);
    lq_engines_start(&engines, 1);
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    ck_assert_uint_eq(lq_engine_last_stored(one->engine), 6);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 1);
    ck_assert_uint_eq(lq_engine_members(one->engine)->n, 3);
    append(2, 2, 7, 2, 0, 4);
    ck_assert_uint_eq(acknowledged_to(2), 6);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 4);
}

/* For any interleaving of writes, new terms and truncations, the durable index stays within the log
 * and committed entries are never lost. */
LQ_LOOP_TEST(writes_and_truncations_at_random, 0, 20)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    uint64_t term = 2, terms[64] = {0, 1}, last = 1, safe = 1, committed = 1;
    one->holds_writes = true;
    for (int i = 0; i < 300; i++) {
        uint64_t at = safe + 1 + lq_rand_below(&rand, last - safe + 1);
        uint32_t count = (uint32_t)lq_rand_below(&rand, 4);
        if (lq_rand_below(&rand, 4) == 0) { /* a new leader whose log matches up to `at` - 1 */
            term++;
        } else {
            at = last + 1;
        }
        count = at + count >= 60 ? 0 : count;
        append(2 + (uint32_t)(term % 2), term, at, terms[at - 1], count,
               lq_rand_below(&rand, 3) == 0 ? committed + 1 : 0);
        for (uint32_t k = 0; k < count; k++) {
            terms[at + k] = term;
        }
        last = count > 0 ? at + count - 1 : last;
        ck_assert_uint_eq(lq_raftlog_last(&one->log).index, last);
        for (uint64_t k = 1; k <= last; k++) {
            ck_assert_uint_eq(lq_raftlog_term_of(&one->log, k), terms[k]);
        }
        ck_assert_uint_le(lq_engine_last_stored(one->engine), last);
        ck_assert_uint_ge(lq_engine_commit(one->engine), committed);
        committed = lq_engine_commit(one->engine);
        safe = committed;
        if (lq_rand_below(&rand, 2) == 0) {
            lq_engine_stored(one->engine, 1 + lq_rand_below(&rand, last));
        }
    }
    ck_assert_ptr_null(lq_engine_fault(one->engine));
}
