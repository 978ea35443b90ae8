/* Transfers a snapshot from the leader to a follower whose next entry has been compacted (Raft's
 * InstallSnapshot). The chunks bypass libraft, which is notified only when the whole file is on the
 * follower's disk and verified. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_replica_impl.h"

/* A transfer is abandoned after this long without progress. libraft then requests another. */
#define GIVE_UP_MS 30000

/* The transfer's timeout once the follower has the whole file. The follower may have to load
 * millions of locks and then catch up on the log. */
#define INSTALL_MS 120000

/* After a peer refuses a snapshot, the leader waits this long before sending another. A peer
 * refuses a snapshot if its disk is full or has corrupted the file. */
#define REFUSED_MS 2000

/* The leader takes no new snapshot during a transfer. This restriction ends if the transfer stalls
 * for this long, or if the log grows to four times the snapshot threshold. */
#define PIN_MS 10000

/* Returns the size limit for a received snapshot, which is several times the configured state
 * limit. */
static uint64_t total_max(const struct lq_replica *replica)
{
    return 4 * replica->options.limits.state_bytes + (UINT64_C(64) << 20);
}

/* ---- The leader's side. */

static uint64_t retry_ms(const struct lq_replica *replica)
{
    return 5 * (uint64_t)replica->options.heartbeat_ms;
}

void lq_transfer_want(struct lq_replica *replica, uint32_t node, struct lq_raftlog_point point)
{
    const struct lq_durable_snapshot *newest = &replica->snapshots.newest;
    struct lq_peer *peer = lq_peer_find(replica, node);
    /* A new transfer may start even if the follower has just installed a snapshot. This leader may
     * itself have received that snapshot from a peer. In that case the leader has no log entry at
     * the snapshot's index. libraft then cannot continue with AppendEntries, and needs another
     * transfer. */
    if (peer == NULL || !peer->is_linked ||
        (peer->sending.is_active && !peer->sending.is_installed) ||
        replica->now_ms < peer->refused_until_ms || newest->name.index < point.index) {
        return;
    }
    peer->sending = (struct lq_snapshot_sending){.is_active = true,
                                                 .name = newest->name,
                                                 .total = newest->total,
                                                 .check = newest->check,
                                                 .moved_ms = replica->now_ms};
}

bool lq_transfer_is_pinned(const struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_snapshot_sending *sending = &replica->peers[i].sending;
        if (sending->is_active && replica->now_ms < sending->moved_ms + PIN_MS) {
            return true;
        }
    }
    return false;
}

static void read_chunk(struct lq_replica *replica, struct lq_peer *peer)
{
    struct lq_snapshot_sending *sending = &peer->sending;
    uint64_t left = sending->total - sending->wanted;
    sending->is_reading = true;
    replica->snapshots.is_reading = true;
    replica->snapshots.reading_for = peer->node;
    lq_effects_put(&replica->effects,
                   &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_READ,
                                       .snapshot = sending->name,
                                       .offset = sending->wanted,
                                       .len = left < LQ_CHUNK_BYTES ? left : LQ_CHUNK_BYTES});
}

/* Returns when the next chunk is due for `peer`. */
static uint64_t due_ms(const struct lq_replica *replica, const struct lq_peer *peer)
{
    const struct lq_snapshot_sending *sending = &peer->sending;
    if (replica->snapshots.is_reading || !sending->is_active || sending->is_reading ||
        peer->is_full || !peer->is_linked) {
        return LQ_NEVER;
    }
    return sending->sent_ms == 0 ? replica->now_ms : sending->sent_ms + retry_ms(replica);
}

static void send_chunk(struct lq_replica *replica, struct lq_peer *peer, const uint8_t *bytes,
                       size_t len)
{
    struct lq_snapshot_sending *sending = &peer->sending;
    sending->sent_ms = replica->now_ms;
    lq_peer_send(replica, peer,
                 &(struct lq_message){.kind = LQ_MESSAGE_CHUNK,
                                      .term = replica->term,
                                      .index = sending->name.index,
                                      .index_term = sending->name.term,
                                      .total = sending->total,
                                      .check = sending->check,
                                      .offset = sending->wanted,
                                      .bytes = bytes,
                                      .len = len},
                 NULL, NULL, false);
}

/* Returns whether the follower has received the whole file. From then on, the follower sends no
 * response until it has installed the snapshot.
 *
 * A complete transfer stays active until the follower has caught up. While the transfer is active,
 * the leader keeps the log entries that follow the snapshot (lq_snapshotter.c). If those entries
 * were compacted, the follower could need one snapshot after another. */
static bool is_complete(const struct lq_snapshot_sending *sending)
{
    return sending->wanted == sending->total;
}

void lq_transfer_iterate(struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        struct lq_snapshot_sending *sending = &peer->sending;
        uint64_t timeout_ms = is_complete(sending) ? INSTALL_MS : GIVE_UP_MS;
        if (sending->is_active && !sending->is_reading &&
            replica->now_ms >= sending->moved_ms + timeout_ms) {
            sending->is_active = false;
        }
        if (replica->now_ms >= due_ms(replica, peer)) {
            if (is_complete(sending)) {
                send_chunk(replica, peer, NULL, 0); /* an empty chunk polls for the result */
            } else {
                read_chunk(replica, peer);
            }
        }
    }
}

uint64_t lq_transfer_deadline(const struct lq_replica *replica)
{
    uint64_t deadline = LQ_NEVER;
    for (size_t i = 0; i < replica->n_peers; i++) {
        deadline = lq_earlier(deadline, due_ms(replica, &replica->peers[i]));
    }
    return deadline;
}

void lq_replica_snapshot_read(struct lq_replica *replica, uint64_t offset, const uint8_t *bytes,
                              size_t len)
{
    struct lq_peer *peer = lq_peer_find(replica, replica->snapshots.reading_for);
    struct lq_snapshot_sending *sending = peer == NULL ? NULL : &peer->sending;
    replica->snapshots.is_reading = false;
    if (replica->stop != NULL || sending == NULL || !sending->is_reading) {
        return;
    }
    sending->is_reading = false;
    if (len == 0) {
        sending->is_active = false; /* a newer snapshot has replaced the file */
    }
    if (!sending->is_active || offset != sending->wanted) {
        return;
    }
    send_chunk(replica, peer, bytes, len);
}

void lq_transfer_result(struct lq_replica *replica, uint32_t node, const struct lq_message *message)
{
    struct lq_peer *peer = lq_peer_find(replica, node);
    struct lq_snapshot_sending *sending = &peer->sending;
    if (!sending->is_active || message->index != sending->name.index ||
        message->check != sending->check || message->offset > sending->total) {
        return;
    }
    if (message->is_refused) {
        sending->is_active = false;
        peer->refused_until_ms = replica->now_ms + REFUSED_MS;
    } else if (message->offset == sending->total && is_complete(sending)) {
        sending->is_installed = true;
        sending->is_active =
            lq_engine_match(replica->engine, node) < replica->snapshots.newest.name.index;
    } else if (message->offset != sending->wanted) {
        sending->wanted = message->offset;
        sending->moved_ms = replica->now_ms;
        sending->sent_ms = is_complete(sending) ? replica->now_ms : 0;
    }
}

/* ---- The follower's side. */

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
    if (chunk->term != replica->term || node != replica->leader || node == replica->options.node ||
        receiving->is_finishing || receiving->is_loading ||
        lq_engine_is_installing(replica->engine) || chunk->total > total_max(replica) ||
        chunk->index_term == 0 || chunk->index_term > replica->term ||
        chunk->offset > chunk->total || chunk->len > chunk->total - chunk->offset) {
        return;
    }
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
    answer_chunk(replica, node, chunk, receiving->have);
    if (receiving->have == receiving->total) {
        load(replica);
    }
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
    struct lq_snapshot_load *restored =
        lq_snapshot_load_new(bytes, len, total_max(replica), replica->options.secret);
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
    snapshots->newest = snapshots->incoming;
    snapshots->is_marking = snapshots->is_installing = true;
    snapshots->mark_position = lq_store_put(
        &replica->store, &(struct lq_journal_record){
                             .kind = LQ_JOURNAL_RESTART, .index = point.index, .term = point.term});
    snapshots->bytes_at = replica->applied_bytes;
    replica->applied = point.index;
    lq_apply_install(replica);
    lq_cluster_clock_observe(&replica->clock, point.term, lq_table_counts(replica->table).time_ms,
                             replica->now_ms);
}
