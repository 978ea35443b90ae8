/* Tests the proposer, which forwards a node's commands to the leader, when its node installs a
 * snapshot and so misses the outcomes of its commands. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <string.h>

/* Sets up nodes that take frequent snapshots and retain no log entries from before a snapshot. The
 * leader keeps accepting a silent node's commands for 100 s. */
static void set_up(void)
{
    set_up_stopped();
    nodes.options.snapshot_entries = 20;
    nodes.options.trailing_entries = 0;
    nodes.options.origin_timeout_ms = 100000;
    form_under_node_1();
}

/* Logs so many entries that the leader compacts the ones that node 2 needs next. */
static void log_much(struct lq_rig_client *client)
{
    uint64_t index = lq_nodes_status(&nodes, 2).last_index;
    for (unsigned i = 0; i < 200 && lq_nodes_status(&nodes, 1).first_index <= index + 25; i++) {
        lq_rig_send_text(client, "A 0 60 %u filler%u", 1000 + i, i);
        lq_nodes_advance(&nodes, 5);
    }
    ck_assert_uint_gt(lq_nodes_status(&nodes, 1).first_index, index + 1);
    (void)lq_rig_recv_text(client);
}

static void heal_with_a_snapshot(void)
{
    cut_inbound(false);
    lq_nodes_advance(&nodes, 1500);
    ck_assert_uint_ge(nodes.nodes[2].notes[LQ_NOTE_INSTALLED], 1);
    ck_assert(lq_nodes_status(&nodes, 2).is_serving);
    ck_assert_uint_eq(lq_table_digest(lq_replica_table(replica_of(2))),
                      lq_table_digest(lq_replica_table(replica_of(1))));
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

/* The step took effect, so it must not be refused like a query. */
LQ_TEST(an_installed_snapshot_leaves_the_outcome_of_a_run_unknown)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "A 0 100 7 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "A 1 7 key");
    cut_inbound(true);
    lq_rig_send_text(client, "r 1 8 begin 5500 key");
    lq_nodes_advance(&nodes, 20);
    log_much(lq_nodes_connect(&nodes, 3));
    heal_with_a_snapshot();
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(client, "r 0 9 begin 5500 key");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, "r 9 not holder, 5500 0 1 256 '' key");
}

LQ_TEST(an_installed_snapshot_resolves_pending_requests)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    struct lq_rig_client *waits = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *holds = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *ended = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *refused = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *release = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *querier = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *idle = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder, "A 20 100 7 first; A 20 100 7 second");
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(holder, "A 1 7 first; A 2 7 second");
    cut_inbound(true);
    lq_rig_send_text(waits, "A 100 60 1 first");
    lq_rig_send_text(holds, "A 100 60 2 second");
    lq_rig_send_text(ended, "A 100 1 3 third");
    lq_rig_send_text(refused, "A 0 60 4 first");
    lq_rig_send_text(release, "R 99 first");
    lq_rig_send_text(querier, "W 0 first");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 2);
    lq_rig_send_text(holder, "R 2 second");
    lq_nodes_advance(&nodes, 1200);
    log_much(holder);
    heal_with_a_snapshot();
    LQ_RECEIVES(waits, "");
    ck_assert_int_eq(waits->end, LQ_RIG_CONNECTED);
    LQ_RECEIVES(holds, "A 4 2 second");
    ck_assert_int_eq(ended->end, LQ_RIG_ABORTED);
    ck_assert_int_eq(refused->end, LQ_RIG_ABORTED);
    ck_assert_int_eq(release->end, LQ_RIG_ABORTED);
    LQ_RECEIVES(querier, "F W 4 0 first"); /* a query has no effects, so its failure is definite */
    ck_assert_int_eq(querier->end, LQ_RIG_CONNECTED);
    ck_assert_int_eq(idle->end, LQ_RIG_CONNECTED);
    lq_rig_send_text(holder, "R 1 first");
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(lq_rig_recv_count(waits, LQ_OP_ACQUIRE), 1);
    lq_rig_send_text(idle, "A 0 60 9 another");
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(lq_rig_recv_count(idle, LQ_OP_ACQUIRE), 1);
}

LQ_TEST(an_installed_snapshot_has_the_slots_and_the_pools_of_waiters)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3),
                         *client = lq_nodes_connect(&nodes, 2);
    struct lq_rig_client *resource = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder,
                     "Q 0 90000 3 1 a1 #5 key; Q 0 90000 3 2 b1 #5 key; Q 0 90000 3 3 c1 #5 key");
    lq_nodes_advance(&nodes, 50);
    cut_inbound(true);
    lq_rig_send_text(client, "Q 90000 90000 3 4 d1 #5 key; Q 90000 90000 3 5 e1 #5 key");
    lq_rig_send_text(resource, "H 3 6 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(holder, "R 3 key");
    log_much(holder);
    heal_with_a_snapshot();
    LQ_RECEIVES(client, "G 4 4 2 key");
    LQ_RECEIVES(resource, "F H 4 6 key");
    lq_rig_send_text(holder, "R 2 key");
    lq_nodes_advance(&nodes, 100);
    ck_assert_ptr_nonnull(strstr(lq_rig_recv_text(client), " 5 1 key"));
}

LQ_TEST(an_installed_snapshot_has_all_slots_of_a_grant)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3),
                         *client = lq_nodes_connect(&nodes, 2);
    lq_rig_send_text(holder, "J 0 90000 1 1 a1 4 key");
    lq_nodes_advance(&nodes, 50);
    cut_inbound(true);
    lq_rig_send_text(client, "J 0 90000 3 2 b1 4 key");
    lq_nodes_advance(&nodes, 20);
    log_much(holder);
    heal_with_a_snapshot();
    LQ_RECEIVES(client, "J 2 2 1,2,3 key");
}

static size_t list_len_of_last_request(void)
{
    const struct lq_proposer *proposer = &replica_of(2)->proposer;
    const struct lq_map_node *node = lq_map_chain(&proposer->by_seq, proposer->last_seq);
    ck_assert_ptr_nonnull(node);
    return LQ_CONTAINER(node, const struct lq_request, by_seq)->list_len;
}

/* The node learns that the request waits from its outcome (0) or from a snapshot (1). */
LQ_LOOP_TEST(a_waiter_frees_its_copy_of_the_list, 0, 2)
{
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(holder, "J 0 90000 1 1 a1 x, key");
    lq_nodes_advance(&nodes, 50);
    cut_inbound(_i == 1);
    lq_rig_send_text(lq_nodes_connect(&nodes, 2), "J 90000 90000 1 2 b1 x, key");
    lq_nodes_advance(&nodes, 0);
    ck_assert_uint_gt(list_len_of_last_request(), 0);
    lq_nodes_advance(&nodes, 20);
    if (_i == 1) {
        log_much(holder);
        heal_with_a_snapshot();
    }
    ck_assert_uint_eq(list_len_of_last_request(), 0);
}

/* A submitted command that never reached the leader is resent and applied. */
LQ_TEST(commands_missing_from_a_snapshot_are_resent)
{
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 1);
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    lq_nodes_partition(&nodes, 2, true);
    lq_rig_send_text(client, "A 60 60 1 key; A 60 60 2 key2; R 1 key3");
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).outbox_bytes, 0);
    log_much(other);
    lq_nodes_partition(&nodes, 2, false);
    heal_with_a_snapshot();
    ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_ACQUIRE), 2);
    ck_assert_int_eq(client->end, LQ_RIG_CONNECTED);
}

static unsigned n_chunks;

/* The losses must end, because the leader resends a chunk only after an answer shows it missing. */
static enum lq_nodes_fate lose_chunks(uint32_t from, uint32_t to, const struct lq_message *message)
{
    (void)from;
    (void)to;
    if (message->kind == LQ_MESSAGE_CHUNK || message->kind == LQ_MESSAGE_CHUNK_RESULT) {
        n_chunks++;
        return n_chunks % 3 == 0 || n_chunks > 12 ? LQ_NODES_PASS : LQ_NODES_DROP;
    }
    return LQ_NODES_PASS;
}

/* libraft asks for the snapshot to be sent at every heartbeat. The leader must still start only one
 * transfer, and resend the lost chunks within that transfer. */
LQ_TEST(a_snapshot_transfer_resends_lost_chunks_without_restarting)
{
    struct lq_rig_client *other = lq_nodes_connect(&nodes, 1);
    lq_nodes_partition(&nodes, 2, true);
    log_much(other);
    nodes.filter = lose_chunks;
    n_chunks = 0;
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 4000);
    ck_assert_uint_ge(nodes.nodes[2].notes[LQ_NOTE_INSTALLED], 1);
    ck_assert_uint_le(n_chunks, 60);
}
