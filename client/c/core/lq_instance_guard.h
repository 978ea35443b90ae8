/* Refuses acquires while the client has live connections to two cluster instances. Pure.
 *
 * Two instances, such as a cluster and its restored backup, grant the same keys independently.
 * Each connection learns its instance id from the greeting (D). While all ids agree, nothing here
 * runs. When they differ, one connection may be a dead leftover of an instance that was replaced.
 * So acquires stay queued while every connection is pinged:
 *
 *   two instances answer          the queued acquires end, definitely not acquired
 *   a connection stays silent     it is closed after LQ_INSTANCE_CHECK_MS; if the remaining ids
 *                                 agree, the acquires are sent
 *
 * Other requests are not affected. */
#ifndef LQ_INSTANCE_GUARD_H
#define LQ_INSTANCE_GUARD_H

#include "lq_channel.h"

/* Records the instance id from a D; 0 means none. */
void lq_instance_guard_record(struct lq_core *core, struct lq_channel *channel, uint64_t instance);

/* Starts, evaluates or ends the check. Called once per turn, before anything is written. */
void lq_instance_guard_check(struct lq_core *core, uint64_t now_ms);

#endif
