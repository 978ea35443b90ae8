/* Tests snapshot transfers from node 1 to node 3 over links with a bandwidth and a round trip. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <stdio.h>
#include <string.h>

#define KEY_LEN     900
#define TRANSFER_MS 60000

/* What the transfer did on the link. */
static struct {
    uint64_t total, sent_bytes, n_votes;
    uint64_t begin_ms, end_ms, end_term;
    uint64_t queue_ms;    /* the longest that a message has waited for the link */
    uint64_t lost_offset; /* the first chunk at or above this offset is discarded */
    bool hides_heartbeats;
} seen;

static enum lq_nodes_fate watch(uint32_t from, uint32_t to, const struct lq_message *message)
{
    uint64_t free_ms = nodes.links[from][to].busy_until_us / 1000;
    if (free_ms > nodes.now_ms + seen.queue_ms) {
        seen.queue_ms = free_ms - nodes.now_ms;
    }
    seen.n_votes += message->kind == LQ_MESSAGE_VOTE && seen.begin_ms != 0 && seen.end_ms == 0;
    if (message->kind == LQ_MESSAGE_CHUNK_RESULT && message->offset == seen.total &&
        seen.end_ms == 0) {
        seen.end_ms = nodes.now_ms;
        seen.end_term = message->term;
    }
    if (message->kind != LQ_MESSAGE_CHUNK) {
        return seen.hides_heartbeats && from == 1 && to == 3 ? LQ_NODES_DROP : LQ_NODES_PASS;
    }
    seen.begin_ms = seen.begin_ms == 0 ? nodes.now_ms : seen.begin_ms;
    seen.total = message->total;
    seen.sent_bytes += message->len;
    if (message->len > 0 && message->offset >= seen.lost_offset) {
        seen.lost_offset = UINT64_MAX;
        return LQ_NODES_DROP;
    }
    return LQ_NODES_PASS;
}

/* Acquires locks with incompressible keys, and waits for a snapshot of them on node 1. */
static void fill(unsigned n_locks)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
    struct lq_rand random = lq_rand_of(lq_test_seed(), 1);
    struct lq_snapshot_name name;
    char key[KEY_LEN + 1] = "";
    uint64_t index;
    for (unsigned i = 1; i <= n_locks; i++) {
        for (size_t k = 0; k < KEY_LEN; k++) {
            key[k] = (char)('a' + lq_rand_below(&random, 26));
        }
        lq_rig_send_text(client, "A 0 255 %u %s", i, key);
        lq_nodes_advance(&nodes, i % 8 == 0 ? 2 : 0);
    }
    lq_nodes_advance(&nodes, 100);
    index = lq_nodes_status(&nodes, 1).applied_index;
    (void)lq_replica_want_snapshot(replica_of(1), index, &name);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).snapshot_index, index);
}

static void begin_transfer(uint64_t kbit_per_s, uint64_t rtt_ms, unsigned n_locks)
{
    set_up_stopped();
    nodes.options.trailing_entries = 4;
    form_under_node_1();
    lq_nodes_kill(&nodes, 3);
    fill(n_locks);
    nodes.links[1][3] = nodes.links[3][1] =
        (struct lq_nodes_link){.kbit_per_s = kbit_per_s, .delay_ms = rtt_ms / 2};
    memset(&seen, 0, sizeof seen);
    seen.lost_offset = UINT64_MAX;
    nodes.filter = watch;
    lq_nodes_start(&nodes, 3);
    for (int i = 0; i < TRANSFER_MS && seen.sent_bytes == 0; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert_uint_gt(seen.total, (uint64_t)n_locks * KEY_LEN / 2);
}

/* The link delivers nothing for `pause_ms` in every second, as when TCP repairs a loss. */
static void finish_transfer(uint64_t pause_ms)
{
    struct lq_nodes_link *link = &nodes.links[1][3];
    for (int i = 1; i <= TRANSFER_MS && nodes.nodes[3].notes[LQ_NOTE_INSTALLED] == 0; i++) {
        if (i % 1000 == 0) {
            uint64_t now_us = nodes.now_ms * 1000;
            link->busy_until_us =
                (link->busy_until_us > now_us ? link->busy_until_us : now_us) + pause_ms * 1000;
        }
        lq_nodes_advance(&nodes, 1);
    }
    lq_nodes_advance(&nodes, 3000);
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    ck_assert(lq_nodes_status(&nodes, 3).is_serving);
}

LQ_FIXTURE(.teardown = tear_down, .timeout_s = 60);

static const struct {
    uint64_t kbit_per_s, rtt_ms, pause_ms;
    unsigned n_locks;
} links[] = {
    {50000, 100, 0, 9000}, {100000, 2, 0, 3000}, {4000, 20, 0, 1000},
    {4000, 200, 0, 2000},  {256, 40, 0, 200},    {4000, 60, 150, 2000},
};

/* Node 2 is down, so node 1 stays leader only while node 3 answers its heartbeats. */
LQ_TABLE_TEST(a_transfer_uses_half_of_the_link_and_sends_the_file_once, links)
{
    uint64_t took_ms, term;
    begin_transfer(links[_i].kbit_per_s, links[_i].rtt_ms, links[_i].n_locks);
    term = lq_nodes_status(&nodes, 1).term;
    lq_nodes_kill(&nodes, 2);
    finish_transfer(links[_i].pause_ms);
    took_ms = seen.end_ms - seen.begin_ms;
    printf("%llu Kbit/s, %llu ms: %llu bytes in %llu ms, queue of %llu ms\n",
           (unsigned long long)links[_i].kbit_per_s, (unsigned long long)links[_i].rtt_ms,
           (unsigned long long)seen.total, (unsigned long long)took_ms,
           (unsigned long long)seen.queue_ms);
    ck_assert_uint_eq(seen.sent_bytes, seen.total);
    ck_assert_uint_le(took_ms, 2 * seen.total * 8 / links[_i].kbit_per_s);
    ck_assert_uint_le(seen.queue_ms, 400);
    ck_assert_uint_eq(seen.n_votes, 0);
    ck_assert_uint_eq(seen.end_term, term);
}

LQ_TEST(a_long_pause_of_the_link_causes_no_resend)
{
    begin_transfer(4000, 20, 1000);
    lq_nodes_advance(&nodes, 500);
    nodes.links[3][1].busy_until_us = (nodes.now_ms + 5000) * 1000;
    finish_transfer(0);
    ck_assert_uint_eq(seen.sent_bytes, seen.total);
}

LQ_TEST(a_discarded_chunk_costs_one_window)
{
    begin_transfer(4000, 20, 1000);
    seen.lost_offset = seen.total / 2;
    finish_transfer(0);
    ck_assert_uint_gt(seen.sent_bytes, seen.total);
    ck_assert_uint_le(seen.sent_bytes, seen.total + seen.total / 10);
}

/* The backlog outlasts the leader's patience, so a second transfer has to resume the first. */
LQ_TEST(a_backlogged_disk_stops_the_leader)
{
    begin_transfer(4000, 20, 1000);
    lq_nodes_advance(&nodes, 500);
    lq_replica_snapshot_backlog(replica_of(3), LQ_SNAPSHOT_BACKLOG_BYTES_MAX);
    lq_nodes_advance(&nodes, 35000);
    ck_assert_uint_lt(seen.sent_bytes, seen.total / 2);
    lq_replica_snapshot_backlog(replica_of(3), 0);
    finish_transfer(0);
    ck_assert_uint_eq(seen.sent_bytes, seen.total + LQ_SNAPSHOT_WINDOW_MIN);
    ck_assert_uint_eq(seen.n_votes, 0);
}

/* Queued chunks can keep heartbeats away for long if a link suddenly slows down. */
LQ_TEST(chunks_postpone_an_election)
{
    begin_transfer(4000, 20, 1000);
    lq_nodes_advance(&nodes, 500);
    seen.hides_heartbeats = true;
    lq_nodes_advance(&nodes, 1000);
    seen.hides_heartbeats = false;
    finish_transfer(0);
    ck_assert_uint_eq(seen.sent_bytes, seen.total);
    ck_assert_uint_eq(seen.n_votes, 0);
}

/* ---- The window alone. */

LQ_FIXTURE(.timeout_s = 60);

/* Sends a whole window at `now_ms`, and has each chunk acknowledged `took_ms` later. */
static void send_window(struct lq_snapshot_window *window, uint64_t now_ms, uint64_t took_ms)
{
    size_t len;
    while ((len = lq_snapshot_window_next_len(window, UINT64_MAX)) > 0) {
        ck_assert_uint_eq((window->next + len) % 1024, 0);
        lq_snapshot_window_sent(window, len, now_ms);
    }
    while (window->count > 0) {
        lq_snapshot_window_acked(window, window->chunks[window->first].end, now_ms + took_ms);
    }
}

LQ_TEST(a_restarted_window_realigns_its_chunks_and_survives_one_late_round_trip)
{
    struct lq_snapshot_window window = {.count = LQ_SNAPSHOT_WINDOW_CHUNKS};
    uint64_t size;
    lq_snapshot_window_init(&window, 100);
    for (uint64_t i = 0; i < 6; i++) {
        send_window(&window, 100 * i, 100);
    }
    size = window.size_bytes;
    ck_assert_uint_ge(size, 16 * LQ_SNAPSHOT_WINDOW_MIN);
    send_window(&window, 600, 10000);
    ck_assert_uint_ge(window.size_bytes, size / 2);
    ck_assert_uint_lt(window.size_bytes, size);
}
