/* Internal state of the recovery from disk at startup. lq_replica_new and disaster recovery take
 * ownership of the recovered state. */
#ifndef LQ_STARTUP_RECOVERY_IMPL_H
#define LQ_STARTUP_RECOVERY_IMPL_H

#include "lq_boot_history.h"
#include "lq_raftlog.h"
#include "lq_startup_recovery.h"
#include "lq_table.h"

/* Invariant (Raft 3.8, decision 0010): unless the disk is refused, recovery finds the last durable
 * term and vote, and every entry that counted as stored. A snapshot may stand in for entries, and
 * one from a leader discards the uncommitted entries that conflict with it. See docs/internals/audit.md
 * for losses that go unnoticed. Check: check_recovery. */
struct lq_recovery {
    uint64_t cluster;
    uint32_t node;
    uint8_t secret[16];
    uint8_t level_max;
    struct lq_journal_scan scan;
    size_t n_segments;
    bool is_refused; /* a journal segment was rejected, so later segments are skipped */
    enum lq_recovery_verdict verdict;
    /* number of the journal segment that the error message is about; 0 if none */
    uint64_t fault_segment;
    char text[512];
    bool is_too_new;  /* a snapshot has a feature level above `level_max` */
    bool is_salvaged; /* see lq_salvage.h; of `scan`, only the ids in the header are set */
    bool has_snapshot;
    struct lq_snapfile_head snapshot;
    uint64_t snapshot_total, snapshot_check;
    struct lq_table *table; /* loaded from the snapshot, or NULL */
    bool has_log;           /* `log` has been initialized with its starting position */
    struct lq_raftlog log;
    struct lq_boot_history boots;
    uint64_t lease_ms; /* the highest max_lease in the log; set by the replay */
    /* the Raft log in the journal was discarded; a RESTART record must begin a new one after the
     * snapshot */
    bool needs_restart;
};

#endif
