/* Definitions that are private to lq_snapshot_write.c and lq_snapshot_read.c. */
#ifndef LQ_SNAPSHOT_IMPL_H
#define LQ_SNAPSHOT_IMPL_H

#include "lq_cursor.h"
#include "lq_snapshot.h"
#include "lq_snapshot_format.h"
#include "lq_table_impl.h"

/* Returns the snapshot format version for a feature level. */
static inline uint8_t lq_snapshot_version(uint8_t level)
{
    return level == 1 ? 1 : 2;
}

/* Upper bound on the times and tokens in a snapshot. No real table comes close, and arithmetic on
 * smaller values cannot overflow. */
#define LQ_SNAPSHOT_NUMBER_MAX (UINT64_MAX / 2)

/* Sizes in bytes of the records described in lq_snapshot.h, excluding keys and names. */
#define LQ_SNAPSHOT_INSTANCE   35
#define LQ_SNAPSHOT_ORIGIN_LEN 21
#define LQ_SNAPSHOT_LOCK       51
#define LQ_SNAPSHOT_WAITER     21
#define LQ_SNAPSHOT_LOCK_2     16
#define LQ_SNAPSHOT_HOLDER_2   59
#define LQ_SNAPSHOT_WAITER_2   39

#endif
