/* Rebuilds a node's state from its disk at startup: first the newest valid snapshot, then the
 * segments of the journal (the write-ahead log), oldest first. This module does no I/O. The caller
 * reads the files, and must also sync them, because a write can be visible without being durable.
 */
#ifndef LQ_STARTUP_RECOVERY_H
#define LQ_STARTUP_RECOVERY_H

#include "lq_journal.h"
#include "lq_snapfile.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_recovery;

enum lq_recovery_verdict {
    LQ_RECOVERY_BLANK, /* the disk is empty */
    LQ_RECOVERY_GOOD,
    LQ_RECOVERY_TORN,    /* valid, except for an incomplete last batch */
    LQ_RECOVERY_CORRUPT, /* do not start; lq_recovery_text has the details and advice */
    LQ_RECOVERY_TOO_NEW, /* do not start; only a later release can read this data */
};

static inline bool lq_recovery_is_refused(enum lq_recovery_verdict verdict)
{
    return verdict == LQ_RECOVERY_CORRUPT || verdict == LQ_RECOVERY_TOO_NEW;
}

/* Starts a recovery that expects the files of `node` in `cluster`. Pass 0 for both to accept any
 * ids. `secret` is the key for the table's hash maps. */
struct lq_recovery *lq_recovery_new(uint64_t cluster, uint32_t node, const uint8_t secret[16]);

/* For tests: accepts only data that a release with this feature level could read. Call this before
 * passing any file. */
void lq_recovery_limit(struct lq_recovery *recovery, uint8_t level_max);

/* Frees `recovery`, which may be NULL. */
void lq_recovery_free(struct lq_recovery *recovery);

/* Offers a snapshot file. Offer snapshots newest first, before any segment, and stop once one is
 * accepted. Returns false if the file is unusable. */
bool lq_recovery_snapshot(struct lq_recovery *recovery, const uint8_t *bytes, size_t len);

/* Reads the whole file of the next journal segment, whose number is `number`. */
void lq_recovery_segment(struct lq_recovery *recovery, uint64_t number, const uint8_t *bytes,
                         size_t len);

/* Returns the verdict. Call this after the last segment. */
enum lq_recovery_verdict lq_recovery_end(struct lq_recovery *recovery);

/* Returns a message for the operator about a corrupt or torn disk, or "" if there is no problem. */
const char *lq_recovery_text(const struct lq_recovery *recovery);

/* Returns the number of the journal segment that the message from lq_recovery_text is about, or 0
 * if the message is not about a segment. */
uint64_t lq_recovery_fault_segment(const struct lq_recovery *recovery);

/* A summary of the recovered state, for operators and tools. Available after lq_recovery_end. */
struct lq_recovery_summary {
    uint64_t term, vote, boot;
    /* the log's range of entries; `last_index` is 0 if the log is empty */
    uint64_t first_index, last_index, last_term;
    uint64_t snapshot_index, snapshot_term; /* both 0 if there is no snapshot */
    struct lq_members members;              /* the latest configuration in the snapshot or log */
};
struct lq_recovery_summary lq_recovery_summary(const struct lq_recovery *recovery);

/* Applies the whole log on top of the snapshot, for inspecting a disk or for disaster recovery.
 * Stores the resulting Raft configuration in `ret_members` and the lock table's counts in
 * `ret_counts`. Returns false if an entry is invalid; lq_recovery_text says which one.
 *
 * Before calling this, check with lq_recovery_is_refused that the verdict of lq_recovery_end is not
 * a refusal. After this call, `recovery` must not be used to start a node. */
bool lq_recovery_replay(struct lq_recovery *recovery, struct lq_members *ret_members,
                        struct lq_table_counts *ret_counts);

/* Returns the feature level of the state (lq_feature_level.h). Call this after lq_recovery_replay.
 */
uint8_t lq_recovery_level(const struct lq_recovery *recovery);

#endif
