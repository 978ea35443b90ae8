/* The connection pool. It assigns requests to channels (connections to servers), decides when to
 * dial, and handles the loss of a channel. It does no I/O.
 *
 * A request enters the queue for its kind of channel, and is assigned to an open channel that has
 * room. A waiting acquire goes to a channel to the current address that carries fewer than
 * LQ_CHANNEL_WAITS of them. All other requests share the common channel. If there is no suitable
 * channel, the core asks the driver for a new connection (lq_core_next_dial).
 *
 * A channel that should get no more requests is drained. Its unsent requests return to the queue,
 * and it closes once its sent requests have been answered. */
#ifndef LQ_CHANNEL_POOL_H
#define LQ_CHANNEL_POOL_H

#include "lq_channel.h"
#include "lq_core.h"
#include "lq_operation.h"

/* Queues a request that is not yet in any queue or channel, in submission order. Assigns it to a
 * channel if one has room. */
void lq_channel_pool_enqueue(struct lq_core *core, struct lq_operation *request);

/* Removes a request from its queue or channel, if it is in one. */
void lq_channel_pool_withdraw(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* Assigns queued requests to channels that have room. */
void lq_channel_pool_assign(struct lq_core *core);

/* Assigns a renewal that is still queued to any open channel to the current address, so that it
 * need not wait for a new connection. */
void lq_channel_pool_borrow(struct lq_core *core, struct lq_operation *request);

/* If there is no common channel, turns an idle channel for waiting acquires into one. */
void lq_channel_pool_promote_any(struct lq_core *core);

/* Returns whether the client has as many channels for waiting acquires as it may open. */
bool lq_channel_pool_is_at_limit(const struct lq_core *core);

/* Updates a channel's list memberships and timer. Closes the channel if it has finished draining or
 * is no longer needed. Call this after every change to the channel's requests. Do not call it while
 * a frame from that channel is being handled. */
void lq_channel_pool_settle(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Updates a channel's list memberships and timer, without checking whether it is idle
 * or drained. */
void lq_channel_pool_refresh(struct lq_core *core, struct lq_channel *channel);

/* Records whether a channel is idle, that is, kept open without requests. */
void lq_channel_pool_set_idle(struct lq_core *core, struct lq_channel *channel, bool idle);

/* Moves a channel's unsent requests back to the core's queue. */
void lq_channel_pool_requeue_unsent(struct lq_core *core, struct lq_channel *channel);

/* Returns the first queued request that names a lock key, or NULL. */
const struct lq_operation *lq_channel_pool_first_keyed(const struct lq_core *core);

/* Records that a request was answered on the channel, which shows that its server works. */
void lq_channel_pool_record_response(struct lq_core *core, struct lq_channel *channel);

/* Stops assigning requests to the channel. Does nothing if the channel is closed. */
void lq_channel_pool_drain(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Makes new connections avoid this channel's server, for example because the server is slow. If the
 * channel's address is the one that the core currently dials, switches to the next address. */
void lq_channel_pool_avoid(struct lq_core *core, const struct lq_channel *channel);

/* Closes all channels that are still dialing, because the current address has changed. */
void lq_channel_pool_stop_dialing(struct lq_core *core);

/* Returns the earliest time to dial a connection, or LQ_NEVER if none is needed. */
uint64_t lq_channel_pool_dial_ms(const struct lq_core *core);

/* Marks the channel as dialing the current server address. Also chooses the channel's kind (enum
 * lq_channel_kind) based on the queued requests. One kind carries waiting acquires, and the other
 * kind carries all other requests. */
void lq_channel_pool_count_dial(struct lq_core *core, struct lq_channel *channel);

/* Creates a channel to the current address, for the driver to dial. */
struct lq_channel *lq_channel_pool_dial(struct lq_core *core, uint64_t now_ms);

/* Marks a channel as closed, and moves it from all other lists to the `closed` list. The caller
 * must deal with any requests on the channel. */
void lq_channel_pool_mark_closed(struct lq_core *core, struct lq_channel *channel);

/* Closes a channel that carries no requests, and frees its placeholders (abandoned requests that
 * await a late response). */
void lq_channel_pool_close_unused(struct lq_core *core, struct lq_channel *channel);

/* ---- Failures (lq_channel_failure.c). These functions may retry or complete requests. */

/* Closes a channel because of `fault`, and retries or fails its requests. `fault.address` need not
 * be set. Does nothing if the channel is already closed. */
void lq_channel_pool_lose(struct lq_core *core, struct lq_channel *channel, struct lq_fault fault,
                          uint64_t now_ms);

/* Closes a channel and retries or fails its requests, without counting a failure of its address. */
void lq_channel_pool_drop(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Suspends a channel whose server is not ready because of `why`. Unsent requests return to the
 * queue, and other addresses are tried first. Does nothing if the channel is already suspended. */
void lq_channel_pool_suspend(struct lq_core *core, struct lq_channel *channel, enum lq_why why,
                             uint64_t now_ms);

/* Resumes a suspended channel whose server has become ready. If no other server is known to work,
 * new requests go to this channel's address. */
void lq_channel_pool_resume(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Called when `channel` has received something. If that makes it the winner of a race against
 * channels in doubt, closes those with waiting claims, so that their attempts are superseded, and
 * resends the releases of the others. */
void lq_channel_pool_leave_doubted(struct lq_core *core, struct lq_channel *channel,
                                   uint64_t now_ms);

/* Fails the queued requests that a server was found not to support. All nodes of a cluster have the
 * same feature level, and a cluster with a 0.1.0 node is at level 1, so no other server is tried. */
void lq_channel_pool_refuse_unsupported(struct lq_core *core, uint64_t now_ms);

/* Handles the expiry of the channel's timer. */
void lq_channel_pool_tick(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

#endif
