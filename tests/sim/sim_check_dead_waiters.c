/* The "dead waiters" checks: a leader does not grant a key to a waiter that it knows to be gone.
 *
 * A leader knows that a node is dead once that node has refused a connection, even if that was
 * before its election. No entry that it proposes afterward may grant a key to that node's waiters.
 *
 * A canceled waiter is gone too. Suppose that a log entry expires a lease and later cancels a waiter for
 * the same key. The key must not go to that waiter, because the leader already knew of the cancel
 * when it built the entry.
 *
 * The check skips an expiry that a client's command triggered. When an acquire, release or holder
 * query finds the lease expired, the leader logs the expiry just before that command. Cancels that
 * arrived after the command then correctly come after the expiry. */
#include "sim_checks_impl.h"

#include <inttypes.h>

/* ---- Waiters of dead nodes. */

_Static_assert(SIM_MODEL_NODES <= 64, "a bit for each node");

static void record_proposal(struct sim_checks *checks, uint64_t index, uint64_t dead_peers)
{
    if (index >= checks->cap_known_dead) {
        checks->cap_known_dead = 2 * index + 1024;
        checks->known_dead =
            lq_realloc(checks->known_dead, checks->cap_known_dead, sizeof *checks->known_dead);
    }
    while (checks->n_known_dead <= index) {
        checks->known_dead[checks->n_known_dead] = checks->n_known_dead == index ? dead_peers : 0;
        checks->n_known_dead++;
    }
    checks->known_dead[index] &= dead_peers;
}

void sim_checks_node_flushed(struct sim_checks *checks, uint32_t node)
{
    struct sim_observed_node *observed = &checks->nodes[node];
    struct lq_replica_status status;
    if (observed->replica == NULL) {
        return;
    }
    status = lq_replica_status(observed->replica);
    while (status.role == LQ_REPLICA_LEADER && observed->flushed_index < status.last_index) {
        record_proposal(checks, ++observed->flushed_index, observed->dead_peers);
    }
    observed->flushed_index = status.last_index;
}

void sim_checks_peer_dead(struct sim_checks *checks, uint32_t node, uint32_t peer)
{
    sim_checks_node_flushed(checks, node);
    checks->nodes[node].dead_peers |= UINT64_C(1) << peer;
}

void sim_checks_peer_linked(struct sim_checks *checks, uint32_t node, uint32_t peer)
{
    sim_checks_node_flushed(checks, node);
    checks->nodes[node].dead_peers &= ~(UINT64_C(1) << peer);
}

static void check_known_dead(struct sim_checks *checks, uint64_t index,
                             const struct lq_command *command, const struct lq_outcome *outcome)
{
    bool is_own = outcome->origin.node == command->origin.node && outcome->seq == command->seq;
    if (outcome->kind == LQ_OUTCOME_GRANTED && !is_own && index < checks->n_known_dead &&
        (checks->known_dead[index] >> outcome->origin.node & 1) != 0) {
        sim_fail(checks->sim,
                 "dead waiters: entry %" PRIu64 " grants a key to waiter %u #%" PRIu64
                 ", although the leader knew that its node was dead",
                 index, outcome->origin.node, outcome->seq);
    }
}

/* ---- Canceled waiters. */

static bool has_key_of(const struct sim_handover *last, const struct lq_command *command)
{
    return command->key_len > 0 && sim_key_of(command->key, command->key_len) == last->key;
}

static void record_handover(struct sim_handovers *handovers, const struct lq_command *expire,
                            const struct lq_outcome *granted)
{
    struct sim_handover *handover;
    if (handovers->n == SIM_HANDOVERS) {
        return;
    }
    handover = &handovers->items[handovers->n++];
    *handover = (struct sim_handover){.origin = granted->origin,
                                      .seq = granted->seq,
                                      .key = sim_key_of(expire->key, expire->key_len)};
    handovers->n_new++;
}

void sim_handover_command(struct sim_checks *checks, uint64_t index,
                          const struct lq_command *command, const struct lq_outcome *outcomes,
                          size_t n_outcomes)
{
    struct sim_handovers *handovers = &checks->handovers;
    bool is_of_leader = command->type == LQ_COMMAND_EXPIRE || command->type == LQ_COMMAND_ADMIT;
    for (size_t i = 0; i < n_outcomes; i++) {
        check_known_dead(checks, index, command, &outcomes[i]);
    }
    if (handovers->index != index) {
        *handovers = (struct sim_handovers){.index = index};
    }
    if (handovers->n_new == 0 || !has_key_of(&handovers->items[handovers->n - 1], command)) {
        handovers->n_new = 0;
    } else if (command->type != LQ_COMMAND_EXPIRE) {
        /* `command` is the first command after the EXPIRE commands for this key, so it may have
         * triggered the expiry. If it is of a type that can do so, do not check the grants that
         * resulted from the expiry. */
        handovers->n -= sim_depends_on_holders(command) ? handovers->n_new : 0;
        handovers->n_new = 0;
    }
    for (size_t i = 0; i < n_outcomes && is_of_leader; i++) {
        if (outcomes[i].kind == LQ_OUTCOME_GRANTED) {
            record_handover(handovers, command, &outcomes[i]);
        }
    }
    for (size_t i = 0; i < handovers->n && lq_command_is_cancel(command->type); i++) {
        const struct sim_handover *handover = &handovers->items[i];
        if (handover->seq == command->target && handover->origin.node == command->origin.node &&
            handover->origin.incarnation == command->origin.incarnation) {
            sim_fail(checks->sim,
                     "dead waiters: entry %" PRIu64 " grants a key to waiter %u #%" PRIu64
                     ", then cancels that waiter",
                     index, command->origin.node, command->target);
        }
    }
}
