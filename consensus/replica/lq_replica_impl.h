/* Inside of the replica: what its parts (lq_replica_state.h) ask of each other. Nobody else
 * includes this. */
#ifndef LQ_REPLICA_IMPL_H
#define LQ_REPLICA_IMPL_H

#include "lq_replica_state.h"

#include <string.h>

/* ---- lq_replica.c */

/* The node must stop: `format` says why. */
__attribute__((format(printf, 2, 3))) void lq_replica_stop(struct lq_replica *replica,
                                                           const char *format, ...);

/* The end of what a removed node is told. */
#define LQ_REJOIN_ADVICE                                                                           \
    "; to come back it must be added under a new id, with an empty data directory"

/* From `low` to `high`. */
uint64_t lq_replica_random(struct lq_replica *replica, uint64_t low, uint64_t high);
/* Looks whether role, term or leader changed, and acts on it. To be called after the engine was. */
void lq_replica_watch_role(struct lq_replica *replica);

/* Starts writing what was put into the journal, unless this node may not yet. */
void lq_replica_write(struct lq_replica *replica);

/* Puts a record into the journal that messages wait for. */
void lq_replica_put_held(struct lq_replica *replica, const struct lq_journal_record *record);

/* Starts raft over what the log holds. */
void lq_replica_start_engine(struct lq_replica *replica, uint64_t term, uint64_t vote);

/* The stamp of the last entry in the log that has one, or the time of the state. */
uint64_t lq_replica_last_stamp(const struct lq_replica *replica);

/* Table time as this node has it now. */
uint64_t lq_replica_cluster_ms(const struct lq_replica *replica);

/* ---- lq_peers.c */

/* The peer, or NULL when it was never linked and is no member. */
struct lq_peer *lq_peer_find(struct lq_replica *replica, uint32_t node);
struct lq_peer *lq_peer_get(struct lq_replica *replica, uint32_t node);

/* Makes a message for a peer, with the time, its ping and ours. Dropped when it is not linked.
 * `is_held`: it must not leave before term and vote are durable. */
void lq_peer_send(struct lq_replica *replica, struct lq_peer *peer,
                  const struct lq_message *message, const struct lq_message_entry *entries,
                  const struct lq_message_outcome *outcomes, bool is_held);

/* Lets go what was held, once it may leave. */
void lq_peers_release(struct lq_replica *replica);

/* Pings, elections that need not wait, in each turn. */
void lq_peers_turn(struct lq_replica *replica);
uint64_t lq_peers_deadline(const struct lq_replica *replica);

void lq_peers_free(struct lq_replica *replica);

/* Whether more than half of these voters are linked, or are this node. */
bool lq_peers_has_quorum(const struct lq_replica *replica, const struct lq_members *members);

/* ---- lq_rollback_detection.c */

/* What a hello tells of the sender's disk. */
enum lq_link_verdict lq_rollback_check_hello(struct lq_replica *replica,
                                             const struct lq_hello *hello);

/* Entries from `first` on are in the log. May stop this node. */
void lq_rollback_logged(struct lq_replica *replica, uint64_t first);

/* Stops this node if log or state tell of a life of it that is not on its disk. */
void lq_rollback_check_own(struct lq_replica *replica);

/* Stops this node because `node` has found that its disk is an old copy. */
void lq_rollback_stop_reported(struct lq_replica *replica, uint32_t node);

/* Once there is a leader, records in the journal that this life is active (lq_boot.h). */
void lq_rollback_turn(struct lq_replica *replica);

/* Whether that record is durable. Only then may the life ask to open its origin. */
bool lq_rollback_is_active(const struct lq_replica *replica);

/* Takes note of the life in an accepted hello, and sends LAST_BOOT. To be called on a new link before
 * any other message is sent, so that an old copy stops before it can vote or acknowledge. */
void lq_rollback_linked(struct lq_replica *replica, struct lq_peer *peer,
                        const struct lq_hello *hello);

/* The log of `node` records that life of this node. Stops this node if its disk lacks the life. */
void lq_rollback_receive_last_boot(struct lq_replica *replica, uint32_t node, uint64_t boot);

/* Whether this node has too little of the log to tell a new peer from one that lost its disk. */
bool lq_rollback_is_new_node(const struct lq_replica *replica);

/* Whether it knows that the peer was here before with another disk. */
bool lq_rollback_lost_disk(const struct lq_replica *replica, const struct lq_peer *peer);

/* Whether log or state tell of a life of that node which the linked one has not on its disk. */
bool lq_rollback_is_stale(const struct lq_replica *replica, const struct lq_peer *peer);

/* ---- lq_peer_rtt.c */

/* Something took that long lately. */
void lq_rtt_record(struct lq_rtt *rtt, uint64_t sample_ms, uint64_t now_ms);

/* How long a message of this node takes to those who decide about it, and back: to the leader, or
 * from there to the voters that its majority needs. */
uint64_t lq_peer_rtt_commit_ms(struct lq_replica *replica);

/* The leader looks how far its followers are, and whether it has to leave them time. */
void lq_peer_rtt_begin(struct lq_replica *replica);
void lq_peer_rtt_turn(struct lq_replica *replica);

/* ---- lq_feature_levels.c */

/* The highest level that this node's log holds, committed or not: peers that do not know it are
 * refused. */
uint8_t lq_levels_in_log(const struct lq_replica *replica);

/* The entries from `first` on are new in the log. */
void lq_levels_logged(struct lq_replica *replica, uint64_t first);

/* An entry that raises the level was applied. */
void lq_levels_applied(struct lq_replica *replica);

/* The instance id; 0: not known yet. Below level 3 it is the cluster id. */
uint64_t lq_levels_instance(const struct lq_replica *replica);

/* Whether no origin was ever opened, and so no client served. */
bool lq_levels_is_unused(const struct lq_replica *replica);

/* Whether the first leader of a new cluster has yet to raise its level, or to find that it can't. */
bool lq_levels_is_initial_raise_pending(const struct lq_replica *replica);

/* The leader of a new cluster raises its level. */
void lq_levels_turn(struct lq_replica *replica);

/* ---- lq_cluster_creation.c */

/* An empty node that is among the first members starts. */
void lq_creation_start(struct lq_replica *replica);

/* Whether nothing may be written to the disk yet. */
bool lq_creation_blocks_writes(const struct lq_replica *replica);

/* That node has shown that the cluster exists already. */
void lq_creation_forbid(struct lq_replica *replica, uint32_t node);

/* Whether a link must be refused because the peer would create the cluster with this node's help. */
bool lq_creation_refuses(const struct lq_replica *replica, bool is_peer_new);

/* Creates the cluster if this node may, and all first members have met. */
void lq_creation_try(struct lq_replica *replica);
uint64_t lq_creation_deadline(const struct lq_replica *replica);

/* ---- lq_quarantine.c */

bool lq_quarantine_is_active(const struct lq_replica *replica);

/* Whether the leader may open origins. */
bool lq_quarantine_may_open(const struct lq_replica *replica);

void lq_quarantine_turn(struct lq_replica *replica);
uint64_t lq_quarantine_deadline(const struct lq_replica *replica);

/* ---- lq_fast_election.c */

/* The leader's process is gone. */
void lq_fast_election_leader_died(struct lq_replica *replica);

/* Raft begins, with the vote that the disk has. */
void lq_fast_election_start(struct lq_replica *replica, uint64_t vote);

/* There is a leader. */
void lq_fast_election_end(struct lq_replica *replica);

void lq_fast_election_turn(struct lq_replica *replica);
uint64_t lq_fast_election_deadline(const struct lq_replica *replica);

/* ---- lq_apply.c */

/* Applies what is committed, as far as the turn has room; lq_apply_renew ends a turn. */
void lq_apply(struct lq_replica *replica);
void lq_apply_reset_budget(struct lq_replica *replica);

/* The state is that of the newest snapshot, or empty: what comes is applied to it. */
void lq_apply_begin(struct lq_replica *replica);

/* The same for a snapshot that was installed on a node that runs: its members may be others. */
void lq_apply_install(struct lq_replica *replica);

bool lq_apply_has_more(const struct lq_replica *replica);

/* The same, and nothing speaks against applying it now. */
bool lq_apply_is_ready(const struct lq_replica *replica);

/* A digest of another voter came. */
void lq_apply_digest(struct lq_replica *replica, uint32_t node, uint64_t index, uint64_t digest);

/* ---- lq_proposer.c */

void lq_proposer_init(struct lq_replica *replica);
void lq_proposer_done(struct lq_replica *replica);
extern const struct lq_backend_ops lq_proposer_ops;

/* An outcome for the own origin, from the own table or from the leader. */
void lq_proposer_outcome(struct lq_replica *replica, const struct lq_outcome *outcome);

/* Commands up to `seq` were applied somewhere where it counts. */
void lq_proposer_applied(struct lq_replica *replica, uint64_t seq);

/* The leader expects `next_seq`. */
void lq_proposer_resend(struct lq_replica *replica, uint64_t next_seq);

/* Looks at what the table says of the own origin, after an entry with orders. */
void lq_proposer_check_origin(struct lq_replica *replica);

/* Another state was installed: looks up every request in it. */
void lq_proposer_snapshot_installed(struct lq_replica *replica);

/* Opens, hands on, hands on again, gives up: what is due. */
void lq_proposer_turn(struct lq_replica *replica);
void lq_proposer_flush(struct lq_replica *replica);
uint64_t lq_proposer_deadline(const struct lq_replica *replica);

/* Whether commands can be numbered now. */
bool lq_proposer_is_serving(const struct lq_replica *replica);

/* lq_proposer_ready.c: looks whether this node can decide, and tells the sessions. */
void lq_proposer_check_ready(struct lq_replica *replica);
uint64_t lq_proposer_ready_deadline(const struct lq_replica *replica);

/* ---- lq_proposer_requests.c: requests and their answers. */

void lq_proposer_answer(struct lq_replica *replica, struct lq_request *request,
                        enum lq_answer_kind kind, uint64_t token);
void lq_proposer_drop_numbered(struct lq_replica *replica);
uint64_t lq_proposer_request_deadline(const struct lq_replica *replica);

/* Numbers a command and puts it into the outbox; returns its number. */
uint64_t lq_proposer_number(struct lq_replica *replica, struct lq_command *command);

/* ---- lq_leader.c */

void lq_lead_init(struct lq_replica *replica);
void lq_lead_done(struct lq_replica *replica);
void lq_lead_begin(struct lq_replica *replica); /* elected */
void lq_lead_end(struct lq_replica *replica);   /* no longer */

/* A segment of `node`'s origin. False: the bytes are no such segment. */
bool lq_lead_submit(struct lq_replica *replica, uint32_t node, const uint8_t *bytes, size_t len);
void lq_lead_open(struct lq_replica *replica, struct lq_origin_id id);
void lq_lead_close(struct lq_replica *replica, struct lq_origin_id id);
/* Returns false if it was ordered already, or can't be now. */
bool lq_lead_queue_quarantine(struct lq_replica *replica, enum lq_quarantine_action action);
void lq_lead_applied(struct lq_replica *replica);
void lq_lead_turn(struct lq_replica *replica);
void lq_lead_flush(struct lq_replica *replica);
uint64_t lq_lead_deadline(const struct lq_replica *replica);
/* Proposes an entry now, whether there is something to put into it or not. */
void lq_lead_propose_empty(struct lq_replica *replica);

/* Owes an outcome to the origin of another node. */
void lq_lead_queue_outcome(struct lq_replica *replica, const struct lq_outcome *outcome);

/* ---- lq_snapshotter.c */

void lq_snapshotter_done(struct lq_replica *replica);
void lq_snapshotter_turn(struct lq_replica *replica);
uint64_t lq_snapshotter_deadline(const struct lq_replica *replica);

/* Whether the log has grown to twice of what a snapshot should have cut off. */
bool lq_snapshotter_is_overdue(const struct lq_replica *replica);
void lq_snapshotter_durable(struct lq_replica *replica); /* more records are */
void lq_snapshotter_abort(struct lq_replica *replica);

/* Takes a table that is no longer the state, and frees it in slices. NULL: frees what is left of an
 * earlier one now. */
void lq_snapshotter_retire_table(struct lq_replica *replica, struct lq_table *table);

/* `finished` is the newest from now on; its mark goes into the journal. */
void lq_snapshotter_use(struct lq_replica *replica, const struct lq_durable_snapshot *finished,
                        enum lq_journal_kind mark);

/* ---- lq_snapshot_transfer.c */

void lq_transfer_want(struct lq_replica *replica, uint32_t node, struct lq_raftlog_point point);
void lq_transfer_chunk(struct lq_replica *replica, uint32_t node, const struct lq_message *chunk);
void lq_transfer_result(struct lq_replica *replica, uint32_t node,
                        const struct lq_message *message);
void lq_transfer_turn(struct lq_replica *replica);
void lq_transfer_finished(struct lq_replica *replica);
void lq_transfer_failed(struct lq_replica *replica);
bool lq_transfer_is_pinned(const struct lq_replica *replica);
void lq_transfer_install(struct lq_replica *replica, struct lq_raftlog_point point);
uint64_t lq_transfer_deadline(const struct lq_replica *replica);

#endif
