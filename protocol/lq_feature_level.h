/* Levels: what may be written into the replicated log, and so what a node must be able to read. All
 * nodes read every level up to their own highest one; what is written is bound by the active level,
 * which is part of the replicated state.
 *
 *   1   release 0.1.0
 *   2   clients' names, times in milliseconds, several holders of a key, questions about locks,
 *       release of one grant by force
 *   3   instance id, replicated quarantine, extend-only renewal, max_lease also bounds a renewal
 *       for the current lease, EXPIRE ends the expired leases of its key whatever token it names
 *
 * An entry of the type LQ_ENTRY_LEVEL raises it, when an operator asks for that and all members know
 * the new level (docs/operations.md, "Upgrade"). It also lifts the last token, so that a cluster
 * which is founded anew goes on above the tokens of the one before.
 *
 *   level entry   level u8 | reserved u8[7] = 0 | token u64: the next one is above it
 *                 | from level 3: instance u64 | max_lease_ms u64 | time_ms u64 | quarantine_ms u64 */
#ifndef LQ_FEATURE_LEVEL_H
#define LQ_FEATURE_LEVEL_H

#include "lq_buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The highest level that this program knows. */
#define LQ_LEVEL_MAX 3

struct lq_level_entry {
    uint8_t level;
    uint64_t token;
    /* From level 3. */
    uint64_t instance;      /* the cluster's instance id, not 0 */
    uint64_t max_lease_ms;  /* the leader's; 0: no cap */
    uint64_t time_ms;       /* table time at which the entry was made */
    uint64_t quarantine_ms; /* a new cluster's quarantine, counted from time_ms; 0: none */
};

/* The last token of a cluster that begins when the wall clock shows `wall_us`: microseconds since
 * 1970, as no cluster gives more than a million tokens in a second. 0: the clock can't be right. */
uint64_t lq_level_token(uint64_t wall_us);

/* Appends the bytes of an entry. */
void lq_level_put(struct lq_buffer *out, const struct lq_level_entry *entry);

/* Reads them; false when they are none. Of a level above LQ_LEVEL_MAX nothing else is read: it is the
 * caller's to refuse. */
bool lq_level_decode(const uint8_t *bytes, size_t len, struct lq_level_entry *ret_entry);

#endif
