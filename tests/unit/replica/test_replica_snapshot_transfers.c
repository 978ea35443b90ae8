/* Tests snapshots from the leader: chunked transfers, full disks and corrupt files. */
#include "lq_replica_impl.h"
#include "lq_replica_limits.h"
#include "lq_test.h"
#include "support/replica_snapshot_fixture.h"

/* How long a follower may take to catch up, including libraft's retries of a failed transfer. */
#define CATCH_UP_MS 60000

LQ_FIXTURE(.setup = set_up, .teardown = tear_down, .timeout_s = 60);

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
    uint64_t index = lq_nodes_status(&nodes, 1).applied_index;
    while (nodes.now_ms < until && (!lq_nodes_status(&nodes, 3).is_serving ||
                                    lq_nodes_status(&nodes, 3).applied_index < index)) {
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

LQ_TEST(only_two_files_stay_after_repeated_installs)
{
    struct lq_snapshot_name name;
    uint64_t newest, oldest;
    for (int i = 0; i < 4; i++) {
        lq_nodes_partition(&nodes, 3, true);
        take_locks(SNAPSHOT_ENTRIES + 8);
        lq_nodes_partition(&nodes, 3, false);
        lq_nodes_advance(&nodes, 500);
    }
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 4);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 2);
    ck_assert(lq_replica_want_snapshot(replica_of(3), newest, &name) && !name.is_incoming);
    check_node_3();
}

LQ_TEST(a_restarted_leader_sends_the_snapshot_that_it_started_from)
{
    lq_nodes_kill(&nodes, 3);
    take_locks(3 * SNAPSHOT_ENTRIES);
    start_again(1);
    start_again(2);
    lq_nodes_start(&nodes, 3);
    wait_for_node_3();
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    ck_assert_uint_eq(n_refused, 0);
}

LQ_TEST(a_chunk_that_was_read_for_an_earlier_link_is_not_sent)
{
    struct lq_hello hello;
    lq_nodes_kill(&nodes, 3);
    take_locks(SNAPSHOT_ENTRIES + 16);
    nodes.nodes[1].holds_disk = true;
    lq_nodes_start(&nodes, 3);
    for (int i = 0; i < 500 && !lq_nodes_is_pending(&nodes, 1, LQ_EFFECT_SNAPSHOT_READ); i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert(lq_nodes_is_pending(&nodes, 1, LQ_EFFECT_SNAPSHOT_READ));
    hello = lq_replica_hello(replica_of(3), 1);
    lq_replica_link_down(replica_of(1), 3, false);
    ck_assert_int_eq(lq_replica_link_up(replica_of(1), &hello), LQ_LINK_OK);
    nodes.nodes[1].holds_disk = false;
    lq_nodes_advance(&nodes, 0);
    ck_assert_uint_eq(n_chunks, 0);
    wait_for_node_3();
}

LQ_TEST(the_monitor_records_the_entries_that_a_snapshot_skipped)
{
    struct lq_monitor monitor;
    lq_monitor_init(&monitor, 0);
    lq_nodes_kill(&nodes, 3);
    take_locks(SNAPSHOT_ENTRIES + 8);
    lq_nodes_start(&nodes, 3);
    lq_replica_monitor(replica_of(3), &monitor);
    wait_for_node_3();
    ck_assert_uint_eq(monitor.n_gaps, 2);
    ck_assert(monitor.gaps[0].kind == LQ_GAP_SNAPSHOT && monitor.gaps[1].kind == LQ_GAP_START);
    ck_assert_uint_eq(monitor.gaps[0].index, lq_nodes_status(&nodes, 3).snapshot_index);
    ck_assert_uint_eq(monitor.index, lq_nodes_status(&nodes, 3).applied_index);
    lq_nodes_kill(&nodes, 3);
    lq_monitor_done(&monitor);
}

/* Node 4 never served, so only the members before the snapshot show that it was removed. */
LQ_TEST(a_node_tells_a_peer_that_a_snapshot_shows_to_be_removed)
{
    const struct lq_message ping = {.kind = LQ_MESSAGE_PING};
    lq_nodes_start(&nodes, 4);
    lq_nodes_partition(&nodes, 4, true);
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_ADD, 4, "node4:1"),
                     LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 100);
    lq_nodes_partition(&nodes, 3, true);
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_REMOVE, 4, NULL),
                     LQ_CHANGE_STARTED);
    take_locks(SNAPSHOT_ENTRIES + 8);
    nodes.is_cut[1][3] = nodes.is_cut[3][1] = false;
    lq_nodes_advance(&nodes, 500);
    lq_nodes_deliver(&nodes, 4, 3, &ping);
    lq_nodes_deliver(&nodes, 4, 3, &ping);
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(nodes.nodes[3].n_sent[LQ_MESSAGE_REMOVED], 1);
    ck_assert_uint_eq(nodes.nodes[3].last_note[LQ_NOTE_MEMBERS].a,
                      nodes.nodes[1].last_note[LQ_NOTE_MEMBERS].a);
}

LQ_TEST(a_transfer_postpones_snapshots_until_the_log_is_four_times_as_long)
{
    uint64_t index;
    lq_nodes_kill(&nodes, 3);
    take_locks(SNAPSHOT_ENTRIES + 8);
    pass_below = 1024;
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 500);
    index = lq_nodes_status(&nodes, 1).snapshot_index;
    take_locks(3 * SNAPSHOT_ENTRIES);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).snapshot_index, index);
    take_locks(SNAPSHOT_ENTRIES + 8);
    ck_assert_uint_gt(lq_nodes_status(&nodes, 1).snapshot_index, index);
    /* Another leader has another snapshot, which replaces the partial file. */
    ck_assert_ptr_nonnull(lq_nodes_temporary_file(&nodes, 3));
    lq_nodes_lead(&nodes, 2);
    pass_below = UINT64_MAX;
    wait_for_node_3();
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

/* Returns the first chunk of a snapshot that node 3 would accept from node 1. */
static struct lq_message first_chunk(void)
{
    uint64_t term = lq_nodes_status(&nodes, 3).term;
    return (struct lq_message){.kind = LQ_MESSAGE_CHUNK,
                               .term = term,
                               .index = 10000,
                               .index_term = term,
                               .total = 4,
                               .bytes = (const uint8_t *)"ab",
                               .len = 2};
}

static bool starts_transfer(uint32_t from, const struct lq_message *chunk)
{
    const struct lq_snapshot_receiving *receiving = &replica_of(3)->snapshots.receiving;
    lq_nodes_deliver(&nodes, from, 3, chunk);
    return receiving->is_active && receiving->name.index == chunk->index;
}

LQ_TEST(a_stale_or_impossible_chunk_starts_no_transfer)
{
    const struct lq_message good = first_chunk();
    struct lq_message bad[] = {good, good, good, good, good};
    bad[0].term--;
    bad[1].index_term = 0;
    bad[2].index_term++;
    bad[3].total = 1;
    bad[4].total = UINT64_C(1) << 50;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(!starts_transfer(1, &bad[i]), "chunk %zu", i);
    }
    ck_assert(!starts_transfer(2, &good));
    ck_assert(starts_transfer(1, &good));
}

LQ_TEST(a_chunk_of_another_snapshot_does_not_continue_the_file)
{
    struct lq_message next = first_chunk();
    ck_assert(starts_transfer(1, &next));
    next.offset = 2;
    struct lq_message other[] = {next, next, next, next};
    other[0].index++;
    other[1].index_term--;
    other[2].check++;
    other[3].total++;
    for (size_t i = 0; i < sizeof other / sizeof *other; i++) {
        lq_nodes_deliver(&nodes, 1, 3, &other[i]);
        ck_assert_uint_eq(replica_of(3)->snapshots.receiving.have, 2);
    }
}

LQ_TEST(a_result_for_another_snapshot_does_not_end_the_transfer)
{
    const struct lq_snapshot_sending *sending = &lq_peer_find(replica_of(1), 3)->sending;
    pass_below = 1024;
    lq_nodes_kill(&nodes, 3);
    take_locks(SNAPSHOT_ENTRIES + 8);
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 500);
    const struct lq_message refusal = {.kind = LQ_MESSAGE_CHUNK_RESULT,
                                       .index = sending->name.index,
                                       .check = sending->check,
                                       .is_refused = true};
    struct lq_message results[] = {refusal, refusal, refusal, refusal};
    results[0].index--;
    results[1].check++;
    results[2].offset = sending->total + 1;
    for (size_t i = 0; i < 4; i++) {
        lq_nodes_deliver(&nodes, 3, 1, &results[i]);
        ck_assert_int_eq(sending->is_active, i < 3);
    }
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
    ck_assert_uint_le(n_refused, 5); /* the leader pauses for 2 s after each */
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_SNAPSHOT_DAMAGED], 0);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
    pass_below = UINT64_MAX;
    wait_for_node_3();
    check_node_3();
}

enum damage { FLIPPED_STATE, FLIPPED_CHECKSUM, TRUNCATED, DELETED, N_DAMAGES };

/* Has the leader take a snapshot of its whole log, and damages the file. */
static void damage_a_new_snapshot(enum damage damage)
{
    uint64_t index = lq_nodes_status(&nodes, 1).applied_index;
    struct lq_nodes_file *file = nodes.nodes[1].files;
    struct lq_snapshot_name name;
    (void)lq_replica_want_snapshot(replica_of(1), index, &name);
    lq_nodes_advance(&nodes, 100);
    ck_assert(lq_replica_want_snapshot(replica_of(1), index, &name));
    while (!file->is_finished || file->name.index != name.index) {
        file++;
    }
    if (damage == DELETED) {
        lq_nodes_queue_disk_effect(
            &nodes.nodes[1],
            &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DELETE, .snapshot = name});
    } else if (damage == TRUNCATED) {
        file->len /= 2;
    } else {
        file->bytes[damage == FLIPPED_STATE ? file->len / 2 : file->len - 1] ^= 1;
    }
}

/* Node 3's attempts to register would grow the log until an ordinary snapshot is due. */
static enum lq_nodes_fate drop_registrations(uint32_t from, uint32_t to,
                                             const struct lq_message *message)
{
    (void)to;
    return from == 3 && message->kind == LQ_MESSAGE_OPEN ? LQ_NODES_DROP : LQ_NODES_PASS;
}

/* In the second half of the cases, no lock is held, so the log does not grow by itself. */
LQ_LOOP_TEST(a_leader_replaces_its_damaged_snapshot, 0, 2 * N_DAMAGES)
{
    lq_nodes_kill(&nodes, 3);
    if (_i < N_DAMAGES) {
        outgrow_the_log();
    } else {
        lq_rig_send_text(client, "A 0 10 1 expires");
        lq_nodes_advance(&nodes, 15000);
        ck_assert_uint_eq(n_locks_at(1), 0);
    }
    damage_a_new_snapshot((enum damage)(_i % N_DAMAGES));
    nodes.filter = drop_registrations;
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 5000);
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_SNAPSHOT_DAMAGED], 1);
    ck_assert_uint_eq(nodes.nodes[1].last_note[LQ_NOTE_SNAPSHOT_DAMAGED].b,
                      _i % N_DAMAGES < TRUNCATED);
    nodes.filter = count_chunks;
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

/* The file is intact. In the last run, it is also the one that the leader announced. */
LQ_LOOP_TEST(only_the_announced_snapshot_is_finished, 0, 9)
{
    const struct lq_message chunk = first_chunk();
    struct lq_snapshot_load *load;
    struct lq_nodes_file *file;
    lag_and_hold_before_verification();
    file = lq_nodes_temporary_file(&nodes, 3);
    ck_assert_ptr_nonnull(file);
    load = lq_snapshot_load_new((struct lq_snapfile_input){.bytes = file->bytes, .len = file->len},
                                UINT32_MAX, nodes.options.secret);
    load->total += _i == 0;
    load->check += _i == 1;
    load->head.cluster += _i == 2;
    load->head.index += _i == 3;
    load->head.term += _i == 4;
    load->head.members_index *= _i != 5;
    load->head.members_index += _i == 6 ? load->head.index : 0;
    if (_i == 7) {
        lq_table_free(load->table);
        load->table = NULL;
    }
    lq_replica_snapshot_restored(replica_of(3), load);
    lq_snapshot_load_free(load);
    ck_assert_int_eq(replica_of(3)->snapshots.receiving.is_finishing, _i == 8);
    ck_assert_int_eq(starts_transfer(1, &chunk), _i != 8);
}

/* Runs node 3's stalled disk until the received file has its final name. */
static void finish_the_file(void)
{
    for (int i = 0; i < 10 && lq_nodes_temporary_file(&nodes, 3) != NULL; i++) {
        lq_nodes_advance(&nodes, 100);
        lq_nodes_run_disk(&nodes, &nodes.nodes[3]);
    }
    nodes.nodes[3].holds_disk = false;
}

LQ_TEST(a_restart_completes_an_install_that_the_journal_lacks)
{
    lag_and_hold_before_verification();
    finish_the_file();
    start_again(3);
    wait_for_node_3();
    ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 0);
    check_node_3();
}

LQ_TEST(a_file_that_is_finished_without_a_leader_is_deleted)
{
    uint64_t newest, oldest;
    lag_and_hold_before_verification();
    lq_nodes_kill(&nodes, 1);
    lq_nodes_kill(&nodes, 2);
    finish_the_file();
    lq_nodes_advance(&nodes, 100);
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 0);
    lq_nodes_start(&nodes, 1);
    wait_for_node_3();
}

LQ_TEST(a_node_that_has_stopped_installs_nothing)
{
    lag_and_hold_before_verification();
    lq_nodes_run_disk(&nodes, &nodes.nodes[3]);
    lq_nodes_advance(&nodes, 100);
    lq_replica_link_refused(replica_of(3), 1, LQ_LINK_NOT_MEMBER);
    lq_replica_snapshot_finished(replica_of(3), true);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 3).snapshot_index, 0);
}

/* The disk finishes node 3's own snapshot only after the one from the leader. */
LQ_TEST(an_install_discards_the_snapshot_that_the_node_was_taking)
{
    struct lq_nodes_node *node = &nodes.nodes[3];
    struct lq_snapshot_name name;
    struct lq_effect finish;
    uint64_t newest, oldest;
    lq_nodes_partition(&nodes, 3, true);
    take_locks(SNAPSHOT_ENTRIES + 8);
    node->holds_disk = true;
    ck_assert(!lq_replica_want_snapshot(replica_of(3), 1, &name));
    lq_nodes_advance(&nodes, 100);
    finish = node->pending[--node->n_pending];
    ck_assert_int_eq(finish.kind, LQ_EFFECT_SNAPSHOT_FINISH);
    node->holds_disk = false;
    lq_nodes_partition(&nodes, 3, false);
    lq_nodes_advance(&nodes, 500);
    lq_nodes_queue_disk_effect(node, &finish);
    wait_for_node_3();
    ck_assert_uint_eq(lq_nodes_finished_files(&nodes, 3, &newest, &oldest), 1);
    check_node_3();
}

/* Writing these locks takes node 3 longer than receiving them. Run 1 ends early, to reveal leaks. */
LQ_LOOP_TEST(an_install_deletes_the_partial_file_of_an_own_snapshot, 0, 2)
{
    struct lq_snapshot_name name;
    for (int i = 0; i < 3000; i++) {
        take_lock(5);
    }
    lq_nodes_advance(&nodes, 200);
    lq_nodes_partition(&nodes, 3, true);
    take_locks(SNAPSHOT_ENTRIES + 16);
    lq_nodes_partition(&nodes, 3, false);
    for (int i = 0; i < 1000 && n_chunks == 0; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert(
        !lq_replica_want_snapshot(replica_of(3), lq_nodes_status(&nodes, 3).applied_index, &name));
    lq_nodes_advance(&nodes, 2);
    ck_assert_ptr_nonnull(replica_of(3)->snapshots.taking.snapshot);
    if (_i == 0) {
        wait_for_node_3();
        ck_assert_uint_eq(nodes.nodes[3].notes[LQ_NOTE_INSTALLED], 1);
        ck_assert_ptr_null(lq_nodes_temporary_file(&nodes, 3));
    }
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
