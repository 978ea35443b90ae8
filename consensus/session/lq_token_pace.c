#include "lq_token_pace.h"

#include "lq_check.h"

/* Unused credit accumulates for this long, so only a sustained rate is limited. */
#define BURST_MS 1000

void lq_token_pace_init(struct lq_token_pace *pace, uint32_t per_ms, uint64_t last_token,
                        uint64_t now_ms)
{
    *pace = (struct lq_token_pace){
        .per_ms = per_ms, .credit = per_ms, .at_ms = now_ms, .last_token = last_token};
}

void lq_token_pace_update(struct lq_token_pace *pace, uint64_t last_token, uint64_t now_ms)
{
    int64_t credit_max = (int64_t)BURST_MS * pace->per_ms;
    LQ_CHECK(last_token >= pace->last_token && now_ms >= pace->at_ms);
    pace->credit += (int64_t)((now_ms - pace->at_ms) * pace->per_ms);
    pace->credit = pace->credit < credit_max ? pace->credit : credit_max;
    pace->credit -= (int64_t)(last_token - pace->last_token);
    pace->at_ms = now_ms;
    pace->last_token = last_token;
}

int64_t lq_token_pace_credit(const struct lq_token_pace *pace)
{
    return pace->per_ms == 0 ? INT32_MAX : pace->credit;
}

uint64_t lq_token_pace_due_ms(const struct lq_token_pace *pace)
{
    if (lq_token_pace_credit(pace) > 0) {
        return 0;
    }
    return pace->at_ms + (uint64_t)-pace->credit / pace->per_ms + 1;
}
