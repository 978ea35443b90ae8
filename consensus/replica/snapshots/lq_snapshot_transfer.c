/* Receives a snapshot from the leader (lq_snapshot_sender.c). The chunks bypass libraft, which is
 * notified only when the whole file is on this node's disk and verified. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_replica_impl.h"

/* Returns the size limit for a received snapshot, which is several times the configured state
 * limit. */
static uint64_t total_max(const struct lq_replica *replica)
{
    return 4 * replica->options.limits.state_bytes + (UINT64_C(64) << 20);
}

static void answer_chunk(struct lq_replica *replica, uint32_t node, const struct lq_message *chunk,
                         uint64_t next)
{
    struct lq_peer *peer = lq_peer_find(replica, node);
    lq_peer_send(replica, peer,
                 &(struct lq_message){.kind = LQ_MESSAGE_CHUNK_RESULT,
                                      .term = replica->term,
                                      .index = chunk->index,
                                      .check = chunk->check,
                                      .offset = next},
                 NULL, NULL, false);
}

static bool is_current_transfer(const struct lq_snapshot_receiving *receiving,
                                const struct lq_message *chunk)
{
    return receiving->is_active && receiving->name.index == chunk->index &&
           receiving->name.term == chunk->index_term && receiving->check == chunk->check &&
           receiving->total == chunk->total;
}

/* Reads back a complete file to verify it before it gets its final name. Chunks are ignored in the
 * meantime. */
static void load(struct lq_replica *replica)
{
    struct lq_snapshot_receiving *receiving = &replica->snapshots.receiving;
    struct lq_effect effect = {.kind = LQ_EFFECT_SNAPSHOT_LOAD,
                               .snapshot = receiving->name,
                               .state_max = total_max(replica)};
    memcpy(effect.secret, replica->options.secret, sizeof effect.secret);
    receiving->is_loading = true;
    lq_effects_put(&replica->effects, &effect);
}

static void drop(struct lq_replica *replica)
{
    struct lq_snapshot_receiving *receiving = &replica->snapshots.receiving;
    lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DROP,
                                                          .snapshot = receiving->name});
    *receiving = (struct lq_snapshot_receiving){0};
}

void lq_transfer_chunk(struct lq_replica *replica, uint32_t node, const struct lq_message *chunk)
{
    struct lq_snapshot_receiving *receiving = &replica->snapshots.receiving;
    bool is_from_leader =
        chunk->term == replica->term && node == replica->leader && node != replica->options.node;
    bool is_busy = receiving->is_finishing || receiving->is_loading ||
                   lq_engine_is_installing(replica->engine);
    if (!is_from_leader || is_busy || chunk->total > total_max(replica) || chunk->index_term == 0 ||
        chunk->index_term > replica->term || chunk->offset > chunk->total ||
        chunk->len > chunk->total - chunk->offset) {
        return;
    }
    lq_engine_received_chunk(replica->engine, node);
    if (chunk->index <= replica->applied) {
        /* This node has already applied everything in the snapshot, so report it as fully received.
         */
        answer_chunk(replica, node, chunk, chunk->total);
        return;
    }
    if (!is_current_transfer(receiving, chunk) && chunk->offset == 0) {
        if (receiving->is_active) {
            drop(replica);
        }
        *receiving = (struct lq_snapshot_receiving){
            .is_active = true,
            .name = {.index = chunk->index, .term = chunk->index_term, .is_incoming = true},
            .total = chunk->total,
            .check = chunk->check};
    }
    if (!is_current_transfer(receiving, chunk)) {
        answer_chunk(replica, node, chunk, 0);
        return;
    }
    if (chunk->offset == receiving->have && chunk->len > 0) {
        lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_WRITE,
                                                              .snapshot = receiving->name,
                                                              .offset = chunk->offset,
                                                              .bytes = chunk->bytes,
                                                              .len = chunk->len});
        receiving->have += chunk->len;
    }
    /* Without answers, the leader stops at the end of its window. Its polls resume the transfer. */
    if (receiving->have == receiving->total ||
        replica->snapshots.backlog_bytes < LQ_SNAPSHOT_BACKLOG_BYTES_MAX) {
        answer_chunk(replica, node, chunk, receiving->have);
    }
    if (receiving->have == receiving->total) {
        load(replica);
    }
}

void lq_replica_snapshot_backlog(struct lq_replica *replica, uint64_t bytes)
{
    replica->snapshots.backlog_bytes = bytes;
}

/* Accepts a loaded snapshot only if it is valid and matches what the leader announced. */
static bool accept_restored(struct lq_replica *replica, struct lq_snapshot_load *restored)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    const struct lq_snapshot_receiving *receiving = &snapshots->receiving;
    const struct lq_snapfile_head *head = &restored->head;
    if (restored->table == NULL || restored->total != receiving->total ||
        restored->check != receiving->check || head->cluster != replica->options.cluster ||
        head->index != receiving->name.index || head->term != receiving->name.term ||
        head->members_index < 1 || head->members_index > head->index) {
        return false;
    }
    snapshots->restored = restored->table;
    restored->table = NULL;
    snapshots->incoming = (struct lq_durable_snapshot){.name = receiving->name,
                                                       .total = receiving->total,
                                                       .check = restored->check,
                                                       .members_index = head->members_index,
                                                       .members = head->members};
    return true;
}

void lq_replica_snapshot_restored(struct lq_replica *replica, struct lq_snapshot_load *restored)
{
    struct lq_snapshot_receiving *receiving = &replica->snapshots.receiving;
    if (replica->stop != NULL || !receiving->is_loading) {
        return; /* the transfer was abandoned in the meantime */
    }
    receiving->is_loading = false;
    if (!accept_restored(replica, restored)) {
        lq_transfer_failed(replica);
        return;
    }
    receiving->is_finishing = true;
    lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_FINISH,
                                                          .snapshot = receiving->name});
}

void lq_replica_snapshot_loaded(struct lq_replica *replica, const uint8_t *bytes, size_t len)
{
    struct lq_snapfile_input input = {.bytes = bytes, .len = len};
    struct lq_snapshot_load *restored =
        lq_snapshot_load_new(input, total_max(replica), replica->options.secret);
    lq_replica_snapshot_restored(replica, restored);
    lq_snapshot_load_free(restored);
}

/* Frees the table of a received snapshot incrementally, unless the snapshot was installed. */
static void discard_restored(struct lq_replica *replica)
{
    if (replica->snapshots.restored != NULL) {
        lq_snapshotter_retire_table(replica, replica->snapshots.restored);
        replica->snapshots.restored = NULL;
    }
}

void lq_transfer_finished(struct lq_replica *replica)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    const struct lq_durable_snapshot *incoming = &snapshots->incoming;
    struct lq_raftlog_point point = {incoming->name.index, incoming->name.term};
    struct lq_snapshot_name name = {.index = point.index, .term = point.term};
    if (!snapshots->receiving.is_finishing) {
        return; /* the transfer was abandoned in the meantime */
    }
    snapshots->receiving = (struct lq_snapshot_receiving){0};
    if (!snapshots->is_marking && lq_engine_install(replica->engine, replica->leader, point,
                                                    &incoming->members, incoming->members_index)) {
        lq_proposer_snapshot_installed(replica);
    } else if (point.index != snapshots->newest.name.index &&
               point.index != snapshots->before.index) {
        lq_effects_put(&replica->effects,
                       &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_DELETE, .snapshot = name});
    }
    discard_restored(replica);
    lq_replica_watch_role(replica);
}

void lq_transfer_failed(struct lq_replica *replica)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    struct lq_peer *peer = lq_peer_find(replica, replica->leader);
    if (!snapshots->receiving.is_active) {
        return;
    }
    if (peer != NULL) {
        lq_peer_send(replica, peer,
                     &(struct lq_message){.kind = LQ_MESSAGE_CHUNK_RESULT,
                                          .term = replica->term,
                                          .index = snapshots->receiving.name.index,
                                          .check = snapshots->receiving.check,
                                          .is_refused = true},
                     NULL, NULL, false);
    }
    drop(replica);
    discard_restored(replica);
}

/* Replaces this node's state with the snapshot that libraft has accepted. */
void lq_transfer_install(struct lq_replica *replica, struct lq_raftlog_point point)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    lq_snapshotter_abort(replica);
    lq_snapshotter_retire_table(replica, replica->table);
    replica->table = snapshots->restored;
    snapshots->restored = NULL;
    snapshots->is_installing = true;
    lq_snapshotter_use(replica, &snapshots->incoming, LQ_JOURNAL_RESTART);
    snapshots->bytes_at = replica->applied_bytes;
    replica->applied = point.index;
    lq_apply_install(replica);
    lq_cluster_clock_observe(&replica->clock, point.term, lq_table_counts(replica->table).time_ms,
                             replica->now_ms);
}
