/* Tests how the proposer, which forwards a node's requests to the leader, submits them, holds them
 * back and responds to them, with and without a leader. */
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <string.h>

static void set_up_one(void)
{
    lq_nodes_init(&nodes, 1);
    (void)lq_nodes_form(&nodes, 1);
}

LQ_FIXTURE(.setup = set_up_one, .teardown = tear_down);

/* Kills nodes 1 and 3, which leaves node 2 without a leader. */
static void lose_quorum(void)
{
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 1500);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).leader, 0);
    ck_assert(!lq_nodes_status(&nodes, 2).is_serving);
}

/* ---- A healthy cluster. */

LQ_TEST(one_node_serves)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
    lq_rig_send_text(client, "A 10 5 7 key; A 0 5 8 key; R 1 key; K 5 1 key; A 0 9 9 key");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(client, "A 1 7 key; T 8 key; R 1 key; N 1 key; A 2 9 key");
}

LQ_FIXTURE(.setup = set_up_serving, .teardown = tear_down, .timeout_s = 60);

LQ_TEST(every_node_serves_the_same_locks)
{
    struct lq_rig_client *clients[4];
    for (uint32_t id = 1; id <= 3; id++) {
        clients[id] = lq_nodes_connect(&nodes, id);
    }
    lq_rig_send_text(clients[2], "A 10 5 7 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(clients[2], "A 1 7 key");
    lq_rig_send_text(clients[3], "A 10 5 8 key");
    lq_rig_send_text(clients[1], "A 0 5 9 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(clients[3], "");
    LQ_RECEIVES(clients[1], "T 9 key");
    lq_rig_send_text(clients[1], "R 1 key"); /* released on another connection, at another node */
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(clients[1], "R 1 key");
    LQ_RECEIVES(clients[3], "A 2 8 key");
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 2);
}

LQ_TEST(a_follower_times_out_and_cancels_its_waiters)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder, "A 10 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(waiter, "A 2 5 8 key; A 20 5 9 key");
    lq_nodes_advance(&nodes, 1990);
    LQ_RECEIVES(waiter, "");
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 2);
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(waiter, "T 8 key");
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 1);
    lq_rig_send_text(waiter, "C 9 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(waiter, "T 9 key");
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
}

LQ_TEST(a_lease_ends_through_the_log)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, 2);
    uint64_t began;
    lq_rig_send_text(holder, "A 10 3 7 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(holder, "A 1 7 key");
    began = nodes.now_ms;
    lq_rig_send_text(waiter, "A 20 5 8 key");
    lq_nodes_advance(&nodes, 2950 - 20);
    LQ_RECEIVES(waiter, "");
    lq_nodes_advance(&nodes, 200);
    LQ_RECEIVES(waiter, "A 2 8 key");
    ck_assert_uint_ge(nodes.now_ms - began, 2970);
}

/* The connection breaks before the client has received any byte of its grant. */
LQ_TEST(a_grant_that_can_not_be_delivered_is_released)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *gone = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *next = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(holder, "A 10 60 7 key");
    lq_nodes_advance(&nodes, 20);
    gone->window = 0;
    lq_rig_send_text(gone, "A 20 60 8 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(next, "A 20 60 9 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(holder, "R 1 key");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 2);
    lq_nodes_break(&nodes, gone);
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(next, "A 3 9 key");
}

LQ_TEST(waits_of_a_connection_that_is_gone_leave_the_queue)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *gone = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder, "A 10 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(gone, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 1);
    lq_nodes_break(&nodes, gone);
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
}

/* ---- Without a leader, requests are held back and time out locally. */

LQ_TEST(nothing_is_submitted_without_a_leader)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(client, "A 20 5 7 key; A 0 5 8 other; R 1 third");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).held_requests, 3);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
}

LQ_TEST(held_acquires_time_out_at_the_end_of_their_wait)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(client, "A 3 5 7 key");
    lq_nodes_advance(&nodes, 2990);
    LQ_RECEIVES(client, "");
    lq_nodes_advance(&nodes, 30);
    LQ_RECEIVES(client, "T 7 key");
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).held_requests, 0);
}

LQ_TEST(held_acquires_can_be_cancelled)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(client, "A 30 5 7 key");
    lq_nodes_advance(&nodes, 100);
    lq_rig_send_text(client, "C 7 key");
    lq_nodes_advance(&nodes, 5);
    LQ_RECEIVES(client, "T 7 key");
}

/* The response to the first cancel is still pending when the second cancel arrives. */
LQ_TEST(two_cancels_end_two_acquires_of_one_owner)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 0 30 5 key; A 30 5 7 key; A 30 5 7 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "A 1 5 key");
    lq_rig_send_text(client, "C 7 key; C 7 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "T 7 key; T 7 key");
}

LQ_TEST(held_acquires_without_a_wait_are_busy_after_a_second)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(client, "A 0 5 7 key");
    lq_nodes_advance(&nodes, 990);
    LQ_RECEIVES(client, "");
    lq_nodes_advance(&nodes, 30);
    LQ_RECEIVES(client, "B 7 key");
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
}

LQ_TEST(held_releases_and_renewals_close_their_session_after_ten_seconds)
{
    struct lq_rig_client *release = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *renewal = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(release, "R 1 key");
    lq_rig_send_text(renewal, "K 5 1 key");
    lq_rig_send_text(other, "A 60 5 7 key");
    lq_nodes_advance(&nodes, 9900);
    ck_assert_int_eq(release->end, LQ_RIG_CONNECTED);
    ck_assert_int_eq(renewal->end, LQ_RIG_CONNECTED);
    lq_nodes_advance(&nodes, 200);
    ck_assert_int_eq(release->end, LQ_RIG_CLOSED);
    ck_assert_int_eq(renewal->end, LQ_RIG_CLOSED);
    LQ_RECEIVES(release, "E 7"); /* the request was definitely not executed */
    LQ_RECEIVES(renewal, "E 7");
    ck_assert_int_eq(other->end, LQ_RIG_CONNECTED);
}

LQ_TEST(held_requests_go_on_in_their_order_when_there_is_a_leader)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lose_quorum();
    lq_rig_send_text(client, "A 20 5 7 key; A 0 5 8 key; R 1 key; A 20 5 9 key");
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "");
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 450);
    lq_nodes_advance(&nodes, 1500);
    ck_assert_uint_ne(lq_nodes_leader(&nodes), 0);
    {
        const char *heard = lq_rig_recv_text(client);
        /* The acquire without a wait (owner 8) gets a timeout (T) or busy (B), depending on how
         * long the election takes. */
        ck_assert_msg(strcmp(heard, "A 1 7 key; T 8 key; R 1 key; A 2 9 key") == 0 ||
                          strcmp(heard, "B 8 key; A 1 7 key; R 1 key; A 2 9 key") == 0,
                      "%s", heard);
    }
}

/* ---- Requests that were already submitted. If no outcome arrives, the node closes the client's
 * connection rather than guess a response. */

LQ_TEST(unanswered_acquire_disconnects_five_seconds_after_its_wait)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "A 2 5 7 key");
    lq_nodes_advance(&nodes, 5);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
    lq_nodes_advance(&nodes, 6900);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
    lq_nodes_advance(&nodes, 200);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
}

LQ_TEST(unanswered_non_waiting_acquire_disconnects_after_five_seconds)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "A 0 5 7 key");
    lq_nodes_advance(&nodes, 4900);
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
    lq_nodes_advance(&nodes, 200);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
}

LQ_TEST(unanswered_renewal_disconnects_after_ten_seconds)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "K 30 1 key");
    lq_nodes_advance(&nodes, 9900);
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
    lq_nodes_advance(&nodes, 200);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
}

/* A lock that is granted after its client has disconnected is released. */
LQ_TEST(a_grant_after_its_session_was_closed_is_released)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 4800);
    lq_nodes_advance(&nodes, 100);
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_break(&nodes, client);
    lq_nodes_advance(&nodes, 1500);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
}

LQ_TEST(a_submitted_request_is_answered_once_the_leader_is_reached)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "A 20 60 7 key; A 0 60 8 key");
    lq_nodes_advance(&nodes, 1500);
    LQ_RECEIVES(client, "");
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 1000);
    LQ_RECEIVES(client, "A 1 7 key; T 8 key");
}
