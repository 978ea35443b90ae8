/* A node's own boot history, as its journal records it: the latest life, and the recent active ones
 * (lq_boot.h).
 *
 * Releases 0.1.0 and 0.2.0 must be able to read the journal after a rollback, so the history uses
 * two record patterns that they accept and that change nothing for them:
 *
 *   two BOOT records in one batch     A tracked life, with the second number. It starts inactive.
 *   a TERM record that repeats        The present life is active. The node makes this durable
 *   the term and the vote             before it asks to open its origin.
 *
 * A life with a single BOOT record was run by an earlier release, and counts as active. */
#ifndef LQ_BOOT_HISTORY_H
#define LQ_BOOT_HISTORY_H

#include "lq_boot.h"
#include "lq_journal.h"

#define LQ_BOOT_HISTORY_KEPT 64

struct lq_boot_history {
    struct lq_boot latest;                 /* the latest */
    uint64_t active[LQ_BOOT_HISTORY_KEPT]; /* boot numbers of earlier active lives, oldest first */
    size_t n_active;
    uint64_t unknown_to; /* any number up to this one may have been an active life */
    uint64_t term, vote; /* of the latest TERM record, read or written */
    /* While the journal is read: */
    struct lq_boot previous; /* `life` before the latest BOOT record */
    uint64_t boot_batch;     /* the batch of that record, from 1 on */
};

/* Takes the next record that `scan` reports. `boots` starts zeroed. */
void lq_boot_history_read(struct lq_boot_history *boots, const struct lq_journal_scan *scan,
                          const struct lq_journal_record *record);

/* Completes the history after the last record. */
void lq_boot_history_end(struct lq_boot_history *boots, const struct lq_journal_scan *scan);

/* Begins a new life, which is not active yet. */
void lq_boot_history_begin(struct lq_boot_history *boots, uint64_t boot);

/* Whether `boot` may be an active life of this disk. True for all that are, and for 0. If this is
 * false for a life that a log records, the disk is an old copy. */
bool lq_boot_history_has_active(const struct lq_boot_history *boots, uint64_t boot);

#endif
