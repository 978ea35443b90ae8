#include "lq_commit_window.h"

#include "lq_heap.h"
#include "lq_limits.h"

/* The commit rate is measured over a whole window, because entries are applied in bursts, and for
 * at least this long, because the clock counts milliseconds. */
#define MEASURE_MS 8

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

static void resize(struct lq_commit_window *window, uint64_t elapsed_ms)
{
    uint64_t target_ms = window->base_ms + window->base_ms / 4 + 1;
    uint64_t size = window->n_applied * target_ms / elapsed_ms + LQ_WINDOW_MIN +
                    LQ_WINDOW_ALLOWANCE_PER_MS * window->base_ms;
    window->size = size < LQ_WINDOW_MAX ? size : LQ_WINDOW_MAX;
}

void lq_commit_window_update(struct lq_commit_window *window, const struct lq_commit_sample *sample)
{
    uint64_t period = sample->cluster_ms / LQ_WINDOW_PROBE_MS;
    uint64_t elapsed_ms = sample->now_ms - window->since_ms;
    if (period != window->period) {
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

int64_t lq_commit_window_room(const struct lq_commit_window *window, uint64_t n_in_flight)
{
    int64_t room = (int64_t)window->size - (int64_t)n_in_flight;
    if (!window->is_probing || room <= 0) {
        return room;
    }
    /* A probe never makes the room negative, so light requests keep their headroom. */
    return n_in_flight < LQ_WINDOW_MIN ? (int64_t)(LQ_WINDOW_MIN - n_in_flight) : 0;
}
