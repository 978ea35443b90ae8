/* The backend for in-memory mode: an in-process lock table that applies each request immediately.
 * Expiry is lazy. An expired lock is taken over by the next acquire or removed by a periodic sweep;
 * only a lock with waiters or watches expires exactly on time (docs/internals/protocol.md, "Expiry"). */
#ifndef LQ_IN_MEMORY_BACKEND_H
#define LQ_IN_MEMORY_BACKEND_H

#include "lq_backend.h"
#include "lq_table.h"
#include "lq_table_stats.h"

#include <stdint.h>

struct lq_in_memory_options {
    struct lq_table_limits limits;
    uint64_t sweep_ms;    /* interval between expiry sweeps; at least 1 */
    uint64_t first_token; /* at least 1, and greater than every token of an earlier run */
    uint64_t instance; /* for watch events: not 0, and different from that of every earlier run */
    uint32_t grants_per_ms;     /* see lq_token_pace.h; 0 for no limit */
    uint8_t secret[16];         /* hash key for the lock table */
    struct lq_monitor *monitor; /* owned by the caller; may be NULL */
};

/* Creates a backend whose clock starts at `now_ms`. Free it with lq_in_memory_free after all requests
 * have been answered or dropped. */
struct lq_backend *lq_in_memory_new(const struct lq_in_memory_options *options, uint64_t now_ms);

/* Frees the backend, but not the requests that it still holds. Accepts NULL. */
void lq_in_memory_free(struct lq_backend *backend);

/* Returns the backend's lock table, for queries and listings. */
struct lq_table *lq_in_memory_table(const struct lq_backend *backend);

#endif
