/* Tests the proposer, which forwards a node's commands to the leader, after its node was out of
 * contact. There are two situations:
 * - a grant arrives late;
 * - the leader no longer accepts the node's commands. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <stdio.h>
#include <string.h>

static uint64_t n_renewed, n_not_held;

static void on_applied(void *context, uint64_t index, const struct lq_stamp *stamp,
                       const struct lq_command *command, const struct lq_outcome *outcomes,
                       size_t n_outcomes)
{
    (void)context;
    (void)index;
    (void)stamp;
    for (size_t i = 0; i < n_outcomes; i++) {
        n_renewed += outcomes[i].kind == LQ_OUTCOME_RENEWED;
        n_not_held += outcomes[i].kind == LQ_OUTCOME_NOT_HELD && command->type == LQ_COMMAND_RENEW;
    }
}

static void set_up(void)
{
    set_up_serving();
    n_renewed = n_not_held = 0;
    lq_replica_observe(replica_of(1), on_applied, NULL);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

/* A filter that makes node 2 learn of commits after the leader, as in a cluster of five. */
static enum lq_nodes_fate no_early_commits(uint32_t from, uint32_t to,
                                           const struct lq_message *message)
{
    return from == 1 && to == 2 && message->kind == LQ_MESSAGE_APPEND_RESULT ? LQ_NODES_DROP
                                                                             : LQ_NODES_PASS;
}

/* ---- Stale grants, which reach the client's node late and must be confirmed by a renewal. */

LQ_TEST(a_timely_grant_is_delivered_without_confirmation)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    nodes.latency_ms = 20;
    lq_rig_send_text(client, "A 20 1 7 short; A 20 60 8 long");
    lq_nodes_advance(&nodes, 150);
    LQ_RECEIVES(client, "A 1 7 short; A 2 8 long");
    ck_assert_uint_eq(n_renewed, 0);
}

LQ_TEST(a_stale_grant_is_delivered_after_a_renewal_confirms_it)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 20 30 7 key");
    lq_nodes_advance(&nodes, 1);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1);
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "A 1 7 key");
    ck_assert_uint_eq(n_renewed, 1);
    lq_nodes_advance(&nodes, 29200); /* the lease runs from the renewal */
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1);
}

LQ_TEST(a_confirmed_grant_keeps_its_slot)
{
    struct lq_rig_client *first = lq_nodes_connect(&nodes, 1),
                         *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(first, "Q 0 30000 2 6 a1 #5 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(client, "Q 20000 30000 2 7 b1 #5 key; J 20000 30000 2 8 c1 3 other");
    lq_nodes_advance(&nodes, 1);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 1000);
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "G 2 7 1 key; J 3 8 0,1 other");
    ck_assert_uint_eq(n_renewed, 2);
    lq_rig_send_text(client, "Z 9 b1 key"); /* the node's renewal does not protect the grant */
    lq_nodes_advance(&nodes, 50);
    lq_rig_send_text(client, "K 30 2 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "Z 9 key; N 2 key");
}

LQ_TEST(a_stale_grant_whose_lease_ended_closes_the_session)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 20 1 7 key");
    lq_nodes_advance(&nodes, 1);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 2500);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    ck_assert_uint_eq(n_not_held, 1);
    ck_assert_int_eq(other->end, LQ_RIG_CONNECTED);
}

/* Pauses node 2 for a second, so that the outcome in flight reaches it late. Node 2 should then
 * send a renewal to confirm that the lock is still held. Runs until that renewal commits. Returns
 * false if node 2 sends no renewal. */
static bool misses_a_renewal(void)
{
    uint64_t before = n_renewed;
    nodes.filter = no_early_commits;
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 1000);
    nodes.nodes[2].is_paused = false;
    for (int i = 0; i < 200 && n_renewed == before; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    return n_renewed > before;
}

/* A grant reaches the node late, so the node confirms it with a renewal. The outcome of that
 * renewal can be late too, for example if several leaders fail in a row. The node must then renew
 * again. */
LQ_TEST(a_late_confirming_renewal_is_repeated)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 20 30 7 key");
    lq_nodes_advance(&nodes, 1);
    for (int i = 0; i < 4; i++) {
        ck_assert(misses_a_renewal());
        LQ_RECEIVES(client, "");
    }
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(client, "A 1 7 key");
}

LQ_TEST(a_cancel_during_a_confirming_renewal_is_too_late_and_takes_no_entry)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    uint64_t last;
    lq_rig_send_text(client, "A 20 30 7 key");
    lq_nodes_advance(&nodes, 1);
    ck_assert(misses_a_renewal());
    nodes.is_cut[1][2] = true;
    last = lq_nodes_status(&nodes, 1).last_index;
    lq_rig_send_text(client, "C 7 key");
    lq_nodes_advance(&nodes, 20);
    nodes.is_cut[1][2] = false;
    lq_nodes_advance(&nodes, 100);
    LQ_RECEIVES(client, "A 1 7 key");
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).last_index, last);
}

LQ_TEST(a_grant_that_is_not_confirmed_in_time_is_released)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 20 30 7 key");
    lq_nodes_advance(&nodes, 1);
    for (int i = 0; misses_a_renewal(); i++) {
        ck_assert_int_lt(i, 6);
    }
    lq_nodes_advance(&nodes, 1000);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
}

/* A one-way partition keeps both entries and outcomes from reaching node 2. */
LQ_TEST(a_grant_delayed_by_a_partition_is_stale)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    cut_inbound(true);
    lq_rig_send_text(client, "A 20 30 7 key");
    lq_nodes_advance(&nodes, 700);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1);
    cut_inbound(false);
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "A 1 7 key");
    ck_assert_uint_eq(n_renewed, 1);
}

/* ---- Stale renewals, whose outcome reaches the client's node late. */

/* Makes node 2 learn the outcome of a renewal only after slightly more than half of the lease has
 * passed. */
static struct lq_rig_client *renews_late(const char *more)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 20 2 7 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "A 1 7 key");
    lq_rig_send_text(client, "K 2 1 key");
    lq_rig_send_text(client, "%s", more);
    lq_nodes_advance(&nodes, 1);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 1200);
    ck_assert_uint_eq(n_renewed, 1);
    nodes.nodes[2].is_paused = false;
    return client;
}

LQ_TEST(a_stale_renewal_is_reported_once_another_confirms_it)
{
    struct lq_rig_client *client = renews_late("");
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(client, "K 1 key");
    ck_assert_uint_eq(n_renewed, 2);
    lq_nodes_advance(&nodes, 1600); /* the lease runs from the second renewal */
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 1);
}

LQ_TEST(a_stale_renewal_of_a_lost_lock_reports_not_held)
{
    struct lq_rig_client *client = renews_late("");
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 1);
    lq_rig_send_text(other, "R 1 key");
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(other, "R 1 key");
    LQ_RECEIVES(client, "N 1 key");
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
}

LQ_TEST(a_stale_renewal_of_a_client_that_left_is_not_repeated)
{
    lq_rig_break(renews_late(""));
    lq_nodes_advance(&nodes, 300);
    ck_assert_uint_eq(n_renewed, 1);
}

/* The first renewal took effect, so the client must not hear that it was refused. */
LQ_TEST(a_stale_renewal_whose_repetition_is_refused_closes_the_session)
{
    struct lq_rig_client *client = renews_late("");
    replica_of(1)->options.limits.lease_ms = 1000;
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
}

/* The other tokens are enough to share a hash bucket with the renewal. */
LQ_LOOP_TEST(only_a_request_for_its_token_follows_a_stale_renewal, 0, 2)
{
    char more[4096];
    int len = 0;
    for (int token = 2; token < 300; token++) {
        len += snprintf(more + len, sizeof more - (size_t)len, "R %d key; ", token);
    }
    (void)snprintf(more + len, sizeof more - (size_t)len, "R %d key", _i == 0 ? 1 : 300);
    struct lq_rig_client *client = renews_late(more);
    lq_nodes_advance(&nodes, 300);
    ck_assert_int_eq(client->end, _i == 0 ? LQ_RIG_ABORTED : LQ_RIG_CONNECTED);
}

/* The outcome of a renewal reaches the node late. Normally the node then repeats the renewal, to
 * confirm that the lock is still held. Here the client has already sent a release. A repeated
 * renewal would run after that release, so the client would get "not held" before the response to
 * its release. The node closes the session instead. */
LQ_TEST(a_stale_renewal_followed_by_a_release_closes_the_session)
{
    struct lq_rig_client *client = renews_late("R 1 key");
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    ck_assert_uint_eq(n_renewed, 1);
    ck_assert_uint_eq(lq_nodes_holder(&nodes, 1, "key"), 0);
}

/* A node cannot tell the age of an outcome from cluster time until the leader has echoed one of its
 * messages. Here the new leader has restarted, and hears nothing from node 2. The outcome is still
 * no older than its request. */
LQ_TEST(a_renewal_is_fresh_before_the_new_leader_has_sent_its_time)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    nodes.filter = no_early_commits;
    lq_rig_send_text(client, "A 20 60 7 key");
    lq_nodes_advance(&nodes, 50);
    nodes.is_cut[2][3] = true;
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 10);
    lq_nodes_start(&nodes, 3);
    nodes.latency_ms = 1;
    lq_nodes_advance(&nodes, 200);
    lq_rig_send_text(client, "K 60 1 key; R 1 key");
    lq_nodes_advance(&nodes, 2); /* node 2 has the entry, but does not learn that it commits */
    nodes.is_cut[1][2] = true;
    lq_nodes_lead(&nodes, 3);
    LQ_RECEIVES(client, "A 1 7 key; K 1 key; R 1 key");
}

/* While the node repeats a renewal whose outcome came late, the session's requests for other tokens
 * still proceed. */
LQ_TEST(a_stale_renewal_holds_up_no_other_token)
{
    struct lq_rig_client *client = renews_late("A 0 60 8 other");
    lq_nodes_advance(&nodes, 1);
    lq_rig_send_text(client, "R 2 other");
    lq_nodes_advance(&nodes, 400);
    LQ_RECEIVES(client, "K 1 key; A 2 8 other; R 2 other");
}

/* ---- The leader no longer accepts a node's commands (it has closed the node's origin). */

LQ_TEST(a_timed_out_node_loses_only_requests_already_submitted)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *held = lq_nodes_connect(&nodes, 2);
    uint64_t incarnation = lq_nodes_status(&nodes, 2).incarnation;
    lq_rig_send_text(holder, "A 20 60 7 key");
    lq_nodes_advance(&nodes, 50);
    lq_rig_send_text(waiter, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 1);
    nodes.nodes[2].is_paused = true;
    lq_nodes_advance(&nodes, 4500);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 1);
    lq_nodes_advance(&nodes, 1000); /* the leader gives up on node 2 and drops its waiters */
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_ORIGIN_DEAD], 1);
    lq_rig_send_text(held, "A 60 60 9 other");
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 1000);
    LQ_RECEIVES(waiter, "");
    ck_assert_int_eq(waiter->end, LQ_RIG_ABORTED);
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_ORIGIN_CLOSED], 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).incarnation, incarnation + 1);
    ck_assert(lq_nodes_status(&nodes, 2).is_serving);
    LQ_RECEIVES(held, "A 2 9 other");
    ck_assert_int_eq(held->end, LQ_RIG_CONNECTED);
}

LQ_TEST(a_timed_out_node_discards_its_unapplied_commands)
{
    nodes.is_cut[2][1] = true;
    lq_rig_send_text(lq_nodes_connect(&nodes, 2), "A 60 60 7 key");
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
    lq_nodes_advance(&nodes, nodes.options.origin_timeout_ms);
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_ORIGIN_CLOSED], 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
}

/* Node 2 stores the entry that deregisters it, and then loses its leader. The cancel is therefore
 * still unsent when the node applies that entry. */
LQ_TEST(a_deregistered_node_adds_nothing_to_a_submission_that_it_discarded)
{
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, 2), *next;
    struct lq_replica_status before;
    nodes.filter = no_early_commits;
    lq_rig_send_text(waiter, "A 0 60 7 key; A 60 60 8 key");
    lq_nodes_advance(&nodes, 20);
    before = lq_nodes_status(&nodes, 2);
    lq_nodes_deliver(
        &nodes, 2, 1,
        &(struct lq_message){.kind = LQ_MESSAGE_CLOSE, .incarnation = before.incarnation});
    for (int i = 0; i < 200 && lq_nodes_status(&nodes, 2).last_index == before.last_index; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    lq_nodes_partition(&nodes, 2, true);
    lq_nodes_advance(&nodes, 600);
    lq_rig_send_text(waiter, "C 8 key");
    lq_nodes_advance(&nodes, 1);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).leader, 0);
    lq_nodes_deliver(&nodes, 1, 2,
                     &(struct lq_message){.kind = LQ_MESSAGE_APPEND,
                                          .term = before.term,
                                          .prev_index = before.last_index + 1,
                                          .prev_term = before.term,
                                          .commit = before.last_index + 1});
    lq_nodes_advance(&nodes, 0);
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_ORIGIN_CLOSED], 1);
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 500);
    next = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(next, "A 0 60 9 other");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(next, "A 2 9 other");
}

/* Each step follows the last one sooner than a request would be retried. */
LQ_TEST(a_node_registers_and_deregisters_without_waiting_for_a_retry)
{
    struct lq_message close = {.kind = LQ_MESSAGE_CLOSE};
    restart_node(2);
    for (int i = 0; i < 200 && !lq_nodes_status(&nodes, 2).is_serving; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    close.incarnation = lq_nodes_status(&nodes, 2).incarnation;
    lq_nodes_deliver(&nodes, 2, 1, &close);
    append_entries(4);
    ck_assert_uint_eq(nodes.nodes[2].last_note[LQ_NOTE_SERVING].a, close.incarnation + 1);
    lq_replica_leave(replica_of(2));
    lq_nodes_advance(&nodes, 10);
    ck_assert(lq_replica_has_left(replica_of(2)));
}

LQ_TEST(the_waiters_of_a_process_that_died_leave_the_queue_soon)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *dead = lq_nodes_connect(&nodes, 3);
    uint64_t boot = lq_nodes_status(&nodes, 3).boot;
    lq_rig_send_text(holder, "A 20 60 7 key");
    lq_nodes_advance(&nodes, 50);
    lq_rig_send_text(dead, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 50);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 300);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 500);
    ck_assert(lq_nodes_status(&nodes, 3).is_serving);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 3).boot, boot);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).incarnation,
                      lq_nodes_status(&nodes, 3).boot << 32 | 1);
}

LQ_TEST(a_node_that_shuts_down_deregisters_from_the_leader)
{
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(holder, "A 20 60 7 key");
    lq_nodes_advance(&nodes, 50);
    lq_rig_send_text(waiter, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 50);
    lq_replica_leave(replica_of(2));
    lq_nodes_advance(&nodes, 100);
    ck_assert(lq_replica_has_left(replica_of(2)));
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
    lq_nodes_advance(&nodes, 1000); /* the node must not register with the leader again */
    ck_assert(!lq_nodes_status(&nodes, 2).is_serving);
}

LQ_TEST(a_leader_that_shuts_down_transfers_leadership)
{
    lq_replica_leave(replica_of(1));
    for (int i = 0; i < 500 && !lq_replica_has_left(replica_of(1)); i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert(lq_replica_has_left(replica_of(1)));
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_ne(lq_nodes_leader(&nodes), 1);
    ck_assert_uint_ne(lq_nodes_leader(&nodes), 0);
}
