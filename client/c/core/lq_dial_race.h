/* Races connection attempts. This module does no I/O.
 *
 * To the client, a frozen server looks the same as a busy server with thousands of handshakes in
 * its queue. The client must leave a frozen server quickly. But a client that reconnects to a busy
 * server loses its place in the queue.
 *
 * So if a server has not responded within the stagger (lq_stagger.h), the client "parks" the
 * connection and tries the next address. A parked connection no longer counts as dialing. Its
 * attempt continues in the background until it times out.
 *
 * The client returns to a parked connection if its server is the first to respond, or if its
 * address is next to be tried again. The client closes a parked connection once another server is
 * usable. When no address is left to try, the race continues in lq_redial.h.
 *
 * A silent server may have moved. So a dial that is overdue also has the host names resolved again,
 * and a new address is dialed out of turn. */

#ifndef LQ_DIAL_RACE_H
#define LQ_DIAL_RACE_H

#include "lq_connection.h"

/* Handles a dial that is overdue, but has not timed out. Asks for a DNS lookup, at most once per
 * LQ_LOOKUP_GAP_MS for all connections. If the connection's stagger has expired, parks the
 * connection and switches to the next address. */
void lq_dial_race_tick(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms);

/* Returns the new address to switch to after a lookup, or SIZE_MAX if there is none or the current
 * address keeps its turn. Takes the arguments of lq_core_set_addresses, before they are applied. */
size_t lq_dial_race_pick_new(struct lq_core *core, size_t n_addresses, const size_t *moved);

/* Switches to another address, and parks all attempts in progress. */
void lq_dial_race_switch(struct lq_core *core, size_t address, uint64_t now_ms);

/* Called when the server has responded during the handshake on `connection`. Restarts the stagger.
 *
 * The client may have switched to another server in the meantime. If that other server is known to
 * work, `connection` is closed. Otherwise the client switches back to `connection`. */
void lq_dial_race_progress(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms);

/* Closes the parked connections to other addresses. Called once the current address is known to
 * work. */
void lq_dial_race_close_parked(struct lq_core *core);

/* Returns true if there is no need to dial the current address. That happens in two cases:
 * - An earlier attempt to connect to the address is still in progress. The client uses that
 *   connection.
 * - The address rejected a handshake recently. It counts as failed without a new attempt. */
bool lq_dial_race_skip_dial(struct lq_core *core, uint64_t now_ms);

#endif
