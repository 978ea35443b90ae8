/* Checks that terms, votes, entries and snapshots are on disk before anything relies on them, and
 * that a restart finds them there. A node with a damaged disk may have lost any of them. */
#include "lq_replica_state.h"
#include "lq_startup_recovery_impl.h"
#include "sim_disk_impl.h"
#include "sim_world.h"

#include <inttypes.h>

/* ---- Terms and votes. */

/* Returns whether the disk has `term` and `vote` (0 for any), or a later term. */
static bool is_on_disk(const struct sim_raft_state *state, uint64_t term, uint64_t vote)
{
    return state->disk_term == term ? vote == 0 || vote == state->disk_vote
                                    : state->disk_term > term;
}

static void record_disk(const struct sim_node *node, struct sim_raft_state *state,
                        const struct lq_journal_tail *tail)
{
    state->disk_term = tail->term;
    state->disk_vote = tail->vote;
    if (tail->last.term == tail->term) {
        sim_hash_table_put(&node->sim->invariants.stored_in_term,
                           sim_term_and_node(tail->term, node->id), (uint32_t)tail->last.index);
    }
}

void sim_invariants_written(const struct sim_node *node)
{
    struct sim_raft_state *state = sim_invariants_state(node);
    if (state != NULL) {
        record_disk(node, state, &node->replica->store.journal.placed);
    }
}

static void check_durable_vote(const struct sim_node *node, uint64_t term, uint32_t vote)
{
    if (!is_on_disk(sim_invariants_state(node), term, vote)) {
        sim_fail(node->sim,
                 "durable vote: node %u sends a message of term %" PRIu64
                 " before its %s is on disk",
                 node->id, term, vote == 0 ? "term" : "vote");
    }
}

static void check_one_vote(const struct sim_node *node, uint64_t term, uint32_t vote)
{
    struct sim_hash_table *votes = &node->sim->invariants.votes;
    uint64_t key = sim_term_and_node(term, node->id);
    uint32_t earlier = sim_hash_table_get(votes, key);
    if (earlier == SIM_HASH_TABLE_NONE) {
        sim_hash_table_put(votes, key, vote);
    } else if (earlier != vote && !sim_node_is_damaged(node)) {
        sim_fail(node->sim, "one vote: node %u votes for %u and %u in term %" PRIu64, node->id,
                 earlier, vote, term);
    }
}

static bool is_raft_message(uint8_t kind)
{
    return kind == LQ_MESSAGE_VOTE || kind == LQ_MESSAGE_VOTE_RESULT || kind == LQ_MESSAGE_APPEND ||
           kind == LQ_MESSAGE_APPEND_RESULT || kind == LQ_MESSAGE_TIMEOUT_NOW;
}

void sim_invariants_sent(const struct sim_node *node, uint32_t to, const uint8_t *body, size_t len)
{
    struct lq_message message;
    uint32_t vote = 0;
    if (sim_invariants_state(node) == NULL || !lq_message_decode(body, len, &message)) {
        return;
    }
    if (!is_raft_message(message.kind) || message.is_pre_vote) {
        return;
    }
    if (message.kind == LQ_MESSAGE_VOTE || message.is_granted) {
        vote = message.is_granted ? to : node->id;
        check_one_vote(node, message.term, vote);
    }
    check_durable_vote(node, message.term, vote);
}

/* ---- Restarts. */

static void check_recovery(const struct sim_node *node, const struct sim_raft_state *before,
                           const struct lq_recovery *recovery)
{
    struct lq_raftlog_point stored = before->stored;
    /* A received snapshot replaces a log that conflicts with it. Such a log's end is not committed. */
    bool is_replaced =
        recovery->needs_restart &&
        sim_hash_table_get(&node->sim->invariants.entry_terms, stored.index) != stored.term;
    /* Each initial member writes the same first entry, and counts it as stored at once. It sends
     * nothing that depends on it until its first term, which precedes it, is on disk. */
    bool is_rewritten = stored.index == 1 && before->disk_term == 0;
    if (!is_on_disk(sim_invariants_state(node), before->disk_term, before->disk_vote)) {
        sim_fail(node->sim, "recovery: the term or vote of node %u is lost", node->id);
    } else if (!sim_log_covers(&recovery->log, stored) && !is_replaced && !is_rewritten) {
        sim_fail(node->sim, "recovery: the durable entry %" PRIu64 " of node %u is lost",
                 stored.index, node->id);
    }
}

void sim_invariants_recovered(const struct sim_node *node, const struct lq_recovery *recovery)
{
    struct sim_raft_state *state = sim_invariants_state(node), before;
    const struct lq_journal_tail *tail = &recovery->scan.state.tail;
    if (state == NULL) {
        return;
    }
    before = *state;
    *state = (struct sim_raft_state){.term = tail->term};
    record_disk(node, state, tail);
    if (!sim_node_is_damaged(node)) {
        check_recovery(node, &before, recovery);
    }
}

/* ---- Entries and snapshots. */

/* If entries were overwritten, their indexes are not durable until the new entries are on disk. */
static void check_replaced_entries(const struct sim_node *node)
{
    const struct lq_store *store = &node->replica->store;
    uint64_t reported = lq_engine_last_stored(node->replica->engine);
    for (size_t i = 0; i < store->n_replaced; i++) {
        const struct lq_replaced *replaced = &store->replaced[i];
        if (replaced->position > store->n_durable && replaced->index <= reported) {
            sim_fail(node->sim,
                     "durability: node %u reports that entry %" PRIu64
                     " is durable, but entries from %" PRIu64
                     " on were replaced after they were written",
                     node->id, reported, replaced->index);
            return;
        }
    }
}

/* Checks a follower against the match index that the leader of its term has for it. */
static void check_match_index(const struct sim_node *node, const struct lq_replica *leader)
{
    const struct lq_replica *replica = node->replica;
    uint64_t match = lq_engine_match(leader->engine, node->id);
    struct lq_raftlog_point entry = {match, lq_raftlog_term_of(&leader->log, match)};
    bool is_stored =
        match <= lq_later(lq_engine_last_stored(replica->engine), replica->log.base.index);
    bool is_equal = match <= leader->log.base.index || sim_log_covers(&replica->log, entry);
    if (!is_stored || !is_equal) {
        sim_fail(node->sim, "match index: node %u has not stored entry %" PRIu64 " of leader %u",
                 node->id, match, leader->options.node);
    }
}

static void check_snapshot_file(const struct sim_node *node)
{
    const struct lq_snapshot_name *name = &node->replica->snapshots.newest.name;
    struct sim_disk *disk = &node->sim->nodes[node->id].disk;
    if (name->index > 0 &&
        sim_disk_find(disk, SIM_FILE_SNAPSHOT, name->index, name->term) == NULL) {
        sim_fail(node->sim,
                 "snapshot file: the snapshot of node %u at entry %" PRIu64 " is not on disk",
                 node->id, name->index);
    }
}

void sim_invariants_check_durability(const struct sim_node *node)
{
    const struct lq_replica *leader = node->sim->nodes[node->replica->leader].replica;
    check_replaced_entries(node);
    check_snapshot_file(node);
    if (leader != NULL && leader->term == node->replica->term && !sim_node_is_damaged(node)) {
        check_match_index(node, leader);
    }
}
