/* The core's channels as TCP sockets, non-blocking and closed on exec: the part that is the same in
 * all drivers, no matter how they wait for events. All failures are reported to the core
 * (lq_core_lost). */
#ifndef LQ_SOCKET_H
#define LQ_SOCKET_H

#include "lq_core.h"
#include "lq_endpoints.h"

/* Begins to connect a channel that lq_core_next_dial returned. Returns the socket, which the caller
 * closes when lq_core_next_closed returns the channel, or -1 when connecting failed at once. */
int lq_socket_dial(struct lq_core *core, struct lq_channel *channel,
                   const struct lq_endpoint_address *address);

/* Whether the kernel has room for bytes, or would answer them with an error. */
bool lq_socket_is_writable(int fd);

/* Whether an errno of send or recv only means "not now". */
bool lq_socket_is_temporary(int code);

/* Checks whether a connection being dialled was made. Returns false while that is not known, and
 * when the channel is lost. Does not block. */
bool lq_socket_finish_dial(struct lq_core *core, struct lq_channel *channel, int fd);

/* Reads what has come on an open channel, up to a limit. */
void lq_socket_receive(struct lq_core *core, struct lq_channel *channel, int fd);

/* Writes the bytes of an open channel until none are left, or the kernel takes no more. */
void lq_socket_transmit(struct lq_core *core, struct lq_channel *channel, int fd);

#endif
