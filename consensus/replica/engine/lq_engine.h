/* The replica's interface to Raft, and the only caller of libraft's raft_step. Distribution builds
 * of libraft do not check its preconditions, so the engine does: neither misuse nor unvalidated
 * peer input may reach the library. The engine also works around the libraft pitfalls listed in
 * docs/internals/decisions/0012-libraft-integration.md.
 *
 * Callbacks run synchronously, inside the call that causes them. Times are in ms of the node's
 * clock. */
#ifndef LQ_ENGINE_H
#define LQ_ENGINE_H

#include "lq_feature_level.h"
#include "lq_members.h"
#include "lq_peer_message.h"
#include "lq_raftlog.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Log entry types. The first three have the same numbers as libraft's types. Entries of any other
 * type are passed to libraft as ordinary commands, so that libraft never sees an unknown type. */
enum lq_entry_type {
    LQ_ENTRY_COMMANDS = 1,
    LQ_ENTRY_BARRIER = 2, /* libraft's no-op entry at the start of a term */
    LQ_ENTRY_MEMBERS = 3,
    LQ_ENTRY_LEVEL = 4,      /* raises the feature level (lq_feature_level.h) */
    LQ_ENTRY_REVOCATION = 5, /* adds or lifts a revocation (lq_revocation.h) */
};

#define LQ_ENTRY_LAST LQ_ENTRY_REVOCATION

/* The result of validating a log entry from any source. */
enum lq_entry_verdict {
    LQ_ENTRY_VALID,
    LQ_ENTRY_INVALID, /* no version of Loquet writes such an entry */
    LQ_ENTRY_TOO_NEW, /* written by a later release, at a level above `level_max` */
};
enum lq_entry_verdict lq_engine_check_entry(uint8_t type, const uint8_t *bytes, size_t len,
                                            uint8_t level_max);

struct lq_engine;

/* Work that the engine delegates to the replica. It must be done in the order of the calls. */
struct lq_engine_callbacks {
    void *context;
    /* Persists the term and vote. They must be durable before any message is sent. */
    void (*on_term)(void *context, uint64_t term, uint64_t vote);
    /* Persists the new log entries from `first` to the end. They may replace existing entries. */
    void (*on_entries)(void *context, uint64_t first);
    /* Sends a message to `node`. The engine leaves the message's time and ping fields unset. */
    void (*on_message)(void *context, uint32_t node, const struct lq_message *message,
                       const struct lq_message_entry *entries);
    /* Reports that `node` needs the snapshot at `point`, because the entries it lacks were
     * compacted. Called repeatedly until the node has that snapshot. */
    void (*on_snapshot_wanted)(void *context, uint32_t node, struct lq_raftlog_point point);
    /* Reports that the snapshot passed to lq_engine_install replaces the whole log. The replica
     * must make the replacement durable and then call lq_engine_installed. */
    void (*on_install)(void *context, struct lq_raftlog_point point);
};

struct lq_engine_options {
    uint32_t node;
    uint32_t seed;
    uint32_t heartbeat_ms, election_ms;
    /* maximum total size of a message's entries; a single entry may exceed it */
    size_t message_bytes;
    uint8_t level_max; /* entries of a higher feature level are rejected */
};

/* The persistent state that a node starts from. */
struct lq_engine_start {
    uint64_t term, vote;
    /* the snapshot's last entry; all zero if there is no snapshot */
    struct lq_raftlog_point snapshot;
    const struct lq_members *members; /* the configuration in the snapshot */
    uint64_t members_index;
};

struct lq_engine *lq_engine_new(const struct lq_engine_options *options,
                                const struct lq_engine_callbacks *callbacks,
                                struct lq_raftlog *log);
void lq_engine_free(struct lq_engine *engine);

/* Starts Raft from `start` and the current contents of the log. */
void lq_engine_start(struct lq_engine *engine, const struct lq_engine_start *start,
                     uint64_t now_ms);

/* Sets the time for subsequent calls. */
void lq_engine_set_time(struct lq_engine *engine, uint64_t now_ms);

/* Changes how long a leader waits for a quorum's responses, or a transfer's target, before it gives
 * up. It is `election_ms` at first. */
void lq_engine_set_quorum_timeout(struct lq_engine *engine, uint32_t timeout_ms);

/* A suspended leader keeps its role, but sends no AppendEntries. */
void lq_engine_set_suspended(struct lq_engine *engine, bool is_suspended);
bool lq_engine_is_suspended(const struct lq_engine *engine);

/* Runs a leader's timer if it is due. The election timer is the caller's. */
void lq_engine_tick(struct lq_engine *engine);
uint64_t lq_engine_deadline(const struct lq_engine *engine);

/* Handles a Raft message from a peer. The caller has verified the checksums of its entries. Invalid
 * messages are ignored. */
void lq_engine_receive(struct lq_engine *engine, uint32_t node, const struct lq_message *message);

/* Reports that the entries up to `index` are durable and have not been replaced since. */
void lq_engine_stored(struct lq_engine *engine, uint64_t index);

/* Tells the follower `node` how far this leader's log is durable, if that is news that may let it
 * commit early (lq_engine_early_commit.c). Omitting the call is always safe. */
void lq_engine_send_leader_ack(struct lq_engine *engine, uint32_t node);

/* Appends an entry to the leader's log. Returns false if this node is not the leader or cannot
 * accept the entry now. */
bool lq_engine_submit(struct lq_engine *engine, enum lq_entry_type type, const uint8_t *bytes,
                      size_t len);

/* Reports that the configuration entry at `index` was applied. Call this for every such entry. */
void lq_engine_configured(struct lq_engine *engine, uint64_t index,
                          const struct lq_members *members);

/* Reports that this node's snapshot at `point` is durable. The log then keeps only the entries
 * after `keep_from`, which must not exceed the snapshot's index. */
void lq_engine_snapshot_taken(struct lq_engine *engine, struct lq_raftlog_point point,
                              uint64_t keep_from, const struct lq_members *members,
                              uint64_t members_index);

/* Frees one batch of compacted entries. Returns whether more remain. */
bool lq_engine_compact(struct lq_engine *engine);

/* Reports that a chunk of a snapshot arrived. Like a heartbeat, a chunk from the leader postpones
 * the next election. */
void lq_engine_received_chunk(struct lq_engine *engine, uint32_t from);

/* Offers Raft a snapshot that was received from the leader. The snapshot must be complete, verified
 * and on disk. If Raft installs it, calls on_install and returns true. Returns false if the
 * snapshot is not needed. */
bool lq_engine_install(struct lq_engine *engine, uint32_t from, struct lq_raftlog_point point,
                       const struct lq_members *members, uint64_t members_index);
void lq_engine_installed(struct lq_engine *engine);

/* Starts bringing the log of `node` up to date, which must happen before it becomes a voter. */
void lq_engine_catch_up(struct lq_engine *engine, uint32_t node);

enum lq_catch_up {
    LQ_CATCH_UP_NONE,
    LQ_CATCH_UP_RUNNING,
    LQ_CATCH_UP_ABORTED,
    LQ_CATCH_UP_FINISHED,
};
enum lq_catch_up lq_engine_catch_up_state(const struct lq_engine *engine, uint32_t node);

/* Transfers leadership to a voter whose log is up to date. Returns false if that is not possible
 * now. */
bool lq_engine_transfer(struct lq_engine *engine, uint32_t node);
bool lq_engine_is_transferring(const struct lq_engine *engine);

/* Ends the transfer, if there is one, so that the leader accepts entries and another transfer. The
 * target may still start an election. */
void lq_engine_abandon_transfer(struct lq_engine *engine);

/* Asks `node` for its vote again, if this node is a candidate past the pre-vote. libraft asks only
 * once, and then waits for the election timeout, which is up to 20 s on slow disks. */
void lq_engine_resend_vote_request(struct lq_engine *engine, uint32_t node);

/* Reports that a link to `node` came up or went down. Messages in flight are assumed lost. */
void lq_engine_peer_linked(struct lq_engine *engine, uint32_t node, bool is_linked);

/* Reports that `node`, which has no link, has lost entries that it acknowledged to this leader. Its
 * match index reads as 0 until it links again. If it includes uncommitted entries, this node steps
 * down, because they could otherwise be committed without a quorum. */
void lq_engine_discount(struct lq_engine *engine, uint32_t node);

/* Reports whether the send queue to `node` is full. No entries are sent while it is. */
void lq_engine_peer_full(struct lq_engine *engine, uint32_t node, bool is_full);

/* Makes a follower forget its leader, so that it grants pre-votes. */
void lq_engine_forget_leader(struct lq_engine *engine);

/* Asks for pre-votes, which ends any earlier candidacy. Returns false if this node leads, is no voter,
 * or must first store its log. */
bool lq_engine_campaign(struct lq_engine *engine);

/* ---- Status. */

enum lq_engine_role {
    LQ_ENGINE_FOLLOWER,
    LQ_ENGINE_CANDIDATE,
    LQ_ENGINE_LEADER,
};

enum lq_engine_role lq_engine_role(const struct lq_engine *engine);
bool lq_engine_is_pre_voting(const struct lq_engine *engine);
bool lq_engine_wants_votes(const struct lq_engine *engine); /* a candidate past the pre-vote */
/* Returns when this node last heard from its leader (as the leader, from a quorum), voted, campaigned or changed its role. */
uint64_t lq_engine_contact_ms(const struct lq_engine *engine);
uint64_t lq_engine_term(const struct lq_engine *engine);
uint32_t lq_engine_leader(const struct lq_engine *engine); /* 0 if no leader is known */
uint64_t lq_engine_commit(const struct lq_engine *engine);
/* Returns the Raft matchIndex of `node`, or 0 if it is unknown. */
uint64_t lq_engine_match(const struct lq_engine *engine, uint32_t node);
uint64_t lq_engine_last_stored(const struct lq_engine *engine);
bool lq_engine_is_installing(const struct lq_engine *engine);
bool lq_engine_can_change(const struct lq_engine *engine);

/* Returns the current configuration: the latest one in the log, whether committed or not. */
const struct lq_members *lq_engine_members(const struct lq_engine *engine);

/* Returns whether the current configuration is committed. Until then, another leader may roll it
 * back. */
bool lq_engine_are_members_committed(const struct lq_engine *engine);

/* Returns the reason why the node must stop, or NULL. Once it is set, all other calls do nothing.
 */
const char *lq_engine_fault(const struct lq_engine *engine);

#endif
