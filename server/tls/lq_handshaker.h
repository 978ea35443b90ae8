/* The gate of a port: a thread that takes connections from their first byte to the end of their
 * handshake. One handshake costs as much as a hundred requests, and anybody can ask for it; so the
 * loop meets only those that are through. Each port has its own, so that a crowd of clients keeps no
 * peer waiting. All of this is called by the loop. */
#ifndef LQ_HANDSHAKER_H
#define LQ_HANDSHAKER_H

#include "lq_security.h"

struct lq_handshaker;

/* `on_news` is called from the loop when there is something to take, or fewer are inside. Beyond `max`
 * connections in their handshake the oldest makes room. NULL: no thread or descriptor can be had,
 * which was logged. */
struct lq_handshaker *lq_handshaker_start(struct lq_security *security, enum lq_port_kind port,
                                          size_t max, void (*on_progress)(void *context),
                                          void *context);

/* Takes over a socket that was just accepted. */
void lq_handshaker_add(struct lq_handshaker *handshaker, int fd);

/* The next that is through; it is the caller's. It is plain if it did not begin with a handshake, or
 * said nothing in all the time that it had for one: that is for the port to judge. */
bool lq_handshaker_take(struct lq_handshaker *handshaker, struct lq_stream *ret_stream);

/* Those that were added, and neither taken nor gone. NULL is fine. */
size_t lq_handshaker_count(const struct lq_handshaker *handshaker);

/* Closes all that are inside; the memory is freed from the loop. NULL is fine. */
void lq_handshaker_stop(struct lq_handshaker *handshaker);

#endif
