/* The simulated clients. They speak the real protocol over simulated connections and misbehave as
 * real clients do: they pipeline, half-close, stop reading, cancel, vanish, reconnect to other
 * nodes, and die while holding locks. Every response is passed to the checker.
 *
 * In the fault-free phase, the clients release their locks and disconnect. Each node that should be
 * serving then gets a liveness probe. */
#ifndef SIM_CLIENTS_H
#define SIM_CLIENTS_H

#include "sim.h"

struct sim_checks;
struct sim_clients;

/* Creates the clients and schedules their actions at the rate of sim_load_per_minute. `checks` must
 * outlive the clients. */
struct sim_clients *sim_clients_start(struct sim *sim, struct sim_checks *checks);

/* Returns whether all clients and liveness probes have finished, so the run can end. */
bool sim_clients_are_done(const struct sim_clients *clients);

/* Closes the clients' connections, cancels their events and frees them. Accepts NULL. */
void sim_clients_stop(struct sim_clients *clients);

#endif
