/* Tests creating a new cluster from a survivor's disk or from a backup. The resulting files are
 * loaded through lq_recovery into a replica, which must serve clients and stay isolated from the
 * old cluster. */
#include "lq_frame.h"
#include "lq_peer_message.h"
#include "lq_quarantine.h"
#include "lq_replica.h"
#include "support/disaster_recovery_rig.h"

/* ---- A test node that runs on the recovered files. Its disk completes writes immediately. */

struct node {
    struct lq_replica *replica;
    struct files files;
    uint64_t now_ms;
    struct lq_request *request; /* the pending request */
    struct lq_answer answer;    /* the latest response to `request` */
};

static void node_start(struct node *node, const struct lq_buffer *snapshot, uint32_t id)
{
    struct lq_recovery *recovery = read_disk(NEW_CLUSTER, &node->files, snapshot, LQ_RECOVERY_GOOD);
    struct lq_replica_options options;
    lq_replica_defaults(&options);
    options.cluster = NEW_CLUSTER;
    options.node = id;
    options.limits = table_limits;
    options.seed = 5;
    options.segment_bytes = SEGMENT_BYTES;
    memcpy(options.secret, secret, sizeof secret);
    node->now_ms += 1000;
    node->replica = lq_replica_new(&options, recovery, node->now_ms);
    lq_replica_probed_all(node->replica);
    lq_recovery_free(recovery);
}

static void node_init(struct node *node, const struct lq_disaster_recovery *result, uint32_t id)
{
    *node = (struct node){.now_ms = 77777};
    memcpy(files_add(&node->files, 1, result->segment.len), result->segment.bytes,
           result->segment.len);
    node_start(node, &result->snapshot, id);
}

static void node_done(struct node *node)
{
    lq_replica_free(node->replica);
    files_done(&node->files);
    free(node->request);
}

/* Executes the replica's I/O requests (effects). Returns the type of the disk request whose
 * completion must still be reported to the replica, or -1. */
static int act(struct node *node)
{
    struct lq_effect effect;
    int pending = -1;
    while (lq_replica_next_effect(node->replica, &effect)) {
        if (effect.kind == LQ_EFFECT_SEGMENT) {
            (void)files_add(&node->files, effect.write.number, SEGMENT_BYTES);
            files_write(&node->files, &effect.seal);
        }
        if (effect.kind == LQ_EFFECT_SEGMENT || effect.kind == LQ_EFFECT_WRITE) {
            files_write(&node->files, &effect.write);
        }
        if (effect.kind <= LQ_EFFECT_WRITE) {
            ck_assert_int_eq(pending, -1);
            pending = (int)effect.kind;
        }
        if (effect.kind == LQ_EFFECT_STOP) {
            ck_abort_msg("stopped: %s", effect.text);
        }
    }
    return pending;
}

static void turn(struct node *node)
{
    struct lq_backend *backend = lq_replica_backend(node->replica);
    struct lq_answer answer;
    int pending;
    lq_replica_wake(node->replica, node->now_ms);
    lq_replica_iterate(node->replica);
    backend->ops->begin(backend, node->now_ms);
    backend->ops->end(backend);
    lq_replica_flush(node->replica);
    while ((pending = act(node)) >= 0) {
        if (pending == LQ_EFFECT_ALLOCATE) {
            lq_replica_allocated(node->replica, node->now_ms);
        } else if (pending == LQ_EFFECT_SEGMENT) {
            lq_replica_segment_ready(node->replica);
        } else {
            lq_replica_written(node->replica);
        }
        lq_replica_flush(node->replica);
    }
    while (backend->ops->take(backend, &answer)) {
        node->answer = answer;
    }
}

static void run_for(struct node *node, uint64_t ms)
{
    for (uint64_t end_ms = node->now_ms + ms; node->now_ms < end_ms; node->now_ms++) {
        turn(node);
    }
}

/* Sends a request with a 2 s lease, runs the node for 50 ms, and returns the response. */
static enum lq_answer_kind send_request(struct node *node, enum lq_op op, const char *key,
                                        uint64_t token)
{
    struct lq_backend *backend = lq_replica_backend(node->replica);
    free(node->request);
    node->request = calloc(1, sizeof *node->request + strlen(key));
    node->request->op = (uint8_t)op;
    node->request->limit = 1;
    node->request->lease_ms = 2000;
    node->request->key_len = (uint16_t)strlen(key);
    node->request->token = token;
    memcpy(node->request->key, key, strlen(key));
    node->answer = (struct lq_answer){0};
    backend->ops->submit(backend, node->request);
    run_for(node, 50);
    ck_assert_ptr_eq(node->answer.request, node->request);
    return node->answer.kind;
}

static void end_quarantine(struct node *node)
{
    ck_assert_int_eq(send_request(node, LQ_OP_ACQUIRE, "c", 0), LQ_ANSWER_QUARANTINED);
    ck_assert_int_eq(lq_replica_end_quarantine(node->replica, LQ_QUARANTINE_END),
                     LQ_CHANGE_STARTED);
}

/* ---- Checks shared by recover and restore. */

/* Checks that the lock table has no waiters, and that the new node is the only one registered to
 * submit commands (the only origin). */
static void check_origins(const struct node *node)
{
    const struct lq_table *table = lq_replica_table(node->replica);
    struct lq_origin_state origins[2];
    ck_assert_uint_eq(lq_table_origins(table, origins, 2), 1);
    ck_assert(origins[0].is_open);
    ck_assert_uint_eq(origins[0].id.incarnation, lq_replica_status(node->replica).incarnation);
    ck_assert_uint_eq(lq_table_counts(table).waiters, 0);
}

/* Checks that a lock from the old cluster is still held. `origin` and `seq` identify the command
 * that acquired the lock: the submitting node and the command's sequence number. The table must no
 * longer link the lock to that command, because a new node may reuse the old node's id. */
static void check_held(const struct lq_table *table, struct lq_origin_id origin, uint64_t seq,
                       const char *key, uint64_t token, uint64_t stamp_ms)
{
    struct lq_holder holder;
    struct lq_outcome grant;
    ck_assert(lq_table_grant(table, (const uint8_t *)key, strlen(key), token, &holder));
    ck_assert_uint_eq(holder.end_ms, stamp_ms + holder.lease_ms + 1);
    ck_assert_int_ne(
        lq_table_acquire_status(table, origin, seq, (const uint8_t *)key, strlen(key), &grant),
        LQ_ACQUIRE_HOLDING);
}

/* Checks that the new node is the leader and serves clients. The old cluster's locks must still be
 * held, and must not be granted again before their leases end. */
static void check_new_cluster(struct node *node, uint64_t last_token)
{
    const struct lq_table *table = lq_replica_table(node->replica);
    run_for(node, 400);
    end_quarantine(node);
    run_for(node, 50);
    ck_assert_int_eq(lq_replica_status(node->replica).role, LQ_REPLICA_LEADER);
    ck_assert(lq_replica_status(node->replica).is_serving);
    ck_assert_uint_eq(lq_replica_members(node->replica)->n, 1);
    check_origins(node);
    check_held(table, one, 1, "a", 1, 5000);
    check_held(table, three, 2, "b", 2, 3000);
    ck_assert_int_eq(send_request(node, LQ_OP_ACQUIRE, "c", 0), LQ_ANSWER_GRANTED);
    ck_assert_uint_eq(node->answer.token, last_token + LQ_DISASTER_RECOVERY_TOKENS + 1);
    ck_assert_int_eq(send_request(node, LQ_OP_ACQUIRE, "a", 0), LQ_ANSWER_TIMEOUT);
    ck_assert_int_eq(send_request(node, LQ_OP_RELEASE, "b", 2), LQ_ANSWER_RELEASED);
    run_for(node, 9000);
    ck_assert_int_eq(send_request(node, LQ_OP_ACQUIRE, "a", 0), LQ_ANSWER_TIMEOUT);
    run_for(node, 500); /* passes the end of the lease, 10,001 ms after the node started */
    ck_assert_int_eq(send_request(node, LQ_OP_ACQUIRE, "a", 0), LQ_ANSWER_GRANTED);
    ck_assert_uint_eq(node->answer.token, last_token + LQ_DISASTER_RECOVERY_TOKENS + 2);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* ---- Recovering from a surviving node's disk. */

/* Recovers from the log alone, and from a snapshot plus the entries after it. */
LQ_LOOP_TEST(a_survivor_creates_a_cluster, 0, 2)
{
    struct lq_disaster_recovery result;
    struct node node;
    recover(&old.files, _i == 0 ? NULL : &backup, &result);
    ck_assert_uint_eq(result.old_cluster, CLUSTER);
    ck_assert_uint_eq(result.last_index, LAST_INDEX);
    ck_assert_uint_eq(result.last_term, LAST_TERM);
    ck_assert_uint_eq(result.index, LAST_INDEX + 1);
    ck_assert_uint_eq(result.term, SEEN_TERM + 1);
    ck_assert_uint_eq(result.keys, 2);
    ck_assert_uint_eq(result.dropped, 2);
    ck_assert_uint_eq(result.last_token, 2 + LQ_DISASTER_RECOVERY_TOKENS);
    ck_assert_ptr_nonnull(strstr(result.text, "2 locks held, 2 waiters dropped"));
    ck_assert_ptr_null(strstr(result.text, "not a voter"));
    ck_assert_uint_eq(result.segment.len, SEGMENT_BYTES);
    node_init(&node, &result, NODE);
    check_new_cluster(&node, 2);
    ck_assert_uint_ge(lq_replica_status(node.replica).boot, BOOT + 1);
    node_done(&node);
    lq_disaster_recovery_done(&result);
}

/* Recovery with and without a snapshot gives the same state, which matches the old log. */
LQ_TEST(recovered_state_matches_the_old_log)
{
    struct lq_disaster_recovery from_log, from_both;
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_buffer state = {0};
    struct lq_snapfile_head head;
    struct lq_table *back;
    uint64_t check;
    recover(&old.files, NULL, &from_log);
    recover(&old.files, &backup, &from_both);
    ck_assert_uint_eq(from_log.snapshot.len, from_both.snapshot.len);
    ck_assert_mem_eq(from_log.snapshot.bytes, from_both.snapshot.bytes, from_log.snapshot.len);
    ck_assert_mem_eq(from_log.segment.bytes, from_both.segment.bytes, SEGMENT_BYTES);
    ck_assert_int_eq(lq_snapfile_read(from_log.snapshot.bytes, from_log.snapshot.len, UINT64_MAX,
                                      &head, &state, &check),
                     LQ_SNAPFILE_OK);
    back = lq_snapshot_restore(state.bytes, state.len, secret);
    lq_table_disaster_recovery(table, LQ_DISASTER_RECOVERY_TOKENS, 0);
    lq_table_forget_origins(table, (struct lq_origin_id){NODE, (uint64_t)BOOT << 32 | 1});
    lq_table_raise_level(table, &(struct lq_level_entry){.level = 5});
    lq_table_set_instance(table, lq_table_instance(back));
    ck_assert_uint_eq(lq_table_digest(back), lq_table_digest(table));
    ck_assert_uint_eq(lq_table_counts(back).time_ms, 5000);
    lq_table_free(back);
    lq_table_free(table);
    lq_buffer_done(&state);
    lq_disaster_recovery_done(&from_log);
    lq_disaster_recovery_done(&from_both);
}

/* The new node restarts from its own files, and its cluster can be recovered in turn. */
LQ_TEST(a_recovered_cluster_restarts_and_can_be_recovered_again)
{
    struct lq_disaster_recovery first, second;
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_recovery *recovery;
    struct node node;
    recover(&old.files, &backup, &first);
    node_init(&node, &first, NODE);
    run_for(&node, 500);
    end_quarantine(&node);
    ck_assert_int_eq(send_request(&node, LQ_OP_ACQUIRE, "c", 0), LQ_ANSWER_GRANTED);
    lq_replica_free(node.replica);
    node_start(&node, &first.snapshot, NODE);
    run_for(&node, 500);
    ck_assert_int_eq(send_request(&node, LQ_OP_ACQUIRE, "c", 0), LQ_ANSWER_TIMEOUT);
    ck_assert_uint_ge(lq_replica_status(node.replica).boot, BOOT + 2);
    recovery = read_disk(NEW_CLUSTER, &node.files, &first.snapshot, LQ_RECOVERY_GOOD);
    check_refused(lq_disaster_recovery_recover(recovery, &options, &second), &second,
                  "a different id");
    lq_recovery_free(recovery);
    recovery = read_disk(NEW_CLUSTER, &node.files, &first.snapshot, LQ_RECOVERY_GOOD);
    options.cluster = 0xC3;
    ck_assert(lq_disaster_recovery_recover(recovery, &options, &second));
    ck_assert_uint_eq(second.last_token, first.last_token + 1 + LQ_DISASTER_RECOVERY_TOKENS);
    ck_assert_uint_eq(second.keys, 3);
    ck_assert(second.term > first.term && second.index > first.index + 1);
    lq_recovery_free(recovery);
    node_done(&node);
    lq_disaster_recovery_done(&first);
    lq_disaster_recovery_done(&second);
}

/* A batch that was in flight during a crash does not prevent recovery. */
LQ_TEST(a_torn_batch_is_left_out)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_buffer bytes;
    struct lq_journal_write write;
    struct lq_recovery *recovery;
    struct lq_disaster_recovery result;
    uint8_t type = make_entry(1, &bytes);
    memset(lq_buffer_extend(&bytes, 2000), 0, 2000);
    put_bytes(&old, LAST_INDEX + 1, type, &bytes);
    write = rig_finish(&old);
    write.len = 2 * LQ_SECTOR;
    files_write(&old.files, &write);
    recovery = read_disk(CLUSTER, &old.files, &backup, LQ_RECOVERY_TORN);
    ck_assert(lq_disaster_recovery_recover(recovery, &options, &result));
    ck_assert_uint_eq(result.last_index, LAST_INDEX);
    lq_recovery_free(recovery);
    lq_disaster_recovery_done(&result);
    lq_buffer_done(&bytes);
}

/* If a snapshot from the leader is ahead of this node's journal, recovery uses the snapshot. */
LQ_TEST(a_snapshot_ahead_of_the_journal)
{
    struct lq_disaster_recovery result;
    struct lq_table *table = table_at(LAST_INDEX);
    struct lq_snapfile_head head = {
        .cluster = CLUSTER, .index = 90, .term = SEEN_TERM + 3, .members_index = 1};
    struct lq_buffer installed = file_of(head, table);
    struct node node;
    recover(&old.files, &installed, &result);
    ck_assert_uint_eq(result.index, 91);
    ck_assert_uint_eq(result.term, SEEN_TERM + 4);
    node_init(&node, &result, NODE);
    check_new_cluster(&node, 2);
    node_done(&node);
    lq_disaster_recovery_done(&result);
    lq_buffer_done(&installed);
    lq_table_free(table);
}

/* ---- The old cluster comes back. */

LQ_TEST(old_and_new_clusters_stay_isolated)
{
    struct lq_hello hello = {.level = 1, .cluster = CLUSTER, .from = 1, .to = NODE, .boot = 1};
    struct lq_recovery *recovery;
    struct lq_disaster_recovery result;
    struct files both = {0};
    struct node node;
    recover(&old.files, &backup, &result);
    node_init(&node, &result, NODE);
    run_for(&node, 500);
    ck_assert_int_eq(lq_replica_link_up(node.replica, &hello), LQ_LINK_WRONG_CLUSTER);
    /* Simulate an old node that kept its id, but was wiped and configured for the new cluster. */
    hello.cluster = NEW_CLUSTER;
    hello.is_blank = true;
    ck_assert_int_eq(lq_replica_link_up(node.replica, &hello), LQ_LINK_OLD_LEVEL);
    hello.level = LQ_LEVEL_MAX;
    hello.since = hello.boot;
    ck_assert_int_eq(lq_replica_link_up(node.replica, &hello), LQ_LINK_OK);
    recovery = read_disk(NEW_CLUSTER, &old.files, NULL, LQ_RECOVERY_CORRUPT);
    ck_assert_ptr_nonnull(
        strstr(lq_recovery_text(recovery), lq_journal_fault_text(LQ_JOURNAL_OTHER_CLUSTER)));
    lq_recovery_free(recovery);
    recovery = lq_recovery_new(NEW_CLUSTER, NODE, secret);
    ck_assert(!lq_recovery_snapshot(recovery, backup.bytes, backup.len));
    lq_recovery_free(recovery);
    /* A directory that mixes journal segments of both clusters is rejected as corrupt. */
    memcpy(files_add(&both, 1, SEGMENT_BYTES), result.segment.bytes, SEGMENT_BYTES);
    memcpy(files_add(&both, 2, SEGMENT_BYTES), old.files.bytes[0], SEGMENT_BYTES);
    recovery = read_disk(0, &both, &result.snapshot, LQ_RECOVERY_CORRUPT);
    lq_recovery_free(recovery);
    files_done(&both);
    node_done(&node);
    lq_disaster_recovery_done(&result);
}

/* ---- Restoring from a backup. */

/* Each case restores the backup under a different node id: that of the node that took the backup,
 * that of another member, and an unknown id. `boot` is the lowest boot number expected after the
 * restored node's first start. */
static const struct {
    uint32_t node;
    uint64_t boot;
} restored[] = {{NODE, BOOT + 1}, {1, 2}, {9, 2}};

LQ_TABLE_TEST(a_backup_creates_a_cluster, restored)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_disaster_recovery result;
    struct lq_buffer full = snapshot_at(LAST_INDEX, CLUSTER);
    struct node node;
    options.node = restored[_i].node;
    if (!lq_disaster_recovery_restore(full.bytes, full.len, &options, &result)) {
        ck_abort_msg("refused: %s", result.text);
    }
    ck_assert_uint_eq(result.old_cluster, CLUSTER);
    ck_assert_uint_eq(result.index, LAST_INDEX + 1);
    ck_assert_uint_eq(result.term, LAST_TERM + 1);
    ck_assert_uint_eq(result.dropped, 2);
    node_init(&node, &result, options.node);
    check_new_cluster(&node, 2);
    ck_assert_uint_ge(lq_replica_status(node.replica).boot, restored[_i].boot);
    node_done(&node);
    lq_disaster_recovery_done(&result);
    lq_buffer_done(&full);
}

/* A backup contains only the state at the time it was taken. */
LQ_TEST(a_restore_has_only_the_state_of_the_backup)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_disaster_recovery result;
    ck_assert(lq_disaster_recovery_restore(backup.bytes, backup.len, &options, &result));
    ck_assert_uint_eq(result.last_index, 4);
    ck_assert_uint_eq(result.keys, 1);
    ck_assert_uint_eq(result.last_token, 1 + LQ_DISASTER_RECOVERY_TOKENS);
    lq_disaster_recovery_done(&result);
}

/* A restored cluster derives its first token from the wall clock, so that its tokens exceed those
 * of earlier restores of the same backup.
 *
 * The clock may also yield a token below the backup's last token. Tokens could then be reused, so
 * the operator gets a warning. */
LQ_TEST(repeated_restores_do_not_reuse_tokens)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_disaster_recovery first, second, third;
    options.wall_us = UINT64_C(1800000000000000);
    ck_assert(lq_disaster_recovery_restore(backup.bytes, backup.len, &options, &first));
    ck_assert_uint_eq(first.last_token, options.wall_us);
    ck_assert_ptr_null(strstr(first.text, "wall clock"));
    options.wall_us += 1000000;
    ck_assert(lq_disaster_recovery_restore(backup.bytes, backup.len, &options, &second));
    ck_assert_uint_eq(second.last_token, options.wall_us);
    options.cluster = 0xC3;
    options.wall_us = first.last_token - 1;
    ck_assert(
        lq_disaster_recovery_restore(first.snapshot.bytes, first.snapshot.len, &options, &third));
    ck_assert_uint_eq(third.last_token, first.last_token + LQ_DISASTER_RECOVERY_TOKENS);
    ck_assert_ptr_nonnull(strstr(third.text, "wall clock"));
    lq_disaster_recovery_done(&first);
    lq_disaster_recovery_done(&second);
    lq_disaster_recovery_done(&third);
}
