/* All arithmetic saturates, because cluster times come from peers and are untrusted. */
#include "lq_cluster_clock.h"

/* The clock rates of two nodes differ by at most a factor of 101 / 99, or 2.02%. A lower bound on
 * another node's time therefore advances at 98% of the local clock, and an upper bound at 103%.
 *
 * Clocks are read in whole milliseconds. When two readings differ by n, the time between them may
 * thus be barely more than n - 1 ms. Rounding down keeps the lower bound valid, because 98% of n,
 * rounded down, is at most n - 1. */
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

/* A changed `term` means that the log now ends with another leader's entry. This node has then lost
 * its leadership, even if lq_cluster_clock_follow was not called. */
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

/* Local time is read in whole milliseconds, and the estimate of cluster time may have been updated
 * at the very end of one. The new leader therefore does not count that millisecond as elapsed.
 * Otherwise every change of leader could push cluster time forward by a rounding error. */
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

/* Every sample of the leader's time gives a valid upper bound on that time, but a delayed sample
 * gives a looser bound. A new sample replaces the stored sample in two cases:
 * - The new sample's bound is at least as tight.
 * - The new sample's ping time (`echo_own_ms`) is earlier than the stored ping time. The stored
 *   time may be bogus and lie in the future, and might otherwise never be replaced. */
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
