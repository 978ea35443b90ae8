/* Tests clusters with slow, hung and full disks: member health, readiness, the guard on membership
 * changes, leadership transfers and the election timeout. Node 1 is the first leader. */
#include "lq_test.h"
#include "replica_disk.h"
#include "replica_fixture.h"

#define N_NODES 3

static struct lq_rig_client *client;
static uint64_t sync_ms[N_NODES + 1], waited_ms[N_NODES + 1];
static unsigned n_keys;

#define HUNG UINT64_MAX /* a sync time */

static void setup(void)
{
    lq_nodes_init(&nodes, N_NODES);
    (void)lq_nodes_form(&nodes, N_NODES);
    lq_nodes_lead(&nodes, 1);
    lq_nodes_advance(&nodes, 1000);
    client = lq_nodes_connect(&nodes, 1);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        sync_ms[id] = waited_ms[id] = 0;
    }
}

LQ_FIXTURE(.setup = setup, .teardown = tear_down, .timeout_s = 60);

/* Completes the node's queued disk operations once they have waited for its sync time. */
static void run_disk(uint32_t id)
{
    struct lq_nodes_node *node = &nodes.nodes[id];
    node->holds_disk = sync_ms[id] != 0;
    waited_ms[id] = node->n_pending > 0 ? waited_ms[id] + 1 : 0;
    if (node->holds_disk && waited_ms[id] >= sync_ms[id]) {
        waited_ms[id] = 0;
        lq_replica_wake(node->replica, lq_nodes_local_ms(&nodes, id));
        lq_nodes_run_disk(&nodes, node);
    }
}

static void advance(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        for (uint32_t id = 1; id <= N_NODES; id++) {
            run_disk(id);
        }
        lq_nodes_advance(&nodes, 1);
    }
}

/* Advances time while the client locks a new key every 100 ms. */
static void work(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += 100) {
        n_keys++;
        lq_rig_send_text(client, "A 0 255 %u key%u", n_keys, n_keys);
        advance(100);
    }
}

static void set_sync_times(uint64_t first_ms, uint64_t second_ms, uint64_t third_ms)
{
    sync_ms[1] = first_ms;
    sync_ms[2] = second_ms;
    sync_ms[3] = third_ms;
}

static const char *health_seen(uint32_t by, uint32_t id)
{
    struct lq_replica_peer peer;
    if (by == id) {
        return lq_health_name(lq_nodes_status(&nodes, id).health);
    }
    ck_assert(lq_replica_peer(replica_of(by), id, &peer));
    return lq_health_name(peer.health);
}

static void assert_all_see(uint32_t id, const char *health)
{
    for (uint32_t by = 1; by <= N_NODES; by++) {
        ck_assert_str_eq(health_seen(by, id), health);
    }
}

static const char *readiness(uint32_t id)
{
    const char *why = lq_replica_not_ready(replica_of(id));
    return why == NULL ? "ready" : why;
}

static enum lq_change_result change(enum lq_change_kind kind, uint32_t id)
{
    return lq_replica_change(replica_of(1), kind, id, NULL);
}

/* ---- The guard on membership changes. */

static void fill_disk(void)
{
    nodes.nodes[3].is_full = true;
    for (int i = 0; i < 500 && !lq_nodes_status(&nodes, 3).is_full; i++) {
        work(100);
    }
    work(200);
}

static void hang_disk(void)
{
    sync_ms[3] = HUNG;
    work(5500);
}

static void stall_disk(void)
{
    sync_ms[3] = HUNG;
    work(1200);
}

static void freeze(void)
{
    nodes.nodes[3].is_paused = true;
    advance(500);
}

static const struct {
    void (*inject)(void);
    const char *health;
    enum lq_change_result transfer;
} faults[] = {{fill_disk, "full_disk", LQ_CHANGE_INVALID},
              {hang_disk, "hung_disk", LQ_CHANGE_INVALID},
              {stall_disk, "behind", LQ_CHANGE_BUSY},
              {freeze, "unreachable", LQ_CHANGE_BUSY}};

#define N_FAULTS (sizeof faults / sizeof *faults)

LQ_LOOP_TEST(a_healthy_voter_stays_until_the_other_recovers, 0, N_FAULTS)
{
    faults[_i].inject();
    ck_assert_str_eq(health_seen(1, 3), faults[_i].health);
    for (uint32_t id = 1; id <= 2; id++) {
        ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, id), LQ_CHANGE_BUSY);
        ck_assert_int_eq(change(LQ_CHANGE_REMOVE, id), LQ_CHANGE_BUSY);
    }
    sync_ms[3] = 0;
    nodes.nodes[3].is_full = nodes.nodes[3].is_paused = false;
    work(3000);
    assert_all_see(3, "ok");
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2), LQ_CHANGE_STARTED);
}

LQ_LOOP_TEST(the_unhealthy_voter_itself_can_be_demoted, 0, N_FAULTS)
{
    faults[_i].inject();
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 3), LQ_CHANGE_STARTED);
    advance(100);
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 3), LQ_CHANGE_DONE);
}

/* The cluster is idle, so nobody knows of the hung disk when the change is requested. */
LQ_TEST(a_voter_stays_if_another_has_failed_unnoticed)
{
    sync_ms[3] = HUNG;
    ck_assert_int_eq(change(LQ_CHANGE_REMOVE, 2), LQ_CHANGE_STARTED);
    advance(1100);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED], 1);
    ck_assert_int_eq(change(LQ_CHANGE_REMOVE, 2), LQ_CHANGE_BUSY);
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(replica_of(1))), 3);
}

/* ---- Readiness. */

LQ_TEST(a_node_with_a_hung_disk_is_not_ready)
{
    hang_disk();
    assert_all_see(3, "hung_disk");
    ck_assert_str_eq(readiness(3), "its disk is hung");
    ck_assert_str_eq(readiness(1), "ready");
    ck_assert_str_eq(readiness(2), "ready");
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_DISK_SPEED], 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).election_ms, nodes.options.election_ms);
    sync_ms[3] = 0;
    work(1000);
    ck_assert_str_eq(readiness(3), "ready");
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_DISK_SPEED], 2);
}

/* The node writes nothing while it is cut off, so its slow write remains the latest one. */
LQ_TEST(a_slow_write_does_not_keep_a_node_ready_that_cannot_reach_the_leader)
{
    sync_ms[3] = HUNG;
    work(1800);
    nodes.is_cut[1][3] = nodes.is_cut[3][1] = true;
    advance(10);
    sync_ms[3] = 1;
    work(10 * (uint64_t)nodes.options.election_ms);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
    ck_assert(!lq_replica_backend(replica_of(3))->is_ready);
}

static const uint64_t slow_ms[] = {300, 1000, 2000};

LQ_TABLE_TEST(equally_slow_nodes_stay_ready_and_keep_their_leader, slow_ms)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term, ms = slow_ms[_i];
    set_sync_times(ms, ms, ms);
    for (uint64_t i = 0; i < 6 * ms; i += 100) {
        work(100);
        for (uint32_t id = 1; id <= N_NODES; id++) {
            ck_assert_str_eq(readiness(id), "ready");
        }
    }
    for (uint32_t id = 1; id <= N_NODES; id++) {
        assert_all_see(id, "slow_disk");
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).term, term);
        ck_assert_uint_eq(nodes.nodes[id].notes[LQ_NOTE_DISK_SPEED], 1);
    }
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2), LQ_CHANGE_STARTED);
}

/* ---- Leadership. */

static const struct {
    uint64_t sync_ms[N_NODES];
    uint32_t leader; /* 0: any node but the first leader */
} handovers[] = {
    {{1000, 0, 0}, 0},    {{HUNG, 0, 0}, 0},     {{HUNG, 300, 300}, 0}, {{300, 0, 0}, 1},
    {{1000, 0, 1000}, 1}, {{1000, 700, 700}, 1}, {{1000, 0, HUNG}, 1},
};

LQ_TABLE_TEST(a_leader_hands_over_only_to_a_faster_quorum, handovers)
{
    const uint64_t *ms = handovers[_i].sync_ms;
    uint64_t term = lq_nodes_status(&nodes, 1).term;
    set_sync_times(ms[0], ms[1], ms[2]);
    work(8000);
    if (handovers[_i].leader == 0) {
        ck_assert_uint_gt(lq_nodes_leader(&nodes), 1);
        term++;
    } else {
        ck_assert_uint_eq(lq_nodes_leader(&nodes), handovers[_i].leader);
    }
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).term, term);
}

LQ_LOOP_TEST(no_transfer_starts_to_an_unhealthy_voter, 0, N_FAULTS)
{
    faults[_i].inject();
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), faults[_i].transfer);
    lq_rig_send_text(client, "A 0 255 999999 after");
    advance(20);
    ck_assert_uint_ne(lq_nodes_holder(&nodes, 1, "after"), 0);
}

LQ_TEST(a_transfer_ends_when_its_target_dies)
{
    set_sync_times(1000, 1000, 1000);
    work(5000);
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), LQ_CHANGE_STARTED);
    lq_nodes_kill(&nodes, 3);
    lq_rig_send_text(client, "A 0 255 999999 after");
    advance(3000);
    ck_assert_uint_ne(lq_nodes_holder(&nodes, 1, "after"), 0);
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), LQ_CHANGE_INVALID);
}

/* The cluster is idle, so the target looks healthy while it fails to store its vote. */
LQ_TEST(a_repeated_request_neither_extends_nor_restarts_a_transfer)
{
    sync_ms[3] = HUNG;
    for (int i = 0; i < 10; i++) {
        ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), LQ_CHANGE_STARTED);
        advance(100);
    }
    advance(300);
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), LQ_CHANGE_INVALID);
    work(100);
    ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_ACQUIRE), 1);
}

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

static enum lq_nodes_fate drop_votes(uint32_t from, uint32_t to, const struct lq_message *message)
{
    (void)from;
    (void)to;
    return message->kind == LQ_MESSAGE_VOTE_RESULT && !message->is_pre_vote ? LQ_NODES_DROP
                                                                            : LQ_NODES_PASS;
}

LQ_TEST(the_election_timeout_backs_off_while_elections_fail)
{
    uint64_t term = lq_nodes_status(&nodes, 2).term;
    nodes.filter = drop_votes;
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
