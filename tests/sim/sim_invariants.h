/* Checks the invariants that consensus/replica states about its internal state (see
 * lq_replica_state.h). Most violations would stay invisible to the checks of sim_checks.h until
 * several more faults coincide. These checks change no node, and draw no random numbers.
 *
 *   sim_check_raft.c         logs, commit indexes and configurations, across nodes
 *   sim_check_durability.c   what must be on disk before a node relies on it
 *   sim_check_replica.c      agreement between the parts of one replica */
#ifndef SIM_INVARIANTS_H
#define SIM_INVARIANTS_H

#include "lq_raftlog.h"
#include "sim_hash_table.h"
#include "sim_node.h"

/* A node's Raft state when it was last checked. It is reset when the node starts. */
struct sim_raft_state {
    uint64_t term;
    bool is_leader;
    struct lq_raftlog_point last, stored; /* its last entry, and its last durable one */
    uint64_t members_index, voters;       /* its latest configuration; `voters` is a bit set */
    uint64_t disk_term, disk_vote;        /* as of its last completed journal write */
};

struct sim_invariants {
    bool is_enabled;
    struct sim_raft_state nodes[SIM_NODES_MAX + 1];
    struct sim_hash_table votes; /* by term and voter: the candidate */
    struct sim_hash_table
        entries;     /* by term and index: a hash of the entry and the preceding term */
    uint64_t commit; /* the highest commit index of any node so far */
    /* By index, up to `commit`: the entry's term, and the term in which it was committed. */
    struct sim_hash_table entry_terms, commit_terms;
    /* By term and node: the last entry of that term that its disk had before any later term. */
    struct sim_hash_table stored_in_term;
};

void sim_invariants_done(struct sim_invariants *invariants);

/* Each function checks the node at one moment: before it starts from `recovery`, before it learns
 * that a journal write is complete, after any input, after lq_replica_flush, and when it sends a
 * message. */
void sim_invariants_recovered(const struct sim_node *node, const struct lq_recovery *recovery);
void sim_invariants_written(const struct sim_node *node);
void sim_invariants_stepped(const struct sim_node *node);
void sim_invariants_flushed(const struct sim_node *node);
void sim_invariants_sent(const struct sim_node *node, uint32_t to, const uint8_t *body, size_t len);

/* ---- Shared by the three files. */

/* Returns the node's record, or NULL if the node is not checked now. */
struct sim_raft_state *sim_invariants_state(const struct sim_node *node);

void sim_invariants_check_durability(const struct sim_node *node);

static inline uint64_t sim_term_and_node(uint64_t term, uint32_t node)
{
    return term * (SIM_NODES_MAX + 1) + node;
}

/* Returns whether `log` has the entry, or has discarded that index for a snapshot. */
static inline bool sim_log_covers(const struct lq_raftlog *log, struct lq_raftlog_point entry)
{
    return entry.index <= log->base.index || lq_raftlog_term_of(log, entry.index) == entry.term;
}

#endif
