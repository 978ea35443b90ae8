/* Simulated observers. Each keeps a few watches on one connection, and resumes them on a random node
 * when they end. While faults are injected, it also replaces watches and pauses reading. */
#ifndef SIM_OBSERVERS_H
#define SIM_OBSERVERS_H

#include "sim.h"

struct sim_observers;

struct sim_observers *sim_observers_start(struct sim *sim, struct sim_checks *checks);

/* Makes another observer read keys at `node` every few ms for `us`. Each read adds a log entry. */
void sim_observers_poll(struct sim_observers *observers, uint32_t node, uint64_t us);

/* Returns whether every watch has caught up with the log, or the cluster does not support watches.
 */
bool sim_observers_have_converged(const struct sim_observers *observers);

/* Closes the connections and frees the observers. */
void sim_observers_stop(struct sim_observers *observers);

#endif
