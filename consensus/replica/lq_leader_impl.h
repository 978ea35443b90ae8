/* Internal interface between lq_leader.c and lq_entry_builder.c. */
#ifndef LQ_LEADER_IMPL_H
#define LQ_LEADER_IMPL_H

#include "lq_replica_impl.h"

#include <string.h>

/* Maximum number of outcomes in one message. */
#define LQ_OUTCOMES_MAX 8192

/* A segment of client commands that waits to be put into an entry. */
struct lq_queued_segment {
    struct lq_list in_queue;
    struct lq_commands rest; /* the commands that are not in an entry yet */
    size_t len;
    uint8_t bytes[];
};

/* Sends `peer` the queued outcomes of its commands, and the last sequence number applied. */
void lq_lead_send_outcomes(struct lq_replica *replica, struct lq_peer *peer);

/* Requests a resend of dropped segments, once the queue has space again. */
void lq_lead_request_dropped(struct lq_replica *replica);

/* Returns when the next entry may be proposed, or LQ_NEVER if earlier entries must be applied
 * first. */
uint64_t lq_lead_next_proposal_ms(const struct lq_replica *replica);

/* Proposes one entry with as many due and queued commands as fit. The entry may be empty. */
void lq_lead_propose(struct lq_replica *replica);

/* Returns whether an ADMIT command is needed: some waiters could be granted their lock now, but
 * earlier commands stopped at their limit on grants. */
bool lq_lead_is_admitting(const struct lq_replica *replica);

/* Returns whether an idle leader should now log an empty entry, which persists cluster time. */
bool lq_lead_is_idle_due(const struct lq_replica *replica);

#endif
