/* Gathers the evidence for lq_admin_choice.h: which admin ports belong to the endpoints. */
#ifndef LQ_ADMIN_EVIDENCE_H
#define LQ_ADMIN_EVIDENCE_H

#include "lq_sources.h"

/* Pings the endpoints, and asks the admin ports about it. Queries do this by themselves if
 * `must_match_endpoints` is set. */
void lq_admin_evidence_gather(struct lq_sources *sources);
struct lq_admin_evidence lq_admin_evidence_of(const struct lq_sources *sources);

/* Returns whether the evidence must be gathered before the next query. */
bool lq_admin_evidence_is_due(const struct lq_sources *sources);

#endif
