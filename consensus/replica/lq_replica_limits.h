/* Fixed limits on a node's work and memory. Configurable limits are in struct lq_replica_options.
 */
#ifndef LQ_REPLICA_LIMITS_H
#define LQ_REPLICA_LIMITS_H

#include "lq_entry.h"
#include "lq_members.h"

/* Commands applied per event loop iteration. The rest wait for the next iteration. */
#define LQ_ITERATION_COMMANDS 1024

/* Limit on entries that are proposed but not yet applied. At the limit, new commands are batched
 * for a later entry. When commits are slow, the leader may exceed the limit by one entry per
 * LQ_INFLIGHT_PAUSE_MS, up to LQ_INFLIGHT_SLOW_MAX. Without this exception, a command that arrived
 * just too late for one entry would wait for two commits. */
#define LQ_INFLIGHT_MAX      4
#define LQ_INFLIGHT_PAUSE_MS 20
#define LQ_INFLIGHT_SLOW_MAX 64

/* Maximum size of a command entry, regardless of the journal segment size. It is half the maximum
 * size of a peer message. */
#define LQ_ENTRY_MAX (UINT32_C(2) << 20)

/* While building an entry, the leader remembers the tokens for which it has already added an
 * expiry. This is the number of slots for those tokens. */
#define LQ_EXPIRED_SLOTS 256

/* Size of one chunk of a snapshot transfer. */
#define LQ_CHUNK_BYTES (UINT32_C(128) << 10)

/* Target size of the commands in one submission to the leader. It is small compared to an entry, so
 * that entries pack well. A submission may exceed it by its header and one command. */
#define LQ_SUBMISSION_BYTES (UINT32_C(16) << 10)
#define LQ_SUBMISSION_MAX   (LQ_SUBMISSION_BYTES + LQ_SEGMENT_HEADER + LQ_COMMAND_MAX)

/* A node pings a peer to which it has sent nothing for this long. Pings carry the cluster time,
 * which every potential leader must keep track of. */
#define LQ_PING_MS 100

/* Limit on linked peers that are not members according to this node's log. That log may be so old
 * that it lists none of the current members, not even the leader. A few more nodes may be about to
 * be added. */
#define LQ_NON_MEMBERS_MAX (LQ_MEMBERS_MAX + 3)

/* Limit on the submitted commands that a leader queues for future entries. The leader drops
 * submissions beyond the limit, and the submitting nodes resend them. */
#define LQ_LEADER_QUEUE_BYTES_MAX (UINT64_C(8) << 20)

/* A follower ignores new entries while its disk backlog exceeds this size. */
#define LQ_BACKLOG_BYTES_MAX (UINT64_C(32) << 20)

/* A leader stops proposing while its disk backlog exceeds this size. */
#define LQ_PROPOSE_BYTES_MAX (UINT64_C(8) << 20)

/* Voters compare state digests at every log index that is a multiple of LQ_DIGEST_STEP. */
#define LQ_DIGEST_STEP  64
#define LQ_DIGESTS_KEPT 16

#endif
