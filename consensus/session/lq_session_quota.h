/* Quotas per identity (lq_client_identity.h), as far as sessions are concerned. This module counts
 * connections and enforces their quota, which is per server. The lock table enforces the lock
 * quota, and this module reports its refusals. */
#ifndef LQ_SESSION_QUOTA_H
#define LQ_SESSION_QUOTA_H

#include "lq_identity_ranking.h"
#include "lq_session_hub.h"

/* Checks a new session against the connection quota. Call it once, after the client is identified
 * and before any input. Returns false for an excess session, which executes no request and ends
 * after its first input. If that input never comes, the I/O layer must close the connection. */
bool lq_session_check_quota(struct lq_session *session);

/* An alternative to lq_session_check_quota that lets the session work even if it is over the quota.
 * It then returns true, and the caller must limit the session's life. */
bool lq_session_uncount_if_over_quota(struct lq_session *session);

/* Stores the identities with the most open connections in `ret_top`, as lq_ranking_top does, and
 * returns their number. Excess sessions do not count. The records are valid until a session is
 * created or closed. */
size_t lq_hub_top_identities(const struct lq_hub *hub,
                             const struct lq_ranked *ret_top[LQ_RANKING_TOP_MAX], size_t max);

/* Returns the number of open connections of one identity, not counting excess ones. */
uint64_t lq_hub_identity_connections(struct lq_hub *hub, const uint8_t *identity, size_t len);

#endif
