/* Feature levels. The feature level (cluster version) determines what may be written to the
 * replicated log, and therefore what every node must be able to read. A node reads all levels up to
 * the highest that it supports, but writes only at the active level, which is part of the
 * replicated state.
 *
 *   1   release 0.1.0
 *   2   client names, times in milliseconds, shared locks, lock queries, forced release of a
 *       single grant
 *   3   instance id, replicated quarantine, extend-only renewal; max_lease also limits a renewal
 *       that reuses the current duration; EXPIRE ends all expired leases of its key regardless
 *       of the token that it names, and removes one; ORIGIN_CLOSE drops a limited number of
 *       waiters; lock quotas; addresses in the names of mTLS clients; values
 *   4   claims; the token floor; revocations; pools; token checks
 *   5   lists of items; pools of different sizes on one key; counts; reservations
 *
 * A log entry of type LQ_ENTRY_LEVEL raises the level, once an operator requests it and all members
 * support the new level (docs/operations.md, "Rolling upgrade"). The entry also raises the last
 * fencing token, so that a re-created cluster issues higher tokens than its predecessor. From level
 * 4, each leader repeats the entry for that purpose (consensus/replica/leader/lq_token_floor.c).
 *
 *   level entry   level u8 | reserved u8[7] = 0 | token u64 (the next token is higher)
 *                 | from level 3: instance u64 | max_lease_ms u64 | time_ms u64 | quarantine_ms u64
 */
#ifndef LQ_FEATURE_LEVEL_H
#define LQ_FEATURE_LEVEL_H

#include "lq_buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The highest feature level that this build supports. */
#define LQ_LEVEL_MAX 5

/* From this level, each term advances the token counter to the wall clocks of a quorum. */
#define LQ_TOKEN_FLOOR_LEVEL 4

/* The highest valid `time_ms` of a level entry. */
#define LQ_LEVEL_TIME_MAX_MS (UINT64_MAX / 2)

struct lq_level_entry {
    uint8_t level;
    uint64_t token;
    /* The remaining fields exist from feature level 3. */
    uint64_t instance;     /* the cluster's instance id; never 0 */
    uint64_t max_lease_ms; /* the leader's max_lease; 0 means unlimited */
    uint64_t time_ms;      /* cluster time at which the entry was created */
    /* a new cluster grants no locks for this long after time_ms; may be 0 */
    uint64_t quarantine_ms;
};

/* Returns the starting point for the fencing tokens of a new cluster. All of the cluster's tokens
 * are higher than this value. The value is the creation time `wall_us`, in microseconds since 1970,
 * or 0 if that time is implausible. No cluster issues more than a million tokens per second, so the
 * value exceeds the tokens of all earlier clusters. */
uint64_t lq_level_token(uint64_t wall_us);

/* Appends the encoded entry to `out`. */
void lq_level_put(struct lq_buffer *out, const struct lq_level_entry *entry);

/* Decodes a level entry. Returns false if it is malformed. If the level is above LQ_LEVEL_MAX, only
 * `level` is decoded, and the caller must reject the entry. */
bool lq_level_decode(const uint8_t *bytes, size_t len, struct lq_level_entry *ret_entry);

#endif
