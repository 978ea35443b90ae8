/* Dials a silent address again, because it may stand for several nodes. This module does no I/O.
 *
 * Once every address is being dialed or has failed, the race (lq_dial_race.h) continues with
 * "redials": further dials to the silent addresses, in turn. A redial begins parked, so it takes
 * the place of an earlier dial only by responding first. An overloaded server is silent too, so
 * redials are few and spaced, and are closed as soon as any connection is ready. */
#ifndef LQ_REDIAL_H
#define LQ_REDIAL_H

#include "lq_connection.h"

struct lq_redial {
    uint64_t from_ms;        /* when the latest redial began, or the latest dial succeeded */
    uint64_t by_ms;          /* the earliest lq_stagger_wanted_by_ms of the unsent requests */
    uint64_t storm_until_ms; /* a handshake timeout after a ready TLS connection was last lost */
    size_t address;          /* the address of the latest redial */
};

/* Returns when the next redial is due, or LQ_NEVER. */
uint64_t lq_redial_due_ms(const struct lq_core *core);

/* Starts a redial if one is due, or returns NULL. The core owns the connection. */
struct lq_connection *lq_redial_start(struct lq_core *core, uint64_t now_ms);

/* Called when the dial of `winner` has found a ready server. Closes the redials, and the dials that
 * a redial has overtaken. */
void lq_redial_end(struct lq_core *core, const struct lq_connection *winner, uint64_t now_ms);

/* Returns whether `connection` is a redial, and the first dial to its address may yet succeed. */
bool lq_redial_is_extra(const struct lq_core *core, const struct lq_connection *connection);

#endif
