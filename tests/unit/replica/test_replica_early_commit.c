/* Tests what clients gain from early commits, and that the leader copes with learning last. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#define ONE_WAY_MS        10
#define ONE_ROUND_TRIP_MS (2 * ONE_WAY_MS + 5)

static void set_up(void)
{
    set_up_serving();
    nodes.latency_ms = ONE_WAY_MS;
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

static struct lq_rig_client *send_to(uint32_t id, const char *request, uint64_t then_ms)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, id);
    lq_rig_send_text(client, "%s", request);
    lq_nodes_advance(&nodes, then_ms);
    return client;
}

LQ_TEST(a_grant_takes_one_round_trip_and_survives_although_no_leader_knew_of_it)
{
    struct lq_rig_client *client;
    lq_nodes_partition(&nodes, 3, true);
    client = send_to(2, "A 0 60 7 key", ONE_ROUND_TRIP_MS);
    LQ_RECEIVES(client, "A 1 7 key");
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 2);
    lq_nodes_advance(&nodes, 50);
    lq_nodes_partition(&nodes, 3, false);
    lq_nodes_start(&nodes, 1);
    lq_nodes_advance(&nodes, 2000);
    ck_assert_uint_ne(lq_nodes_holder(&nodes, 3, "key"), 0);
}

LQ_TEST(a_handoff_between_followers_takes_one_round_trip)
{
    struct lq_rig_client *waiter;
    (void)send_to(2, "A 0 60 7 key", 100);
    waiter = send_to(3, "A 60 60 8 key", 100);
    (void)send_to(2, "R 1 key", ONE_ROUND_TRIP_MS);
    LQ_RECEIVES(waiter, "A 2 8 key");
}

LQ_TEST(the_leader_acknowledges_only_what_is_durable)
{
    struct lq_rig_client *client;
    lq_nodes_partition(&nodes, 3, true);
    nodes.nodes[1].holds_disk = true;
    client = send_to(2, "A 0 60 7 key", 100);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 2, "key"), 0);
    nodes.nodes[1].holds_disk = false;
    lq_nodes_advance(&nodes, ONE_ROUND_TRIP_MS);
    LQ_RECEIVES(client, "A 1 7 key");
}

LQ_TEST(only_a_follower_that_awaits_an_outcome_costs_a_message)
{
    uint64_t *n_sent = &nodes.nodes[1].n_sent[LQ_MESSAGE_APPEND_RESULT];
    *n_sent = 0;
    (void)send_to(1, "A 0 60 7 key", 100);
    ck_assert_uint_eq(*n_sent, 0);
    (void)send_to(2, "A 0 60 7 other", 100);
    ck_assert_uint_eq(*n_sent, 1);
}

/* The follower forgets its first command before the leader's request to resend it arrives. */
LQ_TEST(a_leader_that_drops_its_cursors_accepts_later_commands)
{
    struct lq_rig_client *client;
    (void)send_to(2, "A 0 60 7 key", ONE_WAY_MS + 2);
    replica_of(1)->lead.n_cursors = 0;
    client = send_to(2, "A 0 60 8 other", 900);
    LQ_RECEIVES(client, "A 2 8 other");
}
