/* Tests the election timer, mostly on slow disks, where a needless election or timeout takes seconds. */
#include "lq_test.h"
#include "replica_slow_disks_fixture.h"

LQ_FIXTURE(.setup = setup, .teardown = tear_down, .timeout_s = 60);

/* The cluster is idle, so the election is the first that the nodes learn of their slow disks. */
LQ_TABLE_TEST(slow_nodes_elect_a_leader, slow_ms)
{
    uint64_t ms = slow_ms[_i];
    set_sync_times(0, ms, ms);
    lq_nodes_kill(&nodes, 1);
    for (int i = 0; i < 60 && lq_nodes_leader(&nodes) == 0; i++) {
        advance(ms);
    }
    advance(6 * ms);
    ck_assert_str_eq(readiness(2), "ready");
    ck_assert_str_eq(readiness(3), "ready");
}

LQ_TEST(the_lowest_id_succeeds_a_dead_leader_without_a_split_vote)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term;
    nodes.latency_ms = 4;
    lq_nodes_kill(&nodes, 1);
    advance(30);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
    ck_assert_uint_eq(nodes.nodes[2].last_note[LQ_NOTE_FAST_ELECTION].a, 1);
    ck_assert_uint_eq(nodes.nodes[3].last_note[LQ_NOTE_FAST_ELECTION].a, 0);
}

LQ_TEST(voters_do_not_wait_for_a_candidate_that_died)
{
    uint64_t term;
    tear_down();
    lq_nodes_init(&nodes, 5);
    (void)lq_nodes_form(&nodes, 5);
    lq_nodes_lead(&nodes, 1);
    term = lq_nodes_status(&nodes, 1).term;
    lq_nodes_kill(&nodes, 1);
    for (int i = 0; i < 50 && lq_nodes_status(&nodes, 3).term == term; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    lq_nodes_kill(&nodes, 2);
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 3);
}

/* The votes on their disks are not an election in progress. */
LQ_TEST(nodes_that_restart_together_elect_a_leader_before_any_timeout)
{
    for (uint32_t id = 1; id <= 3; id++) {
        lq_nodes_kill(&nodes, id);
    }
    start_all();
    advance(nodes.options.election_ms / 2);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
}

LQ_TEST(terms_that_commit_do_not_raise_the_election_timeout)
{
    for (uint32_t i = 1; i <= 5; i++) {
        lq_nodes_lead(&nodes, 1 + i % 3);
    }
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).election_ms, nodes.options.election_ms);
    restart_node(2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).election_ms, nodes.options.election_ms);
}

static uint64_t refusal_term;

static enum lq_nodes_fate record_refusal(uint32_t from, uint32_t to,
                                         const struct lq_message *message)
{
    if (from == 2 && to == 3 && message->kind == LQ_MESSAGE_VOTE_RESULT && !message->is_granted) {
        refusal_term = message->term;
    }
    return LQ_NODES_PASS;
}

LQ_TEST(a_refused_pre_vote_tells_the_candidate_the_current_term)
{
    nodes.filter = record_refusal;
    lq_nodes_deliver(&nodes, 3, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                          .is_pre_vote = true,
                                          .term = 1,
                                          .last_index = 1,
                                          .last_term = 1});
    advance(50);
    ck_assert_uint_eq(refusal_term, lq_nodes_status(&nodes, 2).term);
}

static uint64_t lost_term;

static enum lq_nodes_fate lose_request_of_three(uint32_t from, uint32_t to,
                                                const struct lq_message *message)
{
    (void)to;
    return message->kind == LQ_MESSAGE_VOTE && !message->is_pre_vote && from == 3 &&
                   message->term == lost_term
               ? LQ_NODES_DROP
               : LQ_NODES_PASS;
}

static lq_nodes_filter *const split_vote_networks[] = {NULL, lose_request_of_three};

/* The latency exceeds the delay between the two candidates, so each votes for itself. */
LQ_TABLE_TEST(a_split_vote_costs_one_more_election, split_vote_networks)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 2).term;
    lost_term = term + 1;
    nodes.filter = split_vote_networks[_i];
    set_sync_times(0, ms, ms);
    nodes.latency_ms = 40;
    lq_nodes_kill(&nodes, 1);
    advance(ms / 2);
    for (uint32_t id = 2; id <= N_NODES; id++) {
        ck_assert_int_eq(lq_nodes_status(&nodes, id).role, LQ_REPLICA_CANDIDATE);
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).term, term + 1);
    }
    advance(3 * ms);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 2);
}

static bool drops_pre_votes;

static enum lq_nodes_fate drop_pre_votes(uint32_t from, uint32_t to,
                                         const struct lq_message *message)
{
    (void)from;
    (void)to;
    return drops_pre_votes && message->is_pre_vote ? LQ_NODES_DROP : LQ_NODES_PASS;
}

LQ_TEST(the_election_after_a_split_vote_needs_a_pre_vote)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 2).term;
    set_sync_times(0, ms, ms);
    nodes.latency_ms = 40;
    nodes.filter = drop_pre_votes;
    lq_nodes_kill(&nodes, 1);
    advance(ms / 2);
    drops_pre_votes = true;
    advance(2 * ms);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
}

/* Node 1 is down when the vote splits, so no request reaches it. It returns while the candidates
 * store their votes, and decides the election. */
LQ_TEST(a_voter_that_returns_is_asked_for_its_vote)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 2).term;
    set_sync_times(0, ms, ms);
    nodes.latency_ms = 40;
    lq_nodes_kill(&nodes, 1);
    advance(ms / 2);
    lq_nodes_start(&nodes, 1);
    advance(ms);
    ck_assert_uint_ne(lq_nodes_leader(&nodes), 0);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
}

static bool refuses_votes;

/* Keeps node 1 from campaigning, and from receiving requests while it is to refuse them. */
static enum lq_nodes_fate filter_votes_for_one(uint32_t from, uint32_t to,
                                               const struct lq_message *message)
{
    (void)from;
    return to == 1 && (message->kind == LQ_MESSAGE_VOTE_RESULT ||
                       (message->kind == LQ_MESSAGE_VOTE && refuses_votes))
               ? LQ_NODES_DROP
               : LQ_NODES_PASS;
}

/* A voter that still has a leader refuses in its old term. It can vote once it has none. */
LQ_TEST(a_voter_that_still_had_a_leader_is_asked_again)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 2).term;
    set_sync_times(0, ms, ms);
    nodes.latency_ms = 40;
    nodes.filter = filter_votes_for_one;
    refuses_votes = true;
    lq_nodes_kill(&nodes, 1);
    advance(ms / 2);
    lq_nodes_start(&nodes, 1);
    advance(7 * ms / 10);
    refuses_votes = false;
    lq_nodes_deliver(&nodes, 1, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT, .term = term});
    advance(ms / 2);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
}

static enum lq_nodes_fate drop_other_candidates(uint32_t from, uint32_t to,
                                                const struct lq_message *message)
{
    (void)to;
    return message->kind == LQ_MESSAGE_VOTE && from != 1 ? LQ_NODES_DROP : LQ_NODES_PASS;
}

/* Restarts the leader. Returns while the others store their votes for it, which takes `ms`. */
static void let_old_leader_campaign(uint64_t ms)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term;
    set_sync_times(0, ms, ms);
    nodes.filter = drop_other_candidates;
    lq_nodes_kill(&nodes, 1);
    advance(100);
    lq_nodes_start(&nodes, 1);
    for (uint64_t i = 0; i < 3 * ms && lq_nodes_status(&nodes, 3).term == term; i++) {
        advance(1);
    }
    advance(10);
    nodes.filter = NULL;
    ck_assert_int_eq(lq_nodes_status(&nodes, 1).role, LQ_REPLICA_CANDIDATE);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).term, term + 1);
    }
}

/* The latency leaves the voters time for a pre-vote before they hear from the winner. */
LQ_TEST(voters_do_not_depose_the_restarted_leader_that_they_elect)
{
    uint64_t ms = 400, term = lq_nodes_status(&nodes, 1).term;
    nodes.links[1][2] = nodes.links[1][3] =
        (struct lq_nodes_link){.kbit_per_s = 100000, .delay_ms = 60};
    let_old_leader_campaign(ms);
    advance(3 * ms);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).term, term + 1);
}

LQ_TEST(voters_do_not_wait_for_a_restarted_leader_that_dies_again)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 1).term;
    let_old_leader_campaign(ms);
    lq_nodes_kill(&nodes, 1);
    advance(3 * ms / 2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 2);
}

/* Node 2 has stored a vote for node 1, and votes for it again before it is linked to a quorum. */
LQ_TEST(a_restarted_voter_waits_for_the_candidate_that_it_elects_again)
{
    uint64_t term;
    lq_nodes_done(&nodes);
    lq_nodes_init(&nodes, 5);
    (void)lq_nodes_form(&nodes, 5);
    lq_nodes_lead(&nodes, 2);
    lq_nodes_lead(&nodes, 1);
    term = lq_nodes_status(&nodes, 1).term;
    for (uint32_t id = 1; id <= 5; id++) {
        lq_nodes_kill(&nodes, id);
    }
    lq_nodes_start(&nodes, 1);
    lq_nodes_start(&nodes, 2);
    advance(10);
    lq_nodes_deliver(
        &nodes, 1, 2,
        &(struct lq_message){
            .kind = LQ_MESSAGE_VOTE, .term = term + 1, .last_index = 1000, .last_term = term});
    nodes.nodes[1].is_paused = true;
    lq_nodes_start(&nodes, 3);
    advance(200);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
    ck_assert_int_eq(lq_nodes_status(&nodes, 2).role, LQ_REPLICA_FOLLOWER);
}

/* Makes node 3 ask node 2 for its vote in `term`, with a log that is good enough or too old. */
static void ask_two(uint64_t term, bool is_up_to_date)
{
    lq_nodes_deliver(&nodes, 3, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                          .term = term,
                                          .last_index = is_up_to_date ? 1000 : 1,
                                          .last_term = is_up_to_date ? term - 1 : 1,
                                          .is_disrupting = true});
}

static enum lq_nodes_fate drop_vote_messages(uint32_t from, uint32_t to,
                                             const struct lq_message *message)
{
    (void)from;
    (void)to;
    return message->kind == LQ_MESSAGE_VOTE || message->kind == LQ_MESSAGE_VOTE_RESULT
               ? LQ_NODES_DROP
               : LQ_NODES_PASS;
}

/* A request in the node's own term does not end its pre-vote. */
LQ_TEST(a_pre_vote_does_not_count_after_the_node_has_voted)
{
    uint64_t term = lq_nodes_status(&nodes, 2).term + 1;
    nodes.filter = drop_vote_messages;
    lq_nodes_kill(&nodes, 1);
    advance(10);
    ask_two(term, false);
    advance(100);
    ck_assert_int_eq(lq_nodes_status(&nodes, 2).role, LQ_REPLICA_CANDIDATE);
    ask_two(term, true);
    lq_nodes_deliver(&nodes, 3, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT,
                                          .term = term + 1,
                                          .is_pre_vote = true,
                                          .is_granted = true});
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term);
}

static enum lq_nodes_fate only_two_campaigns(uint32_t from, uint32_t to,
                                             const struct lq_message *message)
{
    (void)to;
    return from != 2 && message->kind == LQ_MESSAGE_VOTE ? LQ_NODES_DROP : LQ_NODES_PASS;
}

/* Node 2 learns of its rival in the iteration in which it wins the pre-vote. */
LQ_TEST(a_vote_that_is_split_from_the_start_is_retried_at_once)
{
    struct lq_replica_status status = lq_nodes_status(&nodes, 2);
    nodes.filter = drop_vote_messages;
    lq_nodes_kill(&nodes, 1);
    advance(10);
    lq_nodes_deliver(&nodes, 3, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT,
                                          .term = status.term + 1,
                                          .is_pre_vote = true,
                                          .is_granted = true});
    lq_nodes_deliver(&nodes, 3, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                          .term = status.term + 1,
                                          .last_index = status.last_index,
                                          .last_term = status.term});
    nodes.filter = only_two_campaigns;
    advance(100);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
}

/* Both refusals could have elected a rival, but that rival has restarted. */
LQ_TEST(a_candidate_that_everyone_refused_waits_for_no_disk)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 2).term + 1;
    set_sync_times(ms, ms, ms);
    work(5 * ms);
    nodes.filter = drop_vote_messages;
    lq_nodes_kill(&nodes, 1);
    advance(3 * ms);
    lq_nodes_start(&nodes, 1);
    advance(3 * ms);
    lq_nodes_deliver(
        &nodes, 3, 2,
        &(struct lq_message){
            .kind = LQ_MESSAGE_VOTE_RESULT, .term = term, .is_pre_vote = true, .is_granted = true});
    advance(ms + 100);
    for (uint32_t id = 1; id <= 3; id += 2) {
        lq_nodes_deliver(&nodes, id, 2,
                         &(struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT, .term = term});
    }
    nodes.filter = only_two_campaigns;
    advance(600);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term + 1);
}

static enum lq_nodes_fate drop_real_votes(uint32_t from, uint32_t to,
                                          const struct lq_message *message)
{
    (void)from;
    (void)to;
    return message->kind == LQ_MESSAGE_VOTE_RESULT && !message->is_pre_vote ? LQ_NODES_DROP
                                                                            : LQ_NODES_PASS;
}

/* The election stays open for less than its timeout, and for longer than a start delays a campaign. */
LQ_TEST(a_voter_that_restarts_waits_for_the_election_in_progress)
{
    uint64_t term = lq_nodes_status(&nodes, 2).term + 1;
    nodes.filter = drop_real_votes;
    lq_nodes_kill(&nodes, 1);
    advance(20);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).term, term);
    lq_nodes_kill(&nodes, 3);
    advance(5);
    lq_nodes_start(&nodes, 3);
    advance(200);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).term, term);
}

/* Node 2 votes for node 3, but node 1 wins the term. Node 3 then leaves the next election to node 2. */
LQ_TEST(a_vote_for_a_loser_does_not_delay_the_next_failover)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term + 1;
    nodes.filter = drop_other_candidates;
    lq_nodes_kill(&nodes, 1);
    advance(10);
    ask_two(term, true);
    lq_nodes_start(&nodes, 1);
    advance(200);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).term, term);
    nodes.filter = only_two_campaigns;
    lq_nodes_kill(&nodes, 1);
    advance(50);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
}

LQ_TEST(a_leader_that_a_stale_candidate_deposes_does_not_wait_for_it)
{
    uint64_t ms = 1000, term = lq_nodes_status(&nodes, 1).term;
    set_sync_times(ms, ms, ms);
    work(10 * ms);
    nodes.filter = drop_other_candidates;
    lq_nodes_deliver(&nodes, 3, 1,
                     &(struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                          .term = term + 1,
                                          .last_index = 1,
                                          .last_term = 1,
                                          .is_disrupting = true});
    advance(7 * ms / 2);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).term, term + 2);
    advance(3 * ms);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
}

/* The candidate's log is shorter (0), or as long but of an earlier term (1). */
LQ_LOOP_TEST(a_voter_does_not_wait_for_a_candidate_whose_log_is_older, 0, 2)
{
    struct lq_message request = {.kind = LQ_MESSAGE_VOTE, .is_disrupting = true};
    struct lq_replica_status status;
    uint64_t n_campaigns = nodes.nodes[2].notes[LQ_NOTE_CANDIDATE];
    set_sync_times(1000, 1000, 1000);
    work(4000);
    advance(2000);
    status = lq_nodes_status(&nodes, 2);
    request.term = status.term + 1;
    request.last_index = status.last_index - (_i == 0);
    request.last_term = status.term - (_i == 1);
    set_sync_times(0, 0, 0);
    nodes.is_cut[1][2] = true;
    lq_nodes_deliver(&nodes, 3, 2, &request);
    advance(600);
    ck_assert_uint_gt(nodes.nodes[2].notes[LQ_NOTE_CANDIDATE], n_campaigns);
}

/* Node 1 stays responsive, but learns nothing of the election and sends no entries. */
static enum lq_nodes_fate only_pings(uint32_t from, uint32_t to, const struct lq_message *message)
{
    (void)from;
    (void)to;
    return message->kind == LQ_MESSAGE_PING || message->kind == LQ_MESSAGE_REPORT ? LQ_NODES_PASS
                                                                                  : LQ_NODES_DROP;
}

LQ_TEST(a_voter_does_not_wait_for_a_candidate_that_froze)
{
    struct lq_message request = {.kind = LQ_MESSAGE_VOTE, .is_disrupting = true};
    set_sync_times(1000, 1000, 1000);
    work(4000);
    advance(2000);
    request.last_index = lq_nodes_status(&nodes, 3).last_index;
    request.last_term = lq_nodes_status(&nodes, 3).term;
    request.term = request.last_term + 1;
    set_sync_times(0, 0, 0);
    nodes.is_cut[3][2] = nodes.is_cut[2][3] = true;
    nodes.filter = only_pings;
    lq_nodes_deliver(&nodes, 2, 3, &request);
    ck_assert_int_eq(lq_nodes_status(&nodes, 3).role, LQ_REPLICA_FOLLOWER);
    advance(600);
    ck_assert_int_eq(lq_nodes_status(&nodes, 3).role, LQ_REPLICA_CANDIDATE);
}

/* ---- The election timeout. */

LQ_TEST(the_election_timeout_follows_the_sync_time)
{
    set_sync_times(300, 300, 300);
    work(2000);
    ck_assert_uint_ge(lq_nodes_status(&nodes, 2).election_ms, 1200);
    ck_assert_uint_le(lq_nodes_status(&nodes, 2).election_ms, 1500);
    set_sync_times(0, 0, 0);
    work(1000);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        assert_all_see(id, "ok");
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).election_ms, nodes.options.election_ms);
    }
}

LQ_TEST(the_election_timeout_backs_off_while_elections_fail)
{
    uint64_t term = lq_nodes_status(&nodes, 2).term;
    nodes.filter = drop_real_votes;
    lq_nodes_kill(&nodes, 1);
    advance(60000);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 0);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).election_ms, 10000);
    ck_assert_uint_le(lq_nodes_status(&nodes, 2).term, term + 20);
    nodes.filter = NULL;
    advance(21000);
    for (uint32_t id = 2; id <= N_NODES; id++) {
        ck_assert_str_eq(readiness(id), "ready");
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).election_ms, nodes.options.election_ms);
    }
}
