/* Tests a cluster in which some clients flood a node. Node 1 is the leader, and each message takes
 * a millisecond. */
#include "lq_leader_impl.h"
#include "lq_limits.h"
#include "lq_sync_times.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#define N_FLOODS    8
#define FLOOD_DEPTH 16000

static struct lq_rig_client *floods[N_FLOODS];

static void form(uint32_t grants_per_ms)
{
    set_up_stopped();
    nodes.options.grants_per_ms = grants_per_ms;
    nodes.options.entry_bytes = 16384;
    nodes.options.segment_bytes = 1 << 20;
    form_under_node_1();
    nodes.latency_ms = 1;
}

LQ_FIXTURE(.teardown = tear_down, .timeout_s = 60);

/* Every acquire is for the same key, so that the table stays small. */
static void flood(uint32_t node, unsigned wait_s)
{
    for (unsigned i = 0; i < N_FLOODS; i++) {
        floods[i] = lq_nodes_connect(&nodes, node);
        for (unsigned k = 0; k < FLOOD_DEPTH; k++) {
            lq_rig_send_text(floods[i], "A %u 200 %u f%u", wait_s, k, i * 2 + k % 2);
        }
    }
}

static uint64_t n_applied(uint32_t node)
{
    return replica_of(node)->n_commands;
}

static struct lq_rig_client *holder_on(uint32_t node)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, node);
    lq_rig_send_text(client, "A 0 200 1 mine");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(client, "A 1 1 mine");
    return client;
}

/* Sends a renewal, and returns how many commands the leader applied until the response arrived. */
static uint64_t commands_until_renewed(struct lq_rig_client *client)
{
    uint64_t before = n_applied(1);
    lq_rig_send_text(client, "K 200 1 mine");
    for (int ms = 0; ms < 2000 && client->consumed == client->delivered; ms++) {
        lq_nodes_advance(&nodes, 1);
    }
    LQ_RECEIVES(client, "K 1 mine");
    return n_applied(1) - before;
}

/* The loop index selects the nodes of the flood and of the holder. */
LQ_LOOP_TEST(a_renewal_passes_a_flood, 0, 6)
{
    struct lq_rig_client *holder;
    form(0);
    holder = holder_on(1 + (uint32_t)_i % 3);
    flood(1 + (uint32_t)_i / 3, 0);
    lq_nodes_advance(&nodes, 20);
    ck_assert_uint_le(commands_until_renewed(holder), FLOOD_DEPTH);
    ck_assert_uint_lt(n_applied(1), N_FLOODS * FLOOD_DEPTH / 2);
}

LQ_TEST(a_flood_does_not_pile_up_during_an_election)
{
    struct lq_rig_client *holder;
    form(0);
    holder = holder_on(2);
    flood(2, 0);
    lq_nodes_advance(&nodes, 10);
    nodes.nodes[1].is_paused = true;
    lq_rig_send_text(holder, "K 200 1 mine");
    for (int ms = 0; ms < 1400 && holder->consumed == holder->delivered; ms++) {
        lq_nodes_advance(&nodes, 1);
        ck_assert_uint_le(lq_nodes_status(&nodes, 2).held_requests, 4 * LQ_WINDOW_MIN);
    }
    LQ_RECEIVES(holder, "K 1 mine");
    ck_assert_uint_le(n_applied(2), FLOOD_DEPTH);
}

/* The loop index selects the outage: the other nodes die, or their disks hang. At first, a hung disk
 * looks like a slow one. */
LQ_LOOP_TEST(an_outage_rejects_the_requests_behind_a_full_window, 0, 2)
{
    struct lq_rig_client *client;
    form(0);
    client = lq_nodes_connect(&nodes, 1);
    lq_rig_send_text(client, "P probe");
    for (uint32_t id = 2; id <= 3; id++) {
        nodes.nodes[id].holds_disk = true;
        if (_i == 0) {
            lq_nodes_kill(&nodes, id);
        }
    }
    for (unsigned i = 0; i < FLOOD_DEPTH; i++) {
        lq_rig_send_text(client, "A 0 5 %u k", i);
    }
    lq_nodes_advance(&nodes, _i == 0 ? 4000 : LQ_SYNC_HUNG_MIN_MS + 3000);
    ck_assert_uint_ge(lq_rig_recv_count(client, LQ_OP_FAILED), FLOOD_DEPTH - 4 * LQ_WINDOW_MIN);
}

LQ_TEST(an_outage_holds_back_a_limited_number_of_acquires)
{
    size_t n_busy = 0;
    form(0);
    lq_nodes_kill(&nodes, 2);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 3000);
    flood(1, 200);
    lq_nodes_advance(&nodes, 10);
    for (unsigned i = 0; i < N_FLOODS; i++) {
        n_busy += lq_rig_recv_count(floods[i], LQ_OP_BUSY);
    }
    ck_assert_uint_le(lq_nodes_status(&nodes, 1).held_requests, 65536);
    ck_assert_uint_eq(n_busy + lq_nodes_status(&nodes, 1).held_requests, N_FLOODS * FLOOD_DEPTH);
}

/* The loop index selects whether the releases are all for one token. */
LQ_LOOP_TEST(an_outage_holds_back_a_limited_number_of_releases, 0, 2)
{
    enum { N_EACH = 20000 };
    form(0);
    lq_nodes_kill(&nodes, 2);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 3000);
    for (unsigned i = 0; i < N_FLOODS; i++) {
        struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
        for (unsigned k = 0; k < N_EACH; k++) {
            lq_rig_send_text(client, "R %u x", _i == 0 ? 1 : 1 + k);
        }
    }
    lq_nodes_advance(&nodes, 10);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).held_requests, 2 * 65536);
}

/* Renewals may exceed the limit on bulk requests, so only `outbox_bytes` stops them. */
LQ_TEST(requests_in_flight_stop_at_the_configured_size)
{
    enum { OUTBOX_BYTES = 4096, N = 64, KEY_BYTES = 500 };
    struct lq_rig_client *clients[4];
    set_up_stopped();
    nodes.options.outbox_bytes = OUTBOX_BYTES;
    form_under_node_1();
    nodes.latency_ms = 10;
    for (unsigned i = 0; i < 4; i++) {
        clients[i] = lq_nodes_connect(&nodes, 2);
        for (unsigned k = 1; k <= N; k++) {
            lq_rig_send_text(clients[i], "K 5 %u %0*u", i * N + k, KEY_BYTES, k);
        }
    }
    lq_nodes_advance(&nodes, 10);
    ck_assert_uint_ge(lq_nodes_status(&nodes, 2).outbox_bytes, OUTBOX_BYTES);
    ck_assert_uint_le(lq_nodes_status(&nodes, 2).outbox_bytes, OUTBOX_BYTES + 2 * KEY_BYTES);
    lq_nodes_advance(&nodes, 3000);
    for (unsigned i = 0; i < 4; i++) {
        ck_assert_uint_eq(lq_rig_recv_count(clients[i], LQ_OP_NOT_HELD), N);
    }
}

LQ_TEST(a_renewal_passes_mass_cancellations)
{
    struct lq_rig_client *holder;
    form(0);
    holder = holder_on(2);
    flood(2, 200);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), N_FLOODS * (FLOOD_DEPTH - 2));
    for (unsigned i = 0; i < N_FLOODS; i++) {
        lq_nodes_break(&nodes, floods[i]);
    }
    lq_nodes_advance(&nodes, 10);
    ck_assert_uint_le(commands_until_renewed(holder), FLOOD_DEPTH);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, 1), 0);
}

/* Each renewal searches its hash chain, so a long chain would take quadratic time. */
LQ_TEST(renewals_of_one_token_do_not_form_a_hash_chain)
{
    const struct lq_map *index;
    size_t longest = 0;
    form(0);
    index = &replica_of(1)->proposer.by_token;
    for (unsigned i = 0; i < 64; i++) {
        struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
        for (unsigned k = 0; k < 500; k++) {
            lq_rig_send_text(client, "K 5 7 x");
        }
    }
    lq_nodes_advance(&nodes, 4);
    ck_assert_uint_gt(index->count, 0);
    ck_assert_uint_le(index->count, 64);
    for (size_t i = 0; i < index->n_buckets; i++) {
        size_t n = 0;
        for (const struct lq_map_node *at = lq_map_chain(index, i); at != NULL; at = at->next) {
            n++;
        }
        longest = n > longest ? n : longest;
    }
    ck_assert_uint_le(longest, 32);
}

LQ_TEST(the_leader_paces_the_grants_of_all_nodes)
{
    enum { PER_MS = 5, N_EACH = 10000 };
    uint64_t n_granted;
    form(PER_MS);
    for (uint32_t id = 1; id <= 3; id++) {
        struct lq_rig_client *client = lq_nodes_connect(&nodes, id);
        for (unsigned i = 0; i < N_EACH; i++) {
            lq_rig_send_text(client, "A 0 200 %u k%u-%u", i, id, i);
        }
    }
    lq_nodes_advance(&nodes, 3000);
    n_granted = lq_table_counts(replica_of(1)->table).keys;
    /* Entries that were in flight when the credit ran out may overdraw it. */
    ck_assert_uint_le(n_granted, PER_MS * nodes.now_ms + LQ_INFLIGHT_MAX * LQ_ITERATION_COMMANDS);
    lq_nodes_advance(&nodes, 8000);
    ck_assert_uint_eq(lq_table_counts(replica_of(1)->table).keys, 3 * N_EACH);
}

/* Node 2 ignores its commit window. */
LQ_TEST(the_leader_serves_nodes_in_turn)
{
    struct lq_rig_client *holder;
    form(0);
    holder = holder_on(3);
    replica_of(2)->proposer.window.size = N_FLOODS * FLOOD_DEPTH;
    replica_of(2)->options.entry_bytes = 1 << 20; /* nor a limit on its bytes in flight */
    flood(2, 0);
    lq_nodes_advance(&nodes, 3);
    ck_assert_uint_ge(replica_of(1)->lead.queue_bytes, 50 * nodes.options.entry_bytes);
    ck_assert_uint_le(commands_until_renewed(holder), FLOOD_DEPTH);
}
