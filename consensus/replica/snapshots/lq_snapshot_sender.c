/* Sends a snapshot to a follower whose next entry has been compacted (Raft's InstallSnapshot).
 *
 * Chunks are sent without waiting for answers, as far as the window allows (lq_snapshot_window.h). The
 * follower answers each with the number of bytes that it has, so an interrupted transfer resumes
 * after the first answer. An empty chunk, a poll, only asks for that number.
 *
 * Links deliver in order or break, so a late answer is no reason to send a chunk again. But a
 * follower discards chunks while it knows no leader. The leader therefore polls a silent follower,
 * and goes back only if an answer proves that chunks were discarded. */
#include "lq_replica_impl.h"

/* A transfer is abandoned after this long without progress. libraft then requests another. */
#define GIVE_UP_MS 30000

/* The transfer's timeout once the follower has the whole file. The follower may have to load
 * millions of locks and then catch up on the log. */
#define INSTALL_MS 120000

/* After a peer refuses a snapshot, the leader waits this long before sending another. A peer
 * refuses a snapshot if its disk is full, or if either disk has corrupted the file. */
#define REFUSED_MS 2000

/* The leader takes no new snapshot during a transfer. This restriction ends if the transfer stalls
 * for this long, or if the log grows to four times the snapshot threshold. */
#define PIN_MS 10000

static uint64_t poll_ms(const struct lq_replica *replica)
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
    bool can_send = peer != NULL && peer->is_linked &&
                    (!peer->sending.is_active || peer->sending.is_installed) &&
                    replica->now_ms >= peer->refused_until_ms && newest->name.index >= point.index;
    if (!can_send || lq_repair_blocks_transfers(replica)) {
        return;
    }
    peer->sending = (struct lq_snapshot_sending){.is_active = true,
                                                 .name = newest->name,
                                                 .total = newest->total,
                                                 .check = newest->check,
                                                 .moved_ms = replica->now_ms};
    lq_snapshot_window_init(&peer->sending.window, 0);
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

/* Returns the length of the chunk that may be sent now, or 0. */
static size_t next_len(const struct lq_snapshot_sending *sending)
{
    return lq_snapshot_window_next_len(&sending->window, sending->total);
}

static void read_chunk(struct lq_replica *replica, struct lq_peer *peer)
{
    struct lq_snapshot_sending *sending = &peer->sending;
    sending->is_reading = true;
    replica->snapshots.is_reading = true;
    replica->snapshots.reading_for = peer->node;
    lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_READ,
                                                          .snapshot = sending->name,
                                                          .offset = sending->window.next,
                                                          .len = next_len(sending)});
}

/* Returns when the next chunk or poll is due for `peer`. */
static uint64_t due_ms(const struct lq_replica *replica, const struct lq_peer *peer)
{
    const struct lq_snapshot_sending *sending = &peer->sending;
    bool can_read = sending->is_active && !sending->is_reading && !peer->is_full && peer->is_linked;
    if (!can_read) {
        return LQ_NEVER;
    }
    if (next_len(sending) > 0) {
        return replica->snapshots.is_reading ? LQ_NEVER : replica->now_ms;
    }
    return sending->poll_at_ms;
}

static void send_chunk(struct lq_replica *replica, struct lq_peer *peer, const uint8_t *bytes,
                       size_t len)
{
    struct lq_snapshot_sending *sending = &peer->sending;
    sending->poll_at_ms = replica->now_ms + poll_ms(replica);
    lq_peer_send(replica, peer,
                 &(struct lq_message){.kind = LQ_MESSAGE_CHUNK,
                                      .term = replica->term,
                                      .index = sending->name.index,
                                      .index_term = sending->name.term,
                                      .total = sending->total,
                                      .check = sending->check,
                                      .offset = sending->window.next,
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
    return sending->window.acked == sending->total;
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
            if (next_len(sending) > 0) {
                read_chunk(replica, peer);
            } else {
                send_chunk(replica, peer, NULL, 0);
            }
        }
    }
    lq_repair_iterate(replica);
}

uint64_t lq_transfer_deadline(const struct lq_replica *replica)
{
    uint64_t deadline = lq_repair_deadline(replica);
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
    if (replica->stop == NULL && replica->snapshots.reading_for == 0) {
        lq_repair_read(replica, bytes, len);
        return;
    }
    if (replica->stop != NULL || sending == NULL || !sending->is_reading) {
        return;
    }
    sending->is_reading = false;
    if (len == 0 && sending->is_active) {
        lq_repair_suspect(replica, sending->name.index);
        /* If a newer snapshot has replaced the file, send that one instead. */
        sending->is_active = false;
        lq_transfer_want(replica, peer->node,
                         (struct lq_raftlog_point){.index = sending->name.index + 1});
        return;
    }
    if (!sending->is_active || offset != sending->window.next) {
        return;
    }
    send_chunk(replica, peer, bytes, len);
    lq_snapshot_window_sent(&sending->window, len, replica->now_ms);
    sending->chunk_sent_ms = replica->now_ms;
}

/* Returns whether the follower lacks chunks that it must have seen before it sent `result`. Every
 * message echoes the send time of the latest message that its sender has received. */
static bool has_discarded(const struct lq_snapshot_sending *sending,
                          const struct lq_message *result)
{
    return result->offset < sending->window.next && result->echo_ms > sending->chunk_sent_ms;
}

void lq_transfer_result(struct lq_replica *replica, uint32_t node, const struct lq_message *message)
{
    struct lq_peer *peer = lq_peer_find(replica, node);
    struct lq_snapshot_sending *sending = &peer->sending;
    bool is_for_this_transfer = sending->is_active && message->index == sending->name.index &&
                                message->check == sending->check &&
                                message->offset <= sending->total;
    if (!is_for_this_transfer) {
        return;
    }
    if (message->is_refused) {
        sending->is_active = false;
        peer->refused_until_ms = replica->now_ms + REFUSED_MS;
        lq_repair_suspect(replica, sending->name.index);
    } else if (message->offset == sending->total && is_complete(sending)) {
        sending->is_installed = true;
        sending->is_active =
            lq_engine_match(replica->engine, node) < replica->snapshots.newest.name.index;
    } else if (message->offset > sending->window.acked) {
        lq_snapshot_window_acked(&sending->window, message->offset, replica->now_ms);
        sending->moved_ms = replica->now_ms;
        sending->poll_at_ms = replica->now_ms + poll_ms(replica);
    } else if (has_discarded(sending, message)) {
        lq_snapshot_window_init(&sending->window, message->offset);
    }
}
