/* A quota per identity: a default for all identities, and overrides for named ones. An identity is
 * the first word of a client name (lq_holder_name.h). The overrides have the same encoding in the
 * configuration and in log entries:
 *
 *   override   len u8 | identity | limit u32
 */
#ifndef LQ_QUOTA_H
#define LQ_QUOTA_H

#include "lq_cursor.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_QUOTA_UNLIMITED 0

/* What a quota limits: holders plus waiters in the lock table, or connections to one server. */
enum lq_quota_kind { LQ_QUOTA_LOCKS, LQ_QUOTA_CONNECTIONS, LQ_QUOTA_KINDS };

/* Maximum number of overrides, and their maximum encoded size. A lookup scans all of them. */
#define LQ_QUOTA_OVERRIDES_MAX 256
#define LQ_QUOTA_BYTES_MAX     8192

#define LQ_OVERRIDE_BYTES(identity_len) (5 + (size_t)(identity_len))

/* A zeroed struct is no quota. */
struct lq_quota {
    uint32_t limit; /* for identities without an override, or LQ_QUOTA_UNLIMITED */
    uint32_t overrides_len;
    const uint8_t *overrides; /* not owned */
};

static inline bool lq_quota_is_set(const struct lq_quota *quota)
{
    return quota->limit != LQ_QUOTA_UNLIMITED || quota->overrides_len > 0;
}

/* Returns the encoded override for `identity`, or NULL if there is none. */
const uint8_t *lq_quota_find(const struct lq_quota *quota, const uint8_t *identity, size_t len);

/* Returns the limit of `identity`, or LQ_QUOTA_UNLIMITED. */
uint32_t lq_quota_of(const struct lq_quota *quota, const uint8_t *identity, size_t len);

/* Returns true if `identity`, which already uses `used`, may not use one more. */
bool lq_quota_is_reached(const struct lq_quota *quota, const uint8_t *identity, size_t len,
                         uint64_t used);

/* Encodes an override. `len` is 1 to LQ_NAME_MAX. */
void lq_quota_write_override(struct lq_writer *writer, const uint8_t *identity, size_t len,
                             uint32_t limit);

/* Returns true if the overrides are well formed and within their limits. Accepts untrusted input.
 * The other functions require a valid quota. */
bool lq_quota_is_valid(const struct lq_quota *quota);

#endif
