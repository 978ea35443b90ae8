#include "sim_progress_run.h"

#include "lq_heap.h"

#include <inttypes.h>
#include <string.h>

#define STEP_US (20 * SIM_MS)

/* An election takes a sync on the candidate and then one on its voters, each of which may wait for
 * an earlier one. The bound allows for a split vote, and for timeouts that still have to grow. */
#define ELECTION_US       (2 * SIM_S)
#define ELECTION_TIMEOUTS 4
#define ELECTION_SYNCS    10

/* The new leader then commits its first entry, the request and its confirmation. */
#define GRANT_US    SIM_S
#define GRANT_SYNCS 6

/* A node whose disk has completed nothing for this long must not attract clients. */
#define HUNG_US (30 * SIM_S)

/* The share of the seeds that are progress runs, unless the options describe an ordinary run. */
#define PERCENT 10

const char *sim_progress_scenario_of(const struct sim_options *options)
{
    struct lq_rand rand = lq_rand_of(options->seed, UINT64_C(0x6469736B73));
    unsigned n = 0;
    if (options->scenario != NULL || options->profile != NULL || options->n_nodes != 0 ||
        lq_rand_below(&rand, 100) >= PERCENT) {
        return options->scenario;
    }
    while (sim_progress_scenario_name(n) != NULL) {
        n++;
    }
    return sim_progress_scenario_name((unsigned)lq_rand_below(&rand, n));
}

/* ---- Checks. */

static uint64_t election_max_us(const struct sim_progress_run *run)
{
    return ELECTION_US + ELECTION_TIMEOUTS * SIM_MS * run->sim->replica.election_ms +
           ELECTION_SYNCS * run->sync_us;
}

uint64_t sim_progress_pause_max_us(const struct sim_progress_run *run)
{
    return election_max_us(run) + GRANT_US + GRANT_SYNCS * run->sync_us;
}

static void check_age(const struct sim_progress_run *run, uint64_t since_us, uint64_t max_us,
                      const char *what)
{
    uint64_t us = run->sim->now_us - since_us;
    if (us > max_us) {
        sim_fail(run->sim,
                 "progress: %s for %" PRIu64 " ms, although a quorum works with syncs of %" PRIu64
                 " ms",
                 what, us / SIM_MS, run->sync_us / SIM_MS);
    }
}

static void check_node(struct sim_progress_run *run, struct sim_node *node)
{
    struct sim *sim = run->sim;
    uint64_t broken_us = run->broken_us[node->id];
    uint64_t since_us = lq_later(lq_later(node->started_us, run->repaired_us[node->id]),
                                 run->acquirers[node->id].granted_us);
    bool is_ready = lq_replica_not_ready(node->replica) == NULL;
    if (broken_us != 0) {
        if (is_ready && !node->is_paused && sim->now_us > broken_us + HUNG_US) {
            sim_fail(sim, "readiness: node %u is ready, although its disk has hung for 30 s",
                     node->id);
        }
        return;
    }
    if (is_ready) {
        run->ready_us = sim->now_us;
    }
    /* A node may first have to record its start, catch up and open its origin. */
    if (!node->is_removed && sim->now_us > since_us + 2 * sim_progress_pause_max_us(run)) {
        sim_fail(sim,
                 "progress: node %u has delivered no grant for %" PRIu64
                 " ms, although it works with syncs of %" PRIu64 " ms",
                 node->id, (sim->now_us - since_us) / SIM_MS, run->sync_us / SIM_MS);
    }
}

static void check(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    if (sim_leader(sim) != 0) {
        run->led_us = sim->now_us;
    }
    check_age(run, run->led_us, election_max_us(run), "there has been no leader");
    check_age(run, run->granted_us, sim_progress_pause_max_us(run), "no free key was granted");
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (sim->nodes[id].is_up) {
            check_node(run, &sim->nodes[id]);
        }
    }
    check_age(run, run->ready_us, sim_progress_pause_max_us(run), "no node has been ready");
    if (!run->may_lose_lock && sim->now_us > run->held_until_us) {
        sim_fail(sim, "progress: a holder could not renew its lease, with syncs of %" PRIu64 " ms",
                 run->sync_us / SIM_MS);
    }
}

void sim_progress_wait(struct sim_progress_run *run, uint64_t us)
{
    struct sim *sim = run->sim;
    uint64_t end_us = sim->now_us + us;
    while (sim->now_us < end_us && !sim_has_failed(sim)) {
        sim_run_until(sim, lq_earlier(sim->now_us + STEP_US, end_us));
        check(run);
    }
}

/* ---- The world. */

static struct sim *new_world(const struct sim_options *given, const char *scenario)
{
    struct sim_options options = *given;
    struct lq_rand rand = lq_rand_of(options.seed, UINT64_C(0x73697A65));
    struct sim *sim;
    options.is_uniform = true;
    if (options.n_nodes < 3) {
        options.n_nodes = lq_rand_below(&rand, 3) == 0 ? 5 : 3;
    }
    sim = sim_new(&options);
    /* The invariants assume that disks keep what they have synced. */
    sim->invariants.is_enabled = strstr(scenario, "rollback") == NULL;
    /* Each new segment takes several syncs. Tiny ones would overload a slow disk. */
    sim->replica.segment_bytes = UINT64_C(512) << 10;
    sim->replica.snapshot_entries = sim->replica.trailing_entries = 1024;
    /* An operator may have raised the timeouts to suit slow disks. No election then gets in the way,
     * so only the delivery of results can fail. */
    if (strcmp(scenario, "slow") == 0 && sim_percent(sim, 20)) {
        sim->replica.election_ms = 5000;
        sim->replica.origin_timeout_ms = 30000;
    }
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        sim->nodes[id].disk.latency_us = 100U << sim_between(sim, 0, 4);
    }
    return sim;
}

struct sim_result sim_progress_run(const struct sim_options *options, const char *scenario)
{
    struct sim *sim = new_world(options, scenario);
    struct sim_progress_run run = {.sim = sim};
    struct sim_result result;
    sim_trace(sim, "    scenario: %s", scenario);
    sim_run_until(sim, sim_progress_pause_max_us(&run));
    run.led_us = run.ready_us = run.granted_us = sim->now_us;
    sim_progress_clients_start(&run);
    sim_progress_wait(&run, sim_between(sim, SIM_S, 4 * SIM_S));
    if (!sim_has_failed(sim)) {
        sim_progress_play(&run, scenario);
    }
    sim_progress_clients_stop(&run);
    result = sim_finish(sim);
    sim_free(sim);
    return result;
}
