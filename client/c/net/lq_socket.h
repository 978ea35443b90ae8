/* TCP sockets for the core's connections. The sockets are non-blocking and close-on-exec, and these
 * functions do not depend on how the driver waits for events. All failures are reported to the core
 * through lq_core_lost. */
#ifndef LQ_SOCKET_H
#define LQ_SOCKET_H

#include "lq_core.h"
#include "lq_endpoints.h"

/* Starts connecting a connection that lq_core_next_dial returned. Returns the socket, or -1 if
 * connecting failed immediately. The caller closes the socket when lq_core_next_closed returns the
 * connection. */
int lq_socket_dial(struct lq_core *core, struct lq_connection *connection,
                   const struct lq_endpoint_address *address);

/* Returns whether a write would succeed or fail immediately, without blocking. */
bool lq_socket_is_writable(int fd);

/* Returns whether an errno from send or recv only means that the call should be retried later. */
bool lq_socket_is_temporary(int code);

/* Returns whether a dialed connection is established, without blocking. Returns false if it is
 * still in progress or has failed. */
bool lq_socket_finish_dial(struct lq_core *core, struct lq_connection *connection, int fd);

/* Reads the available bytes of an open connection, up to LQ_READS_PER_ITERATION reads. */
void lq_socket_receive(struct lq_core *core, struct lq_connection *connection, int fd);

/* Writes an open connection's output until it is empty or the socket's send buffer is full. */
void lq_socket_transmit(struct lq_core *core, struct lq_connection *connection, int fd);

/* Reports to the core that no socket could be created for `connection`. `code` is the errno. */
void lq_socket_not_opened(struct lq_core *core, struct lq_connection *connection, int code);

#endif
