/* Tests failed snapshots, chunked transfers, corrupt incoming snapshots, and which files are kept.
 */
#include "lq_mem.h"
#include "lq_replica_impl.h"
#include "lq_replica_limits.h"
#include "lq_test.h"
#include "support/replica_disk.h"
#include "support/replica_fixture.h"

#include <stdio.h>
#include <string.h>

/* The delay before a snapshot is retried after it failed on a full disk. Matches lq_snapshotter.c.
 */
#define RETRY_MS 5000

/* How long a follower may take to catch up, including libraft's retries of a failed transfer. */
#define CATCH_UP_MS 60000

#define SNAPSHOT_ENTRIES 64

static struct lq_rig_client *client;
static struct lq_rand rand_of_keys;
static unsigned n_locks;

/* Counters for the snapshot messages that were sent. */
static uint64_t n_chunks, n_results, n_refused, offset_max;
static uint64_t pass_below; /* chunks at or above this offset are dropped */

static enum lq_nodes_fate count_chunks(uint32_t from, uint32_t to, const struct lq_message *message)
{
    (void)from;
    (void)to;
    if (message->kind == LQ_MESSAGE_CHUNK && message->offset >= pass_below) {
        return LQ_NODES_DROP;
    }
    if (message->kind == LQ_MESSAGE_CHUNK) {
        n_chunks++;
        offset_max = message->offset > offset_max ? message->offset : offset_max;
    }
    n_results += message->kind == LQ_MESSAGE_CHUNK_RESULT;
    n_refused += message->kind == LQ_MESSAGE_CHUNK_RESULT && message->is_refused;
    return LQ_NODES_PASS;
}

static void set_up_nodes(unsigned n)
{
    lq_nodes_init(&nodes, n);
    nodes.options.snapshot_entries = SNAPSHOT_ENTRIES;
    nodes.options.trailing_entries = 4;
    (void)lq_nodes_form(&nodes, n);
    lq_nodes_lead(&nodes, 1);
    client = lq_nodes_connect(&nodes, 1);
    n_locks = 0;
    n_chunks = n_results = n_refused = offset_max = 0;
    pass_below = UINT64_MAX;
    nodes.filter = count_chunks;
    rand_of_keys = lq_rand_of(lq_test_seed(), 1);
}

static void set_up(void)
{
    set_up_nodes(3);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

/* ---- Acquiring locks, with one or many per entry. */

/* Acquires one more lock, with a random, incompressible key of `key_len` characters. */
static void take_lock(size_t key_len)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    char key[1024];
    int head = snprintf(key, sizeof key, "%u-", n_locks);
    for (size_t i = (size_t)head; i < key_len; i++) {
        key[i] = letters[lq_rand_below(&rand_of_keys, sizeof letters - 1)];
    }
    key[key_len > (size_t)head ? key_len : (size_t)head] = 0;
    lq_rig_send_text(client, "A 0 255 %u %s", ++n_locks, key);
}

static void take_locks(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        take_lock(8);
        lq_nodes_advance(&nodes, 4);
    }
}

static void take_large_locks(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        take_lock(900);
        if (i % 8 == 7) {
            lq_nodes_advance(&nodes, 2);
        }
    }
    lq_nodes_advance(&nodes, 100);
}

static uint64_t n_locks_at(uint32_t id)
{
    return lq_table_counts(lq_replica_table(replica_of(id))).keys;
}

static void start_again(uint32_t id)
{
    lq_nodes_kill(&nodes, id);
    lq_nodes_advance(&nodes, 10);
    lq_nodes_start(&nodes, id);
    lq_nodes_advance(&nodes, 1000);
}

/* ---- Local snapshots. */

/* Brings node 2 to a halt in the middle of taking a snapshot:
 * 1. Runs the cluster until node 2 has stored the entry that triggers a snapshot, but has not
 *    applied that entry yet.
 * 2. Stalls node 2's disk.
 * 3. Runs until node 2 is waiting for the disk to finish the snapshot file. */
static void hold_an_own_snapshot(void)
{
    struct lq_replica_status status = {0};
    for (int i = 0; i < 2 * SNAPSHOT_ENTRIES && !nodes.nodes[2].holds_disk; i++) {
        lq_nodes_advance(&nodes, 60);
        take_lock(8);
        lq_nodes_advance(&nodes, 1);
        status = lq_nodes_status(&nodes, 2);
        nodes.nodes[2].holds_disk = status.durable_index >= SNAPSHOT_ENTRIES;
    }
    ck_assert_uint_lt(status.applied_index, SNAPSHOT_ENTRIES);
    ck_assert_uint_eq(status.durable_index, status.last_index);
    ck_assert_uint_eq(status.snapshot_index, 0);
    ck_assert(nodes.nodes[2].holds_disk);
    lq_nodes_advance(&nodes, 100);
    ck_assert(lq_nodes_is_pending(&nodes, 2, LQ_EFFECT_SNAPSHOT_FINISH));
    ck_assert_ptr_nonnull(lq_nodes_temporary_file(&nodes, 2));
}

LQ_TEST(a_requested_snapshot_is_taken_once)
{
    struct lq_replica *replica = replica_of(2);
    struct lq_snapshot_name name = {0};
    uint64_t index;
    take_locks(3);
    index = lq_nodes_status(&nodes, 2).applied_index;
    ck_assert(!lq_replica_want_snapshot(replica, index + 1000, &name));
    take_locks(3);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).snapshot_index, 0);
    for (int i = 0; i < 10 && !lq_replica_want_snapshot(replica, index, &name); i++) {
        take_locks(1);
    }
    ck_assert_uint_ge(name.index, index);
    take_locks(10);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).snapshot_index, name.index);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).snapshot_index, 0);
    start_again(2);
    ck_assert_uint_eq(n_locks_at(2), n_locks);
}

/* An urgent snapshot of these few records would otherwise be written in one event loop iteration. */
LQ_TEST(a_batch_of_long_records_is_limited_in_bytes)
{
    struct lq_replica *replica = replica_of(2);
    uint64_t snapshot_bytes = replica->options.snapshot_bytes;
    for (int i = 0; i < 4; i++) {
        for (int k = 0; k < 128; k++) {
            take_lock(1000);
        }
        lq_nodes_advance(&nodes, 100);
    }
    ck_assert_uint_eq(n_locks_at(2), n_locks);
    replica->options.snapshot_bytes = 1;
    lq_snapshotter_iterate(replica);
    ck_assert_ptr_nonnull(replica->snapshots.taking.snapshot);
    ck_assert_uint_le(replica->snapshots.taking.offset, 300000);
    replica->options.snapshot_bytes = snapshot_bytes;
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).snapshot_index, 0);
    start_again(2);
    ck_assert_uint_eq(n_locks_at(2), n_locks);
}

LQ_TEST(a_local_snapshot_is_retried_after_a_full_disk)
{
    uint64_t newest, oldest, first = lq_nodes_status(&nodes, 2).first_index;
    hold_an_own_snapshot();
    lq_nodes_drop_pending(&nodes, 2, LQ_EFFECT_SNAPSHOT_FINISH);
    lq_replica_snapshot_failed(replica_of(2), false);
    nodes.nodes[2].holds_disk = false;
    lq_nodes_advance(&nodes, 20);
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 2)); /* the file was deleted */
    take_locks(SNAPSHOT_ENTRIES);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).snapshot_index, 0);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 2).first_index, first);
    /* Other nodes are unaffected. */
    ck_assert_uint_gt(lq_nodes_status(&nodes, 1).snapshot_index, 0);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 2, &newest, &oldest), 0);
    lq_nodes_advance(&nodes, RETRY_MS);
    ck_assert_uint_ge(lq_nodes_status(&nodes, 2).snapshot_index, SNAPSHOT_ENTRIES);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).first_index, first);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 2, &newest, &oldest), 1);
    ck_assert_uint_eq(newest, lq_nodes_status(&nodes, 2).snapshot_index);
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 2));
    start_again(2);
    ck_assert(lq_nodes_status(&nodes, 2).is_serving);
    ck_assert_uint_eq(n_locks_at(2), n_locks);
}

/* The I/O layer may report a failure late, or twice. */
LQ_TEST(a_spurious_failure_report_is_ignored)
{
    lq_replica_snapshot_failed(replica_of(2), false);
    lq_replica_snapshot_failed(replica_of(2), true);
    take_locks(2 * SNAPSHOT_ENTRIES);
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_ge(lq_nodes_status(&nodes, 2).snapshot_index, SNAPSHOT_ENTRIES);
    lq_replica_snapshot_failed(replica_of(2), false);
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(n_refused, 0);
    ck_assert_uint_eq(n_locks_at(2), n_locks);
}

LQ_TEST(the_two_newest_files_stay)
{
    uint64_t newest, oldest, last = 0, before = 0;
    for (int i = 0; i < 400; i++) {
        uint64_t index = lq_nodes_status(&nodes, 3).snapshot_index;
        if (index != last) {
            size_t n = lq_nodes_finished_files(&nodes, 3, &newest, &oldest);
            before = last;
            last = index;
            ck_assert_uint_eq(newest, last);
            ck_assert_uint_eq(n, before == 0 ? 1 : 2);
            ck_assert_uint_eq(oldest, before == 0 ? last : before);
            ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3));
        }
        take_locks(1);
    }
    ck_assert_uint_ge(before, 3 * SNAPSHOT_ENTRIES);
    /* After this restart, the node knows only about its newest snapshot file. The older file
     * therefore stays on disk until the next restart. */
    start_again(3);
    take_locks(3 * SNAPSHOT_ENTRIES);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_le(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 3);
    ck_assert_uint_eq(newest, lq_nodes_status(&nodes, 3).snapshot_index);
    start_again(3);
    ck_assert_uint_eq(n_locks_at(3), n_locks);
}

/* The newest snapshot file is lost, but the journal still records its index. A new snapshot must
 * not have a lower index. */
LQ_TEST(no_snapshot_is_taken_below_a_lost_one)
{
    struct lq_nodes_node *node = &nodes.nodes[3];
    struct lq_message append = {.kind = LQ_MESSAGE_APPEND};
    struct lq_snapshot_name name;
    uint64_t newest, oldest;
    nodes.options.trailing_entries = 1000; /* the log reaches back to the older snapshot */
    start_again(3);
    take_locks(2 * SNAPSHOT_ENTRIES + 20);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 2);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 10);
    for (size_t i = 0; i < sizeof node->files / sizeof node->files[0]; i++) {
        if (node->files[i].name.index == newest) {
            lq_free(node->files[i].bytes);
            node->files[i] = (struct lq_nodes_file){0};
        }
    }
    lq_nodes_partition(&nodes, 3, true);
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 10);
    append.term = append.prev_term = lq_nodes_status(&nodes, 1).term;
    append.commit = append.prev_index = oldest + 5;
    lq_engine_receive(node->replica->engine, 1, &append);
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).applied_index, append.commit);
    ck_assert(!lq_replica_want_snapshot(node->replica, append.commit, &name));
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).snapshot_index, oldest);
    lq_nodes_partition(&nodes, 3, false);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_ge(lq_nodes_status(&nodes, 3).snapshot_index, newest);
}

/* ---- Snapshots from the leader. */

/* Grows the log until a node that is down can catch up only from a snapshot of several hundred
 * kilobytes. */
static void outgrow_the_log(void)
{
    take_large_locks(800);
    take_locks(SNAPSHOT_ENTRIES + 8);
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 1).first_index, 100);
}

static void make_node_3_lag(void)
{
    lq_nodes_kill(&nodes, 3);
    outgrow_the_log();
    lq_nodes_start(&nodes, 3);
}

/* Waits until node 3 serves and has caught up. */
static void wait_for_node_3(void)
{
    uint64_t until = nodes.now_ms + CATCH_UP_MS;
    while (nodes.now_ms < until && !lq_nodes_status(&nodes, 3).is_serving) {
        lq_nodes_advance(&nodes, 10);
    }
    ck_assert(lq_nodes_status(&nodes, 3).is_serving);
    lq_nodes_advance(&nodes, 200);
    /* Compare with node 1 and not with a fixed count, because some leases may have ended. */
    ck_assert_uint_eq(n_locks_at(3), n_locks_at(1));
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3));
}

/* Checks that node 3 has stored the snapshot that it received, and that after a restart it has all
 * locks and serves clients. */
static void check_node_3(void)
{
    struct lq_rig_client *third;
    uint64_t newest, oldest;
    ck_assert_uint_ge(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 1);
    ck_assert_uint_eq(newest, lq_nodes_status(&nodes, 3).snapshot_index);
    ck_assert_uint_eq(lq_replica_members(replica_of(3))->n, 3);
    start_again(3);
    ck_assert_uint_eq(n_locks_at(3), n_locks_at(1));
    third = lq_nodes_connect(&nodes, 3);
    lq_rig_send_text(third, "A 0 60 7 of-three");
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_rig_recv_count(third, LQ_OP_ACQUIRE), 1);
}

LQ_TEST(a_large_snapshot_is_sent_in_chunks)
{
    make_node_3_lag();
    wait_for_node_3();
    ck_assert_uint_ge(offset_max, 3 * LQ_CHUNK_BYTES);
    ck_assert_uint_ge(n_chunks, 4);
    ck_assert_uint_ge(n_results, 4);
    ck_assert_uint_eq(n_refused, 0);
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    check_node_3();
}

/* The transfer resumes from the follower's current offset. */
LQ_TEST(lost_chunks_are_resent)
{
    pass_below = 2 * LQ_CHUNK_BYTES;
    make_node_3_lag();
    lq_nodes_advance(&nodes, 2000);
    ck_assert_ptr_nonnull(lq_nodes_temporary_file(&nodes, 3));
    ck_assert_uint_eq(lq_nodes_temporary_file(&nodes, 3)->len, 2 * LQ_CHUNK_BYTES);
    pass_below = UINT64_MAX;
    n_chunks = 0;
    wait_for_node_3();
    ck_assert_uint_gt(n_chunks, 0);
    check_node_3();
}

static void wait_for_a_refusal(void)
{
    ck_assert_uint_eq(n_refused, 0);
    for (int i = 0; i < 50 && n_refused == 0; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert_uint_eq(n_refused, 1);
}

LQ_TEST(a_transfer_restarts_after_a_full_disk)
{
    struct lq_nodes_file *file;
    pass_below = LQ_CHUNK_BYTES;
    make_node_3_lag();
    lq_nodes_advance(&nodes, 500);
    file = lq_nodes_temporary_file(&nodes, 3);
    ck_assert_ptr_nonnull(file);
    ck_assert(file->name.is_incoming);
    ck_assert_uint_eq(file->len, LQ_CHUNK_BYTES);
    lq_replica_snapshot_failed(replica_of(3), true);
    wait_for_a_refusal();
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3));
    pass_below = UINT64_MAX;
    wait_for_node_3();
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    check_node_3();
}

/* While the disk stays full, the leader keeps retrying and the follower keeps running. */
LQ_TEST(a_disk_that_stays_full_only_delays_the_transfer)
{
    uint64_t newest, oldest;
    pass_below = LQ_CHUNK_BYTES;
    make_node_3_lag();
    for (int i = 0; i < 10000; i++) {
        lq_nodes_advance(&nodes, 1);
        if (lq_nodes_temporary_file(&nodes, 3) != NULL) {
            lq_replica_snapshot_failed(replica_of(3), true);
        }
    }
    ck_assert_uint_ge(n_refused, 2);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
    pass_below = UINT64_MAX;
    wait_for_node_3();
    check_node_3();
}

/* Stalls node 3's disk after the whole incoming snapshot is in a temporary file, but before the
 * node has read that file back to verify it. */
static void hold_before_verification(void)
{
    uint64_t newest, oldest;
    for (int i = 0; i < 3000 && !nodes.nodes[3].holds_disk; i++) {
        const struct lq_nodes_file *file;
        lq_nodes_advance(&nodes, 1);
        file = lq_nodes_temporary_file(&nodes, 3);
        nodes.nodes[3].holds_disk = file != NULL && file->len >= 3 * LQ_CHUNK_BYTES;
    }
    for (int i = 0; i < 3000 && !lq_nodes_is_pending(&nodes, 3, LQ_EFFECT_SNAPSHOT_LOAD); i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert(lq_nodes_is_pending(&nodes, 3, LQ_EFFECT_SNAPSHOT_LOAD));
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
}

static void lag_and_hold_before_verification(void)
{
    make_node_3_lag();
    hold_before_verification();
}

LQ_TEST(a_corrupt_incoming_file_is_discarded)
{
    uint64_t newest, oldest;
    struct lq_nodes_file *file;
    lag_and_hold_before_verification();
    file = lq_nodes_temporary_file(&nodes, 3);
    ck_assert_ptr_nonnull(file);
    file->bytes[lq_rand_below(&rand_of_keys, file->len)] ^=
        (uint8_t)(1 << lq_rand_below(&rand_of_keys, 8));
    nodes.nodes[3].holds_disk = false;
    lq_nodes_advance(&nodes, 1);
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3)); /* the file was deleted */
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 0);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).snapshot_index, 0);
    wait_for_node_3();
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    check_node_3();
}

/* The file is valid, but finishing it fails because the disk is full. */
LQ_TEST(a_valid_file_is_resent_if_the_disk_fills_at_the_end)
{
    uint64_t newest, oldest;
    struct lq_nodes_file *file;
    lag_and_hold_before_verification();
    file = lq_nodes_temporary_file(&nodes, 3);
    ck_assert_ptr_nonnull(file);
    lq_replica_snapshot_loaded(replica_of(3), file->bytes, file->len);
    lq_nodes_drop_pending(&nodes, 3, LQ_EFFECT_SNAPSHOT_LOAD);
    lq_nodes_advance(&nodes, 100);
    ck_assert(lq_nodes_is_pending(&nodes, 3, LQ_EFFECT_SNAPSHOT_FINISH));
    lq_nodes_drop_pending(&nodes, 3, LQ_EFFECT_SNAPSHOT_FINISH);
    lq_replica_snapshot_failed(replica_of(3), true);
    nodes.nodes[3].holds_disk = false;
    wait_for_a_refusal();
    ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3));
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
    wait_for_node_3();
    check_node_3();
}

/* The follower is slow to load a large snapshot, and the leader takes more snapshots in the
 * meantime. The leader must not compact the entries that the follower needs next, so one transfer
 * is enough. */
LQ_TEST(entries_after_a_snapshot_are_kept_until_it_is_installed)
{
    struct lq_nodes_file *file;
    lag_and_hold_before_verification();
    take_locks(4 * SNAPSHOT_ENTRIES);
    file = lq_nodes_temporary_file(&nodes, 3);
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 1).snapshot_index, file->name.index);
    nodes.nodes[3].holds_disk = false;
    wait_for_node_3();
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    check_node_3();
}

/* The leader once caught up by installing a snapshot, so its log has no entries up to that
 * snapshot's index. The leader now sends the same snapshot to a follower, and takes a newer
 * snapshot during the transfer. In this situation libraft cannot send the entries that follow the
 * first snapshot. It must send the newer snapshot as well. */
LQ_TEST(a_second_snapshot_is_sent_if_the_log_cannot_continue)
{
    lq_nodes_done(&nodes);
    set_up_nodes(5);
    lq_nodes_kill(&nodes, 2);
    lq_nodes_kill(&nodes, 3);
    outgrow_the_log();
    lq_nodes_start(&nodes, 2);
    lq_nodes_advance(&nodes, 2000);
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_INSTALLED], 1);
    lq_nodes_lead(&nodes, 2);
    client = lq_nodes_connect(&nodes, 2);
    lq_nodes_start(&nodes, 3);
    hold_before_verification();
    take_locks(5 * SNAPSHOT_ENTRIES);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 2).snapshot_index,
                      lq_nodes_temporary_file(&nodes, 3)->name.index);
    nodes.nodes[3].holds_disk = false;
    lq_nodes_advance(&nodes, 5000);
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 2);
    wait_for_node_3();
}

LQ_TEST(commits_continue_while_a_snapshot_is_taken)
{
    struct lq_snapshot_name name;
    uint64_t index;
    for (unsigned i = 0; i < 2000; i++) {
        take_lock(8);
        if (i % 200 == 0) {
            lq_nodes_advance(&nodes, 4);
        }
    }
    lq_nodes_advance(&nodes, 100);
    index = lq_nodes_status(&nodes, 1).applied_index;
    ck_assert(!lq_replica_want_snapshot(replica_of(1), index, &name));
    take_locks(2);
    ck_assert_uint_eq(n_locks_at(1), 2002);
    ck_assert(!lq_replica_want_snapshot(replica_of(1), index, &name));
    lq_nodes_advance(&nodes, 12);
    ck_assert(lq_replica_want_snapshot(replica_of(1), index, &name));
}
