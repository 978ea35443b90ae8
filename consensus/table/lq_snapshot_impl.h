/* Inside of snapshots and of the table that they are taken of: what lq_snapshot_write.c and
 * lq_snapshot_read.c share. Nobody else includes this. */
#ifndef LQ_SNAPSHOT_IMPL_H
#define LQ_SNAPSHOT_IMPL_H

#include "lq_cursor.h"
#include "lq_snapshot.h"
#include "lq_snapshot_format.h"
#include "lq_table_impl.h"

/* What a table of this level writes. */
static inline uint8_t lq_snapshot_version(uint8_t level)
{
    return level == 1 ? 1 : 2;
}

/* No real table comes near these limits. Nothing that is computed from smaller numbers
 * overflows. */
#define LQ_SNAPSHOT_NUMBER_MAX (UINT64_MAX / 2)

/* Sizes in bytes of the parts, see lq_snapshot.h; without keys and names. */
#define LQ_SNAPSHOT_INSTANCE 35
#define LQ_SNAPSHOT_ORIGIN   21
#define LQ_SNAPSHOT_LOCK     51
#define LQ_SNAPSHOT_WAITER   21
#define LQ_SNAPSHOT_LOCK_2   16
#define LQ_SNAPSHOT_HOLDER_2 59
#define LQ_SNAPSHOT_WAITER_2 39

#endif
