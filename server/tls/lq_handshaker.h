/* A handshaker is a thread that handles a port's connections from their first byte to the end of
 * the TLS handshake. One handshake costs as much CPU time as a hundred requests, and anyone can
 * start one. The event loop therefore receives a connection only after its handshake. Each port has
 * its own handshaker, so a flood of clients cannot delay connections from other nodes.
 *
 * All functions must be called from the event loop. */
#ifndef LQ_HANDSHAKER_H
#define LQ_HANDSHAKER_H

#include "lq_eviction_log.h"
#include "lq_tls_shared_state.h"

struct lq_handshaker;

/* Starts the handshake thread. Logs the error and returns NULL if no thread or descriptor is
 * available.
 *
 * The event loop calls `on_progress` when a connection is ready for lq_handshaker_take, or when
 * lq_handshaker_count has decreased. Evicted connections are recorded in `evictions`. */
struct lq_handshaker *lq_handshaker_start(struct lq_security *security, enum lq_port_kind port,
                                          struct lq_eviction_log *evictions,
                                          void (*on_progress)(void *context), void *context);

/* Takes ownership of a newly accepted socket. The caller limits lq_handshaker_count. */
void lq_handshaker_add(struct lq_handshaker *handshaker, int fd);

/* Asks the thread to evict up to `n` connections once their grace period has ended. The request
 * lasts until the next call of this function or of lq_handshaker_add. */
void lq_handshaker_make_room(struct lq_handshaker *handshaker, size_t n);

/* Passes the next ready connection to the caller, or returns false if there is none. The stream is
 * plain if the client did not start with a TLS handshake, or sent nothing before the timeout. The
 * caller decides whether to allow that. Only a client port that requires TLS never gets a silent
 * connection, which is closed instead. Connections with and without a client certificate take
 * turns, so that neither kind can starve the other. */
bool lq_handshaker_take(struct lq_handshaker *handshaker, struct lq_stream *ret_stream);

/* Returns the number of connections that were added and not yet taken or closed. Accepts NULL. */
size_t lq_handshaker_count(const struct lq_handshaker *handshaker);

/* Returns how many of those connections are ready for lq_handshaker_take. Accepts NULL. */
size_t lq_handshaker_ready(const struct lq_handshaker *handshaker);

/* Stops the thread and closes all its connections. The memory is freed from the event loop. Accepts
 * NULL. */
void lq_handshaker_stop(struct lq_handshaker *handshaker);

#endif
