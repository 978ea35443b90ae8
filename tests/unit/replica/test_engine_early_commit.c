/* Tests each condition of an early commit (lq_engine_early_commit.c) on one follower, with scripted
 * messages. In a planted build, LQ_PLANT enables a mutant of tests/mutants/sim/early_commits.txt. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

static struct lq_engines_node *follower;

static void set_up(void)
{
#ifdef LOQUET_PLANTED
    lq_planted = (int)lq_test_number("LQ_PLANT", 0);
#endif
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

/* Starts node `id` of five members. Only entry 1, of term 1, is committed. */
static void start(uint32_t id, unsigned n_voters)
{
    lq_engines_init(&engines, n_voters, 5);
    engines.is_mute = true;
    lq_engines_start(&engines, id);
    follower = &engines.nodes[id];
}

static void send_entry(uint32_t leader, uint64_t term, uint64_t index,
                       struct lq_message_entry entry)
{
    const struct lq_message message = {.kind = LQ_MESSAGE_APPEND,
                                       .term = term,
                                       .prev_index = index - 1,
                                       .prev_term = lq_raftlog_term_of(&follower->log, index - 1),
                                       .commit = 1,
                                       .count = 1};
    lq_engines_feed(&engines, follower->id, leader, &message, &entry);
}

/* Appends an entry of `entry_term` from the leader of `term`. */
static void append(uint32_t leader, uint64_t term, uint64_t entry_term)
{
    uint64_t index = lq_raftlog_last(&follower->log).index + 1;
    send_entry(leader, term, index, lq_engines_entry(index, entry_term, "entry"));
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(lq_raftlog_last(&follower->log).index, index);
}

/* Returns the follower's commit index after the acknowledgment. */
static uint64_t acknowledge(uint32_t sender, uint64_t term, uint64_t index)
{
    const struct lq_message message = {
        .kind = LQ_MESSAGE_APPEND_RESULT, .term = term, .last_index = index};
    lq_engines_feed(&engines, follower->id, sender, &message, NULL);
    return lq_engine_commit(follower->engine);
}

static const struct {
    uint32_t n_voters, leader, follower;
    bool is_quorum;
} pairs[] = {{2, 1, 2, true},  {3, 1, 2, true},  {4, 1, 2, false},
             {5, 1, 2, false}, {3, 1, 4, false}, {3, 4, 2, false}};

LQ_TABLE_TEST(the_leader_and_the_follower_must_be_a_quorum, pairs)
{
    start(pairs[_i].follower, pairs[_i].n_voters);
    append(pairs[_i].leader, 2, 2);
    ck_assert_uint_eq(acknowledge(pairs[_i].leader, 2, 2), pairs[_i].is_quorum ? 2 : 1);
}

LQ_TEST(the_leader_must_have_stored_the_entry)
{
    start(2, 3);
    append(1, 2, 2);
    append(1, 2, 2);
    ck_assert_uint_eq(acknowledge(1, 2, 2), 2);
    ck_assert_uint_eq(acknowledge(1, 2, 3), 3);
    ck_assert_uint_eq(acknowledge(1, 2, 2), 3);
}

LQ_TEST(the_follower_must_have_stored_the_entry)
{
    start(2, 3);
    follower->holds_writes = true;
    append(1, 2, 2);
    append(1, 2, 2);
    ck_assert_uint_eq(acknowledge(1, 2, 3), 1);
    lq_engine_stored(follower->engine, 2);
    ck_assert_uint_eq(lq_engine_commit(follower->engine), 2);
}

LQ_TEST(an_entry_of_an_earlier_term_needs_one_of_this_term)
{
    start(2, 3);
    append(1, 4, 2);
    ck_assert_uint_eq(acknowledge(1, 4, 3), 1);
    append(1, 4, 4);
    ck_assert_uint_eq(lq_engine_commit(follower->engine), 3);
}

/* Node 1 stored an entry 3 in term 2, lost it to the leader of term 3, and leads again. */
LQ_TEST(an_acknowledgment_of_an_earlier_term_does_not_count)
{
    start(2, 3);
    append(1, 2, 2);
    ck_assert_uint_eq(acknowledge(1, 2, 3), 2);
    append(1, 4, 4);
    ck_assert_uint_eq(acknowledge(1, 2, 3), 2);
}

LQ_TEST(only_the_acknowledgment_of_the_terms_leader_counts)
{
    start(2, 3);
    append(1, 2, 2);
    ck_assert_uint_eq(acknowledge(3, 2, 2), 1);
    ck_assert_uint_eq(acknowledge(1, 3, 3), 1);
    append(3, 3, 3);
    ck_assert_uint_eq(lq_engine_commit(follower->engine), 1);
}

LQ_TEST(a_rejection_says_nothing_about_the_disk)
{
    const struct lq_message rejection = {
        .kind = LQ_MESSAGE_APPEND_RESULT, .term = 2, .rejected = 3, .last_index = 2};
    start(2, 3);
    append(1, 2, 2);
    lq_engines_feed(&engines, 2, 1, &rejection, NULL);
    ck_assert_uint_eq(lq_engine_commit(follower->engine), 1);
}

/* Entry 2 needs three of four voters, although entry 3 leaves only three. */
LQ_TEST(a_membership_change_leaves_commits_to_the_leader)
{
    struct lq_buffer bytes = {0};
    struct lq_members members;
    start(2, 4);
    members = *lq_engine_members(follower->engine);
    members.n = 3;
    append(1, 2, 2);
    send_entry(1, 2, 3, lq_engines_members_entry(3, 2, &members, &bytes));
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(lq_members_n_voters(lq_engine_members(follower->engine)), 3);
    ck_assert_uint_eq(acknowledge(1, 2, 2), 1);
    lq_buffer_done(&bytes);
}

LQ_TEST(an_acknowledgment_is_no_contact_with_the_leader)
{
    uint64_t contact_ms, n_sent;
    start(2, 3);
    append(1, 2, 2);
    contact_ms = lq_engine_contact_ms(follower->engine);
    lq_engines_advance(&engines, 100);
    n_sent = engines.n_sent;
    ck_assert_uint_eq(acknowledge(1, 2, 2), 2);
    ck_assert_uint_eq(lq_engine_contact_ms(follower->engine), contact_ms);
    ck_assert_uint_eq(engines.n_sent, n_sent);
}

/* Such a leader is elected only if a disk has lost data. */
LQ_TEST(a_leader_cannot_overwrite_an_early_commit)
{
    start(2, 3);
    append(1, 2, 2);
    ck_assert_uint_eq(acknowledge(1, 2, 2), 2);
    send_entry(3, 3, 2, lq_engines_entry(2, 3, "other"));
    ck_assert_pstr_eq(lq_engine_fault(follower->engine),
                      "raft: the leader's log conflicts with a committed entry");
    ck_assert_uint_eq(lq_raftlog_term_of(&follower->log, 2), 2);
}
