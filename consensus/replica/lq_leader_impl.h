/* Inside of the leader's part: what its files share. Nobody else includes this. */
#ifndef LQ_LEADER_IMPL_H
#define LQ_LEADER_IMPL_H

#include "lq_replica_impl.h"

#include <string.h>

/* Outcomes in one message. */
#define LQ_OUTCOMES_MAX 8192

/* A segment of an origin that waits for its entry. */
struct lq_queued_segment {
    struct lq_list in_queue;
    struct lq_commands rest; /* the commands that are in no entry yet */
    size_t len;
    uint8_t bytes[];
};

/* Sends a peer what its origin is owed. */
void lq_lead_send_outcomes(struct lq_replica *replica, struct lq_peer *peer);

/* Asks for what was not taken for want of room, once there is some. */
void lq_lead_request_dropped(struct lq_replica *replica);

/* When one more entry may be proposed; LQ_NEVER: not before others were applied. */
uint64_t lq_lead_next_proposal_ms(const struct lq_replica *replica);

/* Proposes one entry with what is due and what was gathered, as far as it fits; perhaps empty. */
void lq_lead_propose(struct lq_replica *replica);

/* Whether waiters can be let in that the last commands left out. */
bool lq_lead_is_admitting(const struct lq_replica *replica);

/* Whether an entry is due only to keep table time in the log. */
bool lq_lead_is_idle_due(const struct lq_replica *replica);

#endif
