/* --keep-at-least: the lock stays held for a time from its beginning, whatever becomes of the command
 * and of this host. So its lease never ends before that time, and at the end of the command the lock
 * is left to its lease instead of being released. Pure. */
#ifndef LQ_MIN_HOLD_H
#define LQ_MIN_HOLD_H

#include <stdbool.h>
#include <stdint.h>

struct lq_min_hold {
    uint64_t until_ms;       /* the lock stays held until then; 0: it is released at once */
    uint64_t lease_until_ms; /* when the longest lease ends that was asked for */
};

/* A lock that was just granted, with a lease of `lease_ms`: the wait for it does not count. `keep_ms`
 * 0: without --keep-at-least. */
void lq_min_hold_begin(struct lq_min_hold *min_hold, uint32_t keep_ms, uint64_t now_ms,
                       uint32_t lease_ms);

/* The lease to ask for now: `lease_ms`, or longer if the lock is to stay for longer. */
uint32_t lq_min_hold_lease_ms(struct lq_min_hold *min_hold, uint32_t lease_ms, uint64_t now_ms);

/* How much of the lease that was asked for at `sent_ms` can be relied on. Not what rounding added: the
 * next renewal may take that away, and its answer may be lost. */
uint32_t lq_min_hold_certain_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                                uint64_t sent_ms);

/* For how long the lock is to stay although nobody works under it any more, as a lease to ask for;
 * 0: it is not to stay. */
uint32_t lq_min_hold_left_ms(const struct lq_min_hold *min_hold, uint64_t now_ms);

/* Whether its lease is over by then anyway, so that there is nothing to ask for. */
bool lq_min_hold_expires_on_time(const struct lq_min_hold *min_hold);

#endif
