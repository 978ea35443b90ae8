/* The checks of an acquire against the lock quota and the table's limits. Private to the table. */
#ifndef LQ_ACQUIRE_LIMITS_H
#define LQ_ACQUIRE_LIMITS_H

#include "lq_frame.h"
#include "lq_table_impl.h"

/* These functions return the first limit that a new holder or a new waiter would exceed, or
 * LQ_REASON_NONE. For a holder, `lock` is NULL if the key is free. */
enum lq_wire_reason lq_limit_on_holder(const struct lq_apply *apply, const struct lq_lock *lock,
                                       const struct lq_grantee *grantee);
enum lq_wire_reason lq_limit_on_waiter(const struct lq_apply *apply, const struct lq_lock *lock,
                                       const struct lq_grantee *grantee);

/* Returns true if `grantee` may take the place of `grant`. Only another name or value can exceed a
 * limit. */
bool lq_limits_allow_replacement(const struct lq_apply *apply, const struct lq_grant *grant,
                                 const struct lq_grantee *grantee);

#endif
