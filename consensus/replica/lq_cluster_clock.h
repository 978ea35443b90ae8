/* Cluster time measures leases. It is a lower bound on the real time since the cluster was created,
 * in ms. Only the leader advances it. Followers keep an estimate that never exceeds the leader's
 * value, so that the next leader can continue from its estimate
 * (docs/decisions/0011-cluster-time.md).
 *
 * A local clock may drift from real time by LQ_CLOCK_RATE_PERCENT, so two clocks may drift apart by
 * slightly more than twice that. An estimate therefore advances at 98% of the local clock. It then
 * stays below the leader's cluster time no matter how long the leader is silent.
 *
 * A new leader's estimate may be behind the old leader's time, and another node's estimate may be
 * ahead of the new leader's. The estimate therefore always follows the leader that created the last
 * entry in this node's log, even if another leader was further ahead. The leases in the log were
 * started by that leader's time, so a leader change never shortens a lease. */
#ifndef LQ_CLUSTER_CLOCK_H
#define LQ_CLUSTER_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#define LQ_CLOCK_RATE_PERCENT 1

/* The age of a timestamp for which no upper bound is known. */
#define LQ_AGE_UNKNOWN UINT64_MAX

/* All `own_ms` values are readings of this node's monotonic clock, which keeps running while the
 * machine is suspended. */
struct lq_cluster_clock {
    /* The estimate: the cluster time of the leader of `term` was at least `cluster_ms` at `own_ms`.
     */
    uint64_t term, cluster_ms, own_ms;
    /* On the leader, cluster time is `base_ms` plus the time elapsed since `base_own_ms`. */
    bool is_leading;
    uint64_t base_ms, base_own_ms;
    /* The best sample from the leader's messages: its cluster time was `leader_ms` at some point at
     * or after `ping_own_ms`. */
    bool knows_leader;
    uint64_t leader_ms, ping_own_ms;
};

/* Initializes the clock from the term and timestamp of the last log entry, or 0 if there is none.
 */
void lq_cluster_clock_init(struct lq_cluster_clock *clock, uint64_t last_term,
                           uint64_t last_stamp_ms, uint64_t own_ms);

/* Records that the last entry in this node's log is from `term`, and that the cluster time of that
 * term's leader was at least `cluster_ms`. The value comes from an entry's timestamp or from a
 * message. A leader's messages count only once the log ends with an entry of its term.
 *
 * Replaces an estimate from another term. Within a term, the estimate can only increase. */
void lq_cluster_clock_observe(struct lq_cluster_clock *clock, uint64_t term, uint64_t cluster_ms,
                              uint64_t own_ms);

/* Starts the leader's clock for `term`, in which this node was elected, from the current estimate.
 * The caller must have just passed the log's last timestamp and the term of its last entry to
 * lq_cluster_clock_observe. Cluster time is then no earlier than any timestamp in the log. */
void lq_cluster_clock_lead(struct lq_cluster_clock *clock, uint64_t term, uint64_t own_ms);

/* Turns the leader's cluster time back into an estimate when it steps down. Does nothing on a
 * follower. */
void lq_cluster_clock_follow(struct lq_cluster_clock *clock, uint64_t own_ms);

/* Returns the cluster time at `own_ms`: exact on the leader, and an estimate elsewhere. */
uint64_t lq_cluster_clock_now(const struct lq_cluster_clock *clock, uint64_t own_ms);

/* Discards the sample of the leader's time. Call this when the leader changes or is lost. */
void lq_cluster_clock_forget_leader(struct lq_cluster_clock *clock);

/* Records a message from the current leader that carries its cluster time and echoes the ping that
 * this node sent at `echo_own_ms`. A message without an echo (0) is ignored. */
void lq_cluster_clock_sample_leader(struct lq_cluster_clock *clock, uint64_t cluster_ms,
                                    uint64_t echo_own_ms);

/* Returns an upper bound, in ms and up to clock drift, on how long ago the leader's cluster time
 * was `stamp_ms`. The leader uses its own cluster time. Returns LQ_AGE_UNKNOWN if there is no
 * sample from the current leader. */
uint64_t lq_cluster_clock_age(const struct lq_cluster_clock *clock, uint64_t stamp_ms,
                              uint64_t own_ms);

#endif
