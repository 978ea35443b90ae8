/* The live watches of one channel (lq_client_watch.h), and the UNWATCH frames that it has yet to
 * write. It does no I/O. Watches are kept apart from the sent requests, so that thousands of them do
 * not slow down the matching of responses. */
#ifndef LQ_CHANNEL_WATCHES_H
#define LQ_CHANNEL_WATCHES_H

#include "lq_channel.h"
#include "lq_client_watch.h"

/* Makes a watch LIVE on the channel, under the ID `id`. */
void lq_channel_attach_watch(struct lq_core *core, struct lq_channel *channel,
                             struct lq_client_watch *watch, uint64_t id);

/* Removes a live watch from its channel. The caller sets the watch's phase. */
void lq_channel_detach_watch(struct lq_core *core, struct lq_client_watch *watch);

/* Makes a watch PAUSED, and removes it from its channel if it is live. It starts again at once if it
 * was live for a while, and otherwise after a backoff. */
void lq_channel_pause_watch(struct lq_core *core, struct lq_client_watch *watch);

/* Ends all live watches on the channel, and pauses them. */
void lq_channel_evict_watches(struct lq_core *core, struct lq_channel *channel);

/* Returns the live watch that an event or a FAILED frame belongs to, or NULL. */
struct lq_client_watch *lq_channel_find_watch(struct lq_channel *channel,
                                              const struct lq_frame *frame);

/* Queues an UNWATCH frame. Does nothing if the channel is closed or its certificate has expired. */
void lq_channel_unwatch(struct lq_channel *channel, uint64_t id, const uint8_t *key,
                        uint16_t key_len);

/* Moves as many queued UNWATCH frames as fit to the output. */
void lq_channel_put_unwatches(struct lq_channel *channel);

/* Discards the queued UNWATCH frames. */
void lq_channel_drop_unwatches(struct lq_channel *channel);

#endif
