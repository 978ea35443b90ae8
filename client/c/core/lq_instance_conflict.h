/* Rejects acquires while the client has live connections to two cluster instances (the "one cluster
 * instance" rule). It does no I/O.
 *
 * Two instances, such as a cluster and its restored backup, grant the same keys independently. Each
 * connection learns its instance ID from the INSTANCE frame in the handshake. While all IDs agree,
 * nothing here runs. When they differ, one connection may be a dead leftover from an instance that
 * was replaced. Acquires therefore stay queued while every connection is pinged:
 *
 *     two instances respond         the queued acquires fail, definitely not acquired
 *     a connection stays silent     it is closed after LQ_INSTANCE_CHECK_TIMEOUT_MS; if the
 *                                   remaining IDs agree, the acquires are sent
 *
 * Observers withhold the states of a new instance for as long as the IDs differ. Token checks are
 * treated like acquires. Other requests are not affected. */
#ifndef LQ_INSTANCE_CONFLICT_H
#define LQ_INSTANCE_CONFLICT_H

#include "lq_connection.h"

/* Records the instance ID from an INSTANCE frame. 0 means that the server has none. */
void lq_instance_conflict_record(struct lq_core *core, struct lq_connection *connection,
                                 uint64_t instance);

/* Starts, continues or ends the check for live connections to two cluster instances. Called once
 * per event loop iteration, before any write. */
void lq_instance_conflict_check(struct lq_core *core, uint64_t now_ms);

#endif
