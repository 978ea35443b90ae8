/* What the client knows about one lock that it holds, releases or renews. This is the state behind
 * a ticket in both the blocking and the libuv client. It does no I/O.
 *
 * A stray renewal is one that was sent but not answered. A server may still execute it at any time,
 * and so shorten a later, longer lease. */
#ifndef LQ_LOCK_STATE_H
#define LQ_LOCK_STATE_H

#include "lq_core.h"
#include "lq_lease.h"

struct lq_lock_state {
    uint64_t token, owner; /* `owner` is 0 if unknown */
    /* What is known about the lease; `known.ends_ms` is 0 if the expiry is unknown. While automatic
     * renewal runs, the `lease` field below is more up to date. */
    struct lq_lease_info known;
    uint32_t lease_ms;
    /* The shortest lease requested by any renewal that got no response, or UINT32_MAX if there is
     * none. `known.stray_ms` is the same minimum over a larger set. That set also includes answered
     * renewals that overlapped in time, because a server may have executed them in either order. */
    uint32_t unanswered_ms;
    bool kept;
    bool lost, released;
    bool loss_confirmed;  /* a server reported the lock as lost; this is final */
    unsigned n_releasing; /* number of releases in progress */
    unsigned n_renewing;  /* number of manual renewals in progress */
    uint32_t renewing_ms; /* the shortest lease that a manual renewal in progress requests */
    /* A manual renewal in progress may shorten the lease. This is the earliest expiry that could
     * result, or LQ_NEVER. */
    uint64_t cap_ms;
    struct lq_lease lease;
    size_t key_len;
    char *key; /* NUL-terminated */
};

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

/* Starts automatic renewal. Returns false if it is already running, or if the lock is being
 * released or is not held. */
bool lq_lock_state_start_auto_renew(struct lq_lock_state *state, struct lq_core *core,
                                    uint64_t now_ms);

/* Stops automatic renewal. Does nothing if it is not running. */
void lq_lock_state_stop_auto_renew(struct lq_lock_state *state, struct lq_core *core);

/* Records that an auto-renewed lock was lost. */
void lq_lock_state_lose(struct lq_lock_state *state, enum loquet_loss loss);

/* Records the start of a manual renewal, which may take effect at any time from `now_ms` on.
 * Automatic renewal pauses until it ends. `lease_ms` is 0 only if the lease is unknown. */
void lq_lock_state_begin_renewal(struct lq_lock_state *state, struct lq_core *core,
                                 uint32_t lease_ms, uint64_t now_ms);

/* Records the outcome of the manual renewal that started at `began_ms`. Changes RENEWED to
 * INDETERMINATE in two cases:
 * - An unanswered renewal for a shorter lease may still override this renewal.
 * - This is the first renewal of a ticket from loquet_ticket_make, and it had to be resent because
 *   an attempt got no response. A server may still execute the unanswered attempt, and other
 *   processes that use the token cannot know that. */
void lq_lock_state_end_renewal(struct lq_lock_state *state, struct lq_core *core, uint32_t lease_ms,
                               uint64_t began_ms, struct lq_operation_outcome *outcome);

/* Record the start and the result of a release. */
void lq_lock_state_begin_release(struct lq_lock_state *state, struct lq_core *core);
void lq_lock_state_end_release(struct lq_lock_state *state, enum loquet_result result);

/* Returns a conservative estimate of when the lease expires. Returns 0 if the expiry is unknown, or
 * if the lock is lost or released. */
uint64_t lq_lock_state_ends_ms(const struct lq_lock_state *state);

/* Returns whether the lock is certainly held now. */
bool lq_lock_state_is_certain(const struct lq_lock_state *state, uint64_t now_ms);

#endif
