/* Snapshots of the lock table. The encoding is canonical: equal states produce equal bytes on every
 * replica. A snapshot is written incrementally while commands continue to be applied, and captures
 * the state at the time of lq_snapshot_begin. Integers are big-endian.
 *
 * Feature level 1 writes version 1:
 *
 *   header    version u8 = 1 | reserved u8[7] = 0 | time_ms u64 | last_token u64
 *             | origins u32 | locks u64
 *   origin    node u32 | incarnation u64 | open u8 | last_seq u64     by ascending node
 *   lock      token u64 | owner u64 | end_ms u64 | lease u8           by ascending token
 *             | node u32 | incarnation u64 | seq u64
 *             | key: len u16, bytes | waiters u32
 *   waiter    node u32 | seq u64 | owner u64 | lease u8               in the order of the queue
 *   trailer   digest u64
 *
 * Later feature levels write version 2, which keeps the origins and the trailer but changes the
 * rest:
 *
 *   header    version u8 = 2 | level u8 | reserved u8[6] = 0 | the rest as above
 *   instance  id u64 | max_lease_ms u64 | quarantine_ms u64  after the header, from level 3
 *             | quarantine_since_ms u64 | flags u8 (LQ_INSTANCE_*)
 *             | former members: len u16, bytes
 *   lock      token u64 | holders u16 | waiters u32 | key: len u16, bytes
 *   holder    token u64 | owner u64 | end_ms u64 | lease_ms u32 | limit u16
 *             | granted_ms u64 | node u32 | incarnation u64 | seq u64
 *             | name: len u8, bytes                                   by ascending token
 *   waiter    node u32 | seq u64 | owner u64 | lease_ms u32 | limit u16
 *             | queued_ms u64 | wait_ms u32 | name: len u8, bytes
 *
 * A waiter's incarnation is not stored: it is that of its node's origin, which must be open below
 * level 3. A lock's token is that of its exclusive holder, or of its first shared holder, which may since have
 * released it.
 *
 * From level 3 on, a shared lock may store holders that have ended (lq_shared_holders.c). Its
 * `holders` field is then 0, and `holders u32 | ended_ms u64` follows its key. Any holder of a shared
 * lock may have limit 1, if its token is not the lock's token.
 *
 * From level 3 on, a holder or waiter may have a value, which is never empty. Its name is then
 * preceded by `marker u8 = 255 | value: len u16, bytes`. No name has the length 255.
 *
 * From level 4 on, the records of claims follow the origins, oldest first:
 *
 *   claims    last_arrival u64 | records u32
 *   record    claim | key_digest u64 | identity_digest u64 | arrival u64 | made_ms u64
 *   claim     id u8[16] | attempt u32
 *
 * A holder with a claim has `marker u8 = 254 | claim | immune u8` before its value and name. A waiter
 * with an arrival number has `marker u8 = 254 | claim | arrival u64` there, with a claim of zeros if
 * it has none.
 *
 * After that, a holder with a pool has `marker u8 = 253 | digest u64 | slot u16`, and a waiter with a
 * pool has `marker u8 = 253 | digest u64`. Such a holder is a shared holder, whatever its limit. It may
 * have the slot of an earlier holder that has ended.
 *
 * From level 4 on, the set of revocations (lq_revocation.h) follows the records of claims.
 *
 * From level 5 on, a holder or waiter of several slots has `marker u8 = 252 | digest u64 | count u8`
 * instead, and a holder then its slots in ascending order. A lock with waiters may have no holders, in the
 * form of a lock with ended holders. The lists and reservations follow the revocations. Each text is
 * `len u16, bytes`:
 *
 *   pools        lists u16 | reservations u16
 *   list         key | size u16 | last_size u16 | items, each with an LF    next to be forgotten first
 *   reservation  key | name | reason | item | since_ms u64 | wall_ms u64       oldest first
 *                | digest u64 | size u16 | slot u16
 *
 * From level 6 on, the records of runs follow the reservations. lq_run_step.h describes the summary:
 *
 *   runs   records u16
 *   run    key: len u16, bytes | name: len u8, bytes | token u64 | began_ms u64 | summary   by key
 *
 * From level 8 on, each run continues as follows. lq_past_runs.h describes the rows:
 *
 *   past   started_ms u64 | schedule | rows: len u16, bytes */
#ifndef LQ_SNAPSHOT_H
#define LQ_SNAPSHOT_H

#include "lq_buffer.h"
#include "lq_cursor.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_snapshot;

/* Starts a snapshot of the table's current state. Appends everything that precedes the first
 * run or lock to `out`. A table can have only one snapshot in progress. Call
 * lq_snapshot_end before freeing the table. */
struct lq_snapshot *lq_snapshot_begin(struct lq_table *table, struct lq_buffer *out);

/* Appends up to `budget` more records to `out`. A run, a lock, a shared holder and a waiter each count as
 * one. The trailer follows the last record. The caller may drain `out` between calls. Returns true
 * once the snapshot is complete. */
bool lq_snapshot_step(struct lq_snapshot *snapshot, uint64_t budget, struct lq_buffer *out);

/* Frees `snapshot`, which may be incomplete or NULL. */
void lq_snapshot_end(struct lq_snapshot *snapshot);

/* Returns the feature level (lq_feature_level.h) needed to read a snapshot. Does not validate it.
 */
uint8_t lq_snapshot_level(const uint8_t *bytes, size_t len);

/* Builds a table from a complete snapshot. `secret` is as in lq_table_new. Validates every field
 * and the digest, and returns NULL if the snapshot is invalid. */
struct lq_table *lq_snapshot_restore(const uint8_t *bytes, size_t len, const uint8_t secret[16]);

/* A snapshot of `len` bytes that is not in memory as a whole. */
struct lq_snapshot_stream {
    uint64_t len;
    /* Extends `reader` to at least `wanted` bytes, or to the end of the snapshot. May move them. */
    void (*refill)(void *context, struct lq_reader *reader, size_t wanted);
    void *context;
};

/* Like lq_snapshot_restore, but needs only a few MiB of the snapshot at a time. `start` has its
 * first bytes, if any. */
struct lq_table *lq_snapshot_restore_stream(struct lq_snapshot_stream stream,
                                            struct lq_reader start, const uint8_t secret[16]);

#endif
