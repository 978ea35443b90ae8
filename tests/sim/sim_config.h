/* The nodes' options. Most seeds use moderate ones, the same at all nodes. Others take them from the
 * ends of their ranges, and may give a node different ones at each start. */
#ifndef SIM_CONFIG_H
#define SIM_CONFIG_H

#include "sim.h"

struct sim_config {
    bool is_extreme;       /* sizes of options and requests are at the ends of their ranges */
    bool is_mixed;         /* extreme, and each start of a node draws its own sizes */
    bool varies_max_lease; /* each start of a node draws a high or a low one */
};

/* Draws what all nodes have in common. */
void sim_config_init(struct sim *sim);

/* Changes the common options for one start of a node. */
void sim_config_vary(struct sim *sim, struct lq_replica_options *options);

#endif
