/* Tests clusters with slow, hung and full disks: member health, readiness, the guard on membership
 * changes, and leadership transfers. */
#include "lq_test.h"
#include "replica_slow_disks_fixture.h"

LQ_FIXTURE(.setup = setup, .teardown = tear_down, .timeout_s = 60);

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

LQ_TEST(a_voter_leaves_although_the_others_need_a_slow_disk)
{
    sync_ms[3] = 1300;
    work(8000);
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2), LQ_CHANGE_STARTED);
    advance(6000);
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2), LQ_CHANGE_DONE);
}

/* One of two voters hangs, and the leader has as many entries in flight as it allows. */
LQ_LOOP_TEST(a_membership_change_can_end_an_outage, 0, 2)
{
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2), LQ_CHANGE_STARTED);
    advance(100);
    sync_ms[3] = HUNG;
    work(8000);
    ck_assert_int_eq(_i == 0 ? change(LQ_CHANGE_DEMOTE, 3) : change(LQ_CHANGE_PROMOTE, 2),
                     LQ_CHANGE_STARTED);
    advance(500);
    ck_assert_str_eq(readiness(1), "ready");
}

/* ---- Readiness. */

LQ_TEST(a_restarted_node_sees_its_peers_within_a_round_trip)
{
    lq_nodes_kill(&nodes, 3);
    advance(1000);
    lq_nodes_start(&nodes, 3);
    advance(20);
    assert_all_see(2, "ok");
    assert_all_see(3, "ok");
}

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

LQ_TEST(a_follower_that_gets_no_entries_reports_that_it_is_behind)
{
    nodes.filter = no_entries_to_two;
    work(500);
    ck_assert_str_eq(health_seen(3, 2), "ok");
    work(1500);
    ck_assert_str_eq(health_seen(3, 2), "behind");
    nodes.filter = NULL;
    work(300);
    assert_all_see(2, "ok");
}

LQ_TEST(a_full_disk_is_not_mistaken_for_a_slow_one)
{
    fill_disk();
    ck_assert_str_eq(readiness(3), "its disk is full");
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).pending_sync_ms, 0);
}

LQ_TEST(a_grant_that_is_only_as_old_as_the_disks_are_slow_needs_no_confirmation)
{
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 2);
    set_sync_times(2000, 2000, 2000);
    work(12000);
    advance(8000);
    lq_rig_send_text(other, "A 0 60 7 other");
    advance(4100);
    ck_assert_uint_eq(lq_rig_recv_count(other, LQ_OP_ACQUIRE), 1);
}

/* The node writes nothing while it is cut off, so its slow write remains the latest one. In the
 * second case it hears the leader again, and so asks for no pre-votes, but has missed an entry. */
LQ_LOOP_TEST(a_slow_write_does_not_keep_a_node_ready_that_cannot_reach_the_leader, 0, 2)
{
    sync_ms[3] = HUNG;
    work(1800);
    nodes.is_cut[1][3] = nodes.is_cut[3][1] = true;
    work(100);
    nodes.is_cut[1][3] = _i == 0;
    sync_ms[3] = 1;
    work(10 * (uint64_t)nodes.options.election_ms);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
    ck_assert(!lq_replica_backend(replica_of(3))->is_ready);
}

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

/* Node 2 would stay loyal to the leader, which can commit nothing without its own disk. */
LQ_TEST(a_stalled_leader_hands_over_although_it_is_cut_off_from_a_voter)
{
    nodes.is_cut[1][3] = nodes.is_cut[3][1] = true;
    sync_ms[1] = HUNG;
    work(1000);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_HANDOVER_SLOW_DISK], 1);
    ck_assert_uint_eq(nodes.nodes[1].last_note[LQ_NOTE_HANDOVER_SLOW_DISK].a, 2);
}

/* Node 3 still responds to heartbeats, so the leader would never step down. */
LQ_TEST(a_leader_hands_over_if_its_only_quorum_needs_a_hung_disk)
{
    lq_nodes_done(&nodes);
    lq_nodes_init(&nodes, 5);
    (void)lq_nodes_form(&nodes, 5);
    lq_nodes_lead(&nodes, 1);
    client = lq_nodes_connect(&nodes, 2);
    sync_ms[3] = HUNG;
    nodes.is_cut[1][4] = nodes.is_cut[1][5] = true;
    work(6000);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_HANDOVER_NO_QUORUM], 1);
}

LQ_TEST(a_leader_whose_disk_fills_at_its_election_hands_over)
{
    uint64_t n_terms_led = nodes.nodes[2].notes[LQ_NOTE_LEADER];
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 2), LQ_CHANGE_STARTED);
    for (int ms = 0; ms < 100 && lq_nodes_status(&nodes, 1).term == lq_nodes_status(&nodes, 2).term;
         ms++) {
        advance(1);
    }
    lq_replica_waiting_for_space(replica_of(2), true);
    advance(500);
    ck_assert_uint_gt(nodes.nodes[2].notes[LQ_NOTE_LEADER], n_terms_led);
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_HANDOVER_NO_DISK], 1);
    ck_assert_uint_ne(lq_nodes_leader(&nodes), 2);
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

/* libraft's own limit on a transfer is the election timeout, which grows with the leader's write. */
LQ_TEST(a_stalled_leader_hands_over_again_if_its_first_target_crashes)
{
    sync_ms[1] = HUNG;
    work(300);
    nodes.is_cut[1][3] = true; /* TimeoutNow is lost */
    ck_assert_int_eq(change(LQ_CHANGE_TRANSFER, 3), LQ_CHANGE_STARTED);
    advance(100);
    lq_nodes_kill(&nodes, 3);
    advance(50);
    nodes.is_cut[1][3] = false;
    lq_nodes_start(&nodes, 3);
    lq_rig_send_text(client, "A 0 255 999999 after");
    advance(2000);
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 2);
    ck_assert_uint_ne(lq_nodes_holder(&nodes, 2, "after"), 0);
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
