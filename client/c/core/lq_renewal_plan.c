#include "lq_renewal_plan.h"

#include "lq_client_limits.h"

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max)
{
    if (value < min) {
        return min;
    }
    return value > max ? max : value;
}

uint64_t lq_renewal_plan_safe_ms(uint32_t lease_ms)
{
    return (uint64_t)lease_ms * (100 - LQ_LEASE_MARGIN_PERCENT) / 100;
}

uint64_t lq_renewal_plan_kill_ms(uint32_t lease_ms, uint64_t ends_ms)
{
    uint64_t margin_ms = clamp(lease_ms / 10, LQ_KILL_MARGIN_MIN_MS, LQ_KILL_MARGIN_MAX_MS);

    if (ends_ms == LQ_NEVER) {
        return LQ_NEVER;
    }
    return ends_ms > margin_ms ? ends_ms - margin_ms : 0;
}

void lq_renewal_plan_renewed(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                             uint64_t ends_ms)
{
    uint64_t grace_ms = clamp(lease_ms / 5, LQ_GRACE_MIN_MS, LQ_GRACE_MAX_MS);

    plan->ends_ms = ends_ms;
    plan->renew_ms = sent_ms + lq_earlier(lease_ms / 3, LQ_RENEW_INTERVAL_MAX_MS);
    plan->lease_kill_ms = lq_renewal_plan_kill_ms(lease_ms, ends_ms);
    plan->lease_term_ms = plan->lease_kill_ms > grace_ms ? plan->lease_kill_ms - grace_ms : 0;
}

void lq_renewal_plan_init(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t sent_ms,
                          uint64_t ends_ms)
{
    *plan = (struct lq_renewal_plan){.term_ms = LQ_NEVER, .kill_ms = LQ_NEVER};
    lq_renewal_plan_renewed(plan, lease_ms, sent_ms, ends_ms);
}

void lq_renewal_plan_retry(struct lq_renewal_plan *plan, uint32_t lease_ms, uint64_t began_ms,
                           uint64_t now_ms)
{
    plan->renew_ms = lq_later(now_ms, began_ms + lq_earlier(lease_ms / 10, LQ_RENEW_RETRY_MAX_MS));
}

void lq_renewal_plan_end(struct lq_renewal_plan *plan, uint64_t now_ms, uint64_t delay_ms,
                         uint64_t grace_ms)
{
    plan->term_ms = lq_earlier(plan->term_ms, now_ms + delay_ms);
    plan->kill_ms = lq_earlier(plan->kill_ms, now_ms + delay_ms + grace_ms);
}

void lq_renewal_plan_forget_lease(struct lq_renewal_plan *plan)
{
    plan->renew_ms = plan->lease_term_ms = plan->lease_kill_ms = LQ_NEVER;
}

bool lq_renewal_plan_is_lease_over(const struct lq_renewal_plan *plan, uint64_t now_ms)
{
    return now_ms >= plan->lease_term_ms;
}

bool lq_renewal_plan_may_start(const struct lq_renewal_plan *plan, uint32_t lease_ms,
                               uint64_t now_ms)
{
    return !lq_renewal_plan_is_lease_over(plan, now_ms + lease_ms / 3);
}

enum lq_renewal_plan_act lq_renewal_plan_next(struct lq_renewal_plan *plan, uint64_t now_ms)
{
    if (now_ms >= lq_earlier(plan->kill_ms, plan->lease_kill_ms)) {
        plan->term_returned = true;
        return LQ_RENEWAL_PLAN_KILL;
    }
    if (plan->term_returned || now_ms < lq_earlier(plan->term_ms, plan->lease_term_ms)) {
        return LQ_RENEWAL_PLAN_CONTINUE;
    }
    plan->term_returned = true;
    if (lq_renewal_plan_is_lease_over(plan, now_ms)) {
        /* The work is now being told to stop because the lease is expiring. Fix the time of the
         * kill, so that a late successful renewal cannot postpone it. */
        lq_renewal_plan_end(plan, now_ms, 0, plan->lease_kill_ms - plan->lease_term_ms);
    }
    return LQ_RENEWAL_PLAN_TERM;
}

uint64_t lq_renewal_plan_due_ms(const struct lq_renewal_plan *plan)
{
    uint64_t kill_ms = lq_earlier(plan->kill_ms, plan->lease_kill_ms);
    if (plan->term_returned) {
        return kill_ms;
    }
    return lq_earlier(kill_ms, lq_earlier(plan->term_ms, plan->lease_term_ms));
}
