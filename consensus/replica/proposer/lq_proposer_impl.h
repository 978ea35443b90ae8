/* Internal interface shared by the lq_proposer*.c files and lq_cluster_backend.c. */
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

/* The kinds of request timeout. Each kind has its own duration and its own list of requests. */
enum lq_proposer_timer {
    LQ_PROPOSER_TIMER_BUSY,    /* for a non-waiting acquire that could not be submitted yet */
    LQ_PROPOSER_TIMER_ACQUIRE, /* for the outcome of an acquire that has no wait time left */
    LQ_PROPOSER_TIMER_CHANGE,  /* for the outcome of a release or renewal */
    LQ_PROPOSER_NO_TIMER,
};

/* Restarts the request's timer, or stops it if `timer` is LQ_PROPOSER_NO_TIMER. */
void lq_proposer_set_timer(struct lq_replica *replica, struct lq_request *request,
                           enum lq_proposer_timer timer);

/* Assigns a sequence number to `request` and adds its command to the outbox. */
void lq_proposer_submit_request(struct lq_replica *replica, struct lq_request *request);

/* Gives the final response to a submitted request whose outcome will never be known. If the request
 * is a query, it cannot have changed anything, so the response says that it was not executed. */
void lq_proposer_give_up(struct lq_replica *replica, struct lq_request *request);

/* Returns the hash of a request in the index by token. It covers the token and the session. */
uint64_t lq_proposer_token_hash(const struct lq_request *request);

/* Adds a release or renewal to the index by token, or removes it. Later requests use the index to
 * find earlier ones for the same token. */
void lq_proposer_list_by_token(struct lq_proposer *proposer, struct lq_request *request);
void lq_proposer_unlist_by_token(struct lq_proposer *proposer, struct lq_request *request);

/* Returns whether the request's session has an earlier pending request for the same token. */
bool lq_proposer_has_predecessor(const struct lq_proposer *proposer,
                                 const struct lq_request *request);

#endif
