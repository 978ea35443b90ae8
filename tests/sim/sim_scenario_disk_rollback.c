/* The disk rollback scenario. The operator copies a node's disk and restarts the node. Later the
 * operator restores the copy, which erases all knowledge of that later boot (run of the process).
 *
 * A supervisor then restarts the node many times. Meanwhile the node is isolated, or can reach only
 * one peer that never saw the erased boot. Finally the node reconnects to the cluster, and must not
 * take part in Raft.
 *
 * The scenario stays within the limits in docs/install/servers.md: all nodes run the current
 * release, and the rolled-back node cannot form a quorum with peers that are unable to detect the
 * rollback. */
#include "lq_feature_level.h"
#include "sim_checks.h"
#include "sim_world.h"

#define STEP_US      (50 * SIM_MS)
#define GIVE_UP_US   (15 * SIM_S)
#define RESTARTS_MAX 400

/* A HELLO message describes this many of the sender's earlier boots (process starts). */
#define NEAR_BOOTS 64

/* ---- Checks. */

void sim_rollback_check_message(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *body,
                                size_t len)
{
    struct lq_message message;
    if (sim->nodes[from].detected_by[to] && !sim_node_is_damaged(&sim->nodes[to]) &&
        lq_message_decode(body, len, &message) &&
        (message.kind == LQ_MESSAGE_VOTE_RESULT || message.kind == LQ_MESSAGE_APPEND_RESULT)) {
        sim_fail(
            sim,
            "rollback: node %u responded to node %u, whose log has a boot that the rollback erased",
            from, to);
    }
}

void sim_rollback_check_refusal(struct sim *sim, uint32_t refuser, const struct lq_hello *hello)
{
    const struct sim_node *node = &sim->nodes[hello->from];
    if (node->is_up && !sim_node_is_damaged(node) &&
        lq_replica_status(node->replica).boot == hello->boot) {
        sim_fail(sim, "rollback: node %u refused node %u, whose disk was never rolled back",
                 refuser, node->id);
    }
}

/* ---- Stages of the scenario. */

static void finish(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[sim->scenarios.rollback.node];
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (sim->nodes[id].zone == SIM_ZONE_ROLLED_BACK) {
            sim_network_set_zone(sim, id, SIM_ZONE_MAIN);
        }
    }
    sim_disk_drop_saved(&node->disk);
    sim->scenarios = (struct sim_scenarios){0};
    if (node->is_wiped && !sim->is_calm) {
        sim_operator_replace(sim, node->id);
    }
}

/* Partitions a random peer from the cluster. `node` is about to restart, and the rollback will
 * later erase that restart from its disk. The partitioned peer never learns of the restart. There
 * must be at least five voters, so that this peer and the rolled-back node do not form a quorum. */
static void set_one_apart(struct sim *sim, const struct sim_node *node, size_t n_voters)
{
    struct sim_node *other = &sim->nodes[sim_between(sim, 1, sim->n_nodes)];
    if (n_voters >= 5 && other != node && other->zone == SIM_ZONE_MAIN) {
        sim_network_set_zone(sim, other->id, SIM_ZONE_ROLLED_BACK);
    }
}

static void take_copy(struct sim *sim, struct sim_node *node)
{
    struct sim_rollback *rollback = &sim->scenarios.rollback;
    size_t n_voters = lq_members_n_voters(lq_replica_members(node->replica));
    sim_trace(sim, "%u   its disk is copied", node->id);
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_save(&node->disk);
    set_one_apart(sim, node, n_voters);
    sim_node_start_at(node, sim->now_us + sim_between(sim, 1, 1000) * SIM_MS);
    rollback->step = SIM_ROLLBACK_RUNNING;
}

static bool has_index(const struct sim_node *node, uint64_t applied, uint64_t durable)
{
    struct lq_replica_status status;
    if (!node->is_up) {
        return false;
    }
    status = lq_replica_status(node->replica);
    return status.applied_index >= applied && status.durable_index >= applied &&
           status.durable_index >= durable;
}

/* Returns whether all reachable voters have stored two things: the log entry showing that the node
 * restarted after its disk was copied, and every entry that the node has acknowledged. */
static bool is_later_start_known(struct sim *sim, const struct sim_node *node)
{
    struct sim_rollback *rollback = &sim->scenarios.rollback;
    const struct lq_members *members = lq_replica_members(node->replica);
    struct lq_replica_status status = lq_replica_status(node->replica);
    if (!status.is_serving) {
        return false;
    }
    if (rollback->later_boot != status.boot) {
        rollback->later_boot = status.boot;
        rollback->open_index = status.applied_index;
    }
    for (size_t i = 0; i < members->n; i++) {
        const struct sim_node *other = &sim->nodes[members->items[i].node];
        if (members->items[i].role == LQ_ROLE_VOTER && other->zone != SIM_ZONE_ROLLED_BACK &&
            !has_index(other, rollback->open_index, status.durable_index)) {
            return false;
        }
    }
    return true;
}

static void roll_back(struct sim *sim, struct sim_node *node)
{
    struct sim_rollback *rollback = &sim->scenarios.rollback;
    sim_trace(sim, "%u   fault: its disk is rolled back to the copy", node->id);
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_restore(&node->disk);
    node->is_wiped = true;
    sim->faults.n_lost++;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        node->detected_by[id] = has_index(&sim->nodes[id], rollback->open_index, 0);
    }
    sim_network_set_zone(sim, node->id, SIM_ZONE_ROLLED_BACK);
    /* A HELLO message lists only the sender's most recent process starts (boots). In most runs,
     * restart the node so often that the boot erased by the rollback is too old to fall within that
     * list. */
    if (sim_percent(sim, 70)) {
        sim_restarts_begin(node, RESTARTS_MAX, rollback->later_boot + NEAR_BOOTS);
    } else {
        sim_restarts_begin(node, (unsigned)sim_between(sim, 1, 20), UINT64_MAX);
    }
    rollback->step = SIM_ROLLBACK_RESTARTING;
}

/* Reconnects the rolled-back node. Some peers restart first, so that they must detect the rollback
 * from their logs alone. */
static void rejoin(struct sim *sim, const struct sim_node *node)
{
    struct sim_rollback *rollback = &sim->scenarios.rollback;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (node->detected_by[id] && sim->nodes[id].is_up && sim_percent(sim, 40)) {
            sim_node_crash(&sim->nodes[id], SIM_DEATH_PROCESS);
            sim_node_start(&sim->nodes[id]);
        }
    }
    sim_network_set_zone(sim, node->id, SIM_ZONE_MAIN);
    rollback->step = SIM_ROLLBACK_REJOINING;
    rollback->end_us = sim->now_us + sim_between(sim, 500, 3000) * SIM_MS;
}

static void on_step(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    struct sim_rollback *rollback = &sim->scenarios.rollback;
    bool is_settled = node->is_up && node->restarts_left == 0;
    if (sim->is_calm || sim->now_us >= rollback->end_us) {
        finish(sim);
        return;
    }
    if (is_settled && rollback->step == SIM_ROLLBACK_COPYING) {
        take_copy(sim, node);
    } else if (is_settled && rollback->step == SIM_ROLLBACK_RUNNING &&
               is_later_start_known(sim, node)) {
        roll_back(sim, node);
    } else if (node->restarts_left == 0 && rollback->step == SIM_ROLLBACK_RESTARTING) {
        rejoin(sim, node);
    }
    (void)sim_at(sim, sim->now_us + STEP_US, on_step, node);
}

static bool all_run_this_release(const struct sim *sim)
{
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (sim->nodes[id].level != LQ_LEVEL_MAX || sim->nodes[id].next_level != LQ_LEVEL_MAX) {
            return false;
        }
    }
    return true;
}

void sim_rollback_inject(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[sim_between(sim, 1, sim->n_nodes)];
    if (!node->is_up || node->is_removed || node->restarts_left > 0 || !all_run_this_release(sim) ||
        !sim_operator_can_lose(sim, node->id)) {
        return;
    }
    sim->upgrade.is_raising = true; /* prevents downgrades from now on */
    sim->scenarios = (struct sim_scenarios){.is_running = true,
                                            .rollback = {.step = SIM_ROLLBACK_COPYING,
                                                         .node = node->id,
                                                         .end_us = sim->now_us + GIVE_UP_US}};
    /* Sometimes restart the node in isolation before its disk is copied. The copy then ends with a
     * boot number that no peer has seen. */
    if (sim_percent(sim, 30)) {
        sim_restarts_alone(node, 2);
    }
    on_step(sim, node);
}
