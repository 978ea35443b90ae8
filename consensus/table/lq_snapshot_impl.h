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
    return level == LQ_LEVEL_BASE ? 1 : 2;
}

/* Upper bound on the times and tokens in a snapshot. No real table comes close, and arithmetic on
 * smaller values cannot overflow. */
#define LQ_SNAPSHOT_NUMBER_MAX (UINT64_MAX / 2)

/* Sizes in bytes of the records described in lq_snapshot.h, excluding keys, names and values. */
#define LQ_SNAPSHOT_INSTANCE     35
#define LQ_SNAPSHOT_ORIGIN_LEN   21
#define LQ_SNAPSHOT_LOCK         51
#define LQ_SNAPSHOT_WAITER       21
#define LQ_SNAPSHOT_LOCK_2       16
#define LQ_SNAPSHOT_ENDED        12
#define LQ_SNAPSHOT_HOLDER_2     59
#define LQ_SNAPSHOT_WAITER_2     39
#define LQ_SNAPSHOT_VALUE        3
#define LQ_SNAPSHOT_CLAIMS       12
#define LQ_SNAPSHOT_RECORD       (LQ_CLAIM_LEN + 32)
#define LQ_SNAPSHOT_HOLDER_CLAIM (LQ_CLAIM_LEN + 2)
#define LQ_SNAPSHOT_WAITER_CLAIM (LQ_CLAIM_LEN + 9)

/* In the place of a name's length, these bytes announce a value, a claim, a pool, and a pool with
 * a count. */
#define LQ_SNAPSHOT_VALUE_MARKER 255
#define LQ_SNAPSHOT_CLAIM_MARKER 254
#define LQ_SNAPSHOT_POOL_MARKER  253
#define LQ_SNAPSHOT_COUNT_MARKER 252

/* Appends `len` bytes to `out`, and returns a writer for them. */
static inline struct lq_writer lq_snapshot_writer(struct lq_buffer *out, size_t len)
{
    return lq_writer_of(lq_buffer_extend(out, len), len);
}

/* ---- lq_snapshot_claims.c: the parts of a snapshot that feature level 4 added. The readers return
 * false if their input is invalid. */

/* Consumes `marker`, and returns false if something else comes next. */
bool lq_snapshot_read_marker(const struct lq_table *table, struct lq_reader *reader,
                             uint8_t marker);

void lq_snapshot_encode_records(const struct lq_table *table, struct lq_buffer *out);
bool lq_snapshot_read_records(struct lq_table *table, struct lq_reader *reader);

/* These functions write and read nothing for a holder without a claim, or a waiter without an arrival
 * number. */
void lq_snapshot_encode_holder_claim(const struct lq_grant *grant, struct lq_buffer *out);
void lq_snapshot_encode_waiter_claim(const struct lq_waiter *waiter, struct lq_buffer *out);
bool lq_snapshot_read_holder_claim(const struct lq_table *table, struct lq_reader *reader,
                                   struct lq_grant *grant);
bool lq_snapshot_read_waiter_claim(const struct lq_table *table, struct lq_reader *reader,
                                   struct lq_waiter *waiter);

/* ---- lq_snapshot_pools.c. The readers return false if their input is invalid. */

/* These functions write and read nothing for a holder or waiter without a pool, whose digest is then
 * 0. The readers need its limit. */
void lq_snapshot_encode_holder_pool(const struct lq_grant *grant, struct lq_buffer *out);
void lq_snapshot_encode_waiter_pool(const struct lq_waiter *waiter, struct lq_buffer *out);
bool lq_snapshot_read_holder_pool(const struct lq_table *table, struct lq_reader *reader,
                                  struct lq_demand *demand);
bool lq_snapshot_read_waiter_pool(const struct lq_table *table, struct lq_reader *reader,
                                  struct lq_waiter *waiter, uint64_t *ret_pool);

/* Returns false if the pool or the slots of a holder that has not ended conflict with another's. */
bool lq_snapshot_may_hold(const struct lq_table *table, const struct lq_lock *lock,
                          const struct lq_demand *demand);

/* Encodes the numbers of lists and reservations, and then each of them. */
void lq_snapshot_encode_pools(const struct lq_table *table, struct lq_buffer *out);
bool lq_snapshot_read_list(struct lq_table *table, struct lq_reader *reader);
bool lq_snapshot_read_reservation(struct lq_table *table, struct lq_reader *reader);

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

/* ---- lq_snapshot_runs.c: the part that feature level 6 added. */

void lq_snapshot_encode_run_count(const struct lq_table *table, struct lq_buffer *out);
void lq_snapshot_encode_run(uint8_t level, const struct lq_run_record *record,
                            struct lq_buffer *out);

/* Adds one record to the table. Returns false if it is invalid, or out of order. */
bool lq_snapshot_read_run(struct lq_table *table, struct lq_reader *reader);

#endif
