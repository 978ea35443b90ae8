/* The server: a single libuv event loop that does the I/O for the hub, which holds all client
 * sessions (lq_session_hub.h). Each iteration reads from all ready connections, runs the hub once, and
 * writes once to each connection that has responses. */
#ifndef LQ_SERVER_H
#define LQ_SERVER_H

#include "lq_config.h"

/* Runs the server until it stops, and returns the process exit status: 0 after a stop signal, 1 if
 * it could not start, or 3 if the node stopped itself. Failures are logged. */
int lq_server_run(const struct lq_config *config);

#endif
