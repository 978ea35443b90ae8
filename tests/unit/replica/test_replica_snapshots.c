/* Tests a node's own snapshots: when they are taken, failures, and which files are kept. */
#include "lq_mem.h"
#include "lq_replica_impl.h"
#include "lq_replica_limits.h"
#include "lq_test.h"
#include "support/replica_snapshot_fixture.h"

/* The delay before a snapshot is retried after it failed on a full disk. Matches lq_snapshotter.c.
 */
#define RETRY_MS 5000

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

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

LQ_TEST(snapshot_bytes_triggers_snapshots_and_limits_the_log)
{
    nodes.options.snapshot_entries = nodes.options.trailing_entries = 100000;
    nodes.options.snapshot_bytes = 10000;
    start_again(2);
    for (int i = 0; i < 45; i++) {
        take_lock(900);
        lq_nodes_advance(&nodes, 10);
    }
    ck_assert_uint_eq(nodes.nodes[2].notes[LQ_NOTE_SNAPSHOT], 4);
    ck_assert_uint_eq(nodes.nodes[2].last_note[LQ_NOTE_SNAPSHOT].a,
                      lq_nodes_status(&nodes, 2).snapshot_index);
    ck_assert_uint_le(lq_nodes_status(&nodes, 2).log_bytes, 2 * nodes.options.snapshot_bytes);
}

LQ_TEST(segments_are_deleted_as_the_log_is_compacted)
{
    size_t n = 0;
    take_locks(6 * SNAPSHOT_ENTRIES);
    for (size_t i = 0; i < LQ_NODES_SEGMENTS; i++) {
        n += nodes.nodes[2].segments[i] != NULL;
    }
    ck_assert_uint_le(n, 3);
}

LQ_TEST(a_snapshot_that_the_journal_lacks_is_recorded_at_the_next_start)
{
    hold_an_own_snapshot();
    lq_nodes_run_disk(&nodes, &nodes.nodes[2]);
    nodes.nodes[2].holds_disk = false;
    start_again(2);
    ck_assert_uint_eq(replica_of(2)->store.journal.state.tail.mark.index, SNAPSHOT_ENTRIES);
}

static void fill_a_segment_by_restarts(void)
{
    uint64_t number = replica_of(2)->store.journal.segment.number;
    for (int i = 0; i < 100; i++) {
        start_again(2);
    }
    ck_assert_uint_gt(replica_of(2)->store.journal.segment.number, number);
}

/* Makes an installed snapshot node 2's whole log, and kills its peers. Returns its boot number. */
static uint64_t leave_node_2_with_only_a_snapshot(void)
{
    struct lq_replica_status status;
    lq_nodes_kill(&nodes, 2);
    take_locks(2 * SNAPSHOT_ENTRIES);
    pass_below = 0; /* the transfer begins, and ends only under the next filter */
    lq_nodes_start(&nodes, 2);
    lq_nodes_advance(&nodes, 500);
    nodes.filter = no_entries_to_two;
    lq_nodes_advance(&nodes, 5000);
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 3);
    status = lq_nodes_status(&nodes, 2);
    ck_assert_uint_eq(status.snapshot_index, status.last_index);
    return status.boot;
}

/* The oldest segment shows that the disk lacks a later boot that a peer knows, as after a rollback.
 */
LQ_TEST(restarts_without_a_leader_keep_the_boot_history)
{
    const struct lq_message message = {.kind = LQ_MESSAGE_LAST_BOOT,
                                       .boot = leave_node_2_with_only_a_snapshot() + 1};
    struct lq_effect effect;
    fill_a_segment_by_restarts();
    lq_nodes_start(&nodes, 1);
    lq_nodes_advance(&nodes, 0);
    lq_nodes_deliver(&nodes, 1, 2, &message);
    ck_assert(lq_replica_next_effect(replica_of(2), &effect));
    ck_assert(effect.kind == LQ_EFFECT_STOP && effect.is_rolled_back);
}

LQ_TEST(a_full_disk_deletes_segments_without_a_leader)
{
    uint64_t oldest;
    (void)leave_node_2_with_only_a_snapshot();
    fill_a_segment_by_restarts();
    oldest = replica_of(2)->store.journal.ends.oldest;
    nodes.nodes[2].is_full = true;
    for (int i = 0; i < 100 && !lq_store_is_full(&replica_of(2)->store); i++) {
        ck_assert_ptr_nonnull(nodes.nodes[2].segments[oldest]);
        start_again(2);
    }
    ck_assert_ptr_null(nodes.nodes[2].segments[oldest]);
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
