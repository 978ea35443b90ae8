/* Simulated operators who reserve keys and items through any node, and lift that again soon. */
#ifndef SIM_RESERVERS_H
#define SIM_RESERVERS_H

#include "sim.h"

struct sim_reservers;

/* Stop the result before the world is freed. That also frees it. */
struct sim_reservers *sim_reservers_start(struct sim *sim);
void sim_reservers_stop(struct sim_reservers *reservers);

#endif
