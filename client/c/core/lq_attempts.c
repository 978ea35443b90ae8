#include "lq_attempts.h"

#include "lq_check.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"

void lq_attempts_draw(struct lq_core *core, struct lq_attempts *attempts)
{
    if (!attempts->is_drawn || LQ_PLANTED(LQ_PLANT_CLIENT_FRESH_CLAIM)) {
        core->claims.draw(core->claims.context, attempts->claim.id);
        attempts->is_drawn = true;
    }
}

struct lq_claim lq_attempts_next(const struct lq_attempts *attempts)
{
    struct lq_claim next = attempts->claim;

    LQ_CHECK(attempts->is_drawn && !attempts->is_disowned && next.attempt < UINT32_MAX);
    next.attempt = LQ_PLANTED(LQ_PLANT_CLIENT_SAME_ATTEMPT) ? 1 : next.attempt + 1;
    return next;
}

void lq_attempts_sent(struct lq_attempts *attempts)
{
    attempts->claim = lq_attempts_next(attempts);
    attempts->n_unknown++;
}

void lq_attempts_answered(struct lq_operation *request)
{
    if (lq_operation_is_attempt(request)) {
        LQ_CHECK(request->attempts.n_unknown > 0);
        request->attempts.n_unknown--;
    }
}

void lq_attempts_accepted(struct lq_attempts *attempts)
{
    if (!LQ_PLANTED(LQ_PLANT_CLIENT_ABANDON_GRANT)) {
        attempts->n_unknown = 0;
    }
}

bool lq_attempts_may_supersede(const struct lq_operation *request)
{
    bool waits = request->wait_ms > 0 || LQ_PLANTED(LQ_PLANT_CLIENT_TRY_TWICE);

    return lq_operation_is_attempt(request) && waits && request->phase == LQ_PHASE_SENT &&
           !request->attempts.is_disowned && request->attempts.claim.attempt < UINT32_MAX &&
           !LQ_PLANTED(LQ_PLANT_CLIENT_NO_SUPERSEDE);
}

bool lq_attempts_fit(const struct lq_attempts *attempts, const struct lq_channel *channel)
{
    return attempts->n_unknown == 0 ||
           (channel->level >= LQ_SERVER_LEVEL_4 && channel->instance == attempts->instance &&
            !attempts->is_disowned);
}

void lq_attempts_disown(struct lq_attempts *attempts)
{
    if (attempts->n_unknown > 0) {
        attempts->is_disowned = true;
    } else {
        *attempts = (struct lq_attempts){.is_drawn = false};
    }
}
