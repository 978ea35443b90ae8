/* Mixed-version clusters: rolling upgrades, and checks that old nodes never get data they cannot
 * read. */
#ifndef SIM_UPGRADE_H
#define SIM_UPGRADE_H

#include "sim_node.h"

struct sim_upgrade {
    bool is_mixed;        /* some nodes start with an earlier release */
    bool will_raise;      /* the operator raises the feature level once all nodes support it */
    bool is_raising;      /* the feature level is being raised, so nodes are no longer downgraded */
    uint8_t old_level;    /* highest feature level of the earlier release */
    unsigned old_percent; /* share of initial members that run the earlier release */
    uint64_t next_us;     /* time of the operator's next upgrade, downgrade or level raise */
};

/* Decides at random whether and how this run mixes releases, and schedules the upgrades. Call this
 * before creating the nodes. */
void sim_upgrade_init(struct sim *sim);

/* Chooses the maximum feature level for a node that is being created. `is_added` is true for a node
 * added during the run, and false for an initial member. */
uint8_t sim_upgrade_pick_level(struct sim *sim, bool is_added);

/* Fails the run if node `to` is too old to read the message. */
void sim_upgrade_check_message(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *body,
                               size_t len);

/* Fails the run if the node's state has a higher feature level than the node supports. */
void sim_upgrade_check_state(struct sim *sim, const struct sim_node *node);

#endif
