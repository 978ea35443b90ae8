/* Campaigns and sets of keys in the randomized test of the client core. Each is one request that makes a
 * series of acquires. Every acquire of the series is a call of its own, so all checks of a call apply. */
#ifndef CLIENT_MODEL_SERIES_H
#define CLIENT_MODEL_SERIES_H

#include "client_network.h"
#include "lq_lock_set.h"

struct series {
    struct lq_operation *request; /* NULL once it has its outcome */
    struct lq_lock_set *set;      /* NULL in a campaign */
    struct call *calls[MODEL_SERIES_CALLS];
    size_t n_calls;
    uint64_t number; /* of the request, which changes with each acquire */
    uint64_t by_ms;  /* deadline for the outcome, once that is known */
};

/* Turns an acquire into the first call of a campaign or set, and submits it. Does nothing and returns false
 * if the round has enough of them. */
bool begin_series(struct call *call);

/* Call this after lq_core_take has returned false. Checks the acquires that ended without an outcome of
 * their request, and adds the calls that follow them. */
void follow_series(void);

/* Checks the request's outcome. If that is ACQUIRED, it passes each lock to `hold`. */
void end_series(struct series *series, const struct lq_operation_outcome *outcome,
                void (*hold)(struct call *, const struct lq_operation_outcome *));

/* Occasionally cancels a request, which may be between two acquires. */
void cancel_some_series(void);

/* Checks at the end of a round that each request has had its outcome, and forgets them. */
void finish_series(void);

#endif
