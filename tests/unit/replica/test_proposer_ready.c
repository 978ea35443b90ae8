/* Tests how a node reports its readiness to clients, and which requests it rejects while it is not
 * ready. */
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Longer than a node takes to report that it has no leader. */
#define LONG_MS 2500

static struct lq_rig_client *prober, *other; /* both on node 2; only `prober` requested INFO */

static void connect_both(void)
{
    prober = lq_nodes_connect(&nodes, 2);
    other = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(prober, "P probe");
    lq_nodes_advance(&nodes, 5);
}

static void set_up(void)
{
    set_up_serving();
    connect_both();
    LQ_RECEIVES(prober, "I 2 1 ; P probe");
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

static void lose_quorum(void)
{
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(prober, ""); /* no INFO frame yet, because this may be a normal election */
}

/* ---- INFO frames. */

LQ_TEST(new_node_without_a_leader_is_not_ready)
{
    lq_nodes_done(&nodes);
    set_up_stopped();
    lq_nodes_start(&nodes, 2);
    lq_nodes_advance(&nodes, 5);
    connect_both();
    LQ_RECEIVES(prober, "I 1 0 ; P probe");
    lq_rig_send_text(prober, "A 0 5 1 key; A 60 5 2 key; R 3 key");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(prober, "F A 4 1 key; F A 4 2 key; F R 4 3 key");
    lq_nodes_start(&nodes, 1);
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 2000);
    LQ_RECEIVES(prober, "I 2 0 ; I 2 1 ");
}

/* Only a client that sends the probe "loquet?3" is sent the cluster's instance id (a D frame) and is told the true level. */
LQ_TEST(only_a_level_3_probe_gets_the_instance_id)
{
    char expected[80];
    (void)snprintf(expected, sizeof expected, "D %" PRIu64 "; I 8 1 ; P probe3",
                   lq_nodes_status(&nodes, 1).instance);
    lq_rig_send_text(other, "P probe3");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(other, expected);
}

/* An acquire whose wait expires before it reaches a leader gets FAILED (F). A TIMEOUT response (T)
 * would wrongly suggest that another client holds the lock. Older clients do not understand FAILED,
 * so they still get TIMEOUT. */
LQ_TEST(acquire_that_reached_no_leader_gets_failed)
{
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 100);
    lq_rig_send_text(prober, "A 1 5 1 free; A 60 5 2 free");
    lq_rig_send_text(other, "A 1 5 3 free");
    lq_nodes_advance(&nodes, 500);
    lq_rig_send_text(prober, "C 2 free");
    lq_nodes_advance(&nodes, 600);
    LQ_RECEIVES(prober, "F A 4 2 free; F A 4 1 free");
    LQ_RECEIVES(other, "T 3 free");
}

/* Clients of a surviving node do not notice that another node died. */
LQ_TEST(an_election_does_not_change_readiness)
{
    for (int i = 0; i < 5; i++) {
        uint32_t leader = lq_nodes_leader(&nodes);
        if (leader == 2) {
            lq_nodes_lead(&nodes, 1);
            leader = 1;
        }
        if (i % 2 == 0) {
            lq_nodes_kill(&nodes, leader);
        } else {
            lq_nodes_partition(&nodes, leader, true); /* the leader goes silent */
        }
        lq_rig_send_text(prober, "A 0 5 1 key; R %d key", i + 1);
        lq_nodes_advance(&nodes, 2000);
        ck_assert_msg(strchr(lq_rig_recv_text(prober), 'I') == NULL, "round %d", i);
        if (i % 2 == 0) {
            lq_nodes_start(&nodes, leader);
        } else {
            lq_nodes_partition(&nodes, leader, false);
        }
        lq_nodes_advance(&nodes, 2000);
        LQ_RECEIVES(prober, "");
    }
}

LQ_TEST(a_partitioned_node_is_not_ready)
{
    lq_nodes_partition(&nodes, 2, true);
    lq_nodes_advance(&nodes, LONG_MS);
    LQ_RECEIVES(prober, "I 2 0 ");
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, LONG_MS);
    LQ_RECEIVES(prober, "I 2 1 ");
}

/* A node that resumes after a long pause finds messages from its peers waiting. It therefore never
 * reports that it is not ready. */
LQ_TEST(a_pause_does_not_change_readiness)
{
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 2 * LONG_MS);
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 1000);
    LQ_RECEIVES(prober, "");
}

/* ---- FAILED frames. */

LQ_TEST(requests_that_no_leader_saw_are_rejected)
{
    lose_quorum();
    lq_rig_send_text(prober, "A 60 5 1 key; R 3 key; K 5 4 key");
    lq_rig_send_text(other, "A 60 5 1 key; A 0 5 2 key");
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(prober, "");
    lq_nodes_advance(&nodes, LONG_MS);
    LQ_RECEIVES(prober, "I 2 0 ; F A 4 1 key; F R 4 3 key; F K 4 4 key");
    LQ_RECEIVES(other, "B 2 key"); /* an older client gets BUSY */
    lq_rig_send_text(prober, "A 60 5 5 key; A 0 5 6 key; K 5 4 key");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(prober, "F A 4 5 key; F A 4 6 key; F K 4 4 key");
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).held_requests, 1);
    lq_nodes_start(&nodes, 1);
    lq_nodes_advance(&nodes, 2000);
    LQ_RECEIVES(prober, "I 2 1 ");
    LQ_RECEIVES(other, "A 1 1 key"); /* the waiter kept its place */
}

LQ_TEST(an_acquire_that_does_not_wait_has_its_answer_within_a_second)
{
    lose_quorum();
    lq_rig_send_text(prober, "A 0 5 1 key");
    lq_nodes_advance(&nodes, 990);
    lq_nodes_advance(&nodes, 30);
    ck_assert_ptr_nonnull(strstr(lq_rig_recv_text(prober), "F A 4 1 key"));
}

/* The node is partitioned. Its first requests, for tokens 1 and 2, may have reached a leader, so
 * the node can neither reject them nor respond yet. Later requests for those tokens must wait too,
 * because the responses for one token stay in order. */
LQ_TEST(requests_that_a_leader_may_have_seen_stay_pending)
{
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(prober, "K 5 1 key; R 2 key; A 9 5 1 free");
    lq_nodes_advance(&nodes, 1000);
    lq_rig_send_text(prober, "R 1 key; K 5 2 key; K 5 2 key; R 3 key; A 9 5 2 key");
    lq_nodes_advance(&nodes, LONG_MS);
    LQ_RECEIVES(prober, "I 2 0 ; F R 4 3 key; F A 4 2 key");
    lq_rig_send_text(prober, "R 2 key; R 4 key");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(prober, "F R 4 4 key");
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 2000);
    LQ_RECEIVES(prober, "I 2 1 ; N 1 key; N 2 key; A 1 1 free; N 1 key; N 2 key; N 2 key; N 2 key");
}

/* ---- Graceful shutdown. The order of commands in the Raft log decides whether a waiting acquire
 * is granted or canceled. */

LQ_TEST(shutdown_cancels_waiters_and_responds_to_them)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(holder, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(prober, "A 60 5 1 key; A 60 5 2 key");
    lq_rig_send_text(other, "A 60 5 3 key");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 3), 3);
    lq_hub_stop(nodes.nodes[2].hub);
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 3), 0);
    LQ_RECEIVES(prober, "I 2 0 ; F A 5 1 key; F A 5 2 key; E 6");
    LQ_RECEIVES(other, "B 3 key; E 6");
    ck_assert(lq_hub_is_empty(nodes.nodes[2].hub));
}

/* The release precedes the cancel in the log, so the grant is valid and is delivered. */
LQ_TEST(a_grant_that_precedes_the_cancel_is_delivered)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 1);
    lq_rig_send_text(holder, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(prober, "A 60 5 1 key");
    lq_nodes_advance(&nodes, 20);
    nodes.latency_ms = 10;
    lq_rig_send_text(holder, "R 1 key");
    lq_nodes_advance(&nodes, 5);
    lq_hub_stop(nodes.nodes[2].hub);
    lq_nodes_advance(&nodes, 100);
    LQ_RECEIVES(prober, "I 2 0 ; A 2 1 key; E 6");
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 2);
}

/* The node stops while partitioned, so it cannot know whether the acquire was granted. The client
 * therefore gets neither FAILED nor the shutdown error (E 6), because both mean "not granted". */
LQ_TEST(an_unknown_outcome_gets_no_response)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(holder, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(prober, "A 60 5 1 key");
    lq_nodes_advance(&nodes, 20);
    lq_nodes_partition(&nodes, 2, true);
    lq_hub_stop(nodes.nodes[2].hub);
    lq_nodes_advance(&nodes, 2000);
    LQ_RECEIVES(prober, "I 2 0 ");
    LQ_RECEIVES(other, "E 6");
    ck_assert(!lq_hub_has_stopped(nodes.nodes[2].hub));
}
