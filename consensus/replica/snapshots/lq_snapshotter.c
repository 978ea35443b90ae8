/* Takes snapshots of this node's state. A snapshot is written incrementally while commands are
 * still being applied. Once the file is complete, a MARK record in the journal refers to it. The
 * log entries that the snapshot covers can then be discarded. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_replica_impl.h"

/* Maximum number of records (locks, shared holders and waiters) written per event loop iteration.
 * Writing this many takes about a millisecond. */
#define BATCH_RECORDS 1000

/* A batch also ends once it has this many bytes, because long keys and values make a record up to
 * twenty times as large as usual. The size is checked after every SLICE_RECORDS records. */
#define BATCH_BYTES   ((size_t)256 * 1024)
#define SLICE_RECORDS 16

/* Number of records written per millisecond when the snapshot is not urgent. All nodes take their
 * snapshots at the same time. Without this rate limit, every commit would wait for each node to
 * write a batch. */
#define PACED_RECORDS 128

/* If a backup is waiting for a snapshot, the snapshot is written fast enough to finish within this
 * time. A backup can take longer, because it may have to wait for two snapshots. */
#define BACKUP_MS 3000

/* Delay before retrying a snapshot that failed because the disk was full. */
#define RETRY_MS 5000

/* Writing a snapshot pauses while the queued I/O requests exceed this many bytes. */
#define EFFECT_BYTES_MAX (UINT64_C(8) << 20)

static void end_taking(struct lq_replica *replica)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    lq_snapshot_end(taking->snapshot);
    lq_snapfile_free(taking->writer);
    lq_buffer_done(&taking->state);
    lq_buffer_done(&taking->file);
    *taking = (struct lq_snapshot_job){.retry_ms = taking->retry_ms};
}

void lq_snapshotter_done(struct lq_replica *replica)
{
    end_taking(replica);
    lq_repair_done(replica);
    lq_table_free(replica->snapshots.restored);
    lq_snapshotter_retire_table(replica, NULL);
}

void lq_snapshotter_retire_table(struct lq_replica *replica, struct lq_table *table)
{
    (void)lq_table_free_part(replica->snapshots.old_table, UINT64_MAX);
    replica->snapshots.old_table = table;
}

void lq_snapshotter_abort(struct lq_replica *replica)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    if (taking->is_finishing) {
        taking->is_dropped = true; /* discard the snapshot once the disk has finished it */
        return;
    }
    if (taking->snapshot == NULL) {
        return;
    }
    lq_effects_put(&replica->effects,
                   &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DROP, .snapshot = taking->name});
    end_taking(replica);
}

/* ---- Taking a snapshot. */

/* Returns whether the entries or bytes applied since the last snapshot have reached `times` times
 * the snapshot threshold. */
static bool has_grown(const struct lq_replica *replica, uint64_t times)
{
    const struct lq_snapshotter *snapshots = &replica->snapshots;
    const struct lq_replica_options *options = &replica->options;
    return replica->applied - snapshots->newest.name.index >= times * options->snapshot_entries ||
           replica->applied_bytes - snapshots->bytes_at >= times * options->snapshot_bytes;
}

/* Returns whether a backup needs a new snapshot now. Returns false while a follower is receiving
 * the latest snapshot, because a new snapshot would force that transfer to restart. */
static bool is_wanted_for_backup(const struct lq_replica *replica)
{
    return replica->snapshots.wanted > replica->snapshots.newest.name.index &&
           !lq_transfer_is_pinned(replica);
}

bool lq_replica_want_snapshot(struct lq_replica *replica, uint64_t index,
                              struct lq_snapshot_name *ret_name)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    if (snapshots->newest.name.index != 0 && snapshots->newest.name.index >= index) {
        *ret_name = snapshots->newest.name;
        return true;
    }
    if (index <= replica->applied && index > snapshots->wanted) {
        snapshots->wanted = index;
    }
    return false;
}

static bool is_wanted_for_repair(const struct lq_replica *replica)
{
    return lq_repair_is_needed(replica) && replica->applied > replica->snapshots.newest.name.index;
}

static bool is_due(const struct lq_replica *replica)
{
    return replica->applied > replica->snapshots.newest.name.index && has_grown(replica, 1) &&
           (has_grown(replica, 4) || !lq_transfer_is_pinned(replica));
}

bool lq_snapshotter_is_overdue(const struct lq_replica *replica)
{
    return (has_grown(replica, 2) || is_wanted_for_backup(replica) ||
            is_wanted_for_repair(replica)) &&
           replica->snapshots.taking.snapshot == NULL && !replica->snapshots.taking.is_finishing &&
           !replica->snapshots.is_marking;
}

static bool may_begin(const struct lq_replica *replica)
{
    const struct lq_snapshotter *snapshots = &replica->snapshots;
    /* The journal stores the index of the newest snapshot (`mark.index`), and that index must never
     * decrease. The applied index can be lower if the newest snapshot was corrupt and the node
     * started from an older one. In that case, take no snapshot until the applied index has caught
     * up. */
    if (replica->applied < replica->store.journal.state.tail.mark.index) {
        return false;
    }
    return snapshots->taking.snapshot == NULL && !snapshots->taking.is_finishing &&
           !snapshots->is_marking && replica->now_ms >= snapshots->taking.retry_ms &&
           !snapshots->receiving.is_finishing && !snapshots->receiving.is_loading &&
           !lq_engine_is_installing(replica->engine) &&
           replica->applied <= lq_engine_last_stored(replica->engine) &&
           !lq_store_is_full(&replica->store);
}

static void begin(struct lq_replica *replica)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    struct lq_snapfile_head head = {.cluster = replica->options.cluster,
                                    .index = replica->applied,
                                    .term = lq_raftlog_term_of(&replica->log, replica->applied),
                                    .members_index = replica->replay.members_index,
                                    .members = replica->replay.members};
    struct lq_table_counts counts = lq_table_counts(replica->table);
    LQ_CHECK(head.term != 0);
    lq_buffer_init(&taking->state);
    lq_buffer_init(&taking->file);
    taking->name = (struct lq_snapshot_name){.index = head.index, .term = head.term};
    taking->members = replica->replay.members;
    taking->members_index = replica->replay.members_index;
    taking->offset = 0;
    taking->n_records = counts.keys + counts.sharers + counts.waiters;
    taking->batch_ms = replica->now_ms;
    taking->writer = lq_snapfile_begin(&head, &taking->file);
    taking->snapshot = lq_snapshot_begin(replica->table, &taking->state);
    replica->snapshots.bytes_at = replica->applied_bytes;
    replica->snapshots.wanted = 0;
}

static void write_out(struct lq_replica *replica)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    struct lq_effect effect = {
        .kind = LQ_EFFECT_SNAPSHOT_WRITE, .snapshot = taking->name, .offset = taking->offset};
    if (taking->file.len > 0) {
        taking->offset += taking->file.len;
        lq_effects_move(&replica->effects, &effect, &taking->file);
    }
}

/* Returns how many records to write in the next batch. BATCH_RECORDS means that the snapshot is urgent
 * and runs without pauses. */
static uint64_t next_batch_size(const struct lq_replica *replica)
{
    const struct lq_snapshotter *snapshots = &replica->snapshots;
    uint64_t since_ms = replica->now_ms - snapshots->taking.batch_ms + 1;
    uint64_t owed =
        is_wanted_for_backup(replica) ? snapshots->taking.n_records * since_ms / BACKUP_MS : 0;
    if (owed >= BATCH_RECORDS ||
        replica->applied_bytes - snapshots->bytes_at >= replica->options.snapshot_bytes / 2) {
        return BATCH_RECORDS;
    }
    return owed > PACED_RECORDS ? owed : PACED_RECORDS;
}

/* Encodes at most `n_records` records. Returns true once the snapshot is complete. */
static bool encode_batch(struct lq_snapshot_job *taking, uint64_t n_records)
{
    bool is_complete = false;
    while (!is_complete && n_records > 0 && taking->state.len < BATCH_BYTES) {
        uint64_t n = lq_earlier(n_records, SLICE_RECORDS);
        is_complete = lq_snapshot_step(taking->snapshot, n, &taking->state);
        n_records -= n;
    }
    return is_complete;
}

static void step(struct lq_replica *replica)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    uint64_t n_records = next_batch_size(replica);
    bool is_complete = encode_batch(taking, n_records);
    taking->batch_ms = replica->now_ms + (n_records < BATCH_RECORDS);
    lq_snapfile_add(taking->writer, taking->state.bytes, taking->state.len, &taking->file);
    taking->state.len = 0;
    if (is_complete) {
        lq_snapfile_end(taking->writer, &taking->file, &taking->total, &taking->check);
        lq_snapshot_end(taking->snapshot);
        taking->snapshot = NULL;
        taking->is_finishing = true;
    }
    write_out(replica);
    if (is_complete) {
        lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_FINISH,
                                                              .snapshot = taking->name});
    }
}

static bool is_taking(const struct lq_replica *replica)
{
    return replica->snapshots.taking.snapshot != NULL && replica->effects.bytes < EFFECT_BYTES_MAX;
}

uint64_t lq_snapshotter_deadline(const struct lq_replica *replica)
{
    if (replica->snapshots.old_table != NULL || replica->snapshots.is_compacting) {
        return 0;
    }
    return is_taking(replica) ? replica->snapshots.taking.batch_ms : LQ_NEVER;
}

void lq_snapshotter_iterate(struct lq_replica *replica)
{
    bool must_begin = may_begin(replica) && (is_due(replica) || is_wanted_for_backup(replica) ||
                                             is_wanted_for_repair(replica));
    if (must_begin) {
        begin(replica);
    }
    if (lq_table_free_part(replica->snapshots.old_table, BATCH_RECORDS)) {
        replica->snapshots.old_table = NULL;
    }
    if (is_taking(replica) && replica->now_ms >= replica->snapshots.taking.batch_ms) {
        step(replica);
    }
    replica->snapshots.is_compacting = lq_engine_compact(replica->engine);
    /* The segments hold the boot history, which a rolled-back disk must not lose merely by
     * restarting without a leader. But a full disk may need the space in order to elect one. */
    if (replica->boots.latest.is_active || lq_store_is_full(&replica->store)) {
        lq_store_trim(&replica->store, replica->log.base.index + 1);
    }
}

/* ---- Finished snapshots: compacting the log and removing old files. */

/* Returns the index up to which the log may be compacted after a snapshot at `index`. Some entries
 * that the snapshot covers are retained:
 * - Recent entries are retained for slow followers, within a memory limit.
 * - A follower that is receiving a snapshot needs all entries after that snapshot.
 * - The snapshot's last entry is retained, because libraft needs its term to send the next entry.
 */
static uint64_t keep_from(const struct lq_replica *replica, uint64_t index)
{
    const struct lq_replica_options *options = &replica->options;
    uint64_t from = index, bytes = 0;
    while (from > replica->log.base.index && bytes < options->snapshot_bytes &&
           (from == index || index - from < options->trailing_entries)) {
        bytes += lq_raftlog_at(&replica->log, from)->len + sizeof(struct lq_raftlog_entry);
        from--;
    }
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_snapshot_sending *sending = &replica->peers[i].sending;
        if (sending->is_active && sending->name.index <= from) {
            from = sending->name.index - 1;
        }
    }
    return from > replica->log.base.index ? from : replica->log.base.index;
}

static void remove_file(struct lq_replica *replica, const struct lq_snapshot_name *name)
{
    lq_effects_put(&replica->effects,
                   &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DELETE, .snapshot = *name});
}

void lq_snapshotter_use(struct lq_replica *replica, const struct lq_durable_snapshot *finished,
                        enum lq_journal_kind mark)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    snapshots->retired = snapshots->before;
    snapshots->before = snapshots->newest.name;
    snapshots->newest = *finished;
    snapshots->newest.name.is_incoming = false;
    snapshots->is_marking = true;
    snapshots->mark_position =
        lq_store_put(&replica->store, &(struct lq_journal_record){.kind = (uint8_t)mark,
                                                                  .index = finished->name.index,
                                                                  .term = finished->name.term});
}

static void finished_own(struct lq_replica *replica)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    struct lq_snapshot_job *taking = &snapshots->taking;
    struct lq_durable_snapshot finished = {.name = taking->name,
                                           .total = taking->total,
                                           .check = taking->check,
                                           .members_index = taking->members_index,
                                           .members = taking->members};
    bool is_useful = !taking->is_dropped && !snapshots->is_marking &&
                     finished.name.index > snapshots->newest.name.index;
    end_taking(replica);
    if (is_useful) {
        lq_snapshotter_use(replica, &finished, LQ_JOURNAL_MARK);
    } else if (finished.name.index != snapshots->newest.name.index &&
               finished.name.index != snapshots->before.index) {
        remove_file(replica, &finished.name);
    }
}

void lq_replica_snapshot_finished(struct lq_replica *replica, bool is_incoming)
{
    if (replica->stop != NULL) {
        return;
    }
    if (is_incoming) {
        lq_transfer_finished(replica);
    } else {
        LQ_CHECK(replica->snapshots.taking.is_finishing);
        finished_own(replica);
    }
}

void lq_replica_snapshot_failed(struct lq_replica *replica, bool is_incoming)
{
    struct lq_snapshot_job *taking = &replica->snapshots.taking;
    if (replica->stop != NULL) {
        return;
    }
    if (is_incoming) {
        lq_transfer_failed(replica);
    } else if (taking->snapshot != NULL || taking->is_finishing) {
        taking->retry_ms = replica->now_ms + RETRY_MS;
        lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DROP,
                                                              .snapshot = taking->name});
        end_taking(replica);
    }
}

void lq_snapshotter_durable(struct lq_replica *replica)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    const struct lq_durable_snapshot *newest = &snapshots->newest;
    struct lq_raftlog_point point = {newest->name.index, newest->name.term};
    if (!snapshots->is_marking || lq_store_durable(&replica->store) < snapshots->mark_position) {
        return;
    }
    snapshots->is_marking = false;
    if (snapshots->retired.index != 0) {
        remove_file(replica, &snapshots->retired);
        snapshots->retired = (struct lq_snapshot_name){0};
    }
    if (snapshots->is_installing) {
        snapshots->is_installing = false;
        lq_engine_installed(replica->engine);
        lq_effects_log_event(&replica->effects, LQ_NOTE_INSTALLED, point.index, 0);
        return;
    }
    lq_engine_snapshot_taken(replica->engine, point, keep_from(replica, point.index),
                             &newest->members, newest->members_index);
    lq_effects_log_event(&replica->effects, LQ_NOTE_SNAPSHOT, point.index, 0);
}
