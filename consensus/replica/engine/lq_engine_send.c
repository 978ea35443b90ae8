/* Outgoing Raft messages.
 *
 * libraft decides when a peer needs a message, and tracks which entries the peer lacks. This file
 * decides which entries to send. Each peer is in one of two modes:
 *
 *   probing     The point where the peer's log matches ours is unknown. libraft's messages are
 *               sent unchanged, one at a time. With its heartbeat interval disabled, libraft
 *               would otherwise repeat the probe to a silent peer on every submission.
 *   streaming   The peer has accepted an AppendEntries. Links preserve order, so entries are
 *               pipelined without waiting for responses, as long as the window and the send
 *               queue have space. Responses, or space in the queue, resume the stream.
 *
 * A rejection, a broken link or a change of this node's role ends a stream. */
#include "lq_check.h"
#include "lq_engine_impl.h"
#include "lq_mem.h"
#include "lq_replica_limits.h"

/* Limit on the unacknowledged entry bytes per peer. A 400 Mbit/s link carries this much in a 300 ms
 * round trip. */
#define WINDOW_BYTES (UINT32_C(16) << 20)
_Static_assert(WINDOW_BYTES <= LQ_BACKLOG_BYTES_MAX / 2,
               "a follower's pending disk writes must have room for two windows");

/* Limit on the bytes added to a peer's send queue at once. The limit is needed because the I/O
 * layer reports that the queue is full only after the bytes have been added. */
#define SEND_BYTES (UINT32_C(1) << 20)

/* libraft leaves a new commit index to the next AppendEntries, which on an idle cluster is a
 * heartbeat. A follower's watches and queries would wait that long. So the index gets its own
 * message after this delay, within which a busy cluster sends entries anyway. */
#define ANNOUNCE_MS 2

struct lq_engine_peer *lq_engine_peer(struct lq_engine *engine, uint32_t node)
{
    for (size_t i = 0; i < engine->n_peers; i++) {
        if (engine->peers[i].node == node) {
            return &engine->peers[i];
        }
    }
    /* If the array is full, some of its slots belong to former members. Clear all slots. */
    if (engine->n_peers == LQ_MEMBERS_MAX) {
        engine->n_peers = 0;
    }
    engine->peers[engine->n_peers] =
        (struct lq_engine_peer){.node = node, .sent_commit = UINT64_MAX};
    return &engine->peers[engine->n_peers++];
}

void lq_engine_reset_peers(struct lq_engine *engine)
{
    for (size_t i = 0; i < engine->n_peers; i++) {
        struct lq_engine_peer *peer = &engine->peers[i];
        *peer = (struct lq_engine_peer){
            .node = peer->node, .is_full = peer->is_full, .sent_commit = UINT64_MAX};
    }
}

/* ---- Building and sending one AppendEntries message. */

/* Returns how many of the `n` entries from `first` on fit into one message, but at least 1. Adds
 * their size to `bytes`. */
static uint32_t count_fitting(const struct lq_engine *engine, uint64_t first, uint64_t n,
                              size_t *bytes)
{
    size_t sum = 0;
    uint32_t count = 0;
    for (; count < n; count++) {
        size_t one = lq_message_entry_bytes(lq_raftlog_at(engine->log, first + count)->len);
        if (count > 0 && sum + one > engine->options.message_bytes) {
            break;
        }
        sum += one;
    }
    *bytes += sum;
    return count;
}

static void send_entries(struct lq_engine *engine, struct lq_engine_peer *peer,
                         const struct lq_message *message)
{
    struct lq_message_entry few[16], *entries = few;
    if (message->count > sizeof few / sizeof few[0]) {
        entries = lq_calloc(message->count, sizeof *entries);
    }
    for (uint32_t i = 0; i < message->count; i++) {
        const struct lq_raftlog_entry *entry =
            lq_raftlog_at(engine->log, message->prev_index + 1 + i);
        entries[i] = (struct lq_message_entry){.term = entry->term,
                                               .check = entry->check,
                                               .type = entry->type,
                                               .len = entry->len,
                                               .bytes = entry->bytes};
    }
    peer->sent_commit = message->commit;
    engine->callbacks.on_message(engine->callbacks.context, peer->node, message,
                                 message->count == 0 ? NULL : entries);
    if (entries != few) {
        lq_free(entries);
    }
}

/* ---- Probing for the point where a peer's log matches ours. */

/* Sends a probe: an AppendEntries that looks for the point where the peer's log matches ours. A
 * probe that carries entries is sent only as a reply to the peer, or once per heartbeat interval.
 * It is dropped if the send queue is full. */
static void probe(struct lq_engine *engine, struct lq_engine_peer *peer,
                  const struct raft_append_entries *append)
{
    struct lq_message message = {.kind = LQ_MESSAGE_APPEND,
                                 .term = append->term,
                                 .prev_index = append->prev_log_index,
                                 .prev_term = append->prev_log_term,
                                 .commit = append->leader_commit};
    size_t bytes = 0;
    if (append->n_entries > 0) {
        bool is_probe_recent = engine->responder != peer->node && peer->probed_ms != 0 &&
                               engine->now_ms < peer->probed_ms + engine->options.heartbeat_ms;
        if (peer->is_full || is_probe_recent) {
            return;
        }
        peer->probed_ms = engine->now_ms;
        message.count = count_fitting(engine, message.prev_index + 1, append->n_entries, &bytes);
        peer->probe_end = message.prev_index + message.count;
    }
    send_entries(engine, peer, &message);
}

/* ---- Streaming entries to a peer without waiting for its responses. */

static uint64_t in_flight_bytes(const struct lq_engine *engine, const struct lq_engine_peer *peer,
                                uint64_t match)
{
    return lq_raftlog_end(engine->log, peer->next - 1) - lq_raftlog_end(engine->log, match);
}

/* Keeps the index of the next entry to send above the peer's match index, whatever the peer
 * reports. If the peer is no longer a member (`match` is 0), stops streaming entries to it. */
static void sync_next_index(struct lq_engine_peer *peer, uint64_t match)
{
    if (match == 0) {
        peer->next = 0;
    } else if (peer->next != 0 && peer->next <= match) {
        peer->next = match + 1;
    }
}

/* Sends up to `n` entries, or only the commit index if `n` is 0. Ends the stream if the entries
 * that the peer needs were compacted; libraft then detects that the peer needs a snapshot. */
static void send_next(struct lq_engine *engine, struct lq_engine_peer *peer, uint64_t n,
                      size_t *bytes)
{
    struct lq_message message = {.kind = LQ_MESSAGE_APPEND,
                                 .term = raft_current_term(&engine->raft),
                                 .prev_index = peer->next - 1,
                                 .prev_term = lq_raftlog_term_of(engine->log, peer->next - 1),
                                 .commit = raft_commit_index(&engine->raft)};
    if (message.prev_term == 0) {
        peer->next = 0;
        return;
    }
    message.count = n > 0 ? count_fitting(engine, peer->next, n, bytes) : 0;
    peer->next += message.count;
    peer->is_due = false;
    send_entries(engine, peer, &message);
}

static void stream(struct lq_engine *engine, struct lq_engine_peer *peer)
{
    uint64_t last = lq_raftlog_last(engine->log).index;
    uint64_t match = lq_engine_match(engine, peer->node);
    size_t bytes = 0;
    sync_next_index(peer, match);
    while (peer->next != 0 && peer->next <= last && !peer->is_full && bytes < SEND_BYTES &&
           in_flight_bytes(engine, peer, match) < WINDOW_BYTES) {
        send_next(engine, peer, last - peer->next + 1, &bytes);
    }
    if (peer->next != 0 && peer->is_due) {
        send_next(engine, peer, 0, &bytes);
    }
}

static bool lacks_commit(const struct lq_engine *engine, const struct lq_engine_peer *peer)
{
    return peer->next != 0 && peer->sent_commit != raft_commit_index(&engine->raft);
}

void lq_engine_stream(struct lq_engine *engine)
{
    bool must_announce = false;
    bool may_send = lq_libraft_is_leader(&engine->raft) && !engine->is_suspended;
    for (size_t i = 0; i < engine->n_peers && may_send; i++) {
        stream(engine, &engine->peers[i]);
        must_announce = must_announce || lacks_commit(engine, &engine->peers[i]);
    }
    if (!must_announce) {
        engine->announce_ms = 0;
    } else if (engine->announce_ms == 0) {
        engine->announce_ms = engine->now_ms + ANNOUNCE_MS;
    }
}

void lq_engine_announce_commit(struct lq_engine *engine)
{
    if (engine->announce_ms == 0 || engine->now_ms < engine->announce_ms) {
        return;
    }
    for (size_t i = 0; i < engine->n_peers; i++) {
        struct lq_engine_peer *peer = &engine->peers[i];
        peer->is_due = peer->is_due || lacks_commit(engine, peer);
    }
    lq_engine_stream(engine);
}

void lq_engine_accepted(struct lq_engine *engine, uint32_t node)
{
    struct lq_engine_peer *peer = lq_engine_peer(engine, node);
    uint64_t match = lq_engine_match(engine, node);
    if (peer->next == 0 && match > 0 && lq_libraft_is_leader(&engine->raft)) {
        peer->next = (match > peer->probe_end ? match : peer->probe_end) + 1;
        lq_engine_stream(engine);
    }
}

void lq_engine_refused(struct lq_engine *engine, uint32_t node)
{
    struct lq_engine_peer *peer = lq_engine_peer(engine, node);
    peer->next = peer->probe_end = 0;
}

/* ---- Link events. */

void lq_engine_set_suspended(struct lq_engine *engine, bool is_suspended)
{
    if (engine->is_suspended != is_suspended) {
        engine->is_suspended = is_suspended;
        lq_engine_stream(engine);
    }
}

bool lq_engine_is_suspended(const struct lq_engine *engine)
{
    return engine->is_suspended;
}

void lq_engine_peer_full(struct lq_engine *engine, uint32_t node, bool is_full)
{
    lq_engine_peer(engine, node)->is_full = is_full;
    lq_engine_stream(engine);
}

void lq_engine_resend_vote_request(struct lq_engine *engine, uint32_t node)
{
    const struct lq_message *request = &engine->vote_request;
    bool is_vote_wanted = lq_engine_wants_votes(engine) && !request->is_pre_vote &&
                          request->term == raft_current_term(&engine->raft) &&
                          lq_members_is_voter(&engine->members, node);
    if (is_vote_wanted) {
        engine->callbacks.on_message(engine->callbacks.context, node, request, NULL);
    }
}

void lq_engine_peer_linked(struct lq_engine *engine, uint32_t node, bool is_linked)
{
    struct lq_engine_peer *peer = lq_engine_peer(engine, node);
    *peer = (struct lq_engine_peer){.node = node,
                                    .is_discounted = peer->is_discounted && !is_linked,
                                    .sent_commit = UINT64_MAX};
    if (is_linked) {
        lq_engine_accepted(engine, node); /* resume after the known match index */
        lq_engine_resend_vote_request(engine, node);
    }
}

/* ---- Messages from libraft. */

static void send_append(struct lq_engine *engine, uint32_t node,
                        const struct raft_append_entries *append)
{
    struct lq_engine_peer *peer = lq_engine_peer(engine, node);
    /* libraft's heartbeat interval is set to 1 ms, so libraft emits a heartbeat after every
     * response. A message without entries is needed only if a real heartbeat is due or the commit
     * index has changed. */
    bool must_send = engine->is_heartbeat || peer->sent_commit != append->leader_commit;
    if (peer->next != 0) {
        peer->is_due = peer->is_due || must_send; /* lq_engine_stream sends the message later */
    } else if (!engine->is_suspended && (append->n_entries > 0 || must_send)) {
        probe(engine, peer, append);
    }
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Builds an AppendEntries response. When libraft rejects entries because its own term is higher, it
 * leaves the last index uninitialized, which would leak stack contents. The index is therefore
 * recomputed here. In all other cases the result equals libraft's value. */
static struct lq_message append_result(const struct lq_engine *engine,
                                       const struct raft_append_entries_result *result)
{
    uint64_t last = result->rejected > 0
                        ? smaller(lq_raftlog_last(engine->log).index, result->rejected - 1)
                        : smaller(result->last_log_index, lq_libraft_last_stored(&engine->raft));
    return (struct lq_message){.kind = LQ_MESSAGE_APPEND_RESULT,
                               .term = result->term,
                               .rejected = result->rejected,
                               .last_index = last};
}

/* Builds a vote response. A refusal always carries at least this node's current term.
 *
 * libraft echoes the candidate's term in a pre-vote response, even when it refuses because its own
 * term is higher. Without this correction, the candidate would never learn the higher term. If one
 * node had the higher term and another had the longer log, the two would refuse each other forever.
 */
static struct lq_message vote_result(const struct lq_engine *engine,
                                     const struct raft_request_vote_result *result)
{
    struct lq_message message = {.kind = LQ_MESSAGE_VOTE_RESULT,
                                 .term = result->term,
                                 .is_pre_vote = result->pre_vote,
                                 .is_granted = result->vote_granted};
    if (!result->vote_granted && message.term < raft_current_term(&engine->raft)) {
        message.term = raft_current_term(&engine->raft);
    }
    return message;
}

void lq_engine_send(struct lq_engine *engine, const struct raft_message *from)
{
    uint32_t node = (uint32_t)from->server_id;
    struct lq_engine_callbacks *callbacks = &engine->callbacks;
    struct lq_message message = {0};
    switch (from->type) {
    case RAFT_APPEND_ENTRIES:
        send_append(engine, node, &from->append_entries);
        return;
    case RAFT_INSTALL_SNAPSHOT: /* libraft leaves the configuration and data unset */
        lq_engine_refused(engine, node);
        callbacks->on_snapshot_wanted(callbacks->context, node,
                                      (struct lq_raftlog_point){from->install_snapshot.last_index,
                                                                from->install_snapshot.last_term});
        return;
    case RAFT_APPEND_ENTRIES_RESULT:
        message = append_result(engine, &from->append_entries_result);
        break;
    case RAFT_REQUEST_VOTE:
        message = (struct lq_message){.kind = LQ_MESSAGE_VOTE,
                                      .term = from->request_vote.term,
                                      .last_index = from->request_vote.last_log_index,
                                      .last_term = from->request_vote.last_log_term,
                                      .is_pre_vote = from->request_vote.pre_vote,
                                      .is_disrupting = from->request_vote.disrupt_leader};
        engine->vote_request = message;
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        message = vote_result(engine, &from->request_vote_result);
        break;
    case RAFT_TIMEOUT_NOW:
        message = (struct lq_message){.kind = LQ_MESSAGE_TIMEOUT_NOW,
                                      .term = from->timeout_now.term,
                                      .last_index = from->timeout_now.last_log_index,
                                      .last_term = from->timeout_now.last_log_term};
        break;
    }
    callbacks->on_message(callbacks->context, node, &message, NULL);
}
