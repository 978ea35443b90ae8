/* Implements --keep-at-least, which holds the lock for a minimum time after the grant, even if the
 * command exits or the host crashes. The lease is never allowed to expire before that time, and
 * when the command exits early, the lock is left to expire instead of being released. No I/O. */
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
uint32_t lq_min_hold_lease_ms(struct lq_min_hold *min_hold, uint32_t lease_ms, uint64_t now_ms);

/* Returns how long the lock is certainly held after the request sent at `sent_ms`: `lease_ms`, or
 * the rest of the minimum hold if that is longer. That time was rounded up to whole seconds in the
 * request, but the added time does not count, because a later renewal whose response is lost may
 * remove it. */
uint32_t lq_min_hold_certain_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                                uint64_t sent_ms);

/* Returns the remaining --keep-at-least time, rounded up to a lease that can be requested. Returns
 * 0 if the lock can be released now. */
uint32_t lq_min_hold_left_ms(const struct lq_min_hold *min_hold, uint64_t now_ms);

/* Returns true if the current lease already expires when the --keep-at-least time ends, so that it
 * need not be shortened. */
bool lq_min_hold_expires_on_time(const struct lq_min_hold *min_hold);

#endif
