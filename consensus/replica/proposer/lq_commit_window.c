#include "lq_commit_window.h"

#include "lq_heap.h"
#include "lq_limits.h"

/* The commit rate is measured over a whole window, because entries are applied in bursts, and for
 * at least this long, because the clock counts milliseconds. */
#define MEASURE_MS 8

/* A node is quiet while it uses less than one part in this many of the floor. That is 8 commands per
 * millisecond, the renewals of 80,000 default leases. The rest is for the attempts and watches that
 * clients repeat when responses are late. */
#define QUIET_PARTS 8

/* A probe takes up to this many round trips: to drain, to measure, and to measure the rate again. */
#define PROBE_ROUNDS 4

/* A window of the right size is committed in fewer round trips than this, even beside those of
 * other flooded nodes. */
#define OVERSIZED_ROUNDS 8

void lq_commit_window_init(struct lq_commit_window *window)
{
    *window = (struct lq_commit_window){
        .size = LQ_WINDOW_MIN, .base_ms = UINT64_MAX, .period = UINT64_MAX};
}

/* Ends the probe once a command that was submitted after draining has been applied. If light requests
 * keep the pipeline from draining, the probe ends without a result. */
static void probe(struct lq_commit_window *window, const struct lq_commit_sample *sample)
{
    window->probe_ms = lq_earlier(window->probe_ms, sample->latency_ms);
    if (!window->has_drained && sample->n_in_flight <= LQ_WINDOW_MIN) {
        window->has_drained = true;
        window->n_undrained = sample->n_in_flight;
    } else if (sample->n_applied <= window->n_undrained) {
        window->n_undrained -= sample->n_applied;
    } else {
        window->base_ms = window->has_drained ? window->probe_ms : window->base_ms;
        window->is_probing = false;
    }
}

static uint64_t allowance(uint64_t base_ms)
{
    return LQ_WINDOW_MIN + LQ_WINDOW_ALLOWANCE_PER_MS * base_ms;
}

static void resize(struct lq_commit_window *window, uint64_t elapsed_ms)
{
    uint64_t target_ms = window->base_ms + window->base_ms / 4 + 1;
    uint64_t size = window->n_applied * target_ms / elapsed_ms + allowance(window->base_ms);
    window->size = size < LQ_WINDOW_MAX ? size : LQ_WINDOW_MAX;
}

static void update_floor(struct lq_commit_window *window, const struct lq_commit_sample *sample)
{
    struct lq_commit_floor *floor = &window->floor;
    uint64_t n_peak = lq_later(floor->n_peak, sample->n_applied + sample->n_in_flight);
    uint64_t least_ms, lasting_ms, size;
    bool is_full;
    if (sample->now_ms < floor->since_ms + sample->latency_ms) {
        floor->n_peak = n_peak;
        return;
    }
    is_full = lq_commit_window_room(window, n_peak) <= 0;
    least_ms = sample->latency_ms * LQ_WINDOW_MIN / lq_later(n_peak, LQ_WINDOW_MIN);
    lasting_ms = lq_earlier(least_ms, floor->least_ms);
    /* The next command may take twice as long, if it has to wait for a write in progress. */
    size = lq_earlier(allowance(2 * sample->latency_ms), LQ_WINDOW_MAX);
    if (!floor->was_quiet) {
        /* Both directions take two rounds, because a stall makes one round slow and full. */
        uint64_t kept = is_full && floor->was_full ? floor->size * 3 / 4 : floor->size;
        size = lq_earlier(size, lq_later(kept, allowance(lasting_ms)));
    }
    *floor = (struct lq_commit_floor){
        .size = size,
        .since_ms = sample->now_ms,
        .latency_ms = sample->latency_ms,
        .least_ms = least_ms,
        .lasting_ms = lasting_ms,
        .was_full = is_full,
        .was_quiet = !is_full && n_peak < lq_later(LQ_WINDOW_MIN, floor->size / QUIET_PARTS)};
}

static bool probes_fill_period(uint64_t latency_ms)
{
    return PROBE_ROUNDS * latency_ms >= LQ_WINDOW_PROBE_MS;
}

/* Returns whether a full window is far too large for its latency, and may never be measured as a
 * whole, because each probe restarts the measurement. */
static bool is_oversized(const struct lq_commit_window *window,
                         const struct lq_commit_sample *sample)
{
    uint64_t elapsed_ms = sample->now_ms - window->since_ms;
    return !window->is_probing && sample->n_applied + sample->n_in_flight >= window->size &&
           probes_fill_period(sample->latency_ms) &&
           elapsed_ms / OVERSIZED_ROUNDS >= lq_later(window->base_ms, MEASURE_MS);
}

void lq_commit_window_update(struct lq_commit_window *window, const struct lq_commit_sample *sample)
{
    uint64_t period = sample->cluster_ms / LQ_WINDOW_PROBE_MS;
    uint64_t elapsed_ms = sample->now_ms - window->since_ms;
    update_floor(window, sample);
    if (period != window->period) {
        if (is_oversized(window, sample)) {
            resize(window, elapsed_ms);
        }
        window->period = period;
        window->is_probing = true;
        window->has_drained = false;
        window->n_undrained = sample->n_applied + sample->n_in_flight;
        window->probe_ms = UINT64_MAX;
    }
    window->base_ms = lq_earlier(window->base_ms, sample->latency_ms);
    window->n_applied += sample->n_applied;
    if (window->is_probing) { /* the commit rate is low on purpose, so do not measure it */
        probe(window, sample);
    } else if (elapsed_ms >= MEASURE_MS && window->n_applied >= window->size) {
        resize(window, elapsed_ms);
    } else {
        return;
    }
    window->since_ms = sample->now_ms;
    window->n_applied = 0;
}

/* Returns how many commands in flight pause bulk requests during a probe. If probes take their whole
 * period, the pause would never end, and renewals would stay unread behind the paused requests. */
static uint64_t probe_size(const struct lq_commit_floor *floor)
{
    return probes_fill_period(floor->latency_ms) ? floor->size : LQ_WINDOW_MIN;
}

int64_t lq_commit_window_room(const struct lq_commit_window *window, uint64_t n_in_flight)
{
    int64_t room = (int64_t)lq_later(window->size, window->floor.size) - (int64_t)n_in_flight;
    if (!window->is_probing || room <= 0) {
        return room;
    }
    /* A probe never makes the room negative, so light requests keep their headroom. */
    return (int64_t)(lq_later(probe_size(&window->floor), n_in_flight) - n_in_flight);
}

uint64_t lq_commit_window_unloaded_ms(const struct lq_commit_window *window)
{
    return lq_later(window->base_ms, window->floor.lasting_ms);
}
