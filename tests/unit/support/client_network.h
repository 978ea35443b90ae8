/* Simulates the I/O driver and the network between the client core and the server model. Injects
 * faults, except in fault-free test runs. */
#ifndef CLIENT_NETWORK_H
#define CLIENT_NETWORK_H

#include "client_invariants.h"

extern struct lq_core *core;

struct lq_connection *connection_of(int i);

/* ---- The application's calls. */

struct call *new_call(enum lq_goal goal);

/* Records the request of a call that has its `deadline_ms`, and when its outcome is due. */
void track(struct call *call, struct lq_operation *request);

void give_up(struct call *call);

/* ---- Data that the client sends to the servers. */

void write_out(int index);

/* ---- Data that the servers send to the client. */

/* Encodes the responses that are due into the client's input, in order of their due times. */
void arrive(struct conn *conn);

void notice(int index);

/* ---- Connections. */

void drain(void);

#endif
