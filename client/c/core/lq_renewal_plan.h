/* The schedule for renewing a lease and for terminating the work that it protects. The schedule
 * depends only on the clock, so a silent server cannot keep a process in its critical section. It
 * does no I/O.
 *
 *   sent            renew                 term          kill     end
 *    |----------------|--------------------|-------------|--------|
 *    0       a third of the lease       SIGTERM       SIGKILL   conservative expiry
 *
 * A long lease is renewed at least every LQ_RENEW_INTERVAL_MAX_MS, so that the holder soon notices
 * a forced release or a restore of the cluster.
 *
 * Each renewal postpones all of these times. The caller may also schedule SIGTERM and SIGKILL for
 * reasons other than expiry (lq_renewal_plan_end). The earlier of the two schedules applies. */
#ifndef LQ_RENEWAL_PLAN_H
#define LQ_RENEWAL_PLAN_H

#include <stdbool.h>
#include <stdint.h>

enum lq_renewal_plan_act {
    LQ_RENEWAL_PLAN_CONTINUE,
    /* ask the work that the lock protects to stop (SIGTERM); this action is returned only once */
    LQ_RENEWAL_PLAN_TERM,
    /* kill the protected work (SIGKILL); once due, this action is returned on every call */
    LQ_RENEWAL_PLAN_KILL,
};

struct lq_renewal_plan {
    uint64_t ends_ms;       /* conservative expiry of the lease */
    uint64_t renew_ms;      /* when to send the next renewal */
    uint64_t lease_term_ms; /* when to stop the lock-protected work because the lease is expiring */
    uint64_t lease_kill_ms;
    /* when to stop the lock-protected work for a reason other than lease expiry, or LQ_NEVER */
    uint64_t term_ms;
    uint64_t kill_ms;
    bool term_returned; /* lq_renewal_plan_next has already returned LQ_RENEWAL_PLAN_TERM */
};

/* Returns the shorter of two leases. */
static inline uint32_t lq_renewal_plan_shorter(uint32_t a_ms, uint32_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

/* Returns the part of a lease that the holder can rely on, after allowing for clock drift. */
uint64_t lq_renewal_plan_safe_ms(uint32_t lease_ms);

/* Returns the time at which the work under a lock must be killed, if the lease is not renewed
 * first. `ends_ms` is a conservative estimate of the lease's expiry, and may be LQ_NEVER. */
uint64_t lq_renewal_plan_kill_ms(uint32_t lease_ms, uint64_t ends_ms);

/* Initializes the schedule for a lease of `lease_ms` that was requested at `sent_ms` and has the
 * conservative expiry `ends_ms`. */
void lq_renewal_plan_init(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                          uint64_t ends_ms);

/* Moves the schedule forward after a successful renewal. */
void lq_renewal_plan_renewed(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                             uint64_t ends_ms);

/* Schedules the next attempt after a failed renewal, whose duration counts toward the pause. */
void lq_renewal_plan_retry(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t began_ms,
                           uint64_t now_ms);

/* Schedules termination of the work: TERM after `delay_ms`, and KILL `grace_ms` after that. If
 * this is called more than once, the earliest times apply. */
void lq_renewal_plan_end(struct lq_renewal_plan *plan, uint64_t now_ms, uint64_t delay_ms,
                         uint64_t grace_ms);

/* Cancels the SIGTERM and SIGKILL that are scheduled for the lease's expiry. Use this when the lock
 * is lost and the protected work is allowed to continue without the lock. */
void lq_renewal_plan_forget_lease(struct lq_renewal_plan *plan);

/* Returns the action that is due now. */
enum lq_renewal_plan_act lq_renewal_plan_next(struct lq_renewal_plan *plan, uint64_t now_ms);

/* Returns whether the lease is so close to expiry that the work must stop. */
bool lq_renewal_plan_is_lease_over(const struct lq_renewal_plan *plan, uint64_t now_ms);

/* Returns whether new work would survive a slow first renewal. The server may take a quarter of the
 * lease, and the client needs time of its own, so a third must be left, as for later renewals. */
bool lq_renewal_plan_may_start(const struct lq_renewal_plan *plan, uint32_t lease_ms,
                               uint64_t now_ms);

/* Returns when lq_renewal_plan_next will next return a new action. */
uint64_t lq_renewal_plan_due_ms(const struct lq_renewal_plan *plan);

#endif
