/* Random node configuration. Most seeds use moderate options that are the same on all nodes. The
 * remaining seeds use the extremes of each range, and may change a node's options each time it
 * starts. */
#ifndef SIM_RANDOM_OPTIONS_H
#define SIM_RANDOM_OPTIONS_H

#include "sim.h"

/* Size of the lock quota's overrides, for which a leader reserves room in each entry. */
#define SIM_OVERRIDES_BYTES 20

struct sim_random_options {
    bool is_extreme; /* option values and request sizes are at their extremes */
    bool is_mixed;   /* `is_extreme` is set, and each node picks new sizes every time it starts */
    bool varies_max_lease; /* each node picks a high or low max_lease at every start */
    bool has_quotas; /* clients have identities, and each node picks a lock quota at every start */
};

/* Picks the options that all nodes share. */
void sim_random_options_init(struct sim *sim);

/* Adjusts a copy of the shared options for one start of a node. */
void sim_random_options_vary(struct sim *sim, struct lq_replica_options *options);

#endif
