/* Rebuilds what a damaged disk still proves, for a disaster recovery: its newest valid snapshot,
 * and the entries that follow that snapshot without a gap. Terms, votes and boots may be lost, so no
 * node may start from the result. This module does no I/O. */
#ifndef LQ_SALVAGE_H
#define LQ_SALVAGE_H

#include "lq_journal_salvage.h"
#include "lq_startup_recovery.h"

struct lq_salvage {
    struct lq_journal_salvage journal; /* pass the segments to this */
    /* The rest is private. */
    struct lq_recovery *recovery;
    bool follows_gap; /* unread records may have overwritten the entries kept so far */
    bool is_forked;   /* the journal's log conflicts with the snapshot */
    bool is_alone;    /* the latest configuration has one member */
};

/* Starts to fill `recovery`, which has been offered the snapshots but no segment. `salvage` must not
 * move afterward, and owns nothing. */
void lq_salvage_begin(struct lq_salvage *salvage, struct lq_recovery *recovery);

/* Takes the place of lq_recovery_end. Returns GOOD, TOO_NEW, or BLANK if nothing can be kept. */
enum lq_recovery_verdict lq_salvage_end(struct lq_salvage *salvage);

#endif
