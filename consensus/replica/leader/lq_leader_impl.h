/* Internal interface between lq_leader.c and lq_entry_builder.c. */
#ifndef LQ_LEADER_IMPL_H
#define LQ_LEADER_IMPL_H

#include "lq_replica_impl.h"

#include <string.h>

/* Maximum number of outcomes in one message. */
#define LQ_OUTCOMES_MAX 8192

/* A batch (segment) of client commands, queued on the leader until they are put into a log entry.
 */
struct lq_queued_segment {
    struct lq_list in_queue;
    struct lq_commands rest; /* the commands that are not in an entry yet */
    uint64_t number;         /* position in the order of arrival, from 1 */
    size_t len;
    uint8_t bytes[];
};

/* Sends `peer` the queued outcomes of the commands that `peer` forwarded. Also tells `peer` the
 * sequence number of the last of those commands that was applied. */
void lq_lead_send_outcomes(struct lq_replica *replica, struct lq_peer *peer);

/* Lets `peer` commit early if its clients await outcomes. That includes waiters, since any node's
 * release may grant to them. For other peers, the message would only cost CPU time. */
void lq_lead_acknowledge_writes(struct lq_replica *replica, const struct lq_peer *peer);

/* When its queue is full, the leader has to drop command batches (segments). Once the queue has
 * space again, this function asks the nodes to resend them. */
void lq_lead_request_resends(struct lq_replica *replica);

/* Returns when the next entry may be proposed, or LQ_NEVER if earlier entries must be applied
 * first, or a dead node's origin must be closed. */
uint64_t lq_lead_next_proposal_ms(const struct lq_replica *replica);

/* Proposes one log entry with as many commands as fit. These are queued client commands, and
 * commands that the leader generates itself, such as EXPIRE. The entry may be empty. */
void lq_lead_propose(struct lq_replica *replica);

/* Returns whether the leader needs to log commands for waiters that earlier commands left over:
 * ADMIT for those that could be granted, or ORIGIN_CLOSE for those of a closed origin. */
bool lq_lead_is_admitting(const struct lq_replica *replica);

/* Returns whether an idle leader should now log an empty entry, just to record the current cluster
 * time (the replicated lease clock). */
bool lq_lead_is_idle_entry_due(const struct lq_replica *replica);

#endif
