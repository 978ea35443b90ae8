/* The stagger is how long the client waits for one server before it also tries the next. It applies
 * to a new connection (lq_dial_race.h) and to the probe of a quiet one (lq_router_assign.c). It is
 * short enough for the most urgent unsent request to try every address in half of its remaining
 * time. This module does no I/O. */
#ifndef LQ_STAGGER_H
#define LQ_STAGGER_H

#include "lq_connection.h"

/* Returns when it is too late for a request to get a connection. For a renewal, that is when its lock
 * is lost. A watch is repeated without a limit, and gets LQ_NEVER. */
uint64_t lq_stagger_wanted_by_ms(const struct lq_core *core, const struct lq_operation *request);

/* The earliest times among the unsent requests, or LQ_NEVER. */
struct lq_urgency {
    uint64_t deadline_ms, wanted_by_ms;
};

struct lq_urgency lq_stagger_urgency(const struct lq_core *core);

/* Sets `connection->stagger_ms`. A parked connection has no stagger, and neither has a new
 * connection to the only address. If that address has a host name, `connection->lookup_ms` is set
 * instead. The caller must update the connection's timer. */
void lq_stagger_start(const struct lq_core *core, struct lq_connection *connection,
                      uint64_t now_ms);

/* Shortens the connection's stagger for a request with the deadline `by_ms`. Returns true if the
 * caller must update the connection's timer. */
bool lq_stagger_shorten(const struct lq_core *core, struct lq_connection *connection,
                        uint64_t by_ms);

#endif
