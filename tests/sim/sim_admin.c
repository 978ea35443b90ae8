/* Admin commands other than membership changes (sim_operator.c) and raising the feature level
 * (sim_upgrade.c). Like the command line, each repeats its request until it is done or refused. */
#include "lq_operator_request.h"
#include "lq_replica_state.h"
#include "lq_revocation_log.h"
#include "sim_checks.h"
#include "sim_client_key_names.h"
#include "sim_world.h"

#include <stdio.h>

/* The pauses between requests, and the default wait, of `loquet`. */
#define PAUSE_MIN_US (20 * SIM_MS)
#define PAUSE_MAX_US (200 * SIM_MS)
#define WAIT_US      (60 * SIM_S)

/* A healthy quorum confirms a revocation within this time, whatever the other nodes do. But each
 * new leader first waits 2 s for a lagging node, so the deadline spares one that is newer than this. */
#define CONFIRM_US    (12 * SIM_S)
#define NEW_LEADER_MS 4000

/* Sends the command's request once. Returns true if the command has ended. */
typedef bool request_fn(struct sim *sim, const struct sim_command *command);

static struct lq_replica *reach(struct sim *sim, uint32_t id)
{
    struct sim_node *node = &sim->nodes[id];
    if (id == 0 || !node->is_up || node->is_paused) {
        return NULL;
    }
    sim_node_wake(node);
    return node->replica;
}

static bool request_transfer(struct sim *sim, const struct sim_command *command)
{
    struct lq_replica *leader = reach(sim, sim_leader(sim));
    enum lq_change_result result =
        leader == NULL ? LQ_CHANGE_NOT_LEADER
                       : lq_replica_change(leader, LQ_CHANGE_TRANSFER, command->node, NULL);
    /* Repeated without a target, the request would make each new leader step down. */
    return result == LQ_CHANGE_DONE || result == LQ_CHANGE_INVALID || command->node == 0;
}

/* Checks that every node whose commands the leader accepts enforces a confirmed change. */
static void check_enforced(struct sim *sim, const struct lq_replica *leader,
                           const struct lq_revocation_change *change)
{
    struct lq_origin_state origin = {0};
    while (lq_table_next_origin(lq_replica_table(leader), origin.id.node, &origin)) {
        const struct lq_replica *replica =
            origin.is_open ? sim->nodes[origin.id.node].replica : NULL;
        if (replica != NULL && lq_replica_status(replica).is_serving &&
            lq_replica_status(replica).incarnation == origin.id.incarnation &&
            !lq_revocations_include(lq_replica_revocations(replica), change)) {
            sim_fail(sim, "revocation: it is confirmed, but node %u serves without it",
                     origin.id.node);
        }
    }
}

static bool is_new(const struct lq_replica *leader)
{
    return leader != NULL &&
           (!leader->lead.is_ready || leader->now_ms < leader->lead.ready_ms + NEW_LEADER_MS);
}

static bool request_revocation(struct sim *sim, const struct sim_command *command)
{
    struct lq_replica *leader = reach(sim, sim_leader(sim));
    struct lq_revocation_change change = {.action = command->number % 3 == 0 ? LQ_REVOCATION_LIFT
                                                                             : LQ_REVOCATION_ADD};
    enum lq_change_result result;
    (void)snprintf(change.revocation.subject, sizeof change.revocation.subject, "team%u",
                   command->number % 2);
    result = leader == NULL ? LQ_CHANGE_NOT_LEADER : lq_replica_change_revocation(leader, &change);
    if (result == LQ_CHANGE_DONE) {
        check_enforced(sim, leader, &change);
    } else if (result != LQ_CHANGE_INVALID && sim->now_us > command->began_us + CONFIRM_US &&
               !is_new(leader) &&
               sim_checks_has_healthy_quorum(sim->checks, sim->now_us - CONFIRM_US)) {
        sim_fail(sim, "revocation: a healthy quorum has not confirmed it in time");
    }
    return result == LQ_CHANGE_DONE || result == LQ_CHANGE_INVALID;
}

static bool request_backup(struct sim *sim, const struct sim_command *command)
{
    struct lq_replica *replica = reach(sim, command->node);
    struct lq_snapshot_name name;
    return replica == NULL || lq_replica_want_snapshot(replica, command->index, &name);
}

/* Frees a grant that its client never received. Any other holder would rightly fail the checks. */
static bool request_force_release(struct sim *sim, const struct sim_command *command)
{
    static const struct lq_operator_params params = {.address = "ops", .by = "", .reason = ""};
    const struct lq_replica *replica = reach(sim, command->node);
    struct lq_operator_request *force;
    uint8_t name[SIM_KEY_NAME];
    uint64_t token;
    uint32_t key;
    if (replica == NULL || sim->nodes[command->node].is_leaving) {
        return true;
    }
    if (!sim_checks_find_lost_grant(sim->checks, &key, &token)) {
        return false;
    }
    force = lq_operator_request_new(&params);
    lq_operator_release(force, sim->nodes[command->node].hub, name, sim_key_name(key, name), token);
    lq_operator_request_drop(force);
    return true;
}

static const struct {
    const char *name;
    request_fn *request;
} kinds[SIM_N_COMMANDS] = {
    [SIM_COMMAND_TRANSFER] = {"transfer", request_transfer},
    [SIM_COMMAND_REVOCATION] = {"revocation", request_revocation},
    [SIM_COMMAND_BACKUP] = {"backup", request_backup},
    [SIM_COMMAND_FORCE_RELEASE] = {"force-release", request_force_release},
};

static void on_request(struct sim *sim, void *argument)
{
    struct sim_command *command = argument;
    size_t kind = (size_t)(command - sim->faults.commands);
    if (sim->is_calm || sim->now_us > command->began_us + WAIT_US ||
        kinds[kind].request(sim, command)) {
        sim_trace(sim, "    the %s command ends", kinds[kind].name);
        command->began_us = 0;
        return;
    }
    (void)sim_at(sim, sim->now_us + command->pause_us, on_request, command);
    command->pause_us = lq_earlier(command->pause_us * 3 / 2, PAUSE_MAX_US);
}

void sim_admin_run(struct sim *sim, enum sim_command_kind kind, uint32_t node)
{
    struct sim_command *command = &sim->faults.commands[kind];
    const struct lq_replica *replica = sim->nodes[node].replica;
    if (command->began_us != 0) {
        return;
    }
    sim_trace(sim, "    the operator runs a %s command, node %u", kinds[kind].name, node);
    *command = (struct sim_command){
        .node = node,
        .number = command->number + 1,
        .index = replica == NULL ? 0 : lq_replica_status(replica).applied_index,
        .began_us = sim->now_us,
        .pause_us = PAUSE_MIN_US};
    on_request(sim, command);
}
