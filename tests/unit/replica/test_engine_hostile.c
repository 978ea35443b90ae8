/* Tests that invalid or stale Raft messages neither crash the engine nor change its state. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

#include <string.h>

static struct lq_engines_node *const one = &engines.nodes[1];

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down, .timeout_s = 60);

/* Makes node 1 follow node 2 in term 4. Entries 2 to 5 are from term 3, entries 6 to 8 are from
 * term 4, and the commit index is 6. */
static void follow(void)
{
    struct lq_message_entry entries[7];
    for (uint64_t i = 0; i < 7; i++) {
        entries[i] = lq_engines_entry(2 + i, i < 4 ? 3 : 4, "entry");
    }
    engines.is_mute = true;
    lq_engines_start(&engines, 1);
    lq_engines_feed(&engines, 1, 2,
                    &(struct lq_message){.kind = LQ_MESSAGE_APPEND,
                                         .term = 4,
                                         .prev_index = 1,
                                         .prev_term = 1,
                                         .commit = 6,
                                         .count = 7},
                    entries);
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 6);
}

static void lead(void)
{
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    for (int i = 0; i < 5; i++) {
        ck_assert(lq_engines_submit(&engines, 1, "entry"));
        lq_engines_advance(&engines, 20);
    }
}

struct state {
    uint64_t term, vote, last, last_term, stored, commit, applied;
    uint32_t leader;
    enum lq_engine_role role;
    size_t members;
};

static struct state state_of(void)
{
    return (struct state){.term = lq_engine_term(one->engine),
                          .vote = one->start.vote,
                          .last = lq_raftlog_last(&one->log).index,
                          .last_term = lq_raftlog_last(&one->log).term,
                          .stored = lq_engine_last_stored(one->engine),
                          .commit = lq_engine_commit(one->engine),
                          .applied = one->applied,
                          .leader = lq_engine_leader(one->engine),
                          .role = lq_engine_role(one->engine),
                          .members = lq_engine_members(one->engine)->n};
}

/* Delivers the message to node 1, and checks that its state does not change. */
static void check_ignored(uint32_t from, const struct lq_message *message,
                          const struct lq_message_entry *entries)
{
    struct state before = state_of(), after;
    lq_engines_feed(&engines, 1, from, message, entries);
    lq_engines_run_until_idle(&engines);
    after = state_of();
    ck_assert_ptr_null(lq_engine_fault(one->engine));
    ck_assert_uint_eq(before.term, after.term);
    ck_assert_uint_eq(before.vote, after.vote);
    ck_assert_uint_eq(before.last, after.last);
    ck_assert_uint_eq(before.last_term, after.last_term);
    ck_assert_uint_eq(before.stored, after.stored);
    ck_assert_uint_eq(before.commit, after.commit);
    ck_assert_uint_eq(before.applied, after.applied);
    ck_assert_uint_eq(before.leader, after.leader);
    ck_assert_int_eq(before.role, after.role);
    ck_assert_uint_eq(before.members, after.members);
}

static struct lq_message append(uint64_t term, uint64_t prev_index, uint64_t prev_term,
                                uint32_t count)
{
    return (struct lq_message){.kind = LQ_MESSAGE_APPEND,
                               .term = term,
                               .prev_index = prev_index,
                               .prev_term = prev_term,
                               .commit = 6,
                               .count = count};
}

LQ_TEST(entries_with_invalid_terms)
{
    struct lq_message_entry entries[3];
    struct lq_message message = append(4, 8, 4, 3);
    follow();
    for (uint64_t i = 0; i < 3; i++) {
        entries[i] = lq_engines_entry(9 + i, 4, "entry");
    }
    entries[1].term = 3; /* the term decreases */
    check_ignored(2, &message, entries);
    entries[1].term = 0;
    check_ignored(2, &message, entries);
    entries[1].term = 5; /* above the message's term */
    check_ignored(2, &message, entries);
    entries[1].term = UINT64_MAX;
    check_ignored(2, &message, entries);
    entries[1].term = 4;
    entries[2].term = 5; /* the same, with no lower term after it */
    check_ignored(2, &message, entries);
    entries[2].term = 4;
    entries[0].term = 3; /* below the term of the preceding entry */
    check_ignored(2, &message, entries);
    message = append(4, 0, 0, 1);
    entries[0].term = 0; /* with no preceding entry */
    check_ignored(2, &message, entries);
}

LQ_TEST(entries_of_unknown_type)
{
    static const uint8_t types[] = {0, 4, 77, 255};
    struct lq_message message = append(4, 8, 4, 1);
    follow();
    for (size_t i = 0; i < sizeof types; i++) {
        struct lq_message_entry entry = lq_engines_entry(9, 4, "entry");
        entry.type = types[i];
        check_ignored(2, &message, &entry);
    }
}

LQ_TEST(malformed_configurations)
{
    struct lq_members members = {0};
    struct lq_message message = append(4, 8, 4, 2);
    struct lq_message_entry entries[2];
    struct lq_buffer bytes;
    ck_assert(lq_members_add(&members, 1, "node1:1", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&members, 2, "node2:1", LQ_ROLE_VOTER));
    follow();
    entries[0] = lq_engines_entry(9, 4, "good");
    entries[1] = lq_engines_members_entry(10, 4, &members, &bytes);
    for (size_t len = 0; len < bytes.len; len++) { /* truncated */
        entries[1].len = (uint32_t)len;
        check_ignored(2, &message, entries);
    }
    entries[1].len = (uint32_t)bytes.len;
    for (size_t i = 0; i < 9; i++) { /* corrupt the format byte or the member count */
        bytes.bytes[i] ^= 0x80;
        check_ignored(2, &message, entries);
        bytes.bytes[i] ^= 0x80;
    }
    lq_buffer_done(&bytes);
}

LQ_TEST(impossible_log_positions)
{
    static const uint64_t indexes[] = {9, 12, UINT64_C(1) << 62, UINT64_MAX - 1, UINT64_MAX};
    struct lq_message_entry entry = lq_engines_entry(1, 4, "entry");
    struct lq_message message;
    follow();
    for (size_t i = 0; i < sizeof indexes / sizeof indexes[0]; i++) {
        message = append(4, indexes[i], 4, 1);
        check_ignored(2, &message, &entry);
        message = append(4, indexes[i], 4, 0);
        message.commit = UINT64_MAX;
        check_ignored(2, &message, NULL);
    }
    /* Two invalid messages. In the first, prevLogIndex is 0 but prevLogTerm is not. In the second,
     * prevLogTerm is 0 but prevLogIndex is not. */
    message = append(4, 0, 4, 1);
    check_ignored(2, &message, &entry);
    message = append(4, 3, 0, 1);
    check_ignored(2, &message, &entry);
    message = append(4, 7, 9, 1); /* prevLogTerm above the message's term */
    check_ignored(2, &message, &entry);
    message = append(4, 7, 3, 1); /* rejected, because entry 7 has term 4 */
    check_ignored(2, &message, &entry);
}

LQ_TEST(impossible_terms)
{
    static const uint64_t terms[] = {0, UINT64_MAX, UINT64_MAX / 2, (UINT64_C(1) << 62) + 1};
    static const uint8_t kinds[] = {LQ_MESSAGE_VOTE, LQ_MESSAGE_VOTE_RESULT, LQ_MESSAGE_APPEND,
                                    LQ_MESSAGE_APPEND_RESULT, LQ_MESSAGE_TIMEOUT_NOW};
    follow();
    for (size_t k = 0; k < sizeof kinds; k++) {
        for (size_t i = 0; i < sizeof terms / sizeof terms[0]; i++) {
            struct lq_message message = {.kind = kinds[k], .term = terms[i]};
            check_ignored(2, &message, NULL);
            check_ignored(3, &message, NULL);
            check_ignored(99, &message, NULL);
        }
    }
}

LQ_TEST(messages_of_earlier_terms)
{
    struct lq_message_entry entry = lq_engines_entry(7, 3, "late");
    struct lq_message message = append(3, 6, 3, 1);
    follow();
    check_ignored(3, &message, &entry);
    message = (struct lq_message){.kind = LQ_MESSAGE_VOTE, .term = 3, .last_index = 99};
    check_ignored(3, &message, NULL);
    message.is_disrupting = true;
    check_ignored(3, &message, NULL);
    message = (struct lq_message){
        .kind = LQ_MESSAGE_TIMEOUT_NOW, .term = 3, .last_index = 8, .last_term = 4};
    check_ignored(2, &message, NULL);
}

LQ_TEST(invalid_timeout_now_messages)
{
    struct lq_message message = {
        .kind = LQ_MESSAGE_TIMEOUT_NOW, .term = 4, .last_index = 8, .last_term = 4};
    follow();
    check_ignored(3, &message, NULL); /* node 3 is not the leader */
    message.last_index = 7;
    check_ignored(2, &message, NULL); /* The message's last log index differs from node 1's. */
    message.last_index = 0;
    message.last_term = 0;
    check_ignored(2, &message, NULL);
    message.last_index = 9;
    message.last_term = 4;
    check_ignored(2, &message, NULL);
}

/* Otherwise the node would keep asking for pre-votes in a term that nobody grants. */
LQ_TEST(a_refused_pre_vote_from_a_later_term_is_not_stale)
{
    const struct lq_message refusal = {
        .kind = LQ_MESSAGE_VOTE_RESULT, .term = 9, .is_pre_vote = true};
    follow();
    ck_assert(lq_engine_campaign(one->engine));
    lq_engines_feed(&engines, 1, 3, &refusal, NULL);
    ck_assert_uint_eq(lq_engine_term(one->engine), 9);
}

/* The node has no configuration yet. */
LQ_TEST(an_unconfigured_node_survives_any_message)
{
    static const uint8_t kinds[] = {LQ_MESSAGE_VOTE, LQ_MESSAGE_VOTE_RESULT,
                                    LQ_MESSAGE_APPEND_RESULT, LQ_MESSAGE_TIMEOUT_NOW};
    lq_engines_done(&engines);
    lq_engines_init(&engines, 0, 0);
    lq_engines_start(&engines, 1);
    engines.is_mute = true;
    for (size_t k = 0; k < sizeof kinds; k++) {
        for (uint64_t term = 0; term < 3; term++) {
            struct lq_message message = {
                .kind = kinds[k], .term = term, .is_granted = true, .last_index = term};
            lq_engines_feed(&engines, 1, 2, &message, NULL);
            message.is_disrupting = message.is_pre_vote = true;
            lq_engines_feed(&engines, 1, 2, &message, NULL);
        }
    }
    lq_engines_advance(&engines, 2000);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_FOLLOWER);
    ck_assert_ptr_null(lq_engine_fault(one->engine));
    (void)lq_engine_campaign(one->engine);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_FOLLOWER);
}

/* ---- Invalid and stale messages sent to a leader. */

LQ_TEST(a_leader_ignores_entries_of_its_own_term)
{
    struct lq_message message;
    struct lq_message_entry entry;
    uint64_t term, last;
    lead();
    term = lq_engine_term(one->engine);
    last = lq_raftlog_last(&one->log).index;
    entry = lq_engines_entry(last + 1, term, "usurped");
    message = append(term, last, term, 1);
    check_ignored(2, &message, &entry);
    message = append(term, last, term, 0);
    check_ignored(3, &message, NULL);
    message = append(term, 1, 1, 0);
    check_ignored(99, &message, NULL);
}

LQ_TEST(a_leader_ignores_acknowledgements_that_are_older_than_what_it_knows)
{
    struct lq_message message = {.kind = LQ_MESSAGE_APPEND_RESULT};
    uint64_t last, match;
    lead();
    last = lq_raftlog_last(&one->log).index;
    match = lq_engine_match(one->engine, 3);
    ck_assert_uint_eq(match, last);
    message.term = lq_engine_term(one->engine);
    for (uint64_t rejected = 0; rejected <= last + 2; rejected++) {
        for (uint64_t index = 0; index <= last + 2; index++) {
            if (rejected == 0 && index > match) {
                /* Do not test success responses with an index above `match`, because the leader
                 * acts on them. It does so even if the index is past the end of its log, in which
                 * case libraft clamps the index. */
                continue;
            }
            message.rejected = rejected;
            message.last_index = index;
            check_ignored(3, &message, NULL);
            ck_assert_uint_eq(lq_engine_match(one->engine, 3), match);
        }
    }
    message.rejected = UINT64_MAX;
    message.last_index = UINT64_MAX;
    check_ignored(3, &message, NULL);
    message.last_index = UINT64_MAX - 1;
    check_ignored(3, &message, NULL);
    message.rejected = 0;
    message.last_index = UINT64_MAX;
    check_ignored(3, &message, NULL);
    check_ignored(99, &message, NULL);
    ck_assert(lq_engines_submit(&engines, 1, "goes on"));
    lq_engines_advance(&engines, 100);
    ck_assert_uint_eq(engines.nodes[3].applied, lq_raftlog_last(&one->log).index);
}

LQ_TEST(a_rejection_from_a_later_term_deposes_the_leader_whatever_its_indexes)
{
    struct lq_message message = {.kind = LQ_MESSAGE_APPEND_RESULT, .rejected = 1};
    lead();
    message.term = lq_engine_term(one->engine) + 1;
    lq_engines_feed(&engines, 1, 3, &message, NULL);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_FOLLOWER);
}

/* ---- Random messages. */

static uint64_t odd_number(struct lq_rand *rand)
{
    switch (lq_rand_below(rand, 12)) {
    case 0:
        return UINT64_MAX - lq_rand_below(rand, 3);
    case 1:
        return (UINT64_C(1) << 62) - 1 + lq_rand_below(rand, 3);
    case 2:
        return 0;
    default:
        return lq_rand_below(rand, 12);
    }
}

static void feed_random_message(struct lq_rand *rand)
{
    struct lq_message message = {.kind = (uint8_t)(1 + lq_rand_below(rand, 5)),
                                 .is_pre_vote = lq_rand_below(rand, 2),
                                 .is_disrupting = lq_rand_below(rand, 2),
                                 .is_granted = lq_rand_below(rand, 2)};
    uint32_t from = (uint32_t)(1 + lq_rand_below(rand, 5));
    struct lq_message_entry entries[4];
    struct lq_members members = {0};
    struct lq_buffer bytes = {0};
    message.term = lq_rand_below(rand, 40) == 0
                       ? odd_number(rand) % 50
                       : lq_engine_term(one->engine) + (lq_rand_below(rand, 15) == 0);
    message.last_index = odd_number(rand);
    message.last_term = odd_number(rand);
    message.prev_index = odd_number(rand);
    message.prev_term = lq_rand_below(rand, 3) == 0
                            ? odd_number(rand)
                            : lq_raftlog_term_of(&one->log, message.prev_index);
    message.rejected = odd_number(rand);
    if (message.kind == LQ_MESSAGE_APPEND) {
        uint64_t base = message.prev_index;
        /* Never contradict a committed entry, because a node correctly stops when that happens. */
        if (base < lq_engine_commit(one->engine) ||
            message.prev_term != lq_raftlog_term_of(&one->log, base)) {
            return;
        }
        message.count = (uint32_t)lq_rand_below(rand, 5);
        (void)lq_members_add(&members, 1, "node1:1", LQ_ROLE_VOTER);
        (void)lq_members_add(&members, 2, "node2:1", LQ_ROLE_VOTER);
        (void)lq_members_add(&members, 3, "node3:1", LQ_ROLE_VOTER);
        (void)lq_members_add(&members, 4 + (uint32_t)lq_rand_below(rand, 3), "x:1",
                             LQ_ROLE_STANDBY);
        for (uint32_t i = 0; i < message.count; i++) {
            uint64_t term = lq_rand_below(rand, 8) == 0 ? odd_number(rand) : message.term;
            if (lq_rand_below(rand, 3) == 0 && bytes.len == 0) {
                entries[i] = lq_engines_members_entry(base + 1 + i, term, &members, &bytes);
            } else {
                entries[i] = lq_engines_entry(base + 1 + i, term, "x");
            }
        }
        message.commit = lq_rand_below(rand, 3) == 0 ? base : 0;
    }
    lq_engines_feed(&engines, 1, from, &message,
                    message.kind == LQ_MESSAGE_APPEND ? entries : NULL);
    lq_buffer_done(&bytes);
}

LQ_LOOP_TEST(random_messages, 0, 10)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    lq_engines_start(&engines, 1);
    engines.is_mute = true;
    one->holds_writes = _i % 2 == 1;
    for (int i = 0; i < 2000; i++) {
        feed_random_message(&rand);
        if (lq_rand_below(&rand, 20) == 0) {
            (void)lq_engine_campaign(one->engine);
        }
        if (lq_rand_below(&rand, 20) == 0) {
            (void)lq_engines_submit(&engines, 1, "own");
        }
        if (lq_rand_below(&rand, 5) == 0) {
            lq_engine_stored(one->engine, lq_raftlog_last(&one->log).index);
        }
        lq_engines_advance(&engines, lq_rand_below(&rand, 30));
    }
    ck_assert_ptr_null(lq_engine_fault(one->engine));
}
