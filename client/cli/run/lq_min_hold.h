/* Implements --keep-at-least, which holds the lock for a minimum time after the grant, even if the
 * command exits or the host crashes. Every lease is therefore requested to last at least until that
 * time. If the command exits earlier, the lock is not released but left to expire. This module does
 * no I/O. */
#ifndef LQ_MIN_HOLD_H
#define LQ_MIN_HOLD_H

#include <stdbool.h>
#include <stdint.h>

struct lq_min_hold {
    uint64_t until_ms;       /* when the --keep-at-least time ends; 0 without that option */
    uint64_t lease_until_ms; /* latest expiry among the leases requested so far */
};

/* Starts the minimum hold for a lock just granted with a lease of `lease_ms`. Time spent waiting
 * does not count. `keep_ms` is 0 without --keep-at-least. */
void lq_min_hold_begin(struct lq_min_hold *min_hold, uint32_t keep_ms, uint64_t now_ms,
                       uint32_t lease_ms);

/* Returns the lease to request now: `lease_ms`, or the rest of the minimum hold if that
 * is longer. */
uint32_t lq_min_hold_lease_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                              uint64_t now_ms);

/* Records that a renewal for `lease_ms` began at `began_ms`. */
void lq_min_hold_record(struct lq_min_hold *min_hold, uint32_t lease_ms, uint64_t began_ms);

/* Returns how long the lock is certain to be held, counting from the request sent at `sent_ms`.
 * This is `lease_ms` or the remaining --keep-at-least time, whichever is longer.
 *
 * The request rounded the remaining time up to whole seconds, but the result leaves out the extra
 * fraction of a second. A later renewal could remove that fraction from the lease. If the response
 * to that renewal were lost, the client would not notice the change. */
uint32_t lq_min_hold_certain_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                                uint64_t sent_ms);

/* Returns the remaining --keep-at-least time, rounded up to a lease that can be requested. Returns
 * 0 if the lock can be released now. */
uint32_t lq_min_hold_left_ms(const struct lq_min_hold *min_hold, uint64_t now_ms);

/* Returns true if the current lease expires when the --keep-at-least time ends. In that case, the
 * lease does not need to be shortened. */
bool lq_min_hold_expires_on_time(const struct lq_min_hold *min_hold);

#endif
