/* Tests elections in the engine: voting, sole voters and campaigns. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

static struct lq_engines_node *const one = &engines.nodes[1];

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down, .timeout_s = 30);

static void give_vote(uint32_t from, uint64_t term, bool is_pre_vote)
{
    lq_engines_feed(&engines, 1, from,
                    &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT,
                                         .term = term,
                                         .is_pre_vote = is_pre_vote,
                                         .is_granted = true},
                    NULL);
}

static void heartbeat(uint32_t from, uint64_t term)
{
    lq_engines_feed(
        &engines, 1, from,
        &(struct lq_message){
            .kind = LQ_MESSAGE_APPEND, .term = term, .prev_index = 1, .prev_term = 1, .commit = 1},
        NULL);
}

/* ---- Elections. */

LQ_TEST(three_nodes_elect_a_stable_leader)
{
    uint32_t leader;
    uint64_t term;
    lq_engines_start_all(&engines, 3);
    leader = lq_engines_elect(&engines);
    term = lq_engine_term(one->engine);
    ck_assert_uint_le(engines.now_ms, LQ_ENGINES_START_MS + 3 * LQ_ENGINES_ELECTION_MS);
    lq_engines_advance(&engines, 5000);
    ck_assert_uint_eq(lq_engines_elect(&engines), leader);
    ck_assert_uint_eq(lq_engine_term(one->engine), term);
}

LQ_TEST(a_leader_without_a_quorum_steps_down)
{
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    lq_engines_stop(&engines, 2);
    lq_engines_stop(&engines, 3);
    lq_engines_advance(&engines, 2 * LQ_ENGINES_ELECTION_MS);
    ck_assert_int_ne(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    ck_assert(!lq_engines_submit(&engines, 1, "nobody would hear"));
}

/* Pre-vote keeps a partitioned node from increasing its term. */
LQ_TEST(a_partitioned_node_does_not_disrupt_the_leader)
{
    uint64_t term;
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    term = lq_engine_term(one->engine);
    for (uint32_t id = 1; id <= 2; id++) {
        engines.is_cut[id][3] = engines.is_cut[3][id] = true;
    }
    lq_engines_advance(&engines, 5000);
    ck_assert_uint_eq(lq_engine_term(engines.nodes[3].engine), term);
    for (uint32_t id = 1; id <= 2; id++) {
        engines.is_cut[id][3] = engines.is_cut[3][id] = false;
    }
    lq_engines_advance(&engines, 1000);
    ck_assert_uint_eq(lq_engines_elect(&engines), 1);
    ck_assert_uint_eq(lq_engine_term(one->engine), term);
}

/* ---- RequestVote responses. */

/* A node that is not a candidate must drop vote responses before they reach libraft. Otherwise
 * libraft would read its candidate-only fields while it is a follower or leader. */
LQ_TEST(a_non_candidate_ignores_vote_results)
{
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    give_vote(2, 1, false);
    give_vote(3, 7, false);
    give_vote(3, 7, true);
    ck_assert_uint_eq(lq_engine_term(one->engine), 1);
    heartbeat(2, 2);
    ck_assert_uint_eq(lq_engine_leader(one->engine), 2);
    give_vote(3, 2, false);
    give_vote(3, 9, true);
    give_vote(3, 9, false);
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    ck_assert_uint_eq(lq_engine_leader(one->engine), 2);
    ck_assert_uint_eq(one->n_terms, 1);
}

LQ_TEST(a_leader_ignores_the_result_of_a_vote)
{
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    give_vote(2, lq_engine_term(one->engine), false);
    give_vote(2, lq_engine_term(one->engine) + 5, true);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
}

LQ_TEST(pre_votes_do_not_elect_a_leader)
{
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    ck_assert(lq_engine_campaign(one->engine));
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_CANDIDATE);
    ck_assert_uint_eq(lq_engine_term(one->engine), 1);
    give_vote(2, 2, false); /* a real vote, as if node 1 had requested it before restarting */
    give_vote(4, 2, true);  /* from a non-member */
    give_vote(3, 3, true);  /* a pre-vote for a term other than the next one */
    ck_assert_uint_eq(lq_engine_term(one->engine), 1);
    give_vote(3, 2, true);
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    ck_assert_uint_eq(one->start.vote, 1);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_CANDIDATE);
    give_vote(3, 2, true); /* a duplicate pre-vote is not a real vote */
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_CANDIDATE);
    give_vote(3, 1, false);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_CANDIDATE);
    give_vote(3, 2, false);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
}

/* After a failed election, a node must go back to pre-voting. By default, libraft would start one
 * real election after another. A partitioned node would thus raise its term, and depose the leader
 * when the partition heals. */
LQ_TEST(a_failed_election_returns_to_pre_vote)
{
    const struct lq_message *request;
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    ck_assert(lq_engine_campaign(one->engine));
    give_vote(2, 2, true);
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    lq_engines_advance(&engines, 10 * LQ_ENGINES_ELECTION_MS);
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    request = &lq_engines_last(&engines, 1, 2, LQ_MESSAGE_VOTE)->message;
    ck_assert(request->is_pre_vote);
    ck_assert_uint_eq(request->term, 3);
    give_vote(3, 2, true); /* a pre-vote for the election that failed */
    ck_assert_uint_eq(lq_engine_term(one->engine), 2);
    give_vote(3, 3, true);
    ck_assert_uint_eq(lq_engine_term(one->engine), 3);
    give_vote(2, 3, false);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
}

/* The target of a leadership transfer may request votes even though the leader is alive. It may do
 * so only in its first election. If that election fails, it must go back to pre-voting. */
LQ_TEST(a_failed_transfer_does_not_disrupt_later)
{
    const struct lq_message *request;
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    heartbeat(3, 2);
    lq_engines_feed(&engines, 1, 3,
                    &(struct lq_message){
                        .kind = LQ_MESSAGE_TIMEOUT_NOW, .term = 2, .last_index = 1, .last_term = 1},
                    NULL);
    request = &lq_engines_last(&engines, 1, 2, LQ_MESSAGE_VOTE)->message;
    ck_assert(!request->is_pre_vote && request->is_disrupting);
    lq_engines_advance(&engines, 3 * LQ_ENGINES_ELECTION_MS);
    request = &lq_engines_last(&engines, 1, 2, LQ_MESSAGE_VOTE)->message;
    ck_assert(request->is_pre_vote && !request->is_disrupting);
    ck_assert_uint_eq(lq_engine_term(one->engine), 3);
}

LQ_TEST(one_vote_in_a_term_also_after_a_restart)
{
    struct lq_message request = {
        .kind = LQ_MESSAGE_VOTE, .term = 5, .last_index = 9, .last_term = 4, .is_disrupting = true};
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    lq_engines_feed(&engines, 1, 2, &request, NULL);
    ck_assert(lq_engines_last(&engines, 1, 2, LQ_MESSAGE_VOTE_RESULT)->message.is_granted);
    ck_assert_uint_eq(one->start.term, 5);
    ck_assert_uint_eq(one->start.vote, 2);
    lq_engines_stop(&engines, 1);
    lq_engines_start(&engines, 1);
    lq_engines_feed(&engines, 1, 3, &request, NULL);
    ck_assert(!lq_engines_last(&engines, 1, 3, LQ_MESSAGE_VOTE_RESULT)->message.is_granted);
    lq_engines_feed(&engines, 1, 2, &request, NULL);
    ck_assert(lq_engines_last(&engines, 1, 2, LQ_MESSAGE_VOTE_RESULT)->message.is_granted);
}

/* ---- Sole voters. */

/* A sole voter must start a new term to become the leader. libraft would let it lead in the current
 * term, but that term may already have had another leader. */
LQ_TEST(the_sole_voter_elects_itself_in_a_new_term)
{
    struct lq_message append = {
        .kind = LQ_MESSAGE_APPEND, .term = 6, .prev_index = 1, .prev_term = 1, .commit = 1};
    uint64_t before = LQ_ENGINES_START_MS;
    lq_engines_done(&engines);
    lq_engines_init(&engines, 1, 2);
    /* the term stays the same, because raising it at startup is the replica's job */
    lq_engines_start(&engines, 1);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    lq_engines_feed(&engines, 1, 2, &append, NULL);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_FOLLOWER);
    ck_assert_uint_eq(one->start.term, 6);
    lq_engines_advance(&engines, 3 * LQ_ENGINES_ELECTION_MS);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    ck_assert_uint_eq(lq_engine_term(one->engine), 7);
    ck_assert_uint_eq(one->start.term, 7);
    ck_assert_uint_eq(one->start.vote, 1);
    ck_assert_uint_gt(engines.now_ms, before);
}

static void assert_elected_in_a_new_term(void)
{
    lq_engines_advance(&engines, 1000);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    ck_assert_uint_gt(lq_engine_term(one->engine), 6);
}

LQ_TEST(the_sole_voter_gets_a_new_term_after_timeout_now)
{
    lq_engines_done(&engines);
    lq_engines_init(&engines, 1, 2);
    lq_engines_start(&engines, 1);
    heartbeat(2, 6);
    lq_engines_feed(&engines, 1, 2,
                    &(struct lq_message){
                        .kind = LQ_MESSAGE_TIMEOUT_NOW, .term = 6, .last_index = 1, .last_term = 1},
                    NULL);
    ck_assert(lq_engine_role(one->engine) != LQ_ENGINE_LEADER || lq_engine_term(one->engine) > 6);
    assert_elected_in_a_new_term();
}

/* ---- Campaigns. */

LQ_TEST(a_campaign_does_not_disturb_a_live_leader)
{
    uint64_t term;
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 3);
    term = lq_engine_term(one->engine);
    ck_assert(!lq_engine_campaign(engines.nodes[3].engine));
    ck_assert(lq_engine_campaign(one->engine));
    ck_assert_uint_eq(lq_engines_elect(&engines), 3);
    ck_assert_uint_eq(lq_engine_term(one->engine), term);
}

LQ_TEST(a_vote_in_a_new_term_ends_the_old_leader)
{
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    heartbeat(3, 2);
    lq_engines_feed(&engines, 1, 2,
                    &(struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                         .term = 3,
                                         .last_index = 1,
                                         .last_term = 1,
                                         .is_disrupting = true},
                    NULL);
    ck_assert_uint_eq(one->start.vote, 2);
    ck_assert_uint_eq(lq_engine_leader(one->engine), 0);
}

LQ_TEST(no_campaign_before_the_log_is_durable)
{
    struct lq_message_entry entry = lq_engines_entry(2, 2, "not durable");
    lq_engines_start_all(&engines, 1);
    engines.is_mute = true;
    one->holds_writes = true;
    lq_engines_feed(&engines, 1, 3,
                    &(struct lq_message){.kind = LQ_MESSAGE_APPEND,
                                         .term = 2,
                                         .prev_index = 1,
                                         .prev_term = 1,
                                         .commit = 1,
                                         .count = 1},
                    &entry);
    ck_assert(!lq_engine_campaign(one->engine));
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_FOLLOWER);
    lq_engine_stored(one->engine, 2);
    ck_assert(lq_engine_campaign(one->engine));
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_CANDIDATE);
}

LQ_TEST(a_standby_never_becomes_a_candidate)
{
    lq_engines_done(&engines);
    lq_engines_init(&engines, 2, 3);
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    lq_engines_stop(&engines, 1);
    lq_engines_stop(&engines, 2);
    ck_assert(!lq_engine_campaign(engines.nodes[3].engine));
    lq_engines_advance(&engines, 2000);
    ck_assert_int_eq(lq_engine_role(engines.nodes[3].engine), LQ_ENGINE_FOLLOWER);
}

LQ_TEST(a_standby_that_votes_stays_a_standby)
{
    const struct lq_message request = {
        .kind = LQ_MESSAGE_VOTE, .term = 2, .last_index = 1, .last_term = 1};
    lq_engines_done(&engines);
    lq_engines_init(&engines, 2, 3);
    lq_engines_start(&engines, 3);
    for (int i = 0; i < 2; i++) {
        lq_engines_feed(&engines, 3, 1, &request, NULL);
        ck_assert(lq_engines_last(&engines, 3, 1, LQ_MESSAGE_VOTE_RESULT)->message.is_granted);
        ck_assert(!lq_members_is_voter(lq_engine_members(engines.nodes[3].engine), 3));
    }
}
