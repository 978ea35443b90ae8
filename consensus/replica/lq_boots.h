/* A node's own boot history, as its journal records it: the latest life, and the recent active ones
 * (lq_life.h).
 *
 * Releases 0.1.0 and 0.2.0 must be able to read the journal after a rollback, so the history uses
 * two record patterns that they accept and that change nothing for them:
 *
 *   two BOOT records in one batch     A tracked life, with the second number. It starts inactive.
 *   a TERM record that repeats        The present life is active. The node makes this durable
 *   the term and the vote             before it asks to open its origin.
 *
 * A life with a single BOOT record was run by an earlier release, and counts as active. */
#ifndef LQ_BOOTS_H
#define LQ_BOOTS_H

#include "lq_journal.h"
#include "lq_life.h"

#define LQ_BOOTS_KEPT 64

struct lq_boots {
    struct lq_life life;            /* the latest */
    uint64_t active[LQ_BOOTS_KEPT]; /* boot numbers of earlier active lives, oldest first */
    size_t n_active;
    uint64_t unknown_to; /* any number up to this one may have been an active life */
    uint64_t term, vote; /* of the latest TERM record, read or written */
    /* While the journal is read: */
    struct lq_life previous; /* `life` before the latest BOOT record */
    uint64_t boot_batch;     /* the batch of that record, from 1 on */
};

/* Takes the next record that `scan` reports. `boots` starts zeroed. */
void lq_boots_read(struct lq_boots *boots, const struct lq_journal_scan *scan,
                   const struct lq_journal_record *record);

/* Completes the history after the last record. */
void lq_boots_end(struct lq_boots *boots, const struct lq_journal_scan *scan);

/* Begins a new life, which is not active yet. */
void lq_boots_begin(struct lq_boots *boots, uint64_t boot);

/* Whether `boot` may be an active life of this disk. True for all that are, and for 0. If this is
 * false for a life that a log records, the disk is an old copy. */
bool lq_boots_has_active(const struct lq_boots *boots, uint64_t boot);

#endif
