/* Tests when a node reports that it is ready, and the reason it gives when it is not. */
#include "lq_quarantine.h"
#include "lq_revocation_log.h"
#include "lq_sync_times.h"
#include "lq_test.h"
#include "replica_fixture.h"
#include "session_frame_notation.h"

#include <string.h>

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down);

static void is_ready(uint32_t id)
{
    const char *text = lq_replica_not_ready(replica_of(id));
    ck_assert_msg(text == NULL, "node %u: %s", id, text);
}

static void is_not_ready(uint32_t id, const char *why)
{
    const char *text = lq_replica_not_ready(replica_of(id));
    ck_assert_msg(text != NULL && strstr(text, why) != NULL, "node %u: \"%s\" instead of \"%s\"",
                  id, text == NULL ? "ready" : text, why);
}

static uint32_t other_than(uint32_t a, uint32_t b)
{
    return 6 - a - b;
}

LQ_TEST(all_nodes_of_a_healthy_cluster_are_ready)
{
    (void)lq_nodes_form(&nodes, 3);
    lq_nodes_advance(&nodes, 1000);
    for (uint32_t id = 1; id <= 3; id++) {
        is_ready(id);
    }
}

LQ_TEST(not_ready_until_all_initial_members_connect)
{
    lq_nodes_start(&nodes, 1);
    lq_nodes_start(&nodes, 2);
    lq_nodes_advance(&nodes, 1000);
    is_not_ready(1, "initial members");
    is_not_ready(2, "initial members");
}

LQ_TEST(an_empty_node_whose_id_was_removed_waits_for_a_new_one)
{
    lq_nodes_start(&nodes, 1);
    lq_nodes_advance(&nodes, 10);
    lq_replica_link_refused(replica_of(1), 2, LQ_LINK_NOT_MEMBER);
    is_not_ready(1, "replace this node");
}

LQ_TEST(not_ready_until_added)
{
    (void)lq_nodes_form(&nodes, 3);
    lq_nodes_start(&nodes, 4);
    lq_nodes_advance(&nodes, 1000);
    is_not_ready(4, "added");
}

LQ_TEST(a_restarted_node_needs_a_leader_and_then_its_registration)
{
    form_under_node_1();
    restart_node(2);
    is_not_ready(2, "no leader is known");
    nodes.filter = no_entries_to_two;
    lq_nodes_advance(&nodes, 100);
    is_not_ready(2, "not registered");
}

LQ_TEST(a_new_leader_is_not_ready_until_it_has_committed_an_entry)
{
    const struct lq_revocation_change revocation = {.action = LQ_REVOCATION_ADD,
                                                    .revocation.subject = "billing"};
    form_under_node_1();
    (void)lq_replica_change(replica_of(1), LQ_CHANGE_TRANSFER, 2, NULL);
    for (int i = 0; i < 200 && lq_nodes_leader(&nodes) != 2; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    is_not_ready(2, "just been elected");
    ck_assert_int_eq(lq_replica_end_quarantine(replica_of(2), LQ_QUARANTINE_END), LQ_CHANGE_BUSY);
    ck_assert_int_eq(lq_replica_change_revocation(replica_of(2), &revocation), LQ_CHANGE_BUSY);
}

/* A node notices a partition within an election timeout plus a ping interval, before any leader
 * change. */
LQ_TEST(not_ready_when_partitioned)
{
    uint32_t leader = lq_nodes_form(&nodes, 3);
    uint32_t follower = leader % 3 + 1, third = other_than(leader, follower);
    lq_nodes_advance(&nodes, 1000);
    lq_nodes_partition(&nodes, follower, true);
    lq_nodes_advance(&nodes, nodes.options.election_ms + 200);
    is_not_ready(follower, "");
    is_ready(leader);
    is_ready(third);
    lq_nodes_partition(&nodes, third, true);
    lq_nodes_advance(&nodes, 2000);
    for (uint32_t id = 1; id <= 3; id++) {
        is_not_ready(id, "");
    }
    lq_nodes_partition(&nodes, follower, false);
    lq_nodes_partition(&nodes, third, false);
    lq_nodes_advance(&nodes, 5000);
    for (uint32_t id = 1; id <= 3; id++) {
        is_ready(id);
    }
}

LQ_TEST(not_ready_when_links_are_silent)
{
    uint32_t leader = lq_nodes_form(&nodes, 3);
    uint32_t follower = leader % 3 + 1;
    lq_nodes_advance(&nodes, 1000);
    nodes.nodes[leader].is_paused = true;
    lq_nodes_advance(&nodes, 200);
    is_ready(follower); /* too early for the follower to notice */
    lq_nodes_kill(&nodes, other_than(leader, follower));
    lq_nodes_advance(&nodes, 1500);
    is_not_ready(follower, "");
}

/* All links and the leader's disk are healthy, but the followers' disks are stalled. */
LQ_TEST(not_ready_when_commits_stall)
{
    uint32_t leader = lq_nodes_form(&nodes, 3);
    uint32_t follower = leader % 3 + 1, third = other_than(leader, follower);
    struct lq_rig_client *client = lq_nodes_connect(&nodes, leader);
    lq_nodes_advance(&nodes, 1000);
    nodes.nodes[follower].holds_disk = nodes.nodes[third].holds_disk = true;
    is_ready(leader);
    lq_rig_send_text(client, "A 0 60 1 key");
    lq_nodes_advance(&nodes, LQ_SYNC_HUNG_MIN_MS - 200);
    is_ready(leader); /* still ready: so far, the disks could just be slow */
    lq_nodes_advance(&nodes, 300);
    is_not_ready(leader, "not being committed");
    nodes.nodes[follower].holds_disk = nodes.nodes[third].holds_disk = false;
    lq_nodes_advance(&nodes, 2000);
    for (uint32_t id = 1; id <= 3; id++) {
        is_ready(id);
    }
}

LQ_TEST(not_ready_during_shutdown)
{
    uint32_t leader = lq_nodes_form(&nodes, 3);
    lq_replica_leave(replica_of(leader));
    is_not_ready(leader, "shutting down");
}

LQ_TEST(a_shutdown_without_a_leader_takes_four_election_timeouts)
{
    form_under_node_1();
    lq_nodes_partition(&nodes, 2, true);
    lq_nodes_advance(&nodes, 7);
    lq_replica_wake(replica_of(2), lq_nodes_local_ms(&nodes, 2));
    lq_replica_leave(replica_of(2));
    lq_nodes_advance(&nodes, 4 * (uint64_t)nodes.options.election_ms - 1);
    ck_assert(!lq_replica_has_left(replica_of(2)));
    lq_nodes_advance(&nodes, 1);
    ck_assert(lq_replica_has_left(replica_of(2)));
}

/* The node learns that it was removed from the cluster, and its clock then jumps ahead. Calling
 * lq_hub_iterate on the removed node must still be safe. */
LQ_TEST(not_ready_after_removal)
{
    const struct lq_message removed = {.kind = LQ_MESSAGE_REMOVED, .index = 1000};
    uint32_t leader = lq_nodes_form(&nodes, 3), id = leader % 3 + 1;
    struct lq_nodes_node *node = &nodes.nodes[id];
    uint64_t later_ms = nodes.now_ms + 1000000; /* later than any node's clock */
    lq_nodes_deliver(&nodes, leader, id, &removed);
    lq_replica_wake(node->replica, later_ms);
    lq_replica_iterate(node->replica);
    lq_hub_iterate(node->hub, later_ms);
    lq_replica_flush(node->replica);
    is_not_ready(id, "shutting down");
}

/* A peer refuses this node's connection for three different reasons. Only NOT_MEMBER is permanent
 * and stops the node. */
LQ_TEST(only_a_not_member_refusal_stops_the_node)
{
    uint32_t leader = lq_nodes_form(&nodes, 3), id = leader % 3 + 1;
    struct lq_replica *replica = replica_of(id);
    lq_replica_link_refused(replica, leader, LQ_LINK_LOST_DISK);
    lq_replica_link_refused(replica, leader, LQ_LINK_WRONG_NODE);
    is_ready(id);
    lq_replica_link_refused(replica, leader, LQ_LINK_NOT_MEMBER);
    is_not_ready(id, "shutting down");
}

LQ_TEST(a_leader_reports_the_status_of_its_peers)
{
    uint32_t leader = lq_nodes_form(&nodes, 3);
    struct lq_replica_peer peer;
    lq_nodes_advance(&nodes, 1000);
    ck_assert(lq_replica_peer(replica_of(leader), leader % 3 + 1, &peer));
    ck_assert(peer.is_linked);
    ck_assert_uint_le(peer.echo_age_ms, 150);
    ck_assert_uint_eq(peer.match_index, lq_nodes_status(&nodes, leader).last_index);
    ck_assert(!lq_replica_peer(replica_of(leader), 77, &peer));
}

static uint64_t sent_ms[LQ_NODES_MAX + 1]; /* when node 2 last sent to each node */

static enum lq_nodes_fate record_sends_of_node_2(uint32_t from, uint32_t to,
                                                 const struct lq_message *message)
{
    (void)message;
    if (from == 2) {
        sent_ms[to] = nodes.now_ms;
    }
    return LQ_NODES_PASS;
}

/* Raft messages wait for the stalled disk, but pings still show the peers that the node is alive.
 */
LQ_TEST(a_node_with_a_stalled_disk_keeps_pinging)
{
    form_under_node_1();
    lq_nodes_advance(&nodes, 1000);
    nodes.nodes[2].holds_disk = true;
    lq_nodes_lead(&nodes, 3); /* starts a term that node 2 cannot persist */
    nodes.filter = record_sends_of_node_2;
    lq_nodes_advance(&nodes, 200);
    for (int i = 0; i < 3000; i++) {
        lq_nodes_advance(&nodes, 1);
        ck_assert_uint_le(nodes.now_ms - sent_ms[1], 150);
        ck_assert_uint_le(nodes.now_ms - sent_ms[3], 150);
    }
    nodes.nodes[2].holds_disk = false;
    nodes.filter = NULL;
}
