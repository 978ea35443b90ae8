/* Internals of the simulated world, shared by nodes, disks, network, connections and faults. */
#ifndef SIM_WORLD_H
#define SIM_WORLD_H

#include "lq_list.h"
#include "sim.h"
#include "sim_check_jobs.h"
#include "sim_creation.h"
#include "sim_disk.h"
#include "sim_event_queue.h"
#include "sim_faults.h"
#include "sim_invariants.h"
#include "sim_network.h"
#include "sim_node.h"
#include "sim_random_options.h"
#include "sim_scenarios.h"
#include "sim_trace.h"
#include "sim_upgrade.h"

/* The parameters of a run. Everything else is derived from the seed. */
struct sim_options {
    bool is_uniform; /* all nodes run the latest release, with identical moderate options */
    uint64_t seed;
    unsigned n_nodes;     /* 0 picks a random size */
    unsigned seconds;     /* length of the phase with faults */
    const char *profile;  /* fault profile; NULL picks a random one */
    const char *scenario; /* of a progress run or a job run; NULL lets the seed decide */
    unsigned sync_ms;     /* duration of a slow sync in a progress run; 0 picks a random one */
    bool is_traced;
    bool is_silent;  /* do not print a failure, because the seed will be rerun */
    bool is_verbose; /* print each trace line immediately */
};

struct sim {
    struct sim_options options;
    uint64_t now_us, calm_us, end_us;
    uint64_t n_events, n_events_here; /* events in total, and at the current instant */
    struct lq_rand rand;              /* the shared random generator */
    struct sim_queue queue;
    struct sim_trace trace;
    bool is_calm;

    struct lq_replica_options replica; /* options shared by all nodes */
    struct sim_random_options config;
    unsigned load_per_minute;
    uint32_t disk_latency_us;    /* latency of every disk; 0 if each disk picks its own */
    unsigned n_nodes, n_initial; /* nodes created so far, and initial members */
    struct sim_node nodes[SIM_NODES_MAX + 1]; /* indexed by node id */
    struct sim_network network;
    struct sim_creation creation;
    struct sim_faults faults;
    struct sim_scenarios scenarios;
    struct sim_upgrade upgrade;
    struct lq_list conns; /* all client connections */

    struct sim_invariants invariants;
    struct sim_checks *checks; /* NULL if the run has no checker and no clients */
    struct sim_clients *clients;
    struct sim_observers *observers;
    struct sim_job_run *jobs; /* NULL unless this is a job run */
};

/* The result of a run. */
struct sim_result {
    bool has_failed;
    uint64_t hash; /* hash of the run's behavior (see sim_add_to_hash) */
    uint64_t n_events;
    uint64_t n_watched_installs; /* see sim_checks_watched_installs */
    struct sim_job_counts jobs;
};

/* Runs one seed to completion and frees all its resources. */
struct sim_result sim_run(const struct sim_options *options);

/* Creates a world and its nodes at time 0, without running it. Free it with sim_free. */
struct sim *sim_new(const struct sim_options *options);
void sim_free(struct sim *sim);

/* Returns the result of a run that has ended, and prints the trace of a failure. */
struct sim_result sim_finish(struct sim *sim);

/* Processes events until time `us`, or until a check fails. */
void sim_run_until(struct sim *sim, uint64_t us);

/* sim_between returns a random number from `low` to `high` inclusive. sim_percent returns true with
 * the given probability. */
uint64_t sim_between(struct sim *sim, uint64_t low, uint64_t high);
bool sim_percent(struct sim *sim, unsigned percent);

#endif
