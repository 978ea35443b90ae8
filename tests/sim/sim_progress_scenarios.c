/* The scenarios of progress runs. Each injects its faults and lets time pass, while
 * sim_progress_wait checks that the cluster serves. */
#include "sim_progress_run.h"

#include "lq_check.h"
#include "lq_heap.h"

#include <inttypes.h>
#include <string.h>

#define CHANGE_STEP_US (150 * SIM_MS)
#define CHANGE_US      (5 * SIM_S)
#define REPAIR_US      (10 * SIM_S)

static void wait_between(struct sim_progress_run *run, uint64_t low_us, uint64_t high_us)
{
    sim_progress_wait(run, sim_between(run->sim, low_us, high_us));
}

/* Waits for so long that a pause that begins now would exceed its bound. */
static void wait_out(struct sim_progress_run *run)
{
    uint64_t us = sim_progress_pause_max_us(run);
    wait_between(run, us + SIM_S, 2 * us + 2 * SIM_S);
}

/* Returns the leader once there is one, or any node if the run has failed. */
static struct sim_node *wait_for_leader(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    while (sim_leader(sim) == 0 && !sim_has_failed(sim)) {
        sim_progress_wait(run, CHANGE_STEP_US);
    }
    return &sim->nodes[lq_later(sim_leader(sim), 1)];
}

/* Returns a random node that works, other than `except`, which may be NULL. */
static struct sim_node *draw_working(struct sim_progress_run *run, const struct sim_node *except)
{
    struct sim *sim = run->sim;
    uint64_t start = sim_between(sim, 1, sim->n_nodes);
    for (uint32_t i = 0; i < sim->n_nodes; i++) {
        struct sim_node *node = &sim->nodes[1 + (start + i) % sim->n_nodes];
        if (node != except && run->broken_us[node->id] == 0) {
            return node;
        }
    }
    LQ_BUG("no node works");
}

static unsigned minority(const struct sim *sim)
{
    return (sim->n_nodes - 1) / 2;
}

/* ---- Slow disks. */

static uint64_t draw_sync_us(struct sim *sim)
{
    static const uint64_t typical_ms[] = {300, 600, 1000, 2000};
    if (sim->options.sync_ms != 0) {
        return sim->options.sync_ms * SIM_MS;
    }
    return (sim_percent(sim, 50) ? typical_ms[sim_between(sim, 0, 3)]
                                 : sim_between(sim, 10, 2000)) *
           SIM_MS;
}

/* Slows each disk down with this probability. The slow disks are equally slow, or differ. */
static void slow_down(struct sim_progress_run *run, uint64_t sync_us, unsigned percent)
{
    struct sim *sim = run->sim;
    uint64_t least_us = sim_percent(sim, 70) ? sync_us : sync_us / 4;
    run->sync_us = lq_later(run->sync_us, sync_us);
    run->may_lose_lock = run->sync_us > SIM_HOLDER_SYNC_MAX_US;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (sim_percent(sim, percent)) {
            sim_disk_slow(&sim->nodes[id].disk, sim_between(sim, least_us, sync_us));
        }
    }
}

/* Ends the slowness. The bounds for fast disks apply again once the timeouts have had time to fall.
 */
static void speed_up(struct sim_progress_run *run)
{
    for (uint32_t id = 1; id <= run->sim->n_nodes; id++) {
        sim_disk_slow(&run->sim->nodes[id].disk, 0);
    }
    sim_progress_wait(run, sim_progress_pause_max_us(run));
    run->sync_us = 0;
}

static void restart_leader(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    struct sim_node *leader = wait_for_leader(run);
    uint64_t way = sim_between(sim, 0, 3);
    if (way == 0) {
        sim_node_leave(leader);
        return;
    }
    sim_node_crash(leader, way == 1 ? SIM_DEATH_MACHINE : SIM_DEATH_PROCESS);
    sim_progress_clients_reconnect(run, leader->id);
    sim_node_start_at(leader, sim->now_us + (10 * SIM_MS << sim_between(sim, 0, 10)));
}

static void play_slow(struct sim_progress_run *run)
{
    uint64_t sync_us = draw_sync_us(run->sim);
    slow_down(run, sync_us, sim_percent(run->sim, 60) ? 100 : 50);
    wait_out(run);
    speed_up(run);
    wait_out(run);
}

/* The leader restarts while the disks are slow, perhaps before any node has noticed that. It
 * restarts again when they are fast. */
static void play_restart(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    uint64_t sync_us = draw_sync_us(sim);
    slow_down(run, sync_us, sim_percent(sim, 75) ? 100 : 50);
    wait_between(run, 0, sim_percent(sim, 25) ? sync_us : 15 * SIM_S);
    restart_leader(run);
    sim_progress_wait(run, lq_later(2 * sim_progress_pause_max_us(run), 30 * SIM_S));
    speed_up(run);
    restart_leader(run);
    wait_out(run);
}

/* ---- Hung and full disks. */

enum failure { HUNG, FULL, FROZEN };

static void break_node(struct sim_progress_run *run, struct sim_node *node, enum failure failure)
{
    static const char *const texts[] = {"its disk hangs", "its disk is full", "it freezes"};
    sim_trace(run->sim, "%u   fault: %s", node->id, texts[failure]);
    run->broken_us[node->id] = run->sim->now_us;
    if (failure == FROZEN) {
        sim_node_pause(node);
        return;
    }
    sim_disk_stall(&node->disk, run->sim->now_us + 3600 * SIM_S);
    if (failure == FULL && node->is_up) { /* loquetd retries a write until there is space */
        lq_replica_waiting_for_space(node->replica, true);
        sim_node_wake(node);
    }
}

static void break_minority(struct sim_progress_run *run, enum failure failure)
{
    struct sim_node *leader = wait_for_leader(run);
    break_node(run, sim_percent(run->sim, 40) ? leader : draw_working(run, leader), failure);
    for (uint64_t n = sim_between(run->sim, 1, minority(run->sim)); n > 1; n--) {
        break_node(run, draw_working(run, NULL), failure);
    }
}

static void repair_all(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        struct sim_node *node = &sim->nodes[id];
        if (run->broken_us[id] != 0 && node->is_up) {
            sim_trace(sim, "%u   works again", id);
            run->broken_us[id] = 0;
            run->repaired_us[id] = sim->now_us;
            sim_disk_stall(&node->disk, sim->now_us);
            lq_replica_waiting_for_space(node->replica, false);
            sim_node_resume(node);
            sim_node_wake(node);
        }
    }
}

static void play_hung(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    if (sim->options.sync_ms != 0 || sim_percent(sim, 30)) {
        slow_down(run, draw_sync_us(sim), 100);
        wait_out(run);
    }
    break_minority(run, HUNG);
    wait_between(run, 5 * SIM_S, 45 * SIM_S);
    repair_all(run);
    sim_progress_wait(run, 2 * sim_progress_pause_max_us(run) + SIM_S);
}

/* ---- Membership changes beside a voter that does not work. */

static void check_quorum(struct sim_progress_run *run, const struct lq_members *members)
{
    size_t n_working = 0;
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        n_working += member->role == LQ_ROLE_VOTER && run->broken_us[member->node] == 0;
    }
    if (2 * n_working <= lq_members_n_voters(members)) {
        sim_fail(run->sim,
                 "membership: a change was accepted that leaves %zu of %zu voters working",
                 n_working, lq_members_n_voters(members));
    }
}

/* Repeats the request for CHANGE_US, as `loquet member` does. Returns whether it took effect. */
static bool change(struct sim_progress_run *run, enum lq_change_kind kind, struct sim_node *node)
{
    struct sim *sim = run->sim;
    uint64_t end_us = sim->now_us + CHANGE_US;
    sim_trace(sim, "    the operator wants to %s %u",
              kind == LQ_CHANGE_REMOVE ? "remove" : "demote", node->id);
    node->is_removed = kind == LQ_CHANGE_REMOVE;
    while (sim->now_us < end_us && !sim_has_failed(sim)) {
        struct sim_node *leader = wait_for_leader(run);
        if (leader->is_up && !leader->is_paused) {
            if (lq_replica_change(leader->replica, kind, node->id, NULL) == LQ_CHANGE_DONE) {
                return true;
            }
            sim_node_wake(leader);
            check_quorum(run, lq_replica_members(leader->replica));
        }
        sim_progress_wait(run, CHANGE_STEP_US);
    }
    return false;
}

static struct sim_node *first_broken(struct sim_progress_run *run)
{
    uint32_t id = 1;
    while (run->broken_us[id] == 0) {
        id++;
    }
    return &run->sim->nodes[id];
}

static void play_demote(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    enum failure failure = (enum failure)sim_between(sim, HUNG, FROZEN);
    enum lq_change_kind kind = sim_percent(sim, 50) ? LQ_CHANGE_DEMOTE : LQ_CHANGE_REMOVE;
    struct sim_node *node;
    bool is_done;
    break_minority(run, failure);
    wait_between(run, 0, sim_percent(sim, 50) ? SIM_S : 12 * SIM_S);
    node = sim_percent(sim, 70) ? draw_working(run, NULL)
                                : &sim->nodes[sim_between(sim, 1, sim->n_nodes)];
    is_done = change(run, kind, node);
    if (!is_done && run->broken_us[node->id] == 0) {
        node = first_broken(run); /* the refused change must not block this one */
        is_done = change(run, kind, node);
    }
    if (!is_done) {
        sim_fail(sim, "membership: node %u does not work, but remains a voter", node->id);
    }
    wait_out(run);
    repair_all(run);
    wait_out(run);
}

/* ---- Rolled-back disks. The copies are taken while the nodes run, so they have every boot. */

static void roll_back(struct sim_node *node)
{
    struct sim *sim = node->sim;
    sim_trace(sim, "%u   fault: its disk is rolled back to the copy", node->id);
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_restore(&node->disk);
    sim_node_start_at(node, sim->now_us + sim_between(sim, 1, 500) * SIM_MS);
}

/* The leader stays up and remembers what the follower has acknowledged. The follower must stop, or
 * get those entries again. */
static void play_rollback_one(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    struct sim_node *node = draw_working(run, wait_for_leader(run));
    uint64_t index;
    sim_disk_save(&node->disk);
    wait_between(run, SIM_S, 10 * SIM_S);
    if (sim_has_failed(sim)) {
        return;
    }
    index = lq_replica_status(node->replica).durable_index;
    node->is_wiped = true; /* so it may stop */
    roll_back(node);
    sim_progress_wait(run, REPAIR_US);
    if (node->is_up && lq_replica_status(node->replica).durable_index < index) {
        sim_fail(sim, "rollback: node %u has neither stopped nor regained entry %" PRIu64, node->id,
                 index);
    }
}

/* The cluster forgets its grants, but its tokens must keep increasing. */
static void play_rollback_all(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    for (uint64_t n = sim_between(sim, 1, 2); n > 0; n--) {
        for (uint32_t id = 1; id <= sim->n_nodes; id++) {
            sim_disk_save(&sim->nodes[id].disk);
        }
        wait_between(run, SIM_S, 10 * SIM_S);
        run->may_lose_lock = true;
        for (uint32_t id = 1; id <= sim->n_nodes; id++) {
            roll_back(&sim->nodes[id]);
        }
        wait_out(run);
    }
}

/* ---- The list. */

static const struct {
    const char *name;
    void (*play)(struct sim_progress_run *run);
} scenarios[] = {
    {"slow", play_slow},
    {"slow-restart", play_restart},
    {"hung", play_hung},
    {"demote", play_demote},
    {"rollback-one", play_rollback_one},
    {"rollback-all", play_rollback_all},
};

#define N_SCENARIOS (sizeof scenarios / sizeof scenarios[0])

const char *sim_progress_scenario_name(unsigned index)
{
    return index < N_SCENARIOS ? scenarios[index].name : NULL;
}

void sim_progress_play(struct sim_progress_run *run, const char *scenario)
{
    for (size_t i = 0; i < N_SCENARIOS; i++) {
        if (strcmp(scenario, scenarios[i].name) == 0) {
            scenarios[i].play(run);
            return;
        }
    }
    sim_fail(run->sim, "unknown scenario (see --help)");
}
