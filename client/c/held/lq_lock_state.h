/* What the client knows about one lock that it holds, releases or renews. Both the blocking and the
 * libuv client keep this state in a ticket (the caller's handle for a lock). This module does no
 * I/O.
 *
 * A "stray" renewal is one that was sent but got no response. A server may still execute it at any
 * time. If a later renewal has set a longer lease, the stray renewal then shortens that lease. */
#ifndef LQ_LOCK_STATE_H
#define LQ_LOCK_STATE_H

#include "lq_core.h"
#include "lq_lease.h"

/* What a lock has of its pool. */
struct lq_lock_slots {
    const char **items; /* NULL if the pool is only a size */
    size_t count;
    uint16_t numbers[];
};

struct lq_lock_state {
    uint64_t token, owner; /* `owner` is 0 if unknown */
    /* What is known about the lease; `known.ends_ms` is 0 if the expiry is unknown. While automatic
     * renewal runs, the `lease` field below is more up to date. */
    struct lq_lease_info known;
    uint32_t lease_ms;
    uint32_t longest_ms;         /* the longest lease that was ever requested */
    uint64_t instance;           /* the cluster instance that granted the lock; 0 if unknown */
    uint64_t hold_until_ms;      /* the maximum hold time, or LQ_NEVER */
    uint16_t limit;              /* LOQUET_READER if unknown */
    struct lq_lock_slots *slots; /* NULL without a pool */
    /* The shortest lease requested by any renewal that got no response, or UINT32_MAX if there is
     * none.
     *
     * `known.stray_ms` is a similar minimum, but it also covers renewals that did get a response
     * and overlapped in time. A server may have executed such renewals in either order. */
    uint32_t unanswered_ms;
    bool kept;
    bool lost, released;
    bool is_release_continued; /* the core has a background release for the lock */
    bool loss_confirmed;       /* a server reported the lock as lost; this is final */
    unsigned n_releasing;      /* number of releases in progress */
    unsigned n_renewing;       /* number of manual renewals in progress */
    uint32_t renewing_ms;      /* the shortest lease that a manual renewal in progress requests */
    /* A manual renewal that is in progress may shorten the lease. `cap_ms` is the earliest expiry
     * that such a renewal could cause, or LQ_NEVER. */
    uint64_t cap_ms;
    struct lq_lease lease;
    struct lq_list in_client; /* link in the client's list of all locks */
    struct lq_list by_key;    /* link in the client's index of acquired locks */
    struct lq_list in_set;    /* ring of the locks of one set (lq_held_set.h) */
    size_t key_len;
    char *key; /* NUL-terminated */
};

/* Returns the length of a key that the application passed, where a `key_len` of 0 means that it is
 * NUL-terminated. Returns 0 if the key is NULL or invalid. */
size_t lq_lock_state_key_len(const char *key, size_t key_len);

/* Initializes the state with an unknown lease. The key is copied. */
void lq_lock_state_init(struct lq_lock_state *state, const char *key, size_t key_len,
                        uint64_t token);

/* Frees the state's resources. Automatic renewal must be stopped first. */
void lq_lock_state_done(struct lq_lock_state *state);

/* Returns the parameters for releasing or renewing the lock, with the deadline `deadline_ms`. */
struct lq_request_params lq_lock_state_params(const struct lq_lock_state *state, enum lq_goal goal,
                                              uint64_t deadline_ms);

/* Records that the lock was acquired. */
void lq_lock_state_granted(struct lq_lock_state *state, uint32_t lease_ms,
                           const struct lq_operation_outcome *outcome);

/* Records the slots that were granted. `pool` must come from lq_pool_cache_new_request. */
void lq_lock_state_set_slots(struct lq_lock_state *state, const struct lq_pool_request *pool);

/* These implement loquet_ticket_slots and loquet_ticket_items. */
const uint16_t *lq_lock_state_slots(const struct lq_lock_state *state, size_t *ret_count);
const char *const *lq_lock_state_items(const struct lq_lock_state *state, size_t *ret_count);

/* Starts automatic renewal. Returns false if it is already running, or if the lock is being
 * released or is not held. */
bool lq_lock_state_start_auto_renew(struct lq_lock_state *state, struct lq_core *core,
                                    uint64_t now_ms);

/* Stops automatic renewal. Does nothing if it is not running. */
void lq_lock_state_stop_auto_renew(struct lq_lock_state *state, struct lq_core *core);

/* Stops automatic renewal, and takes the lock off its client's lists. */
void lq_lock_state_detach(struct lq_lock_state *state, struct lq_core *core);

/* Stops automatic renewal, and releases the lock in the background unless it is certainly lost. */
void lq_lock_state_discard(struct lq_lock_state *state, struct lq_core *core, uint64_t now_ms);

/* Records that an auto-renewed lock was lost. */
void lq_lock_state_lose(struct lq_lock_state *state, enum loquet_loss loss);

/* Marks the lock as lost because a test double has taken it away. If the lock is being renewed
 * automatically, lq_core_take_lost returns its lease. */
void lq_lock_state_revoke(struct lq_lock_state *state, struct lq_core *core);

/* Records the start of a manual renewal, which may take effect at any time from `now_ms` on.
 * Automatic renewal pauses until it ends. `lease_ms` is 0 only if the lease is unknown. */
void lq_lock_state_begin_renewal(struct lq_lock_state *state, struct lq_core *core,
                                 uint32_t lease_ms, uint64_t now_ms);

/* Records the outcome of the manual renewal that started at `began_ms`. Changes the result from
 * RENEWED to INDETERMINATE in two cases:
 * - Another renewal asked for a shorter lease and got no response. A server may still execute it,
 *   which would override this renewal.
 * - This is the first renewal of a ticket from loquet_ticket_make, and one of its attempts got no
 *   response. A server may still execute that attempt. Other processes that use the same token
 *   cannot know about this risk. */
void lq_lock_state_end_renewal(struct lq_lock_state *state, struct lq_core *core, uint32_t lease_ms,
                               uint64_t began_ms, struct lq_operation_outcome *outcome);

/* Record the start and the result of a release. */
void lq_lock_state_begin_release(struct lq_lock_state *state, struct lq_core *core);
void lq_lock_state_end_release(struct lq_lock_state *state,
                               const struct lq_operation_outcome *outcome);

/* Returns a conservative estimate of when the lease expires. Returns 0 if the expiry is unknown, or
 * if the lock is lost or released. */
uint64_t lq_lock_state_ends_ms(const struct lq_lock_state *state);

/* Returns whether the lock is certainly held now. */
bool lq_lock_state_is_certain(const struct lq_lock_state *state, uint64_t now_ms);

#endif
