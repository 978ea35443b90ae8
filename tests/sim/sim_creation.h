/* Cluster creation: operators run `loquet cluster init` until the cluster has formed, and each node
 * persists its part as loquetd does. */
#ifndef SIM_CREATION_H
#define SIM_CREATION_H

#include "sim_node.h"

#define SIM_INIT_COMMANDS  2
#define SIM_INIT_UNAWAITED SIM_INIT_COMMANDS /* the sender of a request that no command awaits */

/* One operator's current run of the command. */
struct sim_init_command {
    uint64_t cluster; /* the id that it assigns; 0 between runs */
    uint32_t node;    /* the member whose response it awaits */
    uint64_t timeout_event;
};

struct sim_creation {
    struct sim_init_command commands[SIM_INIT_COMMANDS];
    bool is_rough;        /* requests are delayed, lost and repeated, and two operators compete */
    unsigned faults_left; /* to aim at the creation */
    bool has_id;          /* a node has stored the id, which is in sim->replica.cluster */
    bool has_restarted;   /* a process has ended since then */
    /* By the ids of a node and its peer: the node has accepted a HELLO of the still empty peer. */
    bool has_seen_empty[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

/* Schedules the first operator's command. */
void sim_creation_start(struct sim *sim);

/* Adds a second operator, unreliable requests, and faults at the moments when nodes are initialized
 * and connect. Call this before the run begins. */
void sim_creation_roughen(struct sim *sim);

/* Handles an init request. `input->number` is the cluster id, and `input->from` the command. */
void sim_creation_handle_init(struct sim_node *node, const struct sim_input *input);

/* Called when the node has accepted a peer's HELLO. */
void sim_creation_linked(struct sim_node *node, const struct lq_hello *hello);

/* Handles LQ_NOTE_CREATION_FORBIDDEN. */
void sim_creation_forbidden(struct sim_node *node, uint64_t reporter);

/* Called after each event loop iteration. Fails the run if the node belongs to a second cluster. */
void sim_creation_iterated(struct sim_node *node);

/* Puts a stopped initial member's disk back to just after init: it has the id, but no log. */
void sim_creation_rewind(struct sim_node *node);

#endif
