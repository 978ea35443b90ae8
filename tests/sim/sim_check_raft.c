/* Checks Raft's rules for logs, commit indexes and configurations. They run after every input,
 * because one event loop iteration can span several terms. */
#include "lq_replica_state.h"
#include "sim_world.h"

#include "lq_check.h"

#include <inttypes.h>

void sim_invariants_done(struct sim_invariants *invariants)
{
    sim_hash_table_done(&invariants->votes);
    sim_hash_table_done(&invariants->entries);
    sim_hash_table_done(&invariants->entry_terms);
    sim_hash_table_done(&invariants->commit_terms);
    sim_hash_table_done(&invariants->stored_in_term);
}

struct sim_raft_state *sim_invariants_state(const struct sim_node *node)
{
    struct sim_invariants *all = &node->sim->invariants;
    bool is_stopping = node->replica != NULL && node->replica->stop != NULL;
    return all->is_enabled && !node->is_unmounted && !is_stopping ? &all->nodes[node->id] : NULL;
}

/* A recovered log may not know the term of its base, but the snapshot does. */
static uint64_t term_at(const struct lq_replica *replica, uint64_t index)
{
    const struct lq_snapshot_name *snapshot = &replica->snapshots.newest.name;
    return index == snapshot->index ? snapshot->term : lq_raftlog_term_of(&replica->log, index);
}

static uint64_t voters_of(const struct lq_members *members)
{
    uint64_t voters = 0;
    for (size_t i = 0; i < members->n; i++) {
        voters |= (uint64_t)(members->items[i].role == LQ_ROLE_VOTER) << members->items[i].node;
    }
    return voters;
}

/* ---- Committed entries. */

/* Checks a follower that is the first to commit `entry`. Copies on a quorum's disks are not enough:
 * a node that stored the entry in a later term may have voted for a leader that lacks it. */
static void check_early_commit(const struct sim_node *node, const struct sim_raft_state *before,
                               struct lq_raftlog_point entry)
{
    const struct sim_invariants *all = &node->sim->invariants;
    const char *fault = NULL;
    int n_stored = 0;
    for (uint32_t id = 1; id <= SIM_NODES_MAX; id++) {
        uint32_t last = sim_hash_table_get(&all->stored_in_term, sim_term_and_node(entry.term, id));
        n_stored +=
            (before->voters >> id & 1) && last != SIM_HASH_TABLE_NONE && last >= entry.index;
    }
    if (before->members_index > all->commit) {
        fault = "its configuration is not committed";
    } else if (2 * n_stored <= __builtin_popcountll(before->voters)) {
        fault = "no quorum stored it during its term";
    }
    if (fault != NULL) {
        sim_fail(node->sim, "early commit: node %u commits entry %" PRIu64 ", but %s", node->id,
                 entry.index, fault);
    }
}

/* Checks and records a commit index that no node has reached before. A leader that commits its own
 * removal has already stepped down. */
static void check_commit_rule(const struct sim_node *node, const struct sim_raft_state *before,
                              uint64_t commit)
{
    struct sim_invariants *all = &node->sim->invariants;
    const struct lq_replica *replica = node->replica;
    uint64_t term = lq_engine_term(replica->engine);
    bool is_sole_voter = voters_of(lq_engine_members(replica->engine)) == UINT64_C(1) << node->id;
    bool needs_quorum = commit > 1 && !is_sole_voter;
    if (needs_quorum && term_at(replica, commit) != term) {
        sim_fail(node->sim, "commit rule: node %u commits entry %" PRIu64 " of an earlier term",
                 node->id, commit);
    } else if (needs_quorum && !before->is_leader) {
        check_early_commit(node, before, (struct lq_raftlog_point){commit, term});
    }
    while (all->commit < commit) {
        all->commit++;
        sim_hash_table_put(&all->entry_terms, all->commit, (uint32_t)term_at(replica, all->commit));
        sim_hash_table_put(&all->commit_terms, all->commit, (uint32_t)term);
    }
}

/* By log matching, the term at `index` determines all entries up to it. */
static void check_committed_prefix(const struct sim_node *node, uint64_t index)
{
    uint32_t term = sim_hash_table_get(&node->sim->invariants.entry_terms, index);
    if (index > 0 && term_at(node->replica, index) != term) {
        sim_fail(node->sim,
                 "committed prefix: entry %" PRIu64 " of node %u is not the committed one", index,
                 node->id);
    }
}

static void check_leader_completeness(const struct sim_node *node, uint64_t term)
{
    const struct sim_invariants *all = &node->sim->invariants;
    struct lq_raftlog_point entry = {.index = all->commit};
    while (entry.index > 0 && sim_hash_table_get(&all->commit_terms, entry.index) > term) {
        entry.index--; /* this leader has a successor, and does not know it yet */
    }
    entry.term = sim_hash_table_get(&all->entry_terms, entry.index);
    if (!sim_log_covers(&node->replica->log, entry)) {
        sim_fail(node->sim, "leader completeness: leader %u lacks the committed entry %" PRIu64,
                 node->id, entry.index);
    }
}

/* ---- New entries. */

/* If index and term determine an entry and its predecessor's term, then by induction they determine
 * all earlier entries. An entry is recorded only once its term is on disk: until then, a sole voter
 * may crash and lead the same term again. */
static void check_log_matching(const struct sim_node *node, const struct sim_raft_state *state,
                               uint64_t index, const struct lq_raftlog_entry *entry)
{
    struct sim_hash_table *entries = &node->sim->invariants.entries;
    uint64_t key = entry->term << 32 | index;
    uint32_t hash = (uint32_t)((entry->check + term_at(node->replica, index - 1)) & INT32_MAX);
    uint32_t known = sim_hash_table_get(entries, key);
    if (known == SIM_HASH_TABLE_NONE) {
        if (entry->term <= state->disk_term) {
            sim_hash_table_put(entries, key, hash);
        }
    } else if (known != hash) {
        sim_fail(node->sim,
                 "log matching: node %u has another log up to entry %" PRIu64 " of term %" PRIu64,
                 node->id, index, entry->term);
    }
}

/* Checks a configuration of `term` that follows the one in `state`. */
static void check_single_change(const struct sim_node *node, const struct sim_raft_state *state,
                                uint64_t term, uint64_t voters)
{
    const struct sim_invariants *all = &node->sim->invariants;
    const char *fault = NULL;
    if (__builtin_popcountll(voters ^ state->voters) > 1) {
        fault = "changes several voters";
    } else if (state->members_index > all->commit) {
        fault = "follows an uncommitted one";
    } else if (sim_hash_table_get(&all->entry_terms, all->commit) < term) {
        fault = "precedes the first commit of its term";
    }
    if (fault != NULL) {
        sim_fail(node->sim, "single change: a configuration %s, at node %u", fault, node->id);
    }
}

/* Checks the entries after `state->last`, or all after the snapshot if that entry is gone. */
static void scan_log(const struct sim_node *node, struct sim_raft_state *state)
{
    const struct lq_replica *replica = node->replica;
    const struct lq_durable_snapshot *snapshot = &replica->snapshots.newest;
    const struct lq_raftlog_entry *entry;
    if (state->last.index == 0 || term_at(replica, state->last.index) != state->last.term) {
        state->last = (struct lq_raftlog_point){snapshot->name.index, snapshot->name.term};
        state->members_index = snapshot->members_index;
        state->voters = voters_of(&snapshot->members);
    }
    while ((entry = lq_raftlog_at(&replica->log, state->last.index + 1)) != NULL) {
        state->last = (struct lq_raftlog_point){state->last.index + 1, entry->term};
        check_log_matching(node, state, state->last.index, entry);
        if (entry->type == LQ_ENTRY_MEMBERS) {
            struct lq_members members;
            LQ_CHECK(lq_members_decode(&members, entry->bytes, entry->len));
            if (state->members_index > 0) {
                check_single_change(node, state, entry->term, voters_of(&members));
            }
            state->members_index = state->last.index;
            state->voters = voters_of(&members);
        }
    }
}

static void check_latest_configuration(const struct sim_node *node,
                                       const struct sim_raft_state *state)
{
    const struct lq_engine *engine = node->replica->engine;
    if (voters_of(lq_engine_members(engine)) != state->voters && !lq_engine_is_installing(engine)) {
        sim_fail(node->sim,
                 "latest configuration: node %u does not use the voters of entry %" PRIu64,
                 node->id, state->members_index);
    }
}

/* ---- Terms. */

static void check_term_order(const struct sim_node *node, const struct sim_raft_state *before,
                             uint64_t term)
{
    if (term < before->term || term < lq_raftlog_last(&node->replica->log).term) {
        sim_fail(node->sim, "term order: node %u is in term %" PRIu64 ", but has seen a later one",
                 node->id, term);
    }
}

static void check_append_only(const struct sim_node *node, const struct sim_raft_state *before,
                              uint64_t term)
{
    bool led_this_term = before->is_leader && before->term == term;
    if (led_this_term && !sim_log_covers(&node->replica->log, before->last)) {
        sim_fail(node->sim, "append only: leader %u has dropped entry %" PRIu64, node->id,
                 before->last.index);
    }
}

void sim_invariants_stepped(const struct sim_node *node)
{
    struct sim_raft_state *state = sim_invariants_state(node);
    const struct lq_replica *replica = node->replica;
    uint64_t term = lq_engine_term(replica->engine), commit = lq_engine_commit(replica->engine);
    if (state == NULL) {
        return;
    }
    check_term_order(node, state, term);
    check_append_only(node, state, term);
    if (commit > node->sim->invariants.commit) {
        check_commit_rule(node, state, commit);
    }
    check_committed_prefix(node, commit);
    check_committed_prefix(node, replica->snapshots.newest.name.index);
    scan_log(node, state);
    check_latest_configuration(node, state);
    state->term = term;
    state->is_leader = lq_engine_role(replica->engine) == LQ_ENGINE_LEADER;
    state->stored.index = lq_engine_last_stored(replica->engine);
    state->stored.term = term_at(replica, state->stored.index);
    if (state->is_leader) {
        check_leader_completeness(node, term);
    }
}
