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
    size_t len;
    uint8_t bytes[];
};

/* Sends `peer` the queued outcomes of the commands that it forwarded, and the sequence number of
 * its last applied command. */
void lq_lead_send_outcomes(struct lq_replica *replica, struct lq_peer *peer);

/* Asks nodes to resend the command batches (segments) that the leader had to drop, once its queue
 * has space again. */
void lq_lead_request_resends(struct lq_replica *replica);

/* Returns when the next entry may be proposed, or LQ_NEVER if earlier entries must be applied
 * first. */
uint64_t lq_lead_next_proposal_ms(const struct lq_replica *replica);

/* Proposes one log entry. It holds as many commands as fit, both queued ones and those that the
 * leader generates, such as expirations. The entry may be empty. */
void lq_lead_propose(struct lq_replica *replica);

/* Returns whether the leader needs to log an ADMIT command, which grants a lock to waiters. One
 * command can make only a limited number of grants. If more waiters could have received the lock,
 * an ADMIT continues with them. */
bool lq_lead_is_admitting(const struct lq_replica *replica);

/* Returns whether an idle leader should now log an empty entry, just to record the current cluster
 * time (the replicated lease clock). */
bool lq_lead_is_idle_entry_due(const struct lq_replica *replica);

#endif
