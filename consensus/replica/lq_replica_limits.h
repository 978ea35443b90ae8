/* Fixed limits on a node's work and memory. Configurable limits are in struct lq_replica_options.
 */
#ifndef LQ_REPLICA_LIMITS_H
#define LQ_REPLICA_LIMITS_H

#include "lq_entry.h"
#include "lq_members.h"

/* Commands applied per event loop iteration. The rest wait for the next iteration. */
#define LQ_ITERATION_COMMANDS 1024

/* Limits on the number of log entries in flight, that is, proposed but not yet applied.
 *
 * Once LQ_INFLIGHT_MAX entries are in flight, new commands are collected for a later entry. Such a
 * command waits for two commits: that of an entry in flight, and that of its own entry. When
 * commits are slow, this adds much latency. The leader may therefore exceed LQ_INFLIGHT_MAX by
 * proposing one more entry after each pause, up to a total of LQ_INFLIGHT_SLOW_MAX.
 * Entries with client commands may continue to LQ_INFLIGHT_CLIENTS_MAX, which lasts for about 10 s,
 * the longest commit timeout.
 *
 * The pause is the usual commit time divided by LQ_INFLIGHT_PAUSES_PER_COMMIT, from 1 ms to
 * LQ_INFLIGHT_PAUSE_MS. It is the longest one whenever another entry would only queue: if more are
 * in flight than the usual commit time explains, if they could exceed the size of LQ_INFLIGHT_MAX full
 * entries, or if the queuing delay on a member's link exceeds both a commit and that pause. Fewer
 * entries need less bandwidth for their headers. */
#define LQ_INFLIGHT_MAX               4
#define LQ_INFLIGHT_PAUSE_MS          20
#define LQ_INFLIGHT_PAUSES_PER_COMMIT 10
#define LQ_INFLIGHT_SLOW_MAX          64
#define LQ_INFLIGHT_CLIENTS_MAX       512

/* Maximum size of a command entry, regardless of the journal segment size. It is half the maximum
 * size of a peer message. */
#define LQ_ENTRY_MAX (UINT32_C(2) << 20)

/* While the leader builds a log entry, it remembers the fencing tokens for which it has already
 * added an EXPIRE command. This is the number of slots for those tokens. */
#define LQ_EXPIRED_SLOTS 256

/* Maximum number of a closed origin's waiters that the ORIGIN_CLOSE commands of one log entry drop,
 * in about 2 ms. The entry's client commands have a budget of the same size (lq_drop_budget.h). */
#define LQ_ENTRY_DROPS 4096

/* Size of the largest chunk of a snapshot transfer. */
#define LQ_CHUNK_BYTES (UINT32_C(128) << 10)

/* A follower acknowledges no chunks while this much of a snapshot waits for its disk. */
#define LQ_SNAPSHOT_BACKLOG_BYTES_MAX (UINT64_C(16) << 20)

/* Target size of the commands in one submission, a batch that a node sends to the leader. The
 * target is much smaller than a log entry, so that submissions fill an entry with little waste. A
 * whole submission may exceed the target by the size of the submission header plus one command. */
#define LQ_SUBMISSION_BYTES (UINT32_C(16) << 10)
#define LQ_SUBMISSION_MAX   (LQ_SUBMISSION_BYTES + LQ_SEGMENT_HEADER + LQ_COMMAND_MAX)

/* A node pings a peer to which it has sent nothing for this long. Pings carry the cluster time,
 * which every potential leader must keep track of. */
#define LQ_PING_MS 100

/* Limit on connected peers that this node's log does not list as members. The log may be so old
 * that it lists none of the current members, so the limit must fit a whole cluster. It also leaves
 * room for a few nodes that are about to be added. */
#define LQ_NON_MEMBERS_MAX (LQ_MEMBERS_MAX + 3)

/* Limit on the submitted commands that a leader queues for future entries. The leader drops
 * submissions beyond the limit, and the submitting nodes resend them. */
#define LQ_LEADER_QUEUE_BYTES_MAX (UINT64_C(8) << 20)

/* A node's bulk requests are also limited by the size of its commands in flight, because the commit
 * window counts commands whatever their size, and one stall widens it.
 *
 * The limit is what a flooded leader proposes during an unloaded commit, since more would only queue:
 * LQ_INFLIGHT_MAX entries for each of a follower's two round trips, and one per LQ_INFLIGHT_PAUSE_MS.
 * A follower does not know the leader's `entry_bytes`, and assumes at least the default. The maximum
 * keeps a flood from filling the leader's queue, which would then drop other nodes' commands. */
#define LQ_BULK_ENTRY_BYTES_MIN (UINT32_C(64) << 10)
#define LQ_BULK_BYTES_MAX       (LQ_LEADER_QUEUE_BYTES_MAX / 4)

/* A follower ignores new entries while its disk backlog exceeds this size. */
#define LQ_BACKLOG_BYTES_MAX (UINT64_C(32) << 20)

/* A leader stops proposing while its disk backlog exceeds this size. */
#define LQ_PROPOSE_BYTES_MAX (UINT64_C(8) << 20)

/* Voters compare state digests at every log index that is a multiple of LQ_DIGEST_STEP. */
#define LQ_DIGEST_STEP  64
#define LQ_DIGESTS_KEPT 16

#endif
