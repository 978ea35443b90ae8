/* The live watches of one connection (lq_client_watch.h), and the UNWATCH frames that it has yet to
 * write. It does no I/O. Watches are kept apart from the sent requests, so that thousands of them do
 * not slow down the matching of responses. */
#ifndef LQ_CONNECTION_WATCHES_H
#define LQ_CONNECTION_WATCHES_H

#include "lq_client_watch.h"
#include "lq_connection.h"

/* Makes a watch LIVE on the connection, under the ID `id`. */
void lq_connection_attach_watch(struct lq_core *core, struct lq_connection *connection,
                                struct lq_client_watch *watch, uint64_t id);

/* Removes a live watch from its connection. The caller sets the watch's phase. */
void lq_connection_detach_watch(struct lq_core *core, struct lq_client_watch *watch);

/* Makes a watch PAUSED, and removes it from its connection if it is live. It starts again at once if it
 * was live for a while, and otherwise after a backoff. */
void lq_connection_pause_watch(struct lq_core *core, struct lq_client_watch *watch);

/* Ends all live watches on the connection, and pauses them. */
void lq_connection_evict_watches(struct lq_core *core, struct lq_connection *connection);

/* Returns the live watch that an event or a FAILED frame belongs to, or NULL. */
struct lq_client_watch *lq_connection_find_watch(struct lq_connection *connection,
                                                 const struct lq_frame *frame);

/* Queues an UNWATCH frame. Does nothing if the connection is closed or its certificate has
 * expired. */
void lq_connection_unwatch(struct lq_connection *connection, uint64_t id, const uint8_t *key,
                           uint16_t key_len);

/* Moves as many queued UNWATCH frames as fit to the output. */
void lq_connection_put_unwatches(struct lq_connection *connection);

/* Discards the queued UNWATCH frames. */
void lq_connection_drop_unwatches(struct lq_connection *connection);

#endif
