/* The commit window limits how many of a node's commands may be submitted but not yet applied.
 * Whatever exceeds the window waits in the scheduler (lq_scheduler.h), where it can be overtaken.
 *
 * The window is what the node commits in a little more than the latency of an unloaded cluster,
 * plus a fixed allowance. This is the rule of FAST TCP. The first part keeps a distant node's
 * pipeline full. The second part is the queue that the node may add, and because it is the same on
 * every node, busy nodes converge to similar shares.
 *
 * A sustained load hides the unloaded latency, so a node probes for it: it pauses its bulk requests
 * until its pipeline has drained, and for one more round trip. Probes follow cluster time, because
 * a node that probed alone would mistake the others' queue for distance.
 *
 * Renewals do not pause, so with many locks a slow cluster never drains. The window therefore has a
 * floor, which needs no probe. It follows the latency of commits, whichever disk or link causes it:
 * - If the node was using little of its window, the latency is not that of its own queue. The floor
 *   follows it at once.
 * - Otherwise only a part counts. Queuing makes latency grow at most in proportion to the load, so
 *   if a commit takes L with N commands in flight, a probe would measure at least
 *   L * LQ_WINDOW_MIN / N. While the window stays full, the floor falls to the allowance for that.
 * A flood fills the window, and so ends up with no more than a probe would give it. */
#ifndef LQ_COMMIT_WINDOW_H
#define LQ_COMMIT_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

/* The floor is measured in rounds. A round ends when a command that was submitted in it is applied. */
struct lq_commit_floor {
    uint64_t size;
    uint64_t since_ms;   /* start of the current round */
    uint64_t n_peak;     /* the most commands in flight since then */
    uint64_t latency_ms; /* of the command that ended the previous round */
    uint64_t least_ms;   /* the part of that latency that the load cannot explain */
    uint64_t lasting_ms; /* the lower `least_ms` of the last two rounds */
    bool was_quiet;      /* the previous round used little of the window */
    bool was_full;       /* it used all of it */
};

struct lq_commit_window {
    struct lq_commit_floor floor;
    uint64_t size;
    uint64_t base_ms;   /* the latency from submitting a command to applying it, without load */
    uint64_t since_ms;  /* start of the current measurement of the commit rate */
    uint64_t n_applied; /* commands applied since then */
    uint64_t period;    /* cluster time of the last probe, divided by LQ_WINDOW_PROBE_MS */
    bool is_probing;
    bool has_drained;
    uint64_t n_undrained; /* commands that remain from before the probe, or from before draining */
    uint64_t probe_ms;    /* the lowest latency during the probe */
};

/* What a node observes when some of its commands have been applied. */
struct lq_commit_sample {
    uint64_t now_ms, cluster_ms;
    uint64_t n_applied;
    uint64_t n_in_flight; /* commands that remain */
    uint64_t latency_ms;  /* of the oldest command that was applied */
};

void lq_commit_window_init(struct lq_commit_window *window);

void lq_commit_window_update(struct lq_commit_window *window,
                             const struct lq_commit_sample *sample);

/* Returns how many more commands fit. The result is negative if the window is exceeded. */
int64_t lq_commit_window_room(const struct lq_commit_window *window, uint64_t n_in_flight);

/* Returns the commit latency without load, which a single stall does not raise. It is UINT64_MAX
 * before the first commit. */
uint64_t lq_commit_window_unloaded_ms(const struct lq_commit_window *window);

#endif
