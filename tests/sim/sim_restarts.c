/* Restart loops, and fallback to version 1 of the HELLO handshake. These faults damage no disk, so
 * no node may be rejected by its peers or stop itself. */
#include "sim_checks.h"
#include "sim_world.h"

/* ---- Restart loops. */

static void on_restart(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    uint64_t write_us = node->disk.latency_us + node->loop_us;
    bool has_reached_boot_max =
        node->is_up && lq_replica_status(node->replica).boot > node->restart_boot_max;
    if (sim->is_calm || node->is_permanently_down || node->is_corrupted || has_reached_boot_max ||
        --node->restarts_left == 0) {
        node->restarts_left = 0;
        if (node->zone == SIM_ZONE_ALONE) {
            sim_node_crash(node, SIM_DEATH_PROCESS);
            sim_network_set_zone(sim, node->id, SIM_ZONE_MAIN);
            sim_node_start(node);
        }
        return;
    }
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_node_start(node);
    /* Schedule the next crash. Usually the process has just enough time to persist its count of
     * starts (the boot number). Occasionally it has enough time to connect and vote. */
    uint64_t uptime_us = sim_between(sim, write_us, 6 * write_us);
    uptime_us += sim_percent(sim, 5) ? sim_between(sim, 0, 100 * SIM_MS) : 0;
    (void)sim_at(sim, sim->now_us + uptime_us, on_restart, node);
}

void sim_restarts_begin(struct sim_node *node, unsigned count, uint64_t boot_max)
{
    if (node->restarts_left == 0) {
        sim_trace(node->sim, "%u   is restarted up to %u times", node->id, count);
        node->restarts_left = count + 1;
        node->restart_boot_max = boot_max;
        on_restart(node->sim, node);
    }
}

/* Picks a random node. Returns NULL if that node is down, corrupted, or already involved in another
 * fault scenario. */
static struct sim_node *draw_free(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[sim_between(sim, 1, sim->n_nodes)];
    bool is_free = node->is_up && node->restarts_left == 0 && node->zone == SIM_ZONE_MAIN;
    return is_free && !node->is_corrupted ? node : NULL;
}

void sim_restarts_alone(struct sim_node *node, unsigned count)
{
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_network_set_zone(node->sim, node->id, SIM_ZONE_ALONE);
    sim_restarts_begin(node, count, UINT64_MAX);
}

void sim_restarts_inject(struct sim *sim)
{
    struct sim_node *node = draw_free(sim);
    unsigned count = (unsigned)sim_between(sim, 5, sim_percent(sim, 10) ? 300 : 40);
    if (node != NULL && sim_percent(sim, 40)) {
        sim_restarts_alone(node, count);
    } else if (node != NULL) {
        sim_restarts_begin(node, count, UINT64_MAX);
    }
}

/* ---- Fallback to version 1 of HELLO. */

static void break_links(struct sim *sim, const struct sim_node *node)
{
    for (uint32_t peer = 1; peer <= sim->n_nodes; peer++) {
        sim_network_break(sim, node->id, peer);
    }
}

/* Ends the use of HELLO version 1. Like loquetd, the node reconnects once it learns that its peers
 * support version 2. */
static void on_fallback_over(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    node->falls_back = false;
    break_links(sim, node);
}

void sim_restarts_inject_fallback(struct sim *sim)
{
    struct sim_node *node = draw_free(sim);
    if (node == NULL || node->falls_back || lq_replica_peer_level(node->replica) > 1) {
        return;
    }
    if (sim_percent(sim, 40)) {
        sim_restarts_alone(node, (unsigned)sim_between(sim, 1, 3));
        return;
    }
    sim_trace(sim, "%u   its links fall back to version 1 of HELLO", node->id);
    node->falls_back = true;
    break_links(sim, node);
    (void)sim_at(sim, sim->now_us + 2 * SIM_S, on_fallback_over, node);
}
