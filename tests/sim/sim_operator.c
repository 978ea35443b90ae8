/* The simulated operator adds, removes, demotes, promotes, moves and replaces nodes. It repeats each
 * request to the current leader until the change takes effect or times out. */
#include "sim_checks.h"
#include "sim_faults.h"
#include "sim_world.h"

#include <stdio.h>

#define STEP_US (150 * SIM_MS)
#define GOAL_US (15 * SIM_S)

uint32_t sim_leader(struct sim *sim)
{
    uint32_t leader = 0;
    uint64_t term = 0;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        struct lq_replica_status status;
        if (!sim->nodes[id].is_up) {
            continue;
        }
        status = lq_replica_status(sim->nodes[id].replica);
        if (status.role == LQ_REPLICA_LEADER && status.term > term) {
            leader = id;
            term = status.term;
        }
    }
    return leader;
}

bool sim_node_must_serve(const struct sim *sim, uint32_t node)
{
    const struct sim_node *state = &sim->nodes[node];
    const struct lq_members *members = NULL;
    uint64_t index = 0;
    if (!state->is_up || state->is_wiped || state->is_corrupted || state->is_leaving) {
        return false;
    }
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        const struct sim_node *other = &sim->nodes[id];
        if (other->is_up && !other->is_wiped) {
            struct lq_replica_status status = lq_replica_status(other->replica);
            if (status.applied_index >= index) {
                index = status.applied_index;
                members = lq_replica_members(other->replica);
            }
        }
    }
    return members != NULL && lq_members_find(members, node) != NULL;
}

static void request_change(struct sim *sim, enum lq_change_kind kind, uint32_t node)
{
    uint32_t leader = sim_leader(sim);
    struct sim_input *input = sim_input_new(SIM_INPUT_CHANGE, NULL, 0);
    input->number = kind;
    input->peer = node;
    sim_node_input(&sim->nodes[leader], input);
}

static const struct lq_members *members_of_leader(struct sim *sim)
{
    uint32_t leader = sim_leader(sim);
    return leader == 0 ? NULL : lq_replica_members(sim->nodes[leader].replica);
}

/* ---- Goals: the membership changes that the operator has queued. */

/* Returns whether this seed replaces members with a single request, as half of all seeds do. A
 * separate generator is used, so the run's other random choices are unaffected. */
static bool replaces_at_once(const struct sim *sim)
{
    struct lq_rand rand = lq_rand_of(sim->options.seed, UINT64_C(0x7265706C616365));
    return lq_rand_below(&rand, 2) == 0;
}

/* Returns whether the next two queued changes are a removal and an addition that should be combined
 * into one replace request. Returns false if the node to remove is corrupted. That node must be
 * removed before its replacement joins, so that its state cannot spread. */
static bool is_replacement(const struct sim *sim)
{
    const struct sim_goal *goals = sim->faults.goals;
    return replaces_at_once(sim) && sim->faults.n_goals > 1 && goals[0].kind == SIM_GOAL_REMOVED &&
           goals[1].kind == SIM_GOAL_VOTER && !sim->nodes[goals[0].node].is_corrupted;
}

/* Returns the number N in the replacement node's address, "nodeN:1". For half of the seeds,
 * `new_node` reuses the address of `old_node`. */
static uint32_t address_number_of(struct sim *sim, uint32_t old_node, uint32_t new_node)
{
    struct lq_rand rand = lq_rand_of(sim->options.seed, UINT64_C(0x706C616365));
    if (lq_rand_below(&rand, 2) == 0) {
        return new_node;
    }
    sim->nodes[new_node].address_number = sim->nodes[old_node].address_number;
    return sim->nodes[new_node].address_number;
}

/* Sends the replace request to the leader, unless the leader is paused. Returns true once the
 * replacement is complete. */
static bool step_of_replacement(struct sim *sim)
{
    static const char *const results[] = {"done",       "started", "busy",
                                          "not leader", "invalid", "done elsewhere"};
    uint32_t old_node = sim->faults.goals[0].node, new_node = sim->faults.goals[1].node;
    uint32_t leader = sim_leader(sim);
    enum lq_change_result result;
    char address[32];
    if (leader == 0 || sim->nodes[leader].is_paused) {
        return false;
    }
    (void)snprintf(address, sizeof address, "node%u:1", address_number_of(sim, old_node, new_node));
    result = lq_replica_replace(sim->nodes[leader].replica, old_node, new_node, address);
    sim_trace(sim, "%u   asked to replace %u with %u: %s", leader, old_node, new_node,
              results[result]);
    return result == LQ_CHANGE_DONE;
}

/* Requests the next membership change needed to reach `goal`. Returns true once the goal is
 * reached. */
static bool step_towards(struct sim *sim, const struct sim_goal *goal)
{
    const struct lq_members *members = members_of_leader(sim);
    const struct lq_member *member;
    if (members == NULL) {
        return false;
    }
    member = lq_members_find(members, goal->node);
    if (goal->kind == SIM_GOAL_REMOVED) {
        if (member != NULL) {
            request_change(sim, LQ_CHANGE_REMOVE, goal->node);
        }
        return member == NULL;
    }
    if (goal->kind == SIM_GOAL_STANDBY) {
        if (member != NULL && member->role == LQ_ROLE_VOTER) {
            request_change(sim, LQ_CHANGE_DEMOTE, goal->node);
            return false;
        }
        return true;
    }
    if (member == NULL) {
        request_change(sim, LQ_CHANGE_ADD, goal->node);
    } else if (member->role != LQ_ROLE_VOTER) {
        request_change(sim, LQ_CHANGE_PROMOTE, goal->node);
    }
    return member != NULL && member->role == LQ_ROLE_VOTER;
}

static void on_step(struct sim *sim, void *argument)
{
    struct sim_faults *faults = &sim->faults;
    unsigned n_reached = 0;
    (void)argument;
    if (sim->is_calm) {
        return;
    }
    if (is_replacement(sim) && sim->now_us <= faults->goals[0].until_us) {
        n_reached = step_of_replacement(sim) ? 2 : 0;
    } else if (faults->n_goals > 0 &&
               (step_towards(sim, &faults->goals[0]) || sim->now_us > faults->goals[0].until_us)) {
        n_reached = 1;
    }
    if (n_reached > 0) {
        faults->n_goals -= n_reached;
        for (unsigned i = 0; i < faults->n_goals; i++) {
            faults->goals[i] = faults->goals[i + n_reached];
            faults->goals[i].until_us = sim->now_us + GOAL_US;
        }
    }
    (void)sim_at(sim, sim->now_us + STEP_US, on_step, NULL);
}

void sim_operator_start(struct sim *sim)
{
    (void)sim_at(sim, STEP_US, on_step, NULL);
}

void sim_operator_want(struct sim *sim, const struct sim_goal *goal)
{
    struct sim_faults *faults = &sim->faults;
    static const char *const kinds[] = {"a voter", "a non-member", "a standby"};
    if (faults->n_goals < SIM_GOALS_MAX) {
        sim_trace(sim, "    the operator wants %u to become %s", goal->node, kinds[goal->kind]);
        faults->goals[faults->n_goals] = *goal;
        faults->goals[faults->n_goals++].until_us = sim->now_us + GOAL_US;
    }
}

static void want(struct sim *sim, enum sim_goal_kind kind, uint32_t node)
{
    struct sim_goal goal = {.kind = kind, .node = node};
    if (kind == SIM_GOAL_REMOVED) {
        sim->nodes[node].is_removed = true;
        if (sim->checks != NULL) {
            sim_checks_node_fault(sim->checks, node, "is being removed");
        }
    }
    sim_operator_want(sim, &goal);
}

uint32_t sim_operator_new_node(struct sim *sim)
{
    struct sim_node *node;
    if (sim->n_nodes == SIM_NODES_MAX) {
        return 0;
    }
    node = &sim->nodes[++sim->n_nodes];
    sim_node_init(node, sim, sim->n_nodes);
    node->is_added = true;
    sim_node_start_at(node, sim->now_us + sim_between(sim, 0, 1000) * SIM_MS);
    return node->id;
}

/* ---- Lost disks. */

static bool is_lost(const struct sim_node *node)
{
    return node->is_wiped || node->has_flipped_bit || node->is_corrupted ||
           node->is_permanently_down;
}

/* Returns whether `members` still lists a node that is permanently lost. */
static bool has_lost(struct sim *sim, const struct lq_members *members)
{
    for (size_t i = 0; i < members->n; i++) {
        if (is_lost(&sim->nodes[members->items[i].node])) {
            return true;
        }
    }
    return false;
}

/* Returns whether all other voters are running and have stored every entry that `node` has.
 * Otherwise, losing its disk could leave a committed entry on too few disks. */
static bool others_have_log_of(struct sim *sim, const struct lq_members *members, uint32_t node)
{
    uint64_t index = lq_replica_status(sim->nodes[node].replica).durable_index;
    for (size_t i = 0; i < members->n; i++) {
        const struct sim_node *other = &sim->nodes[members->items[i].node];
        if (members->items[i].role == LQ_ROLE_VOTER && other->id != node &&
            (!other->is_up || other->is_paused ||
             lq_replica_status(other->replica).durable_index < index)) {
            return false;
        }
    }
    return true;
}

static bool have_same_roles(const struct lq_members *a, const struct lq_members *b)
{
    for (size_t i = 0; i < a->n; i++) {
        const struct lq_member *other = lq_members_find(b, a->items[i].node);
        if (other == NULL || other->role != a->items[i].role) {
            return false;
        }
    }
    return a->n == b->n;
}

/* Returns whether `node` may safely lose its disk. Committed entries are on a quorum of voters, so
 * one voter may lose its disk as long as all other voters still have theirs. In addition, the
 * cluster must have committed enough entries that it can distinguish a wiped node from a new one.
 */
bool sim_operator_can_lose(struct sim *sim, uint32_t node)
{
    const struct lq_members *members = members_of_leader(sim);
    uint32_t leader = sim_leader(sim);
    if (members == NULL || sim->faults.n_goals > 0 || sim->faults.n_lost >= 3 ||
        sim->scenarios.is_running || lq_members_n_voters(members) < 3 ||
        lq_replica_status(sim->nodes[leader].replica).applied_index < 20) {
        return false;
    }
    if (is_lost(&sim->nodes[node]) || has_lost(sim, members)) {
        return false;
    }
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        const struct sim_node *other = &sim->nodes[id];
        if (other->is_up && !is_lost(other) && !other->is_removed &&
            !have_same_roles(lq_replica_members(other->replica), members)) {
            return false; /* a membership change is still propagating, or the leader is stale */
        }
    }
    return others_have_log_of(sim, members, node);
}

void sim_operator_replace(struct sim *sim, uint32_t node)
{
    uint32_t fresh = sim_operator_new_node(sim);
    want(sim, SIM_GOAL_REMOVED, node);
    if (fresh != 0) {
        want(sim, SIM_GOAL_VOTER, fresh);
    }
}

/* ---- Membership changes. */

void sim_operator_grow(struct sim *sim)
{
    const struct lq_members *members = members_of_leader(sim);
    bool has_room = members != NULL && members->n < 7 && sim->faults.n_goals == 0;
    uint32_t fresh = has_room ? sim_operator_new_node(sim) : 0;
    if (fresh != 0) {
        want(sim, SIM_GOAL_VOTER, fresh);
    }
}

void sim_operator_change(struct sim *sim, uint32_t node)
{
    const struct lq_members *members = members_of_leader(sim);
    const struct lq_member *member;
    uint64_t draw = sim_between(sim, 0, 99);
    if (members == NULL || members->n == 0 || sim->faults.n_goals > 0 ||
        sim->scenarios.is_running) {
        return;
    }
    member = lq_members_find(members, node);
    member = member != NULL ? member : &members->items[sim_between(sim, 0, members->n - 1)];
    if (draw < 30 && members->n < 7) {
        sim_operator_grow(sim);
    } else if (draw < 40) {
        request_change(sim, LQ_CHANGE_UPDATE, member->node);
    } else if (has_lost(sim, members)) {
        /* A member is permanently lost. Change nothing, because with fewer voters a quorum might
         * require that member. */
        return;
    } else if (draw < 65 && lq_members_n_voters(members) > 2 && replaces_at_once(sim)) {
        sim_operator_replace(sim, member->node);
    } else if (draw < 65 && lq_members_n_voters(members) > 2) {
        want(sim, SIM_GOAL_REMOVED, member->node);
    } else if (draw < 85 && lq_members_n_voters(members) > 2) {
        want(sim, SIM_GOAL_STANDBY, member->node);
    } else if (member->role != LQ_ROLE_VOTER) {
        want(sim, SIM_GOAL_VOTER, member->node);
    }
}

bool sim_operator_is_minority(const struct sim *sim, const bool *is_cut)
{
    const struct lq_members *members = NULL;
    uint64_t term = 0;
    size_t n_cut = 0;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        const struct lq_replica *replica = sim->nodes[id].is_up ? sim->nodes[id].replica : NULL;
        if (replica != NULL && lq_replica_status(replica).term >= term) {
            term = lq_replica_status(replica).term;
            members = lq_replica_members(replica);
        }
    }
    for (size_t i = 0; members != NULL && i < members->n; i++) {
        n_cut += members->items[i].role == LQ_ROLE_VOTER && is_cut[members->items[i].node];
    }
    return members != NULL && 2 * n_cut < lq_members_n_voters(members);
}
