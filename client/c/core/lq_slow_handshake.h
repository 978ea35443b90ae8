/* Handles slow TLS handshakes. This module does no I/O.
 *
 * To the client, a frozen server looks the same as a busy server with thousands of handshakes in
 * its queue. The client must leave a frozen server quickly. But a client that reconnects to a busy
 * server loses its place in the queue.
 *
 * So after LQ_PROBE_TIMEOUT_MS, the client "parks" the channel (the connection to that server) and
 * tries the next address. A parked channel no longer counts as dialing. Its handshake continues in
 * the background, with a timeout of LQ_HANDSHAKE_MS.
 *
 * The client returns to a parked channel if its server is the first to respond, or if its address
 * is next to be tried again. The client closes a parked channel once another server is usable. */

#ifndef LQ_SLOW_HANDSHAKE_H
#define LQ_SLOW_HANDSHAKE_H

#include "lq_channel.h"

/* Parks a channel whose TLS handshake is slow. This means that the handshake continues in the
 * background while the client tries the next address. Returns false if the caller must close the
 * channel instead: either it does not use TLS, or its handshake deadline has passed. */
bool lq_slow_handshake_park(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Called when the server has responded during the TLS handshake on `channel`. Gives the handshake
 * more time.
 *
 * The client may have switched to another server in the meantime. If that other server is known to
 * work, `channel` is closed. Otherwise the client switches back to `channel`. */
void lq_slow_handshake_progress(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Closes the channels whose slow handshakes were left running in the background. Called once the
 * current address is known to work. */
void lq_slow_handshake_close_parked(struct lq_core *core);

/* Returns true if there is no need to dial the current address. That happens in two cases:
 * - An earlier, slow handshake with the address is still in progress. The client uses that
 *   connection.
 * - The address rejected a handshake recently. It counts as failed without a new attempt. */
bool lq_slow_handshake_skip_dial(struct lq_core *core, uint64_t now_ms);

#endif
