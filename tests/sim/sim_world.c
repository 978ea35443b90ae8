#include "sim_world.h"

#include "lq_mem.h"
#include "sim_checks.h"
#include "sim_clients.h"
#include "sim_conn.h"
#include "sim_job_run.h"
#include "sim_observers.h"
#include "sim_progress_run.h"
#include "sim_reservers.h"

#include <string.h>

/* Maximum length of the fault-free phase. */
#define CALM_US (30 * SIM_S)

/* Event limits that detect a runaway simulation: per run, and per instant of simulated time. */
#define EVENTS_MAX      UINT64_C(30000000)
#define EVENTS_HERE_MAX UINT64_C(200000)

/* ---- Time and randomness. */

uint64_t sim_now(const struct sim *sim)
{
    return sim->now_us;
}

struct lq_rand *sim_rand(struct sim *sim)
{
    return &sim->rand;
}

uint64_t sim_between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + lq_rand_below(&sim->rand, high - low + 1);
}

bool sim_percent(struct sim *sim, unsigned percent)
{
    return lq_rand_below(&sim->rand, 100) < percent;
}

uint64_t sim_at(struct sim *sim, uint64_t us, sim_fn *fn, void *argument)
{
    return sim_queue_add(&sim->queue, us > sim->now_us ? us : sim->now_us, fn, argument);
}

void sim_cancel(struct sim *sim, uint64_t id)
{
    sim_queue_remove(&sim->queue, id);
}

bool sim_is_calm(const struct sim *sim)
{
    return sim->is_calm;
}

uint64_t sim_calm_us(const struct sim *sim)
{
    return sim->calm_us;
}

uint64_t sim_end_us(const struct sim *sim)
{
    return sim->end_us;
}

uint64_t sim_lag_us(const struct sim *sim, uint32_t node)
{
    return sim->now_us <= sim->nodes[node].lagged_us + 5 * SIM_MS ? sim->nodes[node].lag_us : 0;
}

const struct lq_replica_options *sim_replica_options(const struct sim *sim)
{
    return &sim->replica;
}

uint64_t sim_distant_latency_us(const struct sim *sim)
{
    return sim->network.far_us;
}

unsigned sim_load_per_minute(const struct sim *sim)
{
    return sim->load_per_minute;
}

static void count_event(struct sim *sim, uint64_t us)
{
    sim->n_events_here = us == sim->now_us ? sim->n_events_here + 1 : 0;
    sim->now_us = us;
    sim->n_events++;
    if (sim->n_events > EVENTS_MAX || sim->n_events_here > EVENTS_HERE_MAX) {
        sim_fail(sim, "too many events: runaway simulation");
    }
}

void sim_run_until(struct sim *sim, uint64_t us)
{
    struct sim_event event;
    while (!sim->trace.has_failed && sim_queue_take(&sim->queue, us, &event)) {
        count_event(sim, event.us);
        event.fn(sim, event.argument);
    }
    if (!sim->trace.has_failed && us > sim->now_us) {
        sim->now_us = us;
    }
}

/* ---- Creating and freeing a world. */

static unsigned draw_n_nodes(struct sim *sim)
{
    static const unsigned char sizes[] = {3, 3, 3, 3, 3, 3, 3, 3, 3, 5,
                                          5, 5, 5, 5, 1, 2, 4, 6, 7, 7};
    return sizes[sim_between(sim, 0, sizeof sizes - 1)];
}

struct sim *sim_new(const struct sim_options *options)
{
    struct sim *sim = lq_calloc(1, sizeof *sim);
    sim->options = *options;
    sim->rand = lq_rand_of(options->seed, 0);
    sim->calm_us = options->seconds * SIM_S;
    sim->end_us = sim->calm_us + CALM_US;
    sim_queue_init(&sim->queue);
    sim_trace_init(&sim->trace, options->is_traced, options->is_verbose);
    lq_list_init(&sim->conns);
    sim->n_initial = options->n_nodes != 0 ? options->n_nodes : draw_n_nodes(sim);
    sim->load_per_minute = (unsigned)sim_between(sim, 200, 1000);
    sim_random_options_init(sim);
    /* Use fast disks, because the tiny journal segments of an extreme configuration would overload
     * a slow disk. */
    if (sim->config.is_extreme) {
        sim->disk_latency_us = 50U << sim_between(sim, 0, 5);
    } else if (sim_percent(sim, 15)) { /* disks so slow that many events happen during one write */
        sim->disk_latency_us = 5000U << sim_between(sim, 0, 3);
    }
    sim_network_init(&sim->network, sim);
    sim_upgrade_init(sim);
    for (uint32_t id = 1; id <= sim->n_initial; id++) {
        sim->n_nodes = id;
        sim_node_init(&sim->nodes[id], sim, id);
        sim_node_start_at(&sim->nodes[id], sim_between(sim, 0, 300) * SIM_MS);
    }
    sim_creation_start(sim);
    return sim;
}

void sim_free(struct sim *sim)
{
    sim->trace.is_on = false;
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        sim_node_done(&sim->nodes[id]);
    }
    sim_conn_free_all(sim);
    sim_network_done(&sim->network);
    sim_queue_done(&sim->queue);
    sim_invariants_done(&sim->invariants);
    sim_trace_done(&sim->trace);
    lq_free(sim);
}

/* ---- Running a seed. */

static void run_calm(struct sim *sim)
{
    bool has_converged = false;
    while (!sim->trace.has_failed && sim->now_us < sim->end_us &&
           !(has_converged && sim_clients_are_done(sim->clients))) {
        sim_run_until(sim, sim->now_us + 200 * SIM_MS);
        has_converged = has_converged || sim_observers_have_converged(sim->observers);
    }
    if (!has_converged) {
        sim_fail(sim, "watches: faults have stopped, but the observers have not caught up");
    }
}

struct sim_result sim_finish(struct sim *sim)
{
    sim_add_to_hash(sim, lq_rand_next(&sim->rand));
    sim_add_to_hash(sim, sim->n_events);
    if (sim->trace.has_failed && !sim->options.is_silent) {
        sim_trace_print(&sim->trace);
    }
    return (struct sim_result){
        .has_failed = sim->trace.has_failed, .hash = sim->trace.hash, .n_events = sim->n_events};
}

static struct sim_result run_with_random_faults(const struct sim_options *options)
{
    struct sim *sim = sim_new(options);
    struct sim_reservers *reservers;
    struct sim_result result;
    sim->checks = sim_checks_new(sim);
    sim->invariants.is_enabled = true;
    if (!sim_faults_init(sim, options->profile)) {
        sim_fail(sim, "unknown fault profile (see --help)");
    }
    sim->clients = sim_clients_start(sim, sim->checks);
    sim->observers = sim_observers_start(sim, sim->checks);
    reservers = sim_reservers_start(sim);
    sim_run_until(sim, sim->calm_us);
    if (!sim->trace.has_failed) {
        sim_faults_end(sim);
        run_calm(sim);
    }
    if (!sim->trace.has_failed) {
        sim_checks_end(sim->checks);
    }
    sim_clients_stop(sim->clients);
    sim_observers_stop(sim->observers);
    sim_reservers_stop(reservers);
    result = sim_finish(sim);
    result.n_watched_installs = sim_checks_watched_installs(sim->checks);
    sim_checks_free(sim->checks);
    sim->checks = NULL;
    sim_free(sim);
    return result;
}

struct sim_result sim_run(const struct sim_options *options)
{
    const char *scenario = sim_progress_scenario_of(options);
    if (sim_job_run_is_chosen(options)) {
        return sim_job_run(options);
    }
    return scenario != NULL ? sim_progress_run(options, scenario) : run_with_random_faults(options);
}
