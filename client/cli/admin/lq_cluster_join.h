/* Makes voters of the empty nodes at the admin addresses, as is necessary after a restore. */
#ifndef LQ_CLUSTER_JOIN_H
#define LQ_CLUSTER_JOIN_H

#include "lq_member_change.h"

/* Returns when every address belongs to a voter, when that is impossible, or after `wait_ms`. A
 * repeated call resumes the work. */
void lq_cluster_join(const struct lq_endpoints *admins, uint32_t wait_ms,
                     struct lq_member_outcome *ret_outcome);

#endif
