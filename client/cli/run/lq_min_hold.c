#include "lq_min_hold.h"

/* Leases are requested in multiples of one second, which is the shortest lease. */
#define STEP_MS 1000

void lq_min_hold_begin(struct lq_min_hold *min_hold, uint32_t keep_ms, uint64_t now_ms,
                       uint32_t lease_ms)
{
    *min_hold = (struct lq_min_hold){.until_ms = keep_ms == 0 ? 0 : now_ms + keep_ms,
                                     .lease_until_ms = now_ms + lease_ms};
}

uint32_t lq_min_hold_left_ms(const struct lq_min_hold *min_hold, uint64_t now_ms)
{
    uint64_t left_ms = min_hold->until_ms > now_ms ? min_hold->until_ms - now_ms : 0;
    return (uint32_t)((left_ms + STEP_MS - 1) / STEP_MS * STEP_MS);
}

uint32_t lq_min_hold_lease_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                              uint64_t now_ms)
{
    uint32_t left_ms = lq_min_hold_left_ms(min_hold, now_ms);

    return left_ms > lease_ms ? left_ms : lease_ms;
}

void lq_min_hold_record(struct lq_min_hold *min_hold, uint32_t lease_ms, uint64_t began_ms)
{
    if (began_ms + lease_ms > min_hold->lease_until_ms) {
        min_hold->lease_until_ms = began_ms + lease_ms;
    }
}

uint32_t lq_min_hold_certain_ms(const struct lq_min_hold *min_hold, uint32_t lease_ms,
                                uint64_t sent_ms)
{
    return min_hold->until_ms > sent_ms + lease_ms ? (uint32_t)(min_hold->until_ms - sent_ms)
                                                   : lease_ms;
}

bool lq_min_hold_expires_on_time(const struct lq_min_hold *min_hold)
{
    return min_hold->lease_until_ms <= min_hold->until_ms + STEP_MS;
}
