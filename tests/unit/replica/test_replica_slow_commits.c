/* Tests that a cluster with default timeouts keeps serving when its links or disks turn slow, and that
 * this tolerance does not prolong a partition. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_slow_disks_fixture.h"

#include <inttypes.h>

#define STEP_MS 10

LQ_FIXTURE(.setup = setup, .teardown = tear_down, .timeout_s = 60);

static void set_round_trips(uint64_t rtt_ms)
{
    for (uint32_t from = 1; from <= N_NODES; from++) {
        for (uint32_t to = 1; to <= N_NODES; to++) {
            nodes.links[from][to].delay_ms = rtt_ms / 2;
        }
    }
}

static bool accepts_clients(uint32_t id)
{
    return lq_replica_backend(replica_of(id))->is_ready;
}

static void step_in_service(uint64_t term)
{
    advance(STEP_MS);
    ck_assert(accepts_clients(1) && accepts_clients(2) && accepts_clients(3) &&
              lq_nodes_leader(&nodes) == 1 && lq_nodes_status(&nodes, 1).term == term);
}

/* ---- Slow links and disks. */

/* The delay is on and off for `period_ms` each. */
static const struct {
    uint64_t rtt_ms, period_ms, pause_max_ms;
} jumps[] = {{600, 10000, 1500},
             {600, 2000, 1500},
             {600, 500, 1500},
             {1200, 10000, 3000},
             {1200, 3000, 3000}};

LQ_TABLE_TEST(a_latency_jump_keeps_the_leader_and_pauses_grants_briefly, jumps)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term, granted_ms = 0;
    for (uint64_t ms = 0; ms < 10000; ms += STEP_MS) {
        set_round_trips(ms / jumps[_i].period_ms % 2 == 0 ? jumps[_i].rtt_ms : 0);
        if (ms == granted_ms) {
            lq_rig_send_text(client, "A 0 30 7 key%" PRIu64, ms);
        }
        step_in_service(term);
        ck_assert_uint_le(ms - granted_ms, jumps[_i].pause_max_ms);
        if (lq_rig_recv_count(client, LQ_OP_ACQUIRE) > 0) {
            granted_ms = ms + STEP_MS;
        }
    }
}

/* Starting a journal file takes three syncs, and the nodes need not do so at the same time. */
LQ_TEST(a_leader_that_starts_a_journal_file_stays_among_equally_slow_disks)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term;
    set_sync_times(2000, 2000, 2000);
    work(6000);
    for (int i = 0; i < 2000 && replica_of(1)->store.state != LQ_STORE_BEGINNING; i++) {
        work(100);
    }
    ck_assert_int_eq(replica_of(1)->store.state, LQ_STORE_BEGINNING);
    sync_ms[1] = 6500;
    for (uint64_t ms = 0; ms < 6500; ms += STEP_MS) {
        step_in_service(term);
        ck_assert_uint_eq(replica_of(1)->transfer_to, 0);
    }
}

/* Otherwise a command would miss the next write, and wait for a third sync. */
LQ_TEST(the_leader_keeps_proposing_during_slow_syncs)
{
    set_sync_times(2000, 2000, 2000);
    for (unsigned ms = 0; ms < 4000; ms += LQ_INFLIGHT_PAUSE_MS) {
        lq_rig_send_text(client, "A 0 30 7 key");
        advance(LQ_INFLIGHT_PAUSE_MS + 1);
        ck_assert_uint_eq(replica_of(1)->lead.queue_bytes, 0);
    }
}

static void await_response(const char *expected)
{
    uint64_t term = lq_nodes_status(&nodes, 1).term;
    const char *text = "";
    for (uint64_t ms = 0; ms < 20000 && text[0] == '\0'; ms += STEP_MS) {
        step_in_service(term);
        text = lq_rig_recv_text(client);
    }
    ck_assert_str_eq(text, expected);
}

static const struct {
    uint64_t rtt_ms, sync_ms;
    unsigned lease_s;
} slow_clusters[] = {{800, 0, 30}, {800, 0, 5}, {1200, 0, 30}, {0, 2000, 30}, {1200, 2000, 30}};

/* A follower goes first, while the measurements are still those of a fast cluster. */
LQ_TABLE_TEST(every_node_of_a_slow_cluster_grants_renews_and_releases, slow_clusters)
{
    static const char *const responses[N_NODES][3] = {{"A 1 7 key", "K 1 key", "R 1 key"},
                                                      {"A 2 7 key", "K 2 key", "R 2 key"},
                                                      {"A 3 7 key", "K 3 key", "R 3 key"}};
    uint64_t ms = slow_clusters[_i].sync_ms;
    set_round_trips(slow_clusters[_i].rtt_ms);
    set_sync_times(ms, ms, ms);
    for (unsigned i = 0; i < N_NODES; i++) {
        client = lq_nodes_connect(&nodes, N_NODES - i);
        lq_rig_send_text(client, "A 0 %u 7 key", slow_clusters[_i].lease_s);
        await_response(responses[i][0]);
        lq_rig_send_text(client, "K %u %u key", slow_clusters[_i].lease_s, i + 1);
        await_response(responses[i][1]);
        lq_rig_send_text(client, "R %u key", i + 1);
        await_response(responses[i][2]);
    }
}

LQ_TEST(a_slow_cluster_delivers_no_grant_that_expires_on_its_way)
{
    set_round_trips(1200);
    advance(10000);
    lq_rig_send_text(client, "A 0 1 7 key");
    advance(5000);
    ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_ACQUIRE), 0);
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
}

LQ_TEST(timeouts_that_await_a_commit_grow_with_the_round_trip)
{
    ck_assert_uint_eq(lq_hub_extra_ms(nodes.nodes[2].hub), 0);
    set_round_trips(1200);
    advance(10000);
    ck_assert_uint_ge(lq_hub_extra_ms(nodes.nodes[2].hub), 2400);
}

/* ---- Partitions. */

LQ_TEST(a_cut_off_leader_turns_clients_away_as_if_it_had_stepped_down_at_once)
{
    lq_nodes_partition(&nodes, 1, true);
    advance(300);
    ck_assert_str_ne(readiness(1), "ready");
    lq_rig_send_text(client, "A 0 30 7 key");
    advance(1500);
    LQ_RECEIVES(client, "B 7 key"); /* a definite failure, so it was never submitted */
    ck_assert(!accepts_clients(1));
    advance(300);
    ck_assert_int_ne(lq_nodes_status(&nodes, 1).role, LQ_REPLICA_LEADER);
}

LQ_TEST(a_leader_that_can_only_send_does_not_hold_up_the_election)
{
    work(100);
    nodes.is_cut[2][1] = nodes.is_cut[3][1] = true;
    work(900);
    ck_assert_uint_gt(lq_nodes_leader(&nodes), 1);
}

/* ---- The pause between entries. */

/* The segments are large, because starting one stalls commits. */
static void set_up_large_segments(void)
{
    set_up_stopped();
    nodes.options.segment_bytes = 4 << 20;
    form_under_node_1();
    client = lq_nodes_connect(&nodes, 1);
    set_sync_times(0, 0, 0);
}

LQ_FIXTURE(.setup = set_up_large_segments, .teardown = tear_down, .timeout_s = 60);

static uint64_t n_entries_in_flight(void)
{
    return replica_of(1)->lead.proposed - replica_of(1)->applied;
}

/* Sends `per_ms` acquires every millisecond, and returns the longest time that the leader's queue
 * was not empty. */
static uint64_t send_steadily(unsigned per_ms, uint64_t for_ms)
{
    uint64_t queued_ms = 0, longest_ms = 0;
    for (uint64_t ms = 0; ms < for_ms; ms++) {
        for (unsigned i = 0; i < per_ms; i++) {
            lq_rig_send_text(client, "A 0 30 7 key");
        }
        advance(1);
        queued_ms = replica_of(1)->lead.queue_bytes > 0 ? queued_ms + 1 : 0;
        longest_ms = lq_later(longest_ms, queued_ms);
    }
    return longest_ms;
}

static const struct {
    uint64_t rtt_ms, sync_ms;
    uint32_t node;
} distances[] = {{10, 0, 1}, {30, 0, 1}, {30, 0, 2}, {100, 0, 1}, {0, 20, 1}};

LQ_TABLE_TEST(a_command_waits_for_its_entry_for_a_small_part_of_a_commit, distances)
{
    uint64_t ms = distances[_i].sync_ms, commit_ms = distances[_i].rtt_ms + 2 * ms;
    set_round_trips(distances[_i].rtt_ms);
    set_sync_times(ms, ms, ms);
    client = lq_nodes_connect(&nodes, distances[_i].node);
    (void)send_steadily(1, 1500);
    ck_assert_uint_le(send_steadily(1, 200), commit_ms * 15 / 100);
    ck_assert_uint_le(n_entries_in_flight(), 16);
}

LQ_TEST(a_stall_does_not_use_up_the_entries_of_a_distant_leader)
{
    set_round_trips(10);
    (void)send_steadily(1, 500);
    set_sync_times(2000, 2000, 2000);
    (void)send_steadily(1, 800);
    ck_assert_uint_lt(n_entries_in_flight(), LQ_INFLIGHT_SLOW_MAX);
}

/* Other nodes' commands can overtake a flood in the leader's queue, but not on a link. */
LQ_TEST(a_flood_waits_in_the_queue_of_a_distant_leader)
{
    set_round_trips(30);
    (void)send_steadily(1, 500);
    (void)send_steadily(200, 200);
    ck_assert_uint_le(n_entries_in_flight(), LQ_INFLIGHT_MAX + 1);
}

/* Returns how long a new client of `node` waits for a free key, while `client` sends `per_ms` acquires
 * every millisecond. */
static uint64_t ms_until_granted(uint32_t node, unsigned per_ms)
{
    struct lq_rig_client *other = lq_nodes_connect(&nodes, node);
    uint64_t ms = 0;
    lq_rig_send_text(other, "A 0 30 7 free%u", ++n_keys);
    for (; ms < 10000 && lq_rig_recv_count(other, LQ_OP_ACQUIRE) == 0; ms++) {
        (void)send_steadily(per_ms, 1);
    }
    return ms;
}

/* The link to node 3 has the bandwidth for the commands, but not for the headers of an entry every 3 ms. */
LQ_TEST(only_a_live_voter_on_a_full_link_lengthens_the_pause)
{
    set_round_trips(30);
    nodes.links[1][3].delay_ms = nodes.links[3][1].delay_ms = 75;
    advance(1000);
    (void)send_steadily(1, 1500);
    ck_assert_uint_le(send_steadily(1, 200), 3);

    nodes.links[1][3].kbit_per_s = 750;
    (void)send_steadily(1, 4000);
    ck_assert_uint_le(ms_until_granted(3, 1), 150 + 30 + 80);

    nodes.nodes[3].is_paused = true;
    (void)send_steadily(1, 1000);
    ck_assert_uint_le(send_steadily(1, 200), 3);
}

/* ---- The commit window. */

LQ_TEST(a_burst_during_a_stall_does_not_hold_up_the_other_clients_of_its_node)
{
    struct lq_rig_client *burst = lq_nodes_connect(&nodes, 2);
    client = lq_nodes_connect(&nodes, 2);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        replica_of(id)->options.entry_bytes = 64 << 10; /* the server's default */
    }
    set_sync_times(100, 100, 100);
    work(3000);
    set_sync_times(1500, 1500, 1500);
    work(400);
    for (unsigned i = 0; i < 20000; i++) {
        lq_rig_send_text(burst, "A 0 30 %u %0600u", i, 0U);
    }
    work(1100);
    set_sync_times(100, 100, 100);
    work(300);
    ck_assert_uint_le(ms_until_granted(2, 0), 700);
}
