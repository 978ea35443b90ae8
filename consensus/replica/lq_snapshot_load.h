/* A snapshot's file, read in every byte and made a table. That is the long part of taking over the
 * state of a leader, about a microsecond for each lock; it needs nothing of the replica, so a shell
 * may do it on another thread than the replica's. */
#ifndef LQ_SNAPSHOT_LOAD_H
#define LQ_SNAPSHOT_LOAD_H

#include "lq_snapfile.h"
#include "lq_table.h"

struct lq_snapshot_load {
    struct lq_table *table; /* NULL: the bytes are no snapshot, or it was taken over */
    struct lq_snapfile_head head;
    uint64_t total, check; /* of the file */
};

/* Never NULL. `state_max`, `secret`: as the effect SNAPSHOT_LOAD has them. */
struct lq_snapshot_load *lq_snapshot_load_new(const uint8_t *bytes, size_t len, uint64_t state_max,
                                              const uint8_t secret[16]);

/* NULL is fine. */
void lq_snapshot_load_free(struct lq_snapshot_load *restored);

#endif
