/* Verifies a snapshot file and builds a lock table from it. This is the slow part of installing a
 * snapshot, at about a microsecond per lock. It does not touch the replica, so the I/O layer may
 * run it on another thread. */
#ifndef LQ_SNAPSHOT_LOAD_H
#define LQ_SNAPSHOT_LOAD_H

#include "lq_snapfile.h"
#include "lq_table.h"

struct lq_snapshot_load {
    struct lq_table *table; /* NULL if the file is invalid or the replica has taken the table */
    struct lq_snapfile_head head;
    uint64_t total, check; /* the file's size and checksum */
};

/* Loads a snapshot; never returns NULL. `state_max` limits the size of the decompressed table
 * state. The replica supplies `state_max` and `secret` in its request to load the snapshot
 * (LQ_EFFECT_SNAPSHOT_LOAD). */
struct lq_snapshot_load *lq_snapshot_load_new(const uint8_t *bytes, size_t len, uint64_t state_max,
                                              const uint8_t secret[16]);

/* Frees the result and any table that it still owns; accepts NULL. */
void lq_snapshot_load_free(struct lq_snapshot_load *restored);

#endif
