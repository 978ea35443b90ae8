#include "sim_job_run.h"

#include "lq_check.h"
#include "lq_feature_level.h"
#include "lq_heap.h"
#include "lq_table_runs.h"
#include "sim_client_key_names.h"
#include "sim_progress_run.h"

#include <inttypes.h>
#include <string.h>

/* The share of the seeds that are job runs, of those that would otherwise be ordinary runs. */
#define PERCENT 12

#define RESTORE_PERCENT      50
#define WRONG_CLOCKS_PERCENT 35
#define DEAF_PERCENT         25
#define FILLER_PERCENT       8
#define OTHER_ZONES_PERCENT  25
#define FORGET_PERCENT       75

bool sim_job_run_is_chosen(const struct sim_options *options)
{
    struct lq_rand rand = lq_rand_of(options->seed, UINT64_C(0x6A6F6273));
    if (options->scenario != NULL) {
        return strcmp(options->scenario, SIM_JOB_SCENARIO) == 0;
    }
    return options->profile == NULL && options->n_nodes == 0 &&
           sim_progress_scenario_of(options) == NULL && lq_rand_below(&rand, 100) < PERCENT;
}

/* ---- Applied commands. */

/* Returns false if some node has applied the command before. */
static bool mark_applied(struct sim_job_run *run, const struct lq_command *command)
{
    uint64_t *incarnation = &run->applied[command->origin.node].incarnation;
    uint64_t *seq = &run->applied[command->origin.node].seq;
    if (command->origin.incarnation < *incarnation ||
        (command->origin.incarnation == *incarnation && command->seq <= *seq)) {
        return false;
    }
    *incarnation = command->origin.incarnation;
    *seq = command->seq;
    return true;
}

/* Leases stand still without a leader, so no host can tell the moment at which one ends. */
static void check_lease(const struct sim_node *node, const struct lq_command *command,
                        uint64_t now_ms)
{
    struct lq_holder holder;
    if (!lq_table_grant(lq_replica_table(node->replica), command->key, command->key_len,
                        command->token, &holder) ||
        holder.end_ms <= now_ms) {
        sim_fail(node->sim, "steps: token %" PRIu64 " begins or forgets a run after its lease",
                 command->token);
    }
}

static void on_applied(void *context, uint64_t index, const struct lq_stamp *stamp,
                       const struct lq_command *command, const struct lq_outcome *outcomes,
                       size_t n_outcomes)
{
    const struct sim_node *node = context;
    struct sim_job_run *run = node->sim->jobs;
    const struct lq_run_record *record;
    struct sim_job_command applied;
    struct sim_job_past past;
    run->applied_index = lq_later(run->applied_index, index);
    if (command == NULL || n_outcomes == 0 || outcomes[0].kind != LQ_OUTCOME_RUN ||
        !mark_applied(run, command)) {
        return;
    }
    applied = (struct sim_job_command){
        .key = sim_key_of(command->key, command->key_len),
        .node = command->origin.node,
        .token = command->token,
        .us = node->sim->now_us,
        .index = index,
        .level = lq_table_level(lq_replica_table(node->replica)),
        .answer = {.verdict = (uint8_t)outcomes[0].cause, .wall_ms = command->wall_ms}};
    LQ_CHECK(lq_run_step_decode(command->value, command->value_len, &applied.step));
    record = lq_table_run(lq_replica_table(node->replica), command->key, command->key_len);
    past = (struct sim_job_past){0};
    if (record != NULL) {
        applied.answer.run = record->run;
        past.started_ms = record->started_ms;
        past.schedule = record->schedule;
        past.n_rows = lq_run_record_past(record, past.rows);
    }
    if (applied.answer.verdict == LQ_VERDICT_OK && applied.step.kind != LQ_STEP_FINISH) {
        check_lease(node, command, stamp->time_ms);
    }
    if (applied.key != SIM_KEY_UNKNOWN) {
        sim_job_checks_applied(&run->checks, &applied);
        sim_job_check_past(&run->checks, &applied, &past);
    }
}

/* ---- The world. */

void sim_job_run_node_started(struct sim_job_run *run, struct sim_node *node)
{
    static const int64_t errors_ms[] = {
        0, 0, 0, SIM_JOB_HOUR_MS, SIM_JOB_HOUR_MS, -SIM_JOB_HOUR_MS};
    node->wall_error_ms = run->has_wrong_clocks ? errors_ms[sim_between(run->sim, 0, 5)] : 0;
    lq_replica_observe(node->replica, on_applied, node);
}

void sim_job_run_installed(struct sim_job_run *run, const struct sim_node *node)
{
    run->checks.counts.events[SIM_JOB_INSTALLED] +=
        lq_table_count_runs(lq_replica_table(node->replica)) > 0;
}

static struct sim *new_world(const struct sim_options *options)
{
    struct sim *sim = sim_new(options);
    sim->invariants.is_enabled = true;
    sim->config.varies_max_lease = false;
    sim->replica.limits.lease_ms = SIM_JOB_LEASE_MAX_MS;
    /* Upgrades begin soon, and often at the last level without runs, or the last without rows. */
    if (sim_percent(sim, 70)) {
        sim->upgrade.old_level = sim_percent(sim, 50) ? LQ_LEVEL_RUNS - 1 : LQ_LEVEL_PAST_RUNS - 1;
    }
    sim->upgrade.next_us = SIM_S;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        sim->nodes[id].next_level = sim_upgrade_pick_level(sim, false);
    }
    return sim;
}

/* The other faults need the checks and the clients of an ordinary run. */
static void start_faults(struct sim *sim)
{
    static const enum sim_fault faults[] = {
        SIM_FAULT_CRASH,     SIM_FAULT_POWER,     SIM_FAULT_CRASH_ALL,    SIM_FAULT_PAUSE,
        SIM_FAULT_PARTITION, SIM_FAULT_ONE_WAY,   SIM_FAULT_FLAKY,        SIM_FAULT_DISK_STALL,
        SIM_FAULT_DISK_FULL, SIM_FAULT_DISK_LOST, SIM_FAULT_MEMBERS,      SIM_FAULT_TRANSFER,
        SIM_FAULT_DISK_SLOW, SIM_FAULT_CURSORS,   SIM_FAULT_GRACEFUL_STOP};
    LQ_CHECK(sim_faults_init(sim, "none"));
    for (uint64_t n = sim_between(sim, 0, 3); n > 0; n--) {
        sim_faults_enable(sim, faults[sim_between(sim, 0, sizeof faults / sizeof *faults - 1)]);
    }
}

static void run_calm(struct sim_job_run *run)
{
    struct sim *sim = run->sim;
    sim_faults_end(sim);
    while (!sim_has_failed(sim) && run->served_us < sim->calm_us + SIM_S) {
        sim_run_until(sim, sim->now_us + 200 * SIM_MS);
        if (sim->now_us > sim->end_us) {
            sim_fail(sim, "liveness: faults have stopped, but no step gets an answer");
        }
    }
}

struct sim_result sim_job_run(const struct sim_options *options)
{
    struct sim *sim = new_world(options);
    struct sim_job_run run = {.sim = sim, .checks = {.sim = sim}};
    struct sim_result result;
    sim_trace(sim, "    scenario: %s", SIM_JOB_SCENARIO);
    sim->jobs = &run;
    run.has_wrong_clocks = sim_percent(sim, WRONG_CLOCKS_PERCENT);
    run.deafens_nodes = sim_percent(sim, DEAF_PERCENT);
    run.has_other_zones = sim_percent(sim, OTHER_ZONES_PERCENT);
    run.forgets = sim_percent(sim, FORGET_PERCENT);
    run.old_hosts_percent = sim_percent(sim, 60) ? 0 : 50 * (unsigned)sim_between(sim, 1, 2);
    if (run.deafens_nodes) { /* so that such a node then needs a snapshot */
        sim->replica.snapshot_entries = sim->replica.trailing_entries = 16;
    }
    start_faults(sim);
    sim_job_hosts_start(&run);
    if (sim_percent(sim, FILLER_PERCENT)) {
        sim_job_filler_start(&run);
    }
    if (sim_percent(sim, RESTORE_PERCENT)) {
        sim_job_restore_start(&run);
    }
    sim_run_until(sim, sim->calm_us);
    if (!sim_has_failed(sim)) {
        run_calm(&run);
    }
    sim_job_hosts_stop(&run);
    sim_job_filler_stop(&run);
    result = sim_finish(sim);
    result.jobs = run.checks.counts;
    sim_free(sim);
    sim_job_checks_done(&run.checks);
    lq_buffer_done(&run.backup);
    return result;
}
