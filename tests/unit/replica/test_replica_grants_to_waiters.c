/* Tests granting locks to waiters. If a lease ends while the leader is paused, the leader must
 * process the input that arrived during the pause before it picks the next holder. A single release
 * must be able to grant the lock to many waiters. */
#include "lq_test.h"
#include "support/replica_fixture.h"

static struct lq_rig_client *holder, *waiter, *next;

/* Forms a cluster with node 1 as the leader. */
static void set_up(void)
{
    set_up_serving();
    holder = lq_nodes_connect(&nodes, 3);
    next = lq_nodes_connect(&nodes, 1);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

/* Sets up a 3 s lease that is about to end, and a waiter that is connected to `node`. */
static void hold_and_wait(int node)
{
    waiter = lq_nodes_connect(&nodes, (uint32_t)node);
    lq_rig_send_text(holder, "A 0 3 7 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(holder, "A 1 7 key");
    lq_rig_send_text(waiter, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 2900);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 1);
}

/* Pauses the leader until after the lease has ended. Its clock keeps running. */
static void pause_leader(void)
{
    nodes.nodes[1].is_paused = true;
    lq_nodes_advance(&nodes, 150);
    nodes.nodes[1].is_paused = false;
}

LQ_LOOP_TEST(a_disconnected_waiter_gets_no_grant, 1, 3)
{
    hold_and_wait(_i);
    nodes.nodes[1].is_paused = true;
    lq_nodes_break(&nodes, waiter);
    pause_leader();
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
    lq_rig_send_text(next, "A 0 5 9 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(next, "A 2 9 key"); /* token 2, so the disconnected waiter got no grant */
}

LQ_LOOP_TEST(a_connected_waiter_gets_the_grant, 1, 3)
{
    hold_and_wait(_i);
    pause_leader();
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(waiter, "A 2 8 key");
}

/* An acquire in the same event loop iteration as the expiry is blocked by neither the expired
 * holder nor the disconnected waiter. */
LQ_TEST(an_acquire_skips_expired_holders_and_cancelled_waiters)
{
    hold_and_wait(2);
    nodes.nodes[1].is_paused = true;
    lq_nodes_break(&nodes, waiter);
    lq_rig_send_text(next, "A 0 5 9 key; A 0 5 10 key");
    pause_leader();
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(next, "A 2 9 key; T 10 key");
}

LQ_TEST(a_release_after_lease_expiry_is_too_late)
{
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 1);
    hold_and_wait(2);
    nodes.nodes[1].is_paused = true;
    lq_rig_send_text(other, "R 1 key");
    pause_leader();
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(other, "N 1 key");
    LQ_RECEIVES(waiter, "A 2 8 key");
}

/* Commits take 20 ms on the leader, so its waiter leaves the queue 80 ms before its wait ends. The
 * release reaches the log just ahead of that cancel (0), or just behind it (1). */
LQ_LOOP_TEST(the_log_decides_between_a_grant_and_the_margin, 0, 2)
{
    nodes.latency_ms = 10;
    waiter = lq_nodes_connect(&nodes, 1);
    for (int i = 0; i < 3; i++) {
        lq_rig_send_text(next, "A 0 60 %d key", i);
        lq_nodes_advance(&nodes, 100);
    }
    LQ_RECEIVES(next, "A 1 0 key; T 1 key; T 2 key");
    lq_rig_send_text(waiter, "Q 2000 60000 1 8 a1 key; A 60 60 9 key");
    lq_nodes_advance(&nodes, _i == 0 ? 1915 : 1925);
    lq_rig_send_text(next, "R 1 key");
    lq_nodes_advance(&nodes, 70);
    LQ_RECEIVES(waiter, _i == 0 ? "A 2 8 key" : "A 2 9 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(waiter, _i == 0 ? "" : "T 8 key");
}

/* A timeout is definite only once the cancel is committed, even if the wait ends before that. */
LQ_TEST(an_early_cancel_may_commit_after_the_wait)
{
    lq_rig_send_text(next, "A 0 60 7 key; S 1000 60000 1 8 key; A 60 60 9 key");
    lq_nodes_advance(&nodes, 950);
    nodes.nodes[2].holds_disk = nodes.nodes[3].holds_disk = true;
    lq_nodes_advance(&nodes, 100);
    LQ_RECEIVES(next, "A 1 7 key");
    nodes.nodes[2].holds_disk = nodes.nodes[3].holds_disk = false;
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(next, "T 8 key");
}

/* One command grants a lock to at most a few hundred waiters. If more waiters fit, the leader must
 * keep granting until all of them hold the lock. It must not need further client requests to do so.
 */
LQ_TEST(a_release_admits_many_waiters)
{
    enum { READERS = 3000 };
    waiter = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(holder, "A 1 7 key");
    for (int i = 0; i < READERS; i++) {
        lq_rig_send_text(waiter, "S 60000 60000 65535 %d key", i + 1);
        lq_nodes_advance(&nodes, i % 1000 == 0);
    }
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), READERS);
    lq_rig_send_text(holder, "R 1 key");
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(lq_rig_recv_count(waiter, LQ_OP_ACQUIRE), READERS);
}
