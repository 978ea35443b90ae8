/* Checks that the parts of a replica agree at the end of each event loop iteration. */
#include "lq_replica_state.h"
#include "sim_world.h"

#include <inttypes.h>

static void check_role_copies(const struct sim_node *node)
{
    const struct lq_replica *replica = node->replica;
    bool is_leader = replica->role == LQ_ENGINE_LEADER;
    bool is_current = replica->role == lq_engine_role(replica->engine) &&
                      replica->term == lq_engine_term(replica->engine) &&
                      replica->leader == lq_engine_leader(replica->engine);
    if (!is_current || replica->lead.is_leading != is_leader ||
        replica->clock.is_leading != is_leader) {
        sim_fail(node->sim, "role copies: a part of node %u disagrees with its engine", node->id);
    }
}

static void check_ready_leader(const struct sim_node *node)
{
    const struct lq_replica *replica = node->replica;
    const struct lq_lead *lead = &replica->lead;
    bool may_be_ready =
        lead->is_leading && lq_raftlog_term_of(&replica->log, replica->applied) == replica->term;
    if ((lead->is_ready || !lq_list_is_empty(&lead->queue)) && !may_be_ready) {
        sim_fail(node->sim,
                 "ready leader: node %u accepts commands, but has applied no entry of its own",
                 node->id);
    }
}

static void check_store_order(const struct sim_node *node)
{
    const struct lq_store *store = &node->replica->store;
    bool is_ordered = store->n_durable <= store->n_in_flight &&
                      store->n_in_flight <= store->n_journal && store->n_journal <= store->n_put;
    if (!is_ordered || store->last_index != lq_raftlog_last(&node->replica->log).index) {
        sim_fail(node->sim, "store order: node %u has miscounted its journal records", node->id);
    }
}

static void check_snapshot_range(const struct sim_node *node)
{
    const struct lq_replica *replica = node->replica;
    uint64_t index = replica->snapshots.newest.name.index;
    if (replica->log.base.index > index || index > replica->applied) {
        sim_fail(node->sim,
                 "snapshot range: node %u has a snapshot at %" PRIu64 ", outside %" PRIu64
                 " to %" PRIu64,
                 node->id, index, replica->log.base.index, replica->applied);
    }
}

static void check_outbox(const struct sim_node *node)
{
    const struct lq_proposer *proposer = &node->replica->proposer;
    uint64_t seq = proposer->through; /* all commands up to here are applied or in the outbox */
    for (const struct lq_list *at = proposer->outbox.next; at != &proposer->outbox; at = at->next) {
        const struct lq_submission *next = LQ_CONTAINER(at, const struct lq_submission, in_outbox);
        if (next->first_seq <= seq + 1) {
            seq = next->last_seq;
        }
    }
    if (seq != proposer->last_seq) {
        sim_fail(node->sim,
                 "outbox: node %u has numbered %" PRIu64 " commands, but accounts for %" PRIu64,
                 node->id, proposer->last_seq, seq);
    }
}

void sim_invariants_flushed(const struct sim_node *node)
{
    if (sim_invariants_state(node) == NULL) {
        return;
    }
    sim_invariants_stepped(node);
    sim_invariants_check_durability(node);
    check_role_copies(node);
    check_ready_leader(node);
    check_store_order(node);
    check_snapshot_range(node);
    check_outbox(node);
}
