/* A node's own boot history, as recorded in its journal (the write-ahead log). A boot is one run of
 * the node's process (lq_boot_number.h). A boot is "active" once its number may appear in a Raft
 * log. The history consists of the latest boot and the recent active boots.
 *
 * The history has no records of its own. It is encoded in two patterns of other records:
 *
 *   two BOOT records in one batch   A boot starts, and is not active yet. The second record holds
 *                                   its number.
 *   a TERM record that repeats      The current boot becomes active. This record is durable before
 *   the term and the vote           the node asks the leader for permission to submit commands.
 *
 * A boot with a single BOOT record was run by an earlier release, and counts as active. */
#ifndef LQ_BOOT_HISTORY_H
#define LQ_BOOT_HISTORY_H

#include "lq_boot_number.h"
#include "lq_journal.h"

#define LQ_BOOT_HISTORY_KEPT 64

struct lq_boot_history {
    struct lq_boot latest;
    /* Numbers of the earlier boots that may appear in a Raft log (active boots), oldest first. */
    uint64_t active[LQ_BOOT_HISTORY_KEPT];
    size_t n_active;
    /* Nothing is known about the boots up to this number, so any of them may appear in a Raft log.
     */
    uint64_t unknown_to;
    uint64_t term, vote; /* the values in the latest TERM record that was read or written */
    /* The remaining fields are used only while the journal is being read. */
    struct lq_boot previous; /* the value of `latest` before the last BOOT record was read */
    /* sequence number (counted from 1) of the journal batch with the last BOOT record */
    uint64_t boot_batch;
};

/* Consumes the next record that `scan` reports. `boots` must start out zeroed. */
void lq_boot_history_read(struct lq_boot_history *boots, const struct lq_journal_scan *scan,
                          const struct lq_journal_record *record);

/* Completes the history after the last record. */
void lq_boot_history_end(struct lq_boot_history *boots, const struct lq_journal_scan *scan);

/* Adds a new boot (run of the process). The boot starts out inactive, which means that its number
 * must not be written to the Raft log yet. */
void lq_boot_history_begin(struct lq_boot_history *boots, uint64_t boot);

/* Returns whether the boot number `boot` may appear in a Raft log, according to this disk's
 * history. Also returns true if the history is inconclusive, or if `boot` is 0.
 *
 * If the result is false but a log does contain `boot`, then this disk was rolled back. */
bool lq_boot_history_has_active(const struct lq_boot_history *boots, uint64_t boot);

#endif
