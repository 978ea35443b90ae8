/* Internal interface shared by the lq_proposer*.c files. */
#ifndef LQ_PROPOSER_IMPL_H
#define LQ_PROPOSER_IMPL_H

#include "lq_replica_impl.h"

enum lq_proposer_state {
    LQ_PROPOSER_HELD,
    LQ_PROPOSER_SENT,
    /* The outcome arrived too late to be trusted, so a renewal is checking that the lock is still
     * held. */
    LQ_PROPOSER_CONFIRMING,
};

/* Request timeout classes. Each has its own duration and its own list. */
enum lq_proposer_timer {
    LQ_PROPOSER_TIMER_BUSY,    /* a try-acquire that could not be submitted yet */
    LQ_PROPOSER_TIMER_ACQUIRE, /* an acquire whose wait has ended */
    LQ_PROPOSER_TIMER_CHANGE,  /* a release or renewal */
    LQ_PROPOSER_NO_TIMER,
};

/* Restarts the request's timer, or stops it if `timer` is LQ_PROPOSER_NO_TIMER. */
void lq_proposer_set_timer(struct lq_replica *replica, struct lq_request *request,
                           enum lq_proposer_timer timer);

/* Assigns a sequence number to `request` and adds its command to the outbox. */
void lq_proposer_submit_request(struct lq_replica *replica, struct lq_request *request);

/* Gives the final response to a submitted request whose outcome will never be known. A query
 * changes nothing, so it is reported as definitely not done. */
void lq_proposer_give_up(struct lq_replica *replica, struct lq_request *request);

/* Adds a release or renewal to the index by token, or removes it. Later requests use the index to
 * find earlier ones for the same token. */
void lq_proposer_list_by_token(struct lq_proposer *proposer, struct lq_request *request);
void lq_proposer_unlist_by_token(struct lq_proposer *proposer, struct lq_request *request);

/* Returns whether the request's session has an earlier pending request for the same token. */
bool lq_proposer_has_predecessor(const struct lq_proposer *proposer,
                                 const struct lq_request *request);

#endif
