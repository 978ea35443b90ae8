/* The loquet_sim program: options, worker processes and the failover benchmark. */
#ifndef SIM_MAIN_H
#define SIM_MAIN_H

#include "sim_world.h"

struct sim_arguments {
    struct sim_options options;
    bool has_seed; /* run a single seed in this process */
    bool until_fail;
    bool is_repeat_check;
    bool is_quick; /* report failed seeds without their traces */
    uint64_t first, n_seeds;
    unsigned jobs;
    int plant;
    const char *failover; /* the argument of --failover, "closed" or "silent"; NULL if not given */
};

/* Exit statuses: 0 for success, 1 for a failure, 2 for a usage error. */
enum { SIM_EXIT_GOOD, SIM_EXIT_FAILED, SIM_EXIT_USAGE };

/* Runs one seed and returns whether it passed. Prints the trace of a failure. */
bool sim_main_run(const struct sim_arguments *arguments, uint64_t seed);

/* Runs the seed given by --seed, printing the trace even if the run aborts. Returns the exit
 * status. */
int sim_main_run_one(struct sim_arguments *arguments);

/* Runs all seeds in worker processes, so an abort fails only one seed. Returns the exit status. */
int sim_workers_run(const struct sim_arguments *arguments);

/* Measures the time from the loss of a leader to the next grant. Returns the exit status, which is
 * a failure if failover is too slow. */
int sim_failover_run(const struct sim_arguments *arguments);

/* Prints the command line that reproduces a seed. */
void sim_main_print_replay(const struct sim_arguments *arguments, uint64_t seed);

#endif
