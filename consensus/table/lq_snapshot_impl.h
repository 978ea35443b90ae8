/* Definitions that are private to the lq_snapshot_*.c files. */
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

/* Sizes in bytes of the records described in lq_snapshot.h, excluding keys, names and values. */
#define LQ_SNAPSHOT_INSTANCE   35
#define LQ_SNAPSHOT_ORIGIN_LEN 21
#define LQ_SNAPSHOT_LOCK       51
#define LQ_SNAPSHOT_WAITER     21
#define LQ_SNAPSHOT_LOCK_2     16
#define LQ_SNAPSHOT_ENDED      12
#define LQ_SNAPSHOT_HOLDER_2   59
#define LQ_SNAPSHOT_WAITER_2   39
#define LQ_SNAPSHOT_VALUE      3

/* In the place of a name's length, this byte announces a value. */
#define LQ_SNAPSHOT_VALUE_MARKER 255

/* ---- lq_snapshot_encode.c: each function appends records to `out`. `level` is the feature level
 * at which the snapshot started. */

/* Encodes everything that precedes the first lock. */
void lq_snapshot_encode_start(const struct lq_table *table, struct lq_buffer *out);

/* Encodes a lock with its exclusive holder, but without its shared holders and waiters. */
void lq_snapshot_encode_lock(const struct lq_table *table, uint8_t level,
                             const struct lq_lock *lock, struct lq_buffer *out);

void lq_snapshot_encode_holder(const struct lq_table *table, const struct lq_grant *grant,
                               struct lq_buffer *out);
void lq_snapshot_encode_waiter(const struct lq_table *table, uint8_t level,
                               const struct lq_waiter *waiter, struct lq_buffer *out);
void lq_snapshot_encode_trailer(uint64_t digest, struct lq_buffer *out);

#endif
