/* Cluster time measures leases. It is a lower bound on the real time since the cluster was created,
 * in ms. Only the leader advances it. Followers keep an estimate that never exceeds the leader's
 * value, so that the next leader can continue from its estimate
 * (docs/internals/decisions/0011-cluster-time.md).
 *
 * A local clock may drift from real time by LQ_CLOCK_RATE_PERCENT, so two clocks may drift apart by
 * slightly more than twice that. An estimate therefore advances at 98% of the local clock. It then
 * stays below the leader's cluster time no matter how long the leader is silent.
 *
 * Successive leaders may disagree: a new leader may start behind the old leader's time, and behind
 * another node's estimate. A node therefore tracks the time of one specific leader, the one that
 * created the last entry in the node's log. It does so even if another leader was further ahead.
 * The leases in the log were started in the tracked leader's time, so a leader change never
 * shortens a lease. */
#ifndef LQ_CLUSTER_CLOCK_H
#define LQ_CLUSTER_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#define LQ_CLOCK_RATE_PERCENT 1

/* The age of a timestamp for which no upper bound is known. */
#define LQ_AGE_UNKNOWN UINT64_MAX

/* All `own_ms` values are readings of this node's monotonic clock, which keeps running while the
 * machine is suspended.
 *
 * Invariant (decision 0011): since the timestamp of any entry in its log, a leader's cluster time
 * has advanced by no more than a clock that is 1% fast. So no lease ends early by more than that,
 * provided that all clocks keep within LQ_CLOCK_RATE_PERCENT. Check: end_lease.
 *
 * Invariant (decision 0011): cluster time advances with the leader's clock within a term. It may
 * step back when the leader changes, but the timestamps of committed commands never decrease.
 * Check: check_clock, sim_leases_entry.
 *
 * Invariant (decision 0011): lq_cluster_clock_age underestimates only by drift, rounding and the
 * time lost in a leader change, so a stale grant is recognized. Check: check_granted. */
struct lq_cluster_clock {
    /* The basis of this node's estimate: at local time `own_ms`, the leader of `term` had a cluster
     * time of at least `cluster_ms`. */
    uint64_t term, cluster_ms, own_ms;
    /* If this node is the leader, cluster time is `base_ms` plus the local time elapsed since
     * `base_own_ms`. */
    bool is_leading;
    uint64_t base_ms, base_own_ms;
    /* The sample that gives the tightest known upper bound on the leader's cluster time; valid if
     * `knows_leader` is set. This node sent a ping at local time `ping_own_ms`. The leader read its
     * clock no earlier than that, and reported `leader_ms`. */
    bool knows_leader;
    uint64_t leader_ms, ping_own_ms;
};

/* Initializes the clock from the term and timestamp of the last log entry, or 0 if there is none.
 */
void lq_cluster_clock_init(struct lq_cluster_clock *clock, uint64_t last_term,
                           uint64_t last_stamp_ms, uint64_t own_ms);

/* Updates this node's estimate of cluster time. `term` is the term of the last entry in this node's
 * log. `cluster_ms` is a cluster time that the leader of `term` is known to have reached. It may
 * come from an entry's timestamp. It may also come from a leader's message, but only if that
 * leader's term is `term`.
 *
 * If `term` differs from that of the previous call, the estimate is replaced. Otherwise the
 * estimate can only increase. */
void lq_cluster_clock_observe(struct lq_cluster_clock *clock, uint64_t term, uint64_t cluster_ms,
                              uint64_t own_ms);

/* Call this when this node is elected leader in `term`. Cluster time then advances from the node's
 * current estimate.
 *
 * The caller must first call lq_cluster_clock_observe with the term of the last log entry and the
 * log's last timestamp. Cluster time then starts no earlier than any timestamp in the log. */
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

/* Returns an upper bound on the age of the timestamp `stamp_ms`, in ms of cluster time, which may
 * drift slightly from real time. The leader computes the age from its own clock, and a follower
 * from a sample of the leader's time. Returns LQ_AGE_UNKNOWN if a follower has no sample from the
 * current leader. */
uint64_t lq_cluster_clock_age(const struct lq_cluster_clock *clock, uint64_t stamp_ms,
                              uint64_t own_ms);

#endif
