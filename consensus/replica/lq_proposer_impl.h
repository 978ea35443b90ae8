/* Inside of the origin: what its files share. Nobody else includes this. */
#ifndef LQ_PROPOSER_IMPL_H
#define LQ_PROPOSER_IMPL_H

#include "lq_replica_impl.h"

enum lq_proposer_state {
    LQ_PROPOSER_HELD,
    LQ_PROPOSER_SENT,
    LQ_PROPOSER_CONFIRMING, /* its grant or renewal is too old to be told: another renewal is under way
                         */
};

/* How long each kind of request is waited for; one list each. */
enum lq_proposer_timer {
    LQ_PROPOSER_TIMER_BUSY,    /* acquires with wait 0 that found no leader */
    LQ_PROPOSER_TIMER_ACQUIRE, /* an acquire whose wait is over */
    LQ_PROPOSER_TIMER_CHANGE,  /* a release or renewal */
    LQ_PROPOSER_NO_TIMER,
};

/* The request's patience begins anew, or ends. */
void lq_proposer_set_timer(struct lq_replica *replica, struct lq_request *request,
                           enum lq_proposer_timer timer);

/* Gives a request its number and puts its command into the outbox. */
void lq_proposer_number_request(struct lq_replica *replica, struct lq_request *request);

/* The last answer of a numbered request whose outcome will not be known. A question changes nothing,
 * so that it certainly was not done. */
void lq_proposer_give_up(struct lq_replica *replica, struct lq_request *request);

/* Adds a release or renewal to those that later ones with the same token can find, or removes
 * it. */
void lq_proposer_list_by_token(struct lq_proposer *proposer, struct lq_request *request);
void lq_proposer_unlist_by_token(struct lq_proposer *proposer, struct lq_request *request);

/* Whether its session has sent another one with the same token before, which is not answered yet.
 */
bool lq_proposer_has_predecessor(const struct lq_proposer *proposer,
                                 const struct lq_request *request);

#endif
