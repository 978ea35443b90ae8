/* The empty-disk scenario (--profile founders). Several or all initial members start on empty
 * directories, as if their volumes were not mounted, or on copies from just after init. Members
 * that joined later (the survivors) keep running with their state. The initial members must not
 * create a second cluster, even if an operator runs init again. Later, the real disks return.
 *
 * An empty node learns of the existing cluster only from a survivor. The network therefore lets a
 * survivor reach one or all of the empty nodes before they can all connect to each other. */
#include "sim_world.h"

#define STEP_US (50 * SIM_MS)

/* ---- Which nodes may connect to each other. */

static bool must_wait(const struct sim_node *node)
{
    return node->is_in_survivors_reach && !node->has_met_survivor;
}

bool sim_lost_disks_may_link(const struct sim_node *a, const struct sim_node *b)
{
    if (a->is_unmounted && b->is_unmounted) {
        return !must_wait(a) && !must_wait(b);
    }
    return (!a->is_unmounted || a->is_in_survivors_reach) &&
           (!b->is_unmounted || b->is_in_survivors_reach);
}

/* The operator's init arrives just after a survivor's HELLO, so the node must refuse it. */
void sim_lost_disks_heard(struct sim_node *node, const struct lq_hello *hello)
{
    const struct sim_input init = {.from = SIM_INIT_UNAWAITED, .number = hello->cluster + 2};
    if (node->is_unmounted && !hello->is_blank && !hello->is_fresh) {
        sim_creation_handle_init(node, &init);
    }
}

/* ---- Stages of the scenario. */

static void unmount(struct sim *sim, struct sim_node *node, bool is_in_survivors_reach)
{
    sim_trace(sim, "%u   fault: its volume is not mounted", node->id);
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_save(&node->disk);
    sim_disk_wipe(&node->disk);
    if (sim->scenarios.is_rewound) {
        sim_creation_rewind(node);
    }
    node->is_unmounted = node->is_wiped = true;
    node->is_in_survivors_reach = is_in_survivors_reach;
    sim_node_start_at(node, sim->now_us + sim_between(sim, 1, 1000) * SIM_MS);
}

static void mount(struct sim *sim, struct sim_node *node)
{
    sim_trace(sim, "%u   its volume is mounted again", node->id);
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_restore(&node->disk);
    node->is_unmounted = node->is_wiped = node->is_permanently_down = false;
    sim_node_start_at(node, sim->now_us + sim_between(sim, 1, 300) * SIM_MS);
}

static void check_no_second_cluster(const struct sim_node *node)
{
    if (node->is_unmounted && node->is_up && !lq_replica_hello(node->replica, 0).is_blank) {
        sim_fail(node->sim, "creation: node %u created a second cluster on an empty disk",
                 node->id);
    }
}

static void on_step(struct sim *sim, void *argument)
{
    bool is_over = sim->is_calm || sim->now_us >= sim->scenarios.mount_us;
    (void)argument;
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        struct sim_node *node = &sim->nodes[id];
        check_no_second_cluster(node);
        if (node->is_unmounted && is_over) {
            mount(sim, node);
        }
    }
    if (is_over) {
        sim->scenarios = (struct sim_scenarios){0};
    } else {
        (void)sim_at(sim, sim->now_us + STEP_US, on_step, NULL);
    }
}

static bool has_survivor(const struct sim *sim)
{
    for (uint32_t id = sim->n_initial + 1; id <= sim->n_nodes; id++) {
        const struct sim_node *node = &sim->nodes[id];
        if (node->is_up && !node->is_wiped && !node->is_removed &&
            lq_replica_status(node->replica).is_serving) {
            return true;
        }
    }
    return false;
}

static bool are_initial_members_healthy(const struct sim *sim)
{
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        const struct sim_node *node = &sim->nodes[id];
        if (node->is_permanently_down || node->is_wiped || node->is_removed ||
            node->has_flipped_bit || node->is_corrupted) {
            return false;
        }
    }
    return true;
}

void sim_lost_disks_inject(struct sim *sim)
{
    uint32_t first = (uint32_t)sim_between(sim, 1, sim->n_initial);
    bool are_all_empty = sim_percent(sim, 75), are_all_reached = sim_percent(sim, 50);
    /* Require at least two initial members. A single initial member has no peers to wait for. It
     * would create a new cluster before any node of the existing cluster could reach it. */
    if (sim->n_initial < 2 || sim->scenarios.is_running || !are_initial_members_healthy(sim)) {
        return;
    }
    if (!has_survivor(sim)) {
        sim_operator_grow(sim);
        return;
    }
    if (!sim->nodes[first].is_up || !sim_operator_can_lose(sim, first)) {
        return;
    }
    sim->scenarios = (struct sim_scenarios){
        .is_running = true, .mount_us = sim->now_us + sim_between(sim, 1500, 5000) * SIM_MS};
    sim->scenarios.is_rewound = sim_percent(sim, 70);
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        if (id == first || are_all_empty || sim_percent(sim, 50)) {
            unmount(sim, &sim->nodes[id], id == first || are_all_reached);
        }
    }
    on_step(sim, NULL);
}
