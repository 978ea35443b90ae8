/* A campaign: an acquire that is repeated until it succeeds (the "campaign until canceled" rule in
 * docs/internals/protocol.md). It does no I/O.
 *
 * To campaign, pass the parameters of an acquire through lq_campaign_prepare, and submit them. The
 * request has one outcome, however many attempts it takes:
 *
 *     ACQUIRED   elected; the caller starts to renew the lock
 *     TIMEOUT    canceled with lq_core_cancel
 *     CLOSED     the client is closing, or every server has failed TLS
 *     INVALID    the servers do not allow the request, or deny it
 *
 * Each attempt that fails otherwise is reported as the notice ACQUIRE_FAILED. */
#ifndef LQ_CAMPAIGN_H
#define LQ_CAMPAIGN_H

#include "lq_core.h"

/* Turns an acquire into a campaign, and sets its wait. */
void lq_campaign_prepare(struct lq_request_params *acquire, uint64_t now_ms);

/* Returns true if an attempt with this outcome ends a campaign. */
bool lq_campaign_is_final(const struct lq_operation_outcome *outcome);

/* For the core: handles the outcome of an attempt. Returns true if the campaign continues. */
bool lq_campaign_continues(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

#endif
