/* Hedges an idempotent request whose response is late: the request is sent again on another
 * connection, and its earlier attempts still count (the "hedge a late request" rule).
 *
 *     server A   |--- attempt 1 ------------------------> response: the request ends
 *     server B            |--- attempt 2 ----------------------------> ignored
 *                0     1.7 s                            4 s
 *
 * The client cannot tell a slow cluster from a node that is cut off, because both respond to pings.
 * Only the first attempt succeeds in time in one case, and only the second in the other.
 *
 * An earlier attempt is a placeholder that points to its request, and keeps its connection open. */
#ifndef LQ_HEDGE_H
#define LQ_HEDGE_H

#include "lq_operation.h"

/* Sends a late request again, or pings its server and sets the time of the next check. */
void lq_hedge_tick(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* Records how long the connection's server took to execute `request`, which may be a placeholder. */
void lq_hedge_record_response(struct lq_core *core, const struct lq_connection *connection,
                              const struct lq_operation *request, uint64_t now_ms);

static inline bool lq_hedge_has_attempts(const struct lq_operation *request)
{
    return !lq_list_is_empty(&request->hedge.attempts);
}

/* Returns the request that takes `response`, which has matched `answered` and detached it. If that is
 * an earlier attempt, it is freed, and its request is detached and gets the attempt's times. */
struct lq_operation *lq_hedge_resolve(struct lq_core *core, struct lq_operation *answered,
                                      const struct lq_frame *response, uint64_t now_ms);

/* Stops waiting for the request's earlier attempts. This may close their connections. */
void lq_hedge_drop_attempts(struct lq_core *core, struct lq_operation *request);

/* Frees a detached placeholder. `result` is INDETERMINATE if its attempt may have been executed, and
 * otherwise NOT_HELD. */
void lq_hedge_end_placeholder(struct lq_core *core, struct lq_operation *placeholder,
                              enum loquet_result result);

#endif
