/* Verifies a snapshot file and builds a lock table from it. This is the slow part of installing a
 * snapshot, at about a microsecond per lock. It does not touch the replica, so the I/O layer may
 * run it on another thread. A node's old table is still in use then, so the state is decompressed
 * piece by piece rather than kept as a third copy. */
#ifndef LQ_SNAPSHOT_LOAD_H
#define LQ_SNAPSHOT_LOAD_H

#include "lq_snapfile.h"
#include "lq_table.h"

struct lq_snapshot_load {
    struct lq_table *table; /* NULL if the file is invalid or the replica has taken the table */
    enum lq_snapfile_fault fault; /* if there is none, the state may still be invalid */
    uint8_t level;                /* the feature level that the state needs */
    struct lq_snapfile_head head;
    uint64_t total, check; /* the file's size and checksum */
};

/* Loads a snapshot; never returns NULL. `state_max` limits the size of the decompressed table
 * state. The replica supplies `state_max` and `secret` in its request to load the snapshot
 * (LQ_EFFECT_SNAPSHOT_LOAD). */
struct lq_snapshot_load *lq_snapshot_load_new(struct lq_snapfile_input input, uint64_t state_max,
                                              const uint8_t secret[16]);

/* Frees the result and any table that it still owns; accepts NULL. */
void lq_snapshot_load_free(struct lq_snapshot_load *restored);

#endif
