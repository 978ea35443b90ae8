/* Nodes of different releases, the operator who upgrades them, and what old ones must never get. */
#ifndef SIM_UPGRADE_H
#define SIM_UPGRADE_H

#include "sim_node.h"

struct sim_upgrade {
    bool is_mixed;        /* some nodes begin with an earlier release */
    bool will_raise;      /* the operator raises the level once all nodes know it */
    bool is_raising;      /* and has begun to: nobody is taken back any more */
    uint8_t old_level;    /* the highest that the earlier release knows */
    unsigned old_percent; /* of the first nodes */
    uint64_t next_us;     /* the next step */
};

/* Draws what will happen, and schedules it; before there are nodes. */
void sim_upgrade_init(struct sim *sim);

/* The highest level that a new node knows; `is_added`: it comes later. */
uint8_t sim_upgrade_draw(struct sim *sim, bool is_added);

/* Fails the run if that node can't read the message. */
void sim_upgrade_check_message(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *body,
                               size_t len);

/* The same for the state that a node has, after a turn. */
void sim_upgrade_check_state(struct sim *sim, const struct sim_node *node);

#endif
