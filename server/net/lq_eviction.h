/* The eviction policy for unauthenticated connections (no I/O, no clock). Because a set groups its
 * members by source, it also serves as a fair queue: see the end of this file.
 *
 * A port keeps the connections that it may close in an eviction set. When the port is full and a
 * new connection is waiting, it closes the victim: the oldest member from the source address that
 * has the most members. A flood from a few addresses therefore evicts only its own connections.
 *
 * The victim is spared for a grace period, which gives a legitimate client time to authenticate.
 * Every eviction shortens the period, so that a flood cannot hold the port by reconnecting. A source
 * keeps the full period while enough of its connections authenticate, so that a burst of slow but
 * legitimate clients makes progress.
 *
 * A connection is safe from eviction after its first valid frame on the client port, its first valid,
 * authenticated request for a key on the HTTP port, and its HELLO on the peer port. A client
 * certificate makes it safe too, except on the admin port. There, only a lock request or a backup
 * download protects it, and the identity with the most connections loses its oldest, so that health
 * probes always find room. lq_limits.h and lq_http_limits.h have the limits and grace periods. */
#ifndef LQ_EVICTION_H
#define LQ_EVICTION_H

#include "lq_heap.h"
#include "lq_list.h"
#include "lq_map.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The shortest grace period. It allows for one round trip between regions. */
#define LQ_EVICTION_GRACE_MIN_MS 100

/* Each authentication gives its source the full grace period for this many evictions. */
#define LQ_EVICTION_CREDIT 16

/* The grace period is restored after this long without an eviction. */
#define LQ_EVICTION_MEMORY_MS 10000

struct lq_eviction_source;

/* A member of a set, embedded in a connection. A zeroed member is in no set. */
struct lq_evictable {
    struct lq_eviction_source *source; /* NULL if not in a set */
    struct lq_list in_source;
    uint64_t since_ms; /* the start of the grace period */
    uint64_t sequence; /* orders members by the time at which they were added */
};

struct lq_eviction_set {
    size_t count; /* the number of members; other modules may read this field */
    struct lq_map sources;
    struct lq_heap by_size;     /* the sources; the victim's source is first */
    struct lq_list round_robin; /* the sources, in the order of lq_eviction_take_next */
    uint64_t seed, last_sequence;
    uint64_t grace_max_ms;
    uint64_t grace_ms;       /* the shortened grace period, which applies until `flood_until_ms` */
    uint64_t flood_until_ms; /* LQ_EVICTION_MEMORY_MS after the latest eviction, or 0 */
};

/* Initializes an empty set, which must not be moved afterward. `seed` keys the hash of addresses. */
void lq_eviction_init(struct lq_eviction_set *set, uint64_t grace_max_ms, uint64_t seed);

/* Frees the set's memory. Remaining members are not accessed, and must not be removed later. */
void lq_eviction_done(struct lq_eviction_set *set);

static inline bool lq_eviction_is_member(const struct lq_evictable *member)
{
    return member->source != NULL;
}

/* Adds a connection from `address` as the newest member. `member` must not be in a set. */
void lq_eviction_add(struct lq_eviction_set *set, struct lq_evictable *member, const char *address,
                     uint64_t since_ms);

/* Makes a member the newest one, and starts its grace period again at `since_ms`. */
void lq_eviction_restart(struct lq_eviction_set *set, struct lq_evictable *member,
                         uint64_t since_ms);

/* These functions remove a member, and do nothing if it is in no set. lq_eviction_authenticated also
 * gives credit to the member's source, which lasts while the source has members. */
void lq_eviction_remove(struct lq_eviction_set *set, struct lq_evictable *member);
void lq_eviction_authenticated(struct lq_eviction_set *set, struct lq_evictable *member);

/* Returns the member to evict next, even if its grace period has not ended. Returns NULL if the set
 * is empty. */
struct lq_evictable *lq_eviction_victim(const struct lq_eviction_set *set);

/* Returns the time at which a member's grace period ends. */
uint64_t lq_eviction_grace_end_ms(const struct lq_eviction_set *set,
                                  const struct lq_evictable *member, uint64_t now_ms);

/* Returns the time at which the victim's grace period ends, or LQ_NEVER if the set is empty. */
uint64_t lq_eviction_due_ms(const struct lq_eviction_set *set, uint64_t now_ms);

/* Removes a member that the caller is about to close, and shortens the grace period. */
void lq_eviction_evict(struct lq_eviction_set *set, struct lq_evictable *member, uint64_t now_ms);

/* Returns whether a member was evicted in the last LQ_EVICTION_MEMORY_MS. */
static inline bool lq_eviction_is_flooded(const struct lq_eviction_set *set, uint64_t now_ms)
{
    return now_ms < set->flood_until_ms;
}

/* Returns the address of a member. The string is valid while the member is in its set. */
const char *lq_eviction_address(const struct lq_evictable *member);

/* Returns the keyed hash of a member's address. */
uint64_t lq_eviction_hash(const struct lq_evictable *member);

/* Returns the member from `address` that has `n` older members from that address, or NULL. */
struct lq_evictable *lq_eviction_nth(const struct lq_eviction_set *set, const char *address,
                                     size_t n);

/* ---- Using a set as a fair queue, which serves its sources in round-robin order. */

enum lq_queue_end {
    LQ_QUEUE_OLDEST,
    LQ_QUEUE_NEWEST,
    LQ_QUEUE_BOTH_ENDS, /* each source yields its newest and its oldest member in turn */
};

/* Removes and returns a member of the next source, or returns NULL if the set is empty. */
struct lq_evictable *lq_eviction_take_next(struct lq_eviction_set *set, enum lq_queue_end end);

/* Returns the oldest member of the next source. The set must not be empty. */
struct lq_evictable *lq_eviction_peek_next(const struct lq_eviction_set *set);

/* Moves the next source to the end of the order. The set must not be empty. */
void lq_eviction_skip_next(struct lq_eviction_set *set);

/* Makes the source of `member` the next one. */
void lq_eviction_make_next(struct lq_eviction_set *set, const struct lq_evictable *member);

#endif
