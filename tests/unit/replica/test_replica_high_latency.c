/* Tests clusters with high latency: which voters the leader slows down for, and whether short
 * leases still work. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

/* ---- RTT estimates. */

LQ_TEST(an_rtt_falls_at_once_and_rises_in_steps)
{
    struct lq_rtt rtt = {0};
    for (int i = 0; i < 100; i++) { /* a burst of delayed messages */
        lq_rtt_record(&rtt, 900, 5000);
    }
    ck_assert_uint_le(rtt.ms, 100);
    for (uint64_t now_ms = 5100; now_ms < 5500; now_ms += 100) {
        lq_rtt_record(&rtt, 300, now_ms);
    }
    ck_assert_uint_eq(rtt.ms, 300);
    lq_rtt_record(&rtt, 2, 5501);
    ck_assert_uint_eq(rtt.ms, 2);
}

LQ_TEST(the_usual_rtt_rises_only_after_several_separate_delays)
{
    struct lq_rtt rtt = {0};
    uint64_t now_ms = 5000;
    lq_rtt_record(&rtt, 2, 1000);
    for (; now_ms < 7000; now_ms += 100) { /* a backlog from one outage drains slowly */
        lq_rtt_record(&rtt, now_ms - 2000, now_ms);
        ck_assert_uint_le(lq_rtt_usual_ms(&rtt), 2);
    }
    lq_rtt_record(&rtt, 2, now_ms);
    for (int i = 0; i < LQ_RTT_ROUNDS; i++) {
        ck_assert_uint_le(lq_rtt_usual_ms(&rtt), 2);
        now_ms += 300;
        lq_rtt_record(&rtt, 300, now_ms);
    }
    ck_assert_uint_eq(lq_rtt_usual_ms(&rtt), 300);
    lq_rtt_record(&rtt, 2, now_ms + 1);
    ck_assert_uint_eq(lq_rtt_usual_ms(&rtt), 2);
}

LQ_FIXTURE(.teardown = tear_down);

LQ_TEST(a_distant_voter_is_healthy)
{
    set_up_serving();
    for (uint32_t id = 1; id <= 2; id++) {
        nodes.links[id][3].delay_ms = nodes.links[3][id].delay_ms = 300;
    }
    lq_nodes_advance(&nodes, 10000);
    for (int i = 0; i < 50; i++) {
        struct lq_replica_peer peer;
        lq_nodes_advance(&nodes, 17);
        ck_assert(lq_replica_peer(replica_of(1), 3, &peer));
        ck_assert_int_eq(peer.health, LQ_HEALTH_OK);
    }
}

/* Each row has the delays from node 1 to nodes 2 and 3, and which nodes need a longer timeout. */
static const struct {
    uint64_t delay_ms[2];
    bool is_longer[3];
} distances[] = {{{160, 0}, {false, true, false}},
                 {{0, 160}, {false, false, true}},
                 {{160, 160}, {true, true, true}}};

LQ_TABLE_TEST(timeouts_follow_the_round_trip_to_the_leader_or_its_nearest_quorum, distances)
{
    uint64_t term;
    set_up_serving();
    term = lq_nodes_status(&nodes, 1).term;
    for (uint64_t percent = 10; percent <= 100; percent += 10) {
        for (uint32_t id = 2; id <= 3; id++) {
            nodes.links[1][id].kbit_per_s = nodes.links[id][1].kbit_per_s = 1000000;
            nodes.links[1][id].delay_ms = nodes.links[id][1].delay_ms =
                distances[_i].delay_ms[id - 2] * percent / 100;
        }
        lq_nodes_advance(&nodes, 2000);
    }
    for (uint32_t id = 1; id <= 3; id++) {
        uint64_t ms = lq_nodes_status(&nodes, id).election_ms;
        ck_assert(distances[_i].is_longer[id - 1] ? ms >= 750 && ms <= 1000 : ms == 250);
        ck_assert_uint_eq(lq_nodes_status(&nodes, id).term, term);
    }
}

/* ---- Pacing for slow voters. */

/* Forms a cluster of `n` nodes with node 1 as the leader, and drops its messages to node 3. */
static struct lq_replica *partition_node_3(unsigned n)
{
    struct lq_rig_client *client;
    lq_nodes_init(&nodes, n);
    (void)lq_nodes_form(&nodes, n);
    lq_nodes_lead(&nodes, 1);
    client = lq_nodes_connect(&nodes, 1);
    lq_nodes_advance(&nodes, 200);
    nodes.is_cut[1][3] = true;
    lq_rig_send_text(client, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(client, "A 1 7 key");
    return replica_of(1);
}

/* Makes the leader see the follower `node` as lagging for the first time. The follower fell behind
 * `behind_ms` ago, and last made progress `still_ms` ago. Returns how long the leader then pauses
 * between log entries. */
static uint64_t pause_for(struct lq_replica *leader, uint32_t node, uint64_t behind_ms,
                          uint64_t still_ms)
{
    struct lq_peer *peer = lq_peer_find(leader, node);
    peer->rtt.ms = 0;
    peer->lag = (struct lq_follower_lag){.is_keeping_up = true,
                                         .match = lq_engine_match(leader->engine, node),
                                         .moved_ms = leader->now_ms - still_ms,
                                         .mark = lq_raftlog_last(&leader->log).index,
                                         .mark_ms = leader->now_ms - behind_ms};
    lq_peer_rtt_iterate(leader);
    return leader->lead.pause_ms;
}

LQ_TEST(a_leader_slows_down_for_a_lagging_third_voter)
{
    struct lq_replica *leader = partition_node_3(3);
    ck_assert_uint_eq(pause_for(leader, 3, 400, 10), 0);
    ck_assert_uint_eq(pause_for(leader, 3, 600, 10), 100);
    ck_assert_uint_eq(pause_for(leader, 3, 3000, 10), 250);
}

LQ_TEST(a_leader_slows_down_for_a_voter_on_a_narrow_link)
{
    uint64_t last;
    set_up_serving();
    nodes.links[1][3].kbit_per_s = 200;
    last = lq_nodes_status(&nodes, 1).last_index;
    append_entries(1000);
    ck_assert_uint_le(lq_nodes_status(&nodes, 1).last_index, last + 900);
}

LQ_TEST(a_leader_does_not_wait_for_a_stalled_or_distant_voter)
{
    struct lq_replica *leader = partition_node_3(3);
    ck_assert_uint_eq(pause_for(leader, 3, 600, 350), 0);
    ck_assert(!lq_peer_find(leader, 3)->lag.is_keeping_up);
    ck_assert_uint_eq(pause_for(leader, 3, 5000, 10), 0);
    lq_peer_find(leader, 3)->sending.is_active = true; /* node 3 is receiving a snapshot */
    ck_assert_uint_eq(pause_for(leader, 3, 600, 10), 0);
    lq_peer_find(leader, 3)->sending.is_active = false;
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(pause_for(leader, 3, 600, 10), 0);
}

LQ_TEST(a_leader_of_five_nodes_does_not_wait_for_one_slow_voter)
{
    struct lq_replica *leader = partition_node_3(5);
    ck_assert_uint_eq(pause_for(leader, 3, 600, 10), 0);
}

/* A frozen follower never delays the other nodes, not even at first. */
LQ_TEST(a_frozen_voter_does_not_slow_the_others)
{
    struct lq_rig_client *client;
    set_up_serving();
    client = lq_nodes_connect(&nodes, 1);
    lq_nodes_advance(&nodes, 200);
    nodes.nodes[3].is_paused = true;
    for (unsigned i = 0; i < 600; i++) {
        lq_rig_send_text(client, "A 0 60 %u key%u", i, i);
        lq_nodes_advance(&nodes, 5);
        ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_ACQUIRE), 1);
    }
}

/* ---- Leases. */

/* With 150 ms of one-way latency, a commit takes 300 ms. Normally, a node renews the lease of a
 * grant that is this old before it delivers the grant. Here the node must deliver the grant at
 * once, because the renewal would take another 300 ms. */
LQ_TEST(short_leases_work_with_high_latency)
{
    struct lq_rig_client *clients[4];
    set_up_stopped();
    nodes.options.heartbeat_ms = 100;
    nodes.options.election_ms = 1500;
    form_under_node_1();
    nodes.latency_ms = 150;
    lq_nodes_advance(&nodes, 2000);
    clients[1] = lq_nodes_connect(&nodes, 1);
    clients[2] = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(clients[1], "A 0 1 7 near");
    lq_nodes_advance(&nodes, 320);
    LQ_RECEIVES(clients[1], "A 1 7 near");
    lq_rig_send_text(clients[1], "K 1 1 near");
    lq_nodes_advance(&nodes, 320);
    LQ_RECEIVES(clients[1], "K 1 near");
    lq_rig_send_text(clients[2], "A 0 2 8 far");
    lq_nodes_advance(&nodes, 700);
    LQ_RECEIVES(clients[2], "A 2 8 far");
}

/* Consecutive faults inflate the estimates of the RTT and the commit time, although the real
 * latency is low. A grant then arrives late. Despite the high estimates, the node must renew the
 * grant's lease before it delivers the grant to the client. */
LQ_LOOP_TEST(a_late_grant_is_confirmed_despite_inflated_rtt_estimates, 0, 2)
{
    struct lq_rig_client *client;
    struct lq_replica *follower;
    struct lq_rtt *estimate;
    set_up_stopped();
    nodes.options.election_ms = 1500;
    form_under_node_1();
    follower = replica_of(2);
    client = lq_nodes_connect(&nodes, 2);
    lq_nodes_advance(&nodes, 500);
    lq_rig_send_text(client, "A 0 1 7 key");
    lq_nodes_advance(&nodes, 0);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 450);
    estimate = _i == 0 ? &lq_peer_find(follower, 1)->rtt : &follower->proposer.apply_rtt;
    lq_rtt_record(estimate, 400, lq_nodes_local_ms(&nodes, 2) - 400);
    lq_rtt_record(estimate, 400, lq_nodes_local_ms(&nodes, 2));
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 10);
    LQ_RECEIVES(client, "A 1 7 key");
    lq_nodes_advance(&nodes, 900);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1); /* the grant was confirmed */
}
