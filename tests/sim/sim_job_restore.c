/* The operator takes a backup. A few seconds later all machines are lost, and the operator restores
 * the backup on a new one, and adds two more. */
#include "sim_disk_impl.h"
#include "sim_job_run.h"

#include "lq_disaster_recovery.h"
#include "lq_feature_level.h"
#include "lq_heap.h"

#include <stdio.h>
#include <string.h>

#define STEP_US   (100 * SIM_MS)
#define NEW_NODES 3

static void write_file(struct sim_file *file, const struct lq_buffer *content)
{
    sim_file_resize(file, content->len);
    memcpy(file->bytes, content->bytes, content->len);
}

static void lose_cluster(struct sim *sim)
{
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        sim->nodes[id].is_permanently_down = true;
        sim_node_crash(&sim->nodes[id], SIM_DEATH_PROCESS);
    }
    sim->faults.n_goals = 0;
    sim->invariants.is_enabled = false; /* they assume one log */
}

static void restore_on(struct sim_job_run *run, struct sim_node *node)
{
    struct sim *sim = run->sim;
    char address[32];
    struct lq_disaster_recovery_options options = {.cluster = sim->replica.cluster,
                                                   .node = node->id,
                                                   .address = address,
                                                   .segment_bytes = sim->replica.segment_bytes,
                                                   .salt = lq_rand_next(&sim->rand) | 1,
                                                   .wall_us = SIM_WALL_US + sim->now_us,
                                                   .max_lease_ms = SIM_JOB_LEASE_MAX_MS};
    struct lq_disaster_recovery files;
    (void)snprintf(address, sizeof address, "node%u:1", node->id);
    if (!lq_disaster_recovery_restore(run->backup.bytes, run->backup.len, &options, &files)) {
        sim_fail(sim, "restore: %s", files.text);
    } else if (files.level != lq_later(files.old_level, LQ_LEVEL_RUNS - 1)) {
        sim_fail(sim, "restore: a backup of level %u gives level %u", files.old_level, files.level);
    } else {
        sim_trace(sim, "%u   is restored from the backup, at level %u", node->id, files.level);
        write_file(sim_disk_add(&node->disk, SIM_FILE_SNAPSHOT, files.index, files.term),
                   &files.snapshot);
        write_file(sim_disk_add(&node->disk, SIM_FILE_SEGMENT, 1, 0), &files.segment);
        /* A backup from before the raise may be restored with the earlier release. */
        node->next_level = (uint8_t)lq_later(node->next_level, files.level);
        sim->upgrade.is_raising = true; /* prevents downgrades from now on */
    }
    lq_disaster_recovery_done(&files);
}

/* Returns whether a job has just started, so that other hosts are likely to wait for it. */
static bool is_worst_moment(const struct sim_job_run *run)
{
    for (size_t i = run->checks.n_requests; i-- > 0;) {
        const struct sim_job_request *request = &run->checks.requests[i];
        if (sim_job_is_begin(request) && sim_job_is_ok(request)) {
            return run->sim->now_us < request->answered_us + STEP_US;
        }
    }
    return true; /* the feature level may never allow one */
}

static void on_restore(struct sim *sim, void *argument)
{
    struct sim_job_run *run = argument;
    if (sim->is_calm || sim->n_nodes + NEW_NODES > SIM_NODES_MAX) {
        return;
    }
    if (!is_worst_moment(run) && sim_percent(sim, 98)) {
        (void)sim_at(sim, sim->now_us + STEP_US, on_restore, run);
        return;
    }
    lose_cluster(sim);
    sim_job_checks_restored(&run->checks, run->backup_index);
    sim->replica.cluster += 2;
    run->checks.first_restored_node = sim_operator_new_node(sim);
    run->checks.quarantined_until_us = sim->now_us + SIM_JOB_LEASE_MAX_MS * SIM_MS;
    restore_on(run, &sim->nodes[run->checks.first_restored_node]);
    for (int i = 1; i < NEW_NODES; i++) {
        sim_operator_want(
            sim, &(struct sim_goal){.kind = SIM_GOAL_VOTER, .node = sim_operator_new_node(sim)});
    }
}

/* Asks a random node for its snapshot, until one has covered `backup_index`. */
static void on_backup_step(struct sim *sim, void *argument)
{
    struct sim_job_run *run = argument;
    struct sim_node *node = &sim->nodes[sim_between(sim, 1, sim->n_nodes)];
    const struct sim_file *file = NULL;
    struct lq_snapshot_name name;
    if (node->is_up && !node->is_paused) {
        if (lq_replica_want_snapshot(node->replica, run->backup_index, &name)) {
            file = sim_disk_find(&node->disk, SIM_FILE_SNAPSHOT, name.index, name.term);
        }
        sim_node_wake(node);
    }
    if (file == NULL) {
        (void)sim_at(sim, sim->now_us + STEP_US, on_backup_step, run);
        return;
    }
    sim_trace(sim, "%u   provides a backup", node->id);
    run->backup_index = name.index;
    lq_buffer_add(&run->backup, file->bytes, file->len);
    (void)sim_at(sim, sim->now_us + (STEP_US << sim_between(sim, 0, 6)), on_restore, run);
}

static void on_backup(struct sim *sim, void *argument)
{
    struct sim_job_run *run = argument;
    if (run->served_us == 0) { /* there may be no cluster yet */
        (void)sim_at(sim, sim->now_us + SIM_S, on_backup, run);
        return;
    }
    run->checks.backup_us = sim->now_us;
    run->backup_index = run->applied_index;
    on_backup_step(sim, run);
}

void sim_job_restore_start(struct sim_job_run *run)
{
    struct sim *sim = run->sim;
    (void)sim_at(sim, sim_between(sim, sim->calm_us / 10, sim->calm_us * 3 / 4), on_backup, run);
}
