/* A handshaker is a thread that handles a port's connections from their first byte to the end of
 * the TLS handshake. One handshake costs as much CPU time as a hundred requests, and anyone can
 * start one. The event loop therefore receives a connection only after its handshake. Each port has
 * its own handshaker, so a flood of clients cannot delay connections from other nodes.
 *
 * All functions must be called from the event loop. */
#ifndef LQ_HANDSHAKER_H
#define LQ_HANDSHAKER_H

#include "lq_tls_shared_state.h"

struct lq_handshaker;

/* Starts the handshake thread. Logs the error and returns NULL if no thread or descriptor is
 * available.
 *
 * The event loop calls `on_progress` when a connection is ready for lq_handshaker_take, or when
 * lq_handshaker_count has decreased. If a connection is added while `max` are pending, the oldest
 * is closed to make room. */
struct lq_handshaker *lq_handshaker_start(struct lq_security *security, enum lq_port_kind port,
                                          size_t max, void (*on_progress)(void *context),
                                          void *context);

/* Takes ownership of a newly accepted socket. */
void lq_handshaker_add(struct lq_handshaker *handshaker, int fd);

/* Passes the next ready connection to the caller, or returns false if there is none. The stream is
 * plain if the client did not start with a TLS handshake, or sent nothing before the timeout. The
 * caller decides whether to allow that. */
bool lq_handshaker_take(struct lq_handshaker *handshaker, struct lq_stream *ret_stream);

/* Returns the number of connections that were added and not yet taken or closed. Accepts NULL. */
size_t lq_handshaker_count(const struct lq_handshaker *handshaker);

/* Stops the thread and closes all its connections. The memory is freed from the event loop. Accepts
 * NULL. */
void lq_handshaker_stop(struct lq_handshaker *handshaker);

#endif
