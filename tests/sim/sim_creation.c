/* The command's steps are those of the real one: it checks all initial members, and then gives them
 * one id, lowest node first. If a node already has an id, the command resumes with that one. */
#include "sim_creation.h"

#include "lq_replica_state.h"
#include "sim_world.h"

#include <inttypes.h>

#define POLL_US    (20 * SIM_MS)
#define TIMEOUT_US (500 * SIM_MS) /* after which the operator runs the command again */

/* ---- Faults. */

static void on_fault(struct sim *sim, void *argument)
{
    static const enum sim_fault faults[] = {
        SIM_FAULT_CRASH,     SIM_FAULT_CRASH,      SIM_FAULT_POWER,        SIM_FAULT_CRASH_ALL,
        SIM_FAULT_PAUSE,     SIM_FAULT_PARTITION,  SIM_FAULT_ONE_WAY,      SIM_FAULT_ONE_WAY,
        SIM_FAULT_DISK_FULL, SIM_FAULT_DISK_STALL, SIM_FAULT_GRACEFUL_STOP};
    (void)argument;
    if (!sim->is_calm) {
        sim_faults_inject(sim, faults[sim_between(sim, 0, sizeof faults / sizeof *faults - 1)]);
    }
}

/* Returns whether a fault should strike now, and counts it. */
static bool takes_fault(struct sim *sim, unsigned percent)
{
    bool strikes = sim->creation.faults_left > 0 && !sim->is_calm && sim_percent(sim, percent);
    sim->creation.faults_left -= strikes;
    return strikes;
}

/* Creation takes a few round trips and writes, so a fault must be aimed at it. */
static void aim_fault(struct sim_node *node, unsigned percent)
{
    struct sim *sim = node->sim;
    if (takes_fault(sim, percent)) {
        uint64_t us = sim_between(sim, 0, UINT64_C(100) << sim_between(sim, 0, 10));
        (void)sim_at(sim, sim->now_us + us, on_fault, NULL);
    }
}

/* Once an empty node has accepted all its peers, they can create the cluster and elect a leader
 * before it hears from them again. */
void sim_creation_linked(struct sim_node *node, const struct lq_hello *hello)
{
    struct sim *sim = node->sim;
    unsigned n_linked = 0;
    sim->creation.has_seen_empty[node->id][hello->from] |= hello->is_blank;
    if (sim->creation.faults_left == 0 ||
        lq_replica_creation(node->replica).state != LQ_CREATION_FORMING) {
        return;
    }
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        n_linked += sim->network.paths[node->id][id].linked != 0;
    }
    if (n_linked == sim->n_initial - 1 && takes_fault(sim, 20)) {
        sim_faults_deafen(sim, node->id, sim_between(sim, 100, 3000) * SIM_MS);
    }
    aim_fault(node, 10);
}

/* ---- The command. */

static void on_request(struct sim *sim, void *argument)
{
    struct sim_input *input = argument;
    lq_list_remove(&input->in_list);
    sim_node_input(&sim->nodes[input->to], input);
}

static void send_request(struct sim *sim, const struct sim_init_command *command, uint32_t from,
                         uint64_t delay_us)
{
    struct sim_input *input = sim_input_new(SIM_INPUT_INIT, NULL, 0);
    input->from = from;
    input->to = command->node;
    input->number = command->cluster;
    lq_list_append(&sim->network.moving, &input->in_list);
    (void)sim_at(sim, sim->now_us + delay_us, on_request, input);
}

static void on_check(struct sim *sim, void *argument);

static void run_again(struct sim *sim, struct sim_init_command *command, uint64_t delay_us)
{
    sim_cancel(sim, command->timeout_event);
    command->timeout_event = sim_at(sim, sim->now_us + delay_us, on_check, command);
}

static void assign(struct sim *sim, struct sim_init_command *command, uint32_t node)
{
    bool is_rough = sim->creation.is_rough && !sim->is_calm;
    uint64_t delay_us = is_rough ? UINT64_C(100) << sim_between(sim, 0, 10) : 100;
    command->node = node;
    run_again(sim, command, TIMEOUT_US);
    if (!is_rough || sim_percent(sim, 90)) {
        send_request(sim, command, (uint32_t)(command - sim->creation.commands), delay_us);
    }
    if (is_rough && sim_percent(sim, 20)) { /* a copy that arrives long after the command gave up */
        send_request(sim, command, SIM_INIT_UNAWAITED, sim_between(sim, 0, 20 * SIM_S));
    }
}

static void on_check(struct sim *sim, void *argument)
{
    struct sim_init_command *command = argument;
    uint64_t cluster = lq_rand_next(&sim->rand) | 1;
    bool do_all_respond = true;
    *command = (struct sim_init_command){0};
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        const struct sim_node *node = &sim->nodes[id];
        if (!node->is_up || node->is_paused) {
            do_all_respond = false;
        } else if (lq_replica_creation(node->replica).state == LQ_CREATION_NONE) {
            return; /* the command refuses, because the cluster exists */
        } else if (node->disk.identity.cluster != 0) {
            cluster = node->disk.identity.cluster;
        }
    }
    if (do_all_respond) {
        command->cluster = cluster;
        assign(sim, command, 1);
    } else {
        run_again(sim, command, POLL_US);
    }
}

static void respond(struct sim *sim, const struct sim_input *request)
{
    struct sim_init_command *command = &sim->creation.commands[request->from];
    bool is_awaited = command->cluster == request->number && command->node == request->to;
    bool is_lost = sim->creation.is_rough && sim_percent(sim, 10);
    if (is_awaited && !is_lost && command->node < sim->n_initial) {
        assign(sim, command, command->node + 1);
    }
}

void sim_creation_start(struct sim *sim)
{
    run_again(sim, &sim->creation.commands[0], 0);
}

void sim_creation_roughen(struct sim *sim)
{
    sim_trace(sim, "    the creation meets faults");
    sim->creation.is_rough = true;
    sim->creation.faults_left = (unsigned)sim_between(sim, 1, 4);
    run_again(sim, &sim->creation.commands[1], sim_between(sim, 0, POLL_US));
}

/* ---- The node's part. */

static void store_id(struct sim_node *node, uint64_t cluster)
{
    struct sim *sim = node->sim;
    sim_trace(sim, "%u   is initialized for cluster %016" PRIx64, node->id, cluster);
    if (!sim->creation.has_id) {
        sim->creation.has_id = true;
        sim->replica.cluster = cluster;
    }
    node->disk.identity = (struct sim_identity){cluster, LQ_CREATION_WAS_INITIALIZED};
}

static void on_crash(struct sim *sim, void *argument)
{
    sim_node_crash(argument, SIM_DEATH_PROCESS);
    sim_node_start_at(argument, sim->now_us + sim_between(sim, 1, 1000) * SIM_MS);
}

void sim_creation_handle_init(struct sim_node *node, const struct sim_input *input)
{
    struct sim *sim = node->sim;
    struct lq_creation_status status;
    /* Some clients renew invented tokens, which must not pass for locks of an earlier cluster. */
    node->replica->creation.holders_until_ms = 0;
    status = lq_replica_creation(node->replica);
    if (lq_creation_allows_init(&status, 0) && !node->disk.is_full) {
        store_id(node, input->number);
        lq_replica_init(node->replica, input->number, 0);
        if (takes_fault(sim, 5)) { /* the response is lost too */
            (void)sim_at(sim, sim->now_us, on_crash, node);
            return;
        }
        aim_fault(node, node->id == sim->n_initial ? 40 : 10);
    }
    if (input->from != SIM_INIT_UNAWAITED && node->disk.identity.cluster == input->number) {
        respond(sim, input);
    }
}

void sim_creation_forbidden(struct sim_node *node, uint64_t reporter)
{
    struct sim *sim = node->sim;
    node->disk.identity.record = LQ_CREATION_WAS_FORBIDDEN;
    if (sim_node_is_damaged(node) || node->is_removed) {
        return;
    }
    /* It fell behind while the others created the cluster. Only their processes know that. */
    bool has_missed_hello =
        reporter <= SIM_NODES_MAX && !sim->creation.has_seen_empty[node->id][reporter];
    if (!sim->creation.has_restarted && sim->n_nodes == sim->n_initial && !has_missed_hello) {
        sim_fail(sim, "creation: node %u is locked out, although no node has restarted or joined",
                 node->id);
    }
    node->is_wiped = true;
    sim->faults.n_lost++;
    if (!sim->is_calm) {
        sim_operator_replace(sim, node->id);
    }
}

static void check_one_cluster(const struct sim_node *node, const struct lq_replica_status *status)
{
    uint64_t cluster = node->sim->replica.cluster;
    if (node->disk.identity.cluster != cluster ||
        (status->instance != 0 && status->instance != cluster)) {
        sim_fail(node->sim, "creation: node %u belongs to a second cluster", node->id);
    }
}

void sim_creation_iterated(struct sim_node *node)
{
    struct sim_identity *identity = &node->disk.identity;
    struct lq_replica_status status;
    if (identity->cluster == 0) {
        node->has_solicited |= lq_replica_backend(node->replica)->is_soliciting;
        return;
    }
    status = lq_replica_status(node->replica);
    check_one_cluster(node, &status);
    if (identity->record == LQ_CREATION_WAS_INITIALIZED && status.level >= LQ_LEVEL_MIN &&
        status.durable_index >= status.applied_index) {
        identity->record = LQ_CREATION_UNRECORDED;
    }
}

void sim_creation_rewind(struct sim_node *node)
{
    sim_disk_wipe(&node->disk);
    node->disk.identity =
        (struct sim_identity){node->sim->replica.cluster, LQ_CREATION_WAS_INITIALIZED};
}
