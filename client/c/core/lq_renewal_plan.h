/* When a lease is renewed, and when the work under it is ended: decided by the clock, so that
 * nobody stays in the critical section because a server is silent. Pure.
 *
 *     sent            renew                term          kill     end
 *      |----------------|--------------------|-------------|--------|
 *      0           a third of it      ask it to end   make it end   conservative end of the lease
 *
 * A long lease is renewed more often than that, at least every LQ_RENEW_MAX_MS: if the lock is taken
 * away, by force or by a restore of the servers, its holder is to learn it soon.
 *
 * A renewal moves all of these times. Other reasons to end the work have times of their own; the
 * earliest counts. */
#ifndef LQ_RENEWAL_PLAN_H
#define LQ_RENEWAL_PLAN_H

#include <stdbool.h>
#include <stdint.h>

enum lq_renewal_plan_act {
    LQ_RENEWAL_PLAN_GO_ON,
    LQ_RENEWAL_PLAN_TERM, /* ask the work to end; returned once */
    LQ_RENEWAL_PLAN_KILL, /* make it end; returned until the work is gone */
};

struct lq_renewal_plan {
    uint64_t ends_ms;       /* conservative end of the lease */
    uint64_t renew_ms;      /* send the next renewal */
    uint64_t lease_term_ms; /* end the work because the lease will end */
    uint64_t lease_kill_ms;
    uint64_t term_ms; /* end it for another reason; LQ_NEVER without one */
    uint64_t kill_ms;
    bool termed; /* TERM was returned */
};

/* The shorter of two leases. */
static inline uint32_t lq_renewal_plan_shorter(uint32_t a_ms, uint32_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

/* How much of a lease its holder can be sure of: shortened for clocks that run at different rates
 * (design, section 10). */
uint64_t lq_renewal_plan_span_ms(uint32_t lease_ms);

/* When work under a lease is killed. `ends_ms` is the conservative end of the lease; it may be
 * LQ_NEVER. */
uint64_t lq_renewal_plan_kill_ms(uint32_t lease_ms, uint64_t ends_ms);

/* A lease of `lease_ms` that began with a frame sent at `sent_ms` and ends, conservatively,
 * at `ends_ms`. Nothing else ends the work yet. */
void lq_renewal_plan_init(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                          uint64_t ends_ms);

/* It was renewed. */
void lq_renewal_plan_renewed(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                             uint64_t ends_ms);

/* A renewal failed before its time was up: when to try again. */
void lq_renewal_plan_retry(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t now_ms);

/* End the work: TERM `patience_ms` from now, KILL `grace_ms` later. Of several calls, the earliest
 * times count. */
void lq_renewal_plan_end(struct lq_renewal_plan *plan, uint64_t now_ms, uint64_t patience_ms,
                         uint64_t grace_ms);

/* The lease was lost, and the work may go on without it: the end of the lease does not end the work
 * any more. */
void lq_renewal_plan_forget_lease(struct lq_renewal_plan *plan);

/* What is to be done now. */
enum lq_renewal_plan_act lq_renewal_plan_next(struct lq_renewal_plan *plan, uint64_t now_ms);

/* Whether the lease leaves no more time to work. */
bool lq_renewal_plan_is_lease_over(const struct lq_renewal_plan *plan, uint64_t now_ms);

/* When lq_renewal_plan_next will return something new. */
uint64_t lq_renewal_plan_due_ms(const struct lq_renewal_plan *plan);

#endif
