/* Tests the engine's outgoing messages: their contents, size limit, latency and rate. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

#include <string.h>

static struct lq_engines_node *const one = &engines.nodes[1];

static void set_up(void)
{
    set_up_stopped();
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    ck_assert(lq_engines_submit(&engines, 1, "of this term"));
    lq_engines_advance(&engines, 200);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 30);

/* ---- Message contents. */

struct piece {
    uint64_t prev_index, prev_term;
    uint32_t count;
    size_t bytes;
};

/* Collects the non-empty APPEND messages to node 3, from message number `since` on. */
static size_t pieces_since(uint64_t since, struct piece *ret, size_t max)
{
    size_t n = 0;
    for (uint64_t i = since; i < engines.n_sent && n < max; i++) {
        const struct lq_engines_sent *sent = &engines.sent[i % LQ_ENGINES_SENT];
        if (sent->from == 1 && sent->to == 3 && sent->message.kind == LQ_MESSAGE_APPEND &&
            sent->message.count > 0) {
            ret[n++] = (struct piece){sent->message.prev_index, sent->message.prev_term,
                                      sent->message.count, sent->bytes};
        }
    }
    return n;
}

LQ_TEST(appends_carry_log_entries_up_to_the_size_limit)
{
    struct piece pieces[64];
    uint64_t first = lq_raftlog_last(&one->log).index, since;
    static char text[5001];
    size_t n;
    engines.is_cut[1][3] = true;
    for (int i = 0; i < 40; i++) {
        memset(text, 'a' + i % 26, 5000);
        text[i == 20 ? 5000 : 700] = '\0'; /* one entry exceeds the message size limit */
        ck_assert(lq_engines_submit(&engines, 1, text));
        lq_engines_run_until_idle(&engines);
        text[700] = 'x';
    }
    lq_engines_advance(&engines, 100); /* the leader falls back to probing */
    engines.is_cut[1][3] = false;
    since = engines.n_sent;
    lq_engines_advance(&engines, 100);
    n = pieces_since(since, pieces, 64);
    ck_assert_uint_gt(n, 8);
    ck_assert_uint_eq(pieces[0].prev_index, first);
    for (size_t i = 0; i < n; i++) {
        ck_assert(pieces[i].bytes <= 4096 + 200 || pieces[i].count == 1);
        ck_assert_uint_eq(pieces[i].prev_term, lq_raftlog_term_of(&one->log, pieces[i].prev_index));
        if (i > 0) {
            ck_assert_uint_eq(pieces[i].prev_index, pieces[i - 1].prev_index + pieces[i - 1].count);
        }
    }
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index,
                      lq_raftlog_last(&one->log).index);
    for (uint64_t index = first + 1; index <= lq_raftlog_last(&one->log).index; index++) {
        const struct lq_raftlog_entry *mine = lq_raftlog_at(&one->log, index);
        const struct lq_raftlog_entry *theirs = lq_raftlog_at(&engines.nodes[3].log, index);
        ck_assert_uint_eq(mine->check, theirs->check);
        ck_assert_uint_eq(mine->len, theirs->len);
        ck_assert_mem_eq(mine->bytes, theirs->bytes, mine->len);
    }
}

/* ---- Pacing. */

/* Submits entries at random times for one second. Each must commit after one round trip, without
 * waiting for a heartbeat. */
LQ_LOOP_TEST(healthy_peers_stay_pipelining, 0, 12)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    uint64_t pending[64], times[64], before = engines.n_sent, submissions = 0, n = 0;
    engines.latency_ms = 1 + (uint64_t)_i % 3;
    for (int ms = 0; ms < 1000; ms++) {
        if (lq_rand_below(&rand, 1 + (uint64_t)_i) == 0) {
            ck_assert(lq_engines_submit(&engines, 1, "now"));
            ck_assert_uint_lt(n, 64);
            pending[n] = lq_raftlog_last(&one->log).index;
            times[n++] = engines.now_ms;
            submissions++;
        }
        lq_engines_advance(&engines, 1);
        while (n > 0 && lq_engine_commit(one->engine) >= pending[0]) {
            ck_assert_uint_le(engines.now_ms - times[0], 2 * engines.latency_ms + 1);
            memmove(pending, pending + 1, --n * sizeof pending[0]);
            memmove(times, times + 1, n * sizeof times[0]);
        }
        ck_assert(n == 0 || engines.now_ms - times[0] <= 2 * engines.latency_ms + 1);
    }
    /* Each submission costs four messages per peer: the entry, the commit notification and a
     * response to each. Each of the two peers also gets about 25 heartbeats and responds to them.
     */
    ck_assert_uint_le(engines.n_sent - before, 8 * submissions + 4 * 30);
}

/* The peer has acknowledged index 2. */
static const struct {
    uint64_t rejected, last_index;
} late_rejections[] = {{2, 1}, {3, 1}, {3, 3}};

LQ_TABLE_TEST(a_late_rejection_neither_ends_a_stream_nor_affects_a_follower, late_rejections)
{
    struct lq_message late = {.kind = LQ_MESSAGE_APPEND_RESULT,
                              .term = lq_engine_term(one->engine),
                              .rejected = late_rejections[_i].rejected,
                              .last_index = late_rejections[_i].last_index};
    struct piece pieces[2];
    uint64_t since = engines.n_sent;
    engines.is_cut[3][1] = true;
    lq_engines_feed(&engines, 1, 3, &late, NULL);
    ck_assert(lq_engines_submit(&engines, 1, "first") && lq_engines_submit(&engines, 1, "second"));
    ck_assert_uint_eq(pieces_since(since, pieces, 2), 2);
    ck_assert_uint_eq(pieces[1].count, 1);
    late.term++;
    lq_engines_feed(&engines, 2, 3, &late, NULL);
    ck_assert_uint_eq(lq_engine_leader(engines.nodes[2].engine), 1);
}

LQ_TEST(a_peer_gets_at_most_16_mib_that_it_has_not_acknowledged)
{
    static char mib[(1 << 20) + 1];
    uint64_t first = lq_raftlog_last(&one->log).index;
    memset(mib, 'x', sizeof mib - 1);
    engines.is_cut[3][1] = true;
    for (int i = 0; i < 20; i++) {
        ck_assert(lq_engines_submit(&engines, 1, mib));
        lq_engines_run_until_idle(&engines);
    }
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index, first + 16);
    engines.is_cut[3][1] = false;
    lq_engines_advance(&engines, 200);
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index, first + 20);
}

LQ_TEST(an_idle_leader_sends_one_heartbeat_per_interval)
{
    uint64_t before = engines.n_sent;
    lq_engines_advance(&engines, 1000);
    ck_assert_uint_ge(engines.n_sent - before, 4 * 24);
    ck_assert_uint_le(engines.n_sent - before, 4 * 26);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
    ck_assert_uint_le(lq_engine_deadline(one->engine), engines.now_ms + LQ_ENGINES_HEARTBEAT_MS);
}

static size_t bytes_to(uint32_t node, uint64_t since)
{
    size_t bytes = 0;
    for (uint64_t i = since; i < engines.n_sent; i++) {
        const struct lq_engines_sent *sent = &engines.sent[i % LQ_ENGINES_SENT];
        bytes += sent->to == node ? sent->bytes : 0;
    }
    return bytes;
}

/* Node 3 is frozen: its link is up, but it never responds. The leader probes it once per heartbeat
 * interval, however many entries are submitted. */
LQ_TEST(a_frozen_peer_is_not_flooded)
{
    size_t bytes = 0, submitted = 0, since_frozen = 0;
    lq_engines_stop(&engines, 3);
    for (int ms = 0; ms < 1000; ms++) {
        for (int i = 0; i < 3; i++) {
            uint64_t since = engines.n_sent;
            ck_assert(lq_engines_submit(&engines, 1,
                                        "some hundred bytes of commands in one entry: "
                                        "as many as a small batch has, no more"));
            submitted += 83 + 21;
            lq_engines_run_until_idle(&engines);
            bytes += bytes_to(3, since);
        }
        {
            uint64_t since = engines.n_sent;
            lq_engines_advance(&engines, 1);
            bytes += bytes_to(3, since);
        }
        since_frozen = bytes;
    }
    /* Upper bound on the bytes sent to the frozen peer: first 512 pipelined entries, and then about
     * 25 probes of at most 512 entries each. */
    ck_assert_uint_le(since_frozen, 512 * 200 + 26 * (512 * (size_t)(83 + 40) + 200));
    ck_assert_uint_gt(submitted, 300000);
    ck_assert_uint_eq(lq_engine_commit(one->engine), lq_raftlog_last(&one->log).index);
}

LQ_TEST(a_silent_peer_is_probed_with_entries_once_per_heartbeat)
{
    struct piece pieces[64];
    uint64_t since;
    engines.is_cut[3][1] = true;
    lq_engines_advance(&engines, 600);
    lq_engine_peer_linked(one->engine, 3, false);
    since = engines.n_sent;
    for (int i = 0; i < 30; i++) {
        ck_assert(lq_engines_submit(&engines, 1, "command"));
        lq_engines_advance(&engines, 1);
    }
    ck_assert_uint_eq(pieces_since(since, pieces, 64), 1);
}

LQ_TEST(peer_with_full_send_queue_gets_only_heartbeats)
{
    uint64_t since;
    lq_engine_peer_full(one->engine, 3, true);
    since = engines.n_sent;
    for (int i = 0; i < 50; i++) {
        ck_assert(lq_engines_submit(&engines, 1, "more"));
        lq_engines_advance(&engines, 3);
    }
    for (uint64_t i = since; i < engines.n_sent; i++) {
        const struct lq_engines_sent *sent = &engines.sent[i % LQ_ENGINES_SENT];
        ck_assert(i + LQ_ENGINES_SENT < engines.n_sent || sent->to != 3 ||
                  sent->message.count == 0);
    }
    ck_assert_uint_lt(lq_raftlog_last(&engines.nodes[3].log).index,
                      lq_raftlog_last(&one->log).index);
    lq_engine_peer_full(one->engine, 3, false);
    lq_engines_advance(&engines, 3 * LQ_ENGINES_HEARTBEAT_MS);
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index,
                      lq_raftlog_last(&one->log).index);
}

/* In run 1, the peer acknowledges the first entry, which it got on an earlier link. */
LQ_LOOP_TEST(a_queue_with_space_gets_the_unacknowledged_entries_at_once, 0, 2)
{
    struct lq_message result = {.kind = LQ_MESSAGE_APPEND_RESULT,
                                .term = lq_engine_term(one->engine),
                                .last_index = lq_raftlog_last(&one->log).index + (uint64_t)_i};
    struct piece piece;
    uint64_t since = engines.n_sent;
    lq_engine_peer_full(one->engine, 3, true);
    ck_assert(lq_engines_submit(&engines, 1, "first") && lq_engines_submit(&engines, 1, "second"));
    lq_engines_feed(&engines, 1, 3, &result, NULL);
    lq_engine_peer_full(one->engine, 3, false);
    ck_assert_uint_eq(pieces_since(since, &piece, 1), 1);
    ck_assert_uint_eq(piece.prev_index, result.last_index);
}

/* A lost entry is resent within about two heartbeat intervals. */
LQ_TEST(lost_entries_are_resent)
{
    engines.is_cut[1][3] = true;
    ck_assert(lq_engines_submit(&engines, 1, "lost"));
    lq_engines_run_until_idle(&engines);
    engines.is_cut[1][3] = false;
    lq_engines_advance(&engines, 2 * LQ_ENGINES_HEARTBEAT_MS + 2);
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index,
                      lq_raftlog_last(&one->log).index);
}

LQ_TEST(a_lagging_peer_catches_up_quickly)
{
    uint64_t since;
    lq_engines_stop(&engines, 3);
    for (int i = 0; i < 3000; i++) {
        ck_assert(lq_engines_submit(&engines, 1, "while it was away"));
        lq_engines_run_until_idle(&engines);
    }
    lq_engines_start(&engines, 3);
    since = engines.now_ms;
    while (lq_raftlog_last(&engines.nodes[3].log).index < lq_raftlog_last(&one->log).index) {
        lq_engines_advance(&engines, 1);
        ck_assert_uint_lt(engines.now_ms, since + 300);
    }
}

/* Responses take 200 ms, and many entries are created in the meantime. The peers must still receive
 * each entry as it is created. */
LQ_TEST(a_far_peer_keeps_up)
{
    engines.latency_ms = 100;
    for (int ms = 0; ms < 1500; ms++) {
        for (int i = 0; i < 6; i++) {
            ck_assert(lq_engines_submit(&engines, 1, "one of many"));
        }
        lq_engines_advance(&engines, 1);
    }
    ck_assert_uint_ge(lq_raftlog_last(&engines.nodes[3].log).index + 6 * 101,
                      lq_raftlog_last(&one->log).index);
    ck_assert_uint_ge(lq_engine_match(one->engine, 3) + 6 * 202, lq_raftlog_last(&one->log).index);
}

/* Entries that were in flight when a link broke are resent as soon as it is reestablished. */
LQ_TEST(a_new_link_resumes_after_the_match_index)
{
    uint64_t since;
    engines.is_cut[1][3] = true;
    for (int i = 0; i < 10; i++) {
        ck_assert(lq_engines_submit(&engines, 1, "lost"));
    }
    lq_engines_run_until_idle(&engines);
    lq_engine_peer_linked(one->engine, 3, false);
    engines.is_cut[1][3] = false;
    since = engines.now_ms;
    lq_engine_peer_linked(one->engine, 3, true);
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_eq(engines.now_ms, since);
    ck_assert_uint_eq(lq_raftlog_last(&engines.nodes[3].log).index,
                      lq_raftlog_last(&one->log).index);
}

/* ---- Leadership transfer. */

LQ_TEST(a_transfer_waits_for_the_whole_log)
{
    engines.is_cut[1][2] = true;
    ck_assert(lq_engines_submit(&engines, 1, "not there yet"));
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_lt(lq_engine_match(one->engine, 2), lq_raftlog_last(&one->log).index);
    ck_assert(!lq_engine_transfer(one->engine, 2));
    ck_assert(!lq_engine_is_transferring(one->engine));
    ck_assert(lq_engines_submit(&engines, 1, "goes on"));
    engines.is_cut[1][2] = false;
    lq_engines_advance(&engines, 3 * LQ_ENGINES_HEARTBEAT_MS);
    ck_assert_uint_eq(lq_engine_match(one->engine, 2), lq_raftlog_last(&one->log).index);
    ck_assert(lq_engine_transfer(one->engine, 2));
    lq_engines_advance(&engines, 20);
    ck_assert_int_eq(lq_engine_role(engines.nodes[2].engine), LQ_ENGINE_LEADER);
    ck_assert_uint_eq(lq_engines_elect(&engines), 2);
    ck_assert(lq_engines_submit(&engines, 2, "and on"));
}

LQ_TEST(a_failed_transfer_times_out_and_can_be_retried)
{
    uint64_t term = lq_engine_term(one->engine);
    engines.is_cut[1][2] = true; /* TimeoutNow is lost */
    ck_assert(lq_engine_transfer(one->engine, 2));
    ck_assert(lq_engine_is_transferring(one->engine));
    ck_assert(!lq_engines_submit(&engines, 1, "not now"));
    ck_assert(!lq_engine_transfer(one->engine, 3));
    engines.is_cut[1][2] = false;
    lq_engines_advance(&engines, LQ_ENGINES_ELECTION_MS + 2 * LQ_ENGINES_HEARTBEAT_MS);
    ck_assert(!lq_engine_is_transferring(one->engine));
    ck_assert_uint_eq(lq_engine_term(one->engine), term);
    ck_assert(lq_engines_submit(&engines, 1, "again"));
    lq_engines_advance(&engines, 10);
    ck_assert_uint_eq(lq_engine_commit(one->engine), lq_raftlog_last(&one->log).index);
    ck_assert(lq_engine_transfer(one->engine, 2));
    lq_engines_advance(&engines, 20);
    ck_assert_int_eq(lq_engine_role(engines.nodes[2].engine), LQ_ENGINE_LEADER);
}

LQ_TEST(an_invalid_transfer_is_refused)
{
    ck_assert(!lq_engine_transfer(one->engine, 1));
    ck_assert(!lq_engine_transfer(one->engine, 9));
    ck_assert(!lq_engine_transfer(engines.nodes[2].engine, 3));
    ck_assert_ptr_null(lq_engine_fault(one->engine));
}
