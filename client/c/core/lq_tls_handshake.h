/* Handles slow TLS handshakes. It does no I/O.
 *
 * A frozen server looks the same as a busy server with thousands of handshakes in its queue. The
 * client must leave a frozen server quickly. But if it restarts the handshake with a busy server,
 * it loses its place in the queue.
 *
 * So after LQ_PROBE_TIMEOUT_MS the channel (the connection to that server) is "parked". Its
 * handshake continues in the background until LQ_HANDSHAKE_MS, it no longer counts as dialing, and
 * the client tries the next address. The client returns to a parked channel if that server responds
 * first, or when it is that address's turn again. A parked channel is closed when another server
 * becomes usable. */

#ifndef LQ_TLS_HANDSHAKE_H
#define LQ_TLS_HANDSHAKE_H

#include "lq_channel.h"

/* Parks a channel whose TLS handshake is slow: the handshake continues while the next address is
 * tried. Returns false if the channel must be closed instead, because it does not use TLS or its
 * handshake deadline has passed. */
bool lq_tls_handshake_park(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Gives a TLS handshake more time, because its server has responded. The client may have moved on
 * to another address in the meantime. If that address has proved to work, `channel` is closed.
 * Otherwise the client returns to `channel`. */
void lq_tls_handshake_progress(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Closes the channels whose slow handshakes were left running in the background. Called once the
 * current address is known to work. */
void lq_tls_handshake_close_parked(struct lq_core *core);

/* Returns true if there is no need to dial the current address. That happens in two cases:
 * - An earlier, slow handshake with the address is still in progress. The client uses that
 *   connection.
 * - The address rejected a handshake recently. It counts as failed without a new attempt. */
bool lq_tls_handshake_skip_dial(struct lq_core *core, uint64_t now_ms);

#endif
