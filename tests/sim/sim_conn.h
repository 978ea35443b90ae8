/* The server side of simulated client connections. */
#ifndef SIM_CONN_H
#define SIM_CONN_H

#include "sim_node.h"

/* Passes received data to the node's sessions. Call this before lq_hub_iterate in each event loop
 * iteration. */
void sim_conn_read_all(struct sim_node *node);

/* Writes pending session output and closes finished sessions. Call after lq_hub_iterate. */
void sim_conn_serve_all(struct sim_node *node);

/* Sends the responses that are still unsent because of a short write. Call this before pausing the
 * node. */
void sim_conn_flush_all(struct sim_node *node);

/* Drops the connections of a dead node without calling its hub. Clients see a reset promptly if
 * only the process died, or after a timeout if the machine died. */
void sim_conn_node_died(struct sim_node *node, enum sim_death death);

/* Frees all connections at the end of the run. */
void sim_conn_free_all(struct sim *sim);

#endif
