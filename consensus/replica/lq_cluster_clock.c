/* All arithmetic saturates, because cluster times come from peers and are untrusted. */
#include "lq_cluster_clock.h"

/* The clock rates of two nodes differ by at most a factor of 101 / 99, or 2.02%. A lower bound on
 * another node's time therefore advances at 98% of the local clock, and an upper bound at 103%.
 *
 * Two clock readings that differ by n ms may be only slightly more than n - 1 ms apart. The lower
 * bound allows for this by rounding down: 98% of n, rounded down, is at most n - 1. */
#define SLOWER_PERCENT (2 * LQ_CLOCK_RATE_PERCENT)
#define FASTER_PERCENT (2 * LQ_CLOCK_RATE_PERCENT + 1)

static uint64_t add_saturated(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static uint64_t sub_saturated(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* Returns `percent` percent of a duration, rounded up. */
static uint64_t percent_of(uint64_t duration_ms, uint64_t percent)
{
    return duration_ms / 100 * percent + (duration_ms % 100 * percent + 99) / 100;
}

static uint64_t estimate_at(const struct lq_cluster_clock *clock, uint64_t own_ms)
{
    uint64_t elapsed_ms = sub_saturated(own_ms, clock->own_ms);
    return add_saturated(clock->cluster_ms, elapsed_ms - percent_of(elapsed_ms, SLOWER_PERCENT));
}

/* Returns an upper bound on the leader's cluster time at the local time `own_ms`. */
static uint64_t upper_bound_at(const struct lq_cluster_clock *clock, uint64_t own_ms)
{
    uint64_t elapsed_ms = sub_saturated(own_ms, clock->ping_own_ms);
    return add_saturated(clock->leader_ms,
                         add_saturated(elapsed_ms, percent_of(elapsed_ms, FASTER_PERCENT)));
}

void lq_cluster_clock_init(struct lq_cluster_clock *clock, uint64_t last_term,
                           uint64_t last_stamp_ms, uint64_t own_ms)
{
    *clock =
        (struct lq_cluster_clock){.term = last_term, .cluster_ms = last_stamp_ms, .own_ms = own_ms};
}

/* If the log now ends with an entry from another term, this node is no longer the leader, even if
 * lq_cluster_clock_follow was not called. */
void lq_cluster_clock_observe(struct lq_cluster_clock *clock, uint64_t term, uint64_t cluster_ms,
                              uint64_t own_ms)
{
    clock->is_leading = clock->is_leading && term == clock->term;
    if (term != clock->term || cluster_ms > estimate_at(clock, own_ms)) {
        clock->term = term;
        clock->cluster_ms = cluster_ms;
        clock->own_ms = own_ms;
    }
}

/* The estimate may have been updated at the very end of a millisecond, so the new leader does not
 * count that millisecond as elapsed. Otherwise every change of leader could push cluster time
 * forward by a rounding error. */
void lq_cluster_clock_lead(struct lq_cluster_clock *clock, uint64_t term, uint64_t own_ms)
{
    lq_cluster_clock_follow(clock, own_ms); /* in case this node still leads an earlier term */
    clock->base_ms = estimate_at(clock, own_ms);
    clock->base_own_ms = own_ms > clock->own_ms ? own_ms : add_saturated(clock->own_ms, 1);
    clock->term = term;
    clock->is_leading = true;
}

void lq_cluster_clock_follow(struct lq_cluster_clock *clock, uint64_t own_ms)
{
    if (clock->is_leading) {
        uint64_t cluster_ms = lq_cluster_clock_now(clock, own_ms);
        clock->is_leading = false;
        lq_cluster_clock_observe(clock, clock->term, cluster_ms, own_ms);
    }
}

uint64_t lq_cluster_clock_now(const struct lq_cluster_clock *clock, uint64_t own_ms)
{
    if (clock->is_leading) {
        return add_saturated(clock->base_ms, sub_saturated(own_ms, clock->base_own_ms));
    }
    return estimate_at(clock, own_ms);
}

void lq_cluster_clock_forget_leader(struct lq_cluster_clock *clock)
{
    clock->knows_leader = false;
}

/* Every sample gives a valid upper bound on the leader's time. A new sample replaces the stored one
 * in two cases:
 * - Its bound is at least as tight. (The bound from a delayed message is looser.)
 * - It echoes an earlier ping time. Without this case, a bogus ping time in the future could stay
 *   stored. */
void lq_cluster_clock_sample_leader(struct lq_cluster_clock *clock, uint64_t cluster_ms,
                                    uint64_t echo_own_ms)
{
    bool is_better = !clock->knows_leader || echo_own_ms < clock->ping_own_ms ||
                     cluster_ms <= upper_bound_at(clock, echo_own_ms);
    if (echo_own_ms != 0 && is_better) {
        clock->knows_leader = true;
        clock->leader_ms = cluster_ms;
        clock->ping_own_ms = echo_own_ms;
    }
}

uint64_t lq_cluster_clock_age(const struct lq_cluster_clock *clock, uint64_t stamp_ms,
                              uint64_t own_ms)
{
    if (clock->is_leading) {
        return sub_saturated(lq_cluster_clock_now(clock, own_ms), stamp_ms);
    }
    if (!clock->knows_leader || clock->ping_own_ms > own_ms) {
        return LQ_AGE_UNKNOWN;
    }
    return sub_saturated(upper_bound_at(clock, own_ms), stamp_ms);
}
