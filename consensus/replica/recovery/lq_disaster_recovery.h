/* Disaster recovery: offline operations that build a new single-node cluster from stored state.
 *
 *   recover   from one survivor's snapshot and log, after a permanent loss of quorum
 *   restore   from a snapshot file that an operator saved as a backup
 *
 * Both produce the contents of two files for an empty data directory: a snapshot and the first
 * journal (write-ahead log) segment. lq_recovery and lq_replica_new start a node from them that is
 * the only member and voter. Other nodes are then added as usual. The input files are not modified.
 * Only an operator can start these operations; docs/internals/decisions/0013-disaster-recovery.md explains
 * when to use them and what is lost.
 *
 * Recovery applies every entry on the disk. The commit index is not stored, so the last entries may
 * or may not have been committed and acknowledged to clients. Omitting one could undo an
 * acknowledged operation. Applying an uncommitted one only performs a request whose outcome was
 * unknown to its client anyway. Entries that only other disks had are lost, whether committed or
 * not.
 *
 * These rules keep the old and new clusters apart, and prevent a lock or token from being granted
 * twice:
 * - The cluster id is new, so HELLOs, journals and snapshots of the old cluster are refused.
 * - The snapshot's index is one past the last entry, and its term is higher than any term seen.
 * - The last token advances to the wall clock, as in a new cluster (lq_feature_level.h). This
 *   avoids both the tokens that the old cluster may have issued after the last entry and the tokens
 *   of an earlier recovery from the same state. If the clock is behind the last token, the token
 *   advances by LQ_DISASTER_RECOVERY_TOKENS instead, which does not protect against an earlier
 *   recovery.
 * - No node incarnation (origin) of the old cluster may submit commands any longer, and all waiters
 *   are dropped. The counter of this node's starts (the boot counter) is set at or above every
 *   value that this node id has used, so the next start is a new incarnation.
 * - Locks stay held, and leases resume from the time of the last entry. Downtime does not count, so
 *   leases end late rather than early.
 * - The new cluster keeps the old one's feature level, but has at least LQ_LEVEL_MIN. It stays in
 *   quarantine until every lease of the old cluster must have expired, and it probes the addresses
 *   of the old members (lq_quarantine.h). */
#ifndef LQ_DISASTER_RECOVERY_H
#define LQ_DISASTER_RECOVERY_H

#include "lq_buffer.h"
#include "lq_revocation.h"
#include "lq_startup_recovery.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Recovery normally sets the fencing token counter to the wall clock time. If the clock is behind
 * the counter, this amount is added instead. It is more tokens than a cluster issues in 10 days at
 * a million grants per second. */
#define LQ_DISASTER_RECOVERY_TOKENS (UINT64_C(1) << 40)

/* The index of a durable server's first snapshot. One at index 1 would never be sent to a new
 * member. */
#define LQ_DURABLE_FIRST_INDEX 2

struct lq_disaster_recovery_options {
    /* the new cluster's id; must be random, nonzero and different from the old id */
    uint64_t cluster;
    /* For recover, the disk's id, unless `survivor` is set. For restore, any id but 0. Other nodes
     * may join the new cluster under their old ids, with empty disks. */
    uint32_t node;
    const char *address;    /* this node's "HOST:PORT" */
    uint64_t segment_bytes; /* size of a journal file, as in lq_replica_options */
    uint64_t salt;          /* seed of the new journal's checksums; random, not 0 */
    uint64_t wall_us;       /* the wall clock, in microseconds since 1970 */
    uint64_t max_lease_ms;  /* the old cluster's max_lease option; 0 if the operator gave none */
    uint64_t quarantine_ms; /* minimum quarantine requested by the operator */
    bool is_drill;      /* this is a rehearsal, so the new cluster will not probe the old members */
    uint8_t secret[16]; /* not for recover: random key for the hash maps */
    uint32_t survivor;  /* the id of the surviving disk, if it is not `node`; otherwise 0 */
};

/* The contents of the new files, or the reason for a refusal. */
struct lq_disaster_recovery {
    struct lq_buffer snapshot; /* the snapshot file, named after `index` and `term` */
    uint64_t index, term;
    struct lq_buffer segment; /* the whole file of journal segment 1 */
    uint64_t old_cluster;
    uint64_t last_index, last_term; /* the last entry recovered from the old cluster */
    uint64_t keys;                  /* number of locks that stay held */
    uint64_t dropped;               /* number of waiters that were dropped */
    uint64_t revocations;           /* number of revocations that stay in force */
    uint64_t reservations;          /* likewise */
    uint64_t last_token;            /* the new cluster's fencing tokens are all greater than this */
    uint8_t old_level;              /* the old cluster's feature level (lq_feature_level.h) */
    uint8_t level;                  /* that of a recovered or restored cluster */
    bool was_alone;                 /* the old cluster had no other member */
    uint64_t lease_ms; /* the longest lease that a client of the old cluster may hold */
    /* True if neither the files nor the operator supplied the old cluster's max_lease option. The
     * option's default value was assumed instead. */
    bool is_lease_assumed;
    uint64_t quarantine_ms;
    /* The old members. The new cluster probes their addresses to detect whether the old cluster is
     * still running. */
    struct lq_members former;
    char text[512]; /* summary or error message for the operator */
};

/* Builds the files of a new cluster from `recovery`, after lq_recovery_end or lq_salvage_end. This consumes the
 * recovered table, so afterwards `recovery` may only be passed to lq_recovery_free. Returns false,
 * with empty files and an error in `text`, if the disk or the options are unsuitable. In either
 * case, free `ret` with lq_disaster_recovery_done. */
bool lq_disaster_recovery_recover(struct lq_recovery *recovery,
                                  const struct lq_disaster_recovery_options *options,
                                  struct lq_disaster_recovery *ret);

/* Like lq_disaster_recovery_recover, but reads the untrusted contents of a snapshot file. */
bool lq_disaster_recovery_restore(const uint8_t *bytes, size_t len,
                                  const struct lq_disaster_recovery_options *options,
                                  struct lq_disaster_recovery *ret);

/* Like lq_disaster_recovery_recover, but from the state that an in-memory server stores, which has
 * no locks. The quarantine is exactly options->quarantine_ms. */
bool lq_disaster_recovery_create(uint64_t last_token, const struct lq_revocations *revocations,
                                 const struct lq_disaster_recovery_options *options,
                                 struct lq_disaster_recovery *ret);

void lq_disaster_recovery_done(struct lq_disaster_recovery *result);

#endif
