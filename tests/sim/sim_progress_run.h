/* Progress runs: one disk scenario on an otherwise healthy cluster with the default timeouts.
 *
 * In an ordinary run, a fault excuses its node for a long time. Here nothing is excused, because a
 * quorum always works, however slowly. Every bound follows from the duration of a sync.
 *
 *   sim_progress_run.c        creates the world, and checks the nodes
 *   sim_progress_scenarios.c  slow, hung, full and rolled-back disks
 *   sim_progress_clients.c    clients that acquire free keys, and one that keeps a lock
 *
 * The checks of sim_checks.h do not run, because they assume that no disk forgets a commit. */
#ifndef SIM_PROGRESS_RUN_H
#define SIM_PROGRESS_RUN_H

#include "lq_buffer.h"
#include "sim_world.h"

/* Up to this duration of a sync, the holder must keep its lock. */
#define SIM_HOLDER_SYNC_MAX_US SIM_S

struct sim_progress_run;

/* A client with one connection and one request at a time. */
struct sim_progress_client {
    struct sim_progress_run *run;
    uint32_t node;
    struct sim_conn *conn;
    struct lq_buffer in;
    uint64_t event;       /* its next request, or its timeout */
    uint64_t sent_us;     /* of the latest request */
    uint64_t token_floor; /* the highest token that any client had received by then */
    uint64_t granted_us;  /* when it last received a grant */
};

struct sim_progress_run {
    struct sim *sim;
    uint64_t sync_us;  /* the duration of a sync on the slowest disk that has worked in this run */
    uint64_t led_us;   /* when there last was a leader */
    uint64_t ready_us; /* when some node last was ready */
    /* Since when the node's disk or process has not worked, or 0. The node need not serve. */
    uint64_t broken_us[SIM_NODES_MAX + 1];
    uint64_t repaired_us[SIM_NODES_MAX + 1];

    struct sim_progress_client acquirers[SIM_NODES_MAX + 1]; /* indexed by node id */
    uint64_t pause_us;                                       /* between an acquirer's requests */
    uint64_t n_acquires, highest_token, granted_us;

    struct sim_progress_client holder;
    uint64_t held_token, held_until_us;
    bool may_lose_lock;
};

/* Returns the scenario of this run, or NULL for an ordinary run. */
const char *sim_progress_scenario_of(const struct sim_options *options);

/* Runs the seed with that scenario, like sim_run. */
struct sim_result sim_progress_run(const struct sim_options *options, const char *scenario);

/* Returns for how long the cluster may deliver no grant. */
uint64_t sim_progress_pause_max_us(const struct sim_progress_run *run);

/* Lets `us` pass, and checks the nodes and clients meanwhile. */
void sim_progress_wait(struct sim_progress_run *run, uint64_t us);

/* ---- sim_progress_scenarios.c */

/* Returns the name of a scenario, or NULL if `index` is beyond the last. */
const char *sim_progress_scenario_name(unsigned index);

/* Plays a scenario on a cluster that is serving. Fails the run if the name is unknown. */
void sim_progress_play(struct sim_progress_run *run, const char *scenario);

/* ---- sim_progress_clients.c */

void sim_progress_clients_start(struct sim_progress_run *run);
void sim_progress_clients_stop(struct sim_progress_run *run);

/* Makes the node's acquirer connect again. It has no timeout, so it would not notice in time that
 * the node's machine has died. */
void sim_progress_clients_reconnect(struct sim_progress_run *run, uint32_t node);

#endif
