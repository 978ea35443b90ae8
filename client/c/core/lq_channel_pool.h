/* All connections of a core: which request goes over which, when one is dialled, and what becomes
 * of everything when one is lost. Pure.
 *
 * A request enters the queue of its kind and is assigned to a channel that is open and has room:
 * the common one, or any that carries fewer than LQ_CHANNEL_WAITS waiting acquires and leads to the
 * address in use. If there is none, the core asks for a new connection (lq_core_next_dial). A
 * channel that should get no more requests is drained: requests that it has not sent go back to the
 * queue, those that it has sent may still be answered, then it is closed. */
#ifndef LQ_CHANNEL_POOL_H
#define LQ_CHANNEL_POOL_H

#include "lq_channel.h"
#include "lq_core.h"
#include "lq_operation.h"

/* Looks for requests that the server at the address in use is too old to know: they go to another
 * address, or are over if there is none where they may find more. */
void lq_channel_pool_reroute_unsupported(struct lq_core *core, uint64_t now_ms);

/* Puts a request, which is in no list, into its queue before younger ones, and on a channel if one
 * has room. */
void lq_channel_pool_enqueue(struct lq_core *core, struct lq_operation *request);

/* Takes a request out of its queue or channel, if it is in one. */
void lq_channel_pool_withdraw(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* Gives queued requests to channels. */
void lq_channel_pool_assign(struct lq_core *core);

/* Updates a channel's lists and timer after a change of what it carries, and closes it if it is
 * drained or superfluous. To be called after each change, but not while one of its frames is being
 * read. */
void lq_channel_pool_settle(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The same without looking whether it is idle or drained. */
void lq_channel_pool_refresh(struct lq_core *core, struct lq_channel *channel);

/* Notes whether a channel is idle, that is, kept without a request. */
void lq_channel_pool_set_idle(struct lq_core *core, struct lq_channel *channel, bool idle);

/* What a channel has not sent goes back into its queue. */
void lq_channel_pool_requeue_unsent(struct lq_core *core, struct lq_channel *channel);

/* The kernel takes no more bytes: requests that this channel has not sent may use another one. */
void lq_channel_pool_block(struct lq_core *core, struct lq_channel *channel);

void lq_channel_pool_unblock(struct lq_core *core, struct lq_channel *channel);

/* The connection being dialled was made: sends the greeting. Does nothing when the channel was
 * given up. */
void lq_channel_pool_connected(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The greeting was answered, which opens the channel; lq_channel_pool_settle and lq_channel_pool_assign are
 * to follow. */
void lq_channel_pool_probed(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The first queued request that has a key; NULL: none. */
const struct lq_operation *lq_channel_pool_first_keyed(const struct lq_core *core);

/* A request was answered: its server works. */
void lq_channel_pool_record_response(struct lq_core *core, struct lq_channel *channel);

/* The channel takes no more requests. Does nothing when it is closed. */
void lq_channel_pool_drain(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Its server is slow: others are tried first from now on. */
void lq_channel_pool_avoid(struct lq_core *core, const struct lq_channel *channel);

/* Gives up connections that are being dialled, since their address is not in use any more. */
void lq_channel_pool_stop_dialing(struct lq_core *core);

/* The channel is gone, or is closed because of a fault; `fault` needs no address. Does nothing when
 * it is closed already. */
void lq_channel_pool_lose(struct lq_core *core, struct lq_channel *channel, struct lq_fault fault,
                          uint64_t now_ms);

/* Closes a channel without blaming its server. */
void lq_channel_pool_drop(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The channel's server can't decide now, because of `why`. Requests that were not sent go
 * elsewhere, and other addresses are tried first. Does nothing when the channel rests already. */
void lq_channel_pool_suspend(struct lq_core *core, struct lq_channel *channel, enum lq_why why,
                             uint64_t now_ms);

/* The channel's server can decide. If no working server is known, its address is used from now
 * on. */
void lq_channel_pool_resume(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Tells queued requests that an address failed: for some of them this was the last try. */
void lq_operation_notify_queued(struct lq_core *core, const struct lq_fault *fault,
                                uint64_t now_ms);

/* From when on a connection should be dialled; LQ_NEVER: none is wanted. */
uint64_t lq_channel_pool_dial_ms(const struct lq_core *core);

/* The channel counts as being dialled in this attempt, and is of the kind that is needed most. */
void lq_channel_pool_count_dial(struct lq_core *core, struct lq_channel *channel);

/* Begins to dial. */
struct lq_channel *lq_channel_pool_dial(struct lq_core *core, uint64_t now_ms);

/* The channel's timer went off. */
void lq_channel_pool_tick(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

#endif
