/* Handles slow TLS handshakes. It does no I/O.
 *
 * A frozen server looks the same as a server with thousands of handshakes in its queue. The client
 * must leave the frozen server quickly, but restarting the handshake with the busy one would lose
 * its place in that queue. So after LQ_PROBE_TIMEOUT_MS the channel is parked: its handshake
 * continues until LQ_HANDSHAKE_MS, but it no longer counts as dialing, and the next address is
 * tried. The channel is unparked if its server responds first, or when its address comes up again.
 * It is closed when another server becomes usable. */

#ifndef LQ_TLS_HANDSHAKE_H
#define LQ_TLS_HANDSHAKE_H

#include "lq_channel.h"

/* Parks a channel whose TLS handshake is slow: the handshake continues while the next address is
 * tried. Returns false if the channel must be closed instead, because it does not use TLS or its
 * handshake deadline has passed. */
bool lq_tls_handshake_park(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Gives a TLS handshake more time, because its server has responded. If the client had moved on to
 * another address, it returns to this channel, unless the other address has proved to work. In that
 * case this channel is closed. */
void lq_tls_handshake_progress(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Closes the channels whose slow handshakes were left running in the background. Called once the
 * current address is known to work. */
void lq_tls_handshake_close_parked(struct lq_core *core);

/* Returns true if the driver need not dial the current address, for one of two reasons. Either an
 * earlier, slow handshake with that address is still in progress and is used instead. Or the
 * address rejected a handshake recently, and is counted as failed without a new attempt. */
bool lq_tls_handshake_skip_dial(struct lq_core *core, uint64_t now_ms);

#endif
