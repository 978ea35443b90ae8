/* What a client knows of one lock that it holds, or tries to release or renew: the inside of a
 * ticket, for all drivers. Pure. */
#ifndef LQ_LOCK_STATE_H
#define LQ_LOCK_STATE_H

#include "lq_core.h"
#include "lq_lease.h"

struct lq_lock_state {
    uint64_t token, owner; /* owner 0: unknown */
    struct lq_known known; /* ends_ms 0: nothing. While the lock is kept, `lease` is more recent */
    uint32_t lease_ms;
    uint32_t unanswered_ms; /* the shortest stray renewal; UINT32_MAX: none. `known.stray_ms` also
                               covers renewals that overlapped, and were all answered */
    bool kept;
    bool lost, released;
    bool gone;            /* the server said so, which is final, even if other answers come later */
    unsigned n_releasing; /* releases under way */
    unsigned n_renewing;  /* renewals by the caller under way */
    uint32_t renewing_ms; /* the shortest lease that they ask for */
    uint64_t cap_ms;      /* when that lease may end; LQ_NEVER: none is under way */
    struct lq_lease lease;
    size_t key_len;
    char *key; /* zero-terminated */
};

/* Begins without knowing anything of the lease. The key is copied. */
void lq_lock_state_init(struct lq_lock_state *state, const char *key, size_t key_len,
                        uint64_t token);

/* Frees what it holds. The lock must not be kept any more. */
void lq_lock_state_done(struct lq_lock_state *state);

/* Makes the order to release or renew the lock, to be given up at `deadline_ms`. */
struct lq_order lq_lock_state_params(const struct lq_lock_state *state, enum lq_goal goal,
                                     uint64_t deadline_ms);

/* The lock was acquired. */
void lq_lock_state_granted(struct lq_lock_state *state, uint32_t lease_ms,
                           const struct lq_operation_outcome *outcome);

/* Begins to renew the lock automatically; false when it is kept already, being released, or not
 * held. */
bool lq_lock_state_keep(struct lq_lock_state *state, struct lq_core *core, uint64_t now_ms);

/* Ends the automatic renewal. Does nothing when the lock is not kept. */
void lq_lock_state_unkeep(struct lq_lock_state *state, struct lq_core *core);

/* The lock was kept, and is lost. */
void lq_lock_state_lose(struct lq_lock_state *state, enum loquet_loss loss);

/* A renewal by the caller begins; it may take effect at any time from `now_ms` on. Until it ends
 * there is no automatic renewal. `lease_ms` is 0 only if nothing is known about the lease. */
void lq_lock_state_begin_renewal(struct lq_lock_state *state, struct lq_core *core,
                                 uint32_t lease_ms, uint64_t now_ms);

/* The caller's renewal that began at `began_ms` is over. Turns RENEWED into INDETERMINATE if a
 * shorter stray may still override it, or if it is the first renewal of a bare token and left a
 * stray itself: whoever else has the token can't allow for that. */
void lq_lock_state_end_renewal(struct lq_lock_state *state, struct lq_core *core, uint32_t lease_ms,
                               uint64_t began_ms, struct lq_operation_outcome *outcome);

/* A release begins, and ends. */
void lq_lock_state_begin_release(struct lq_lock_state *state, struct lq_core *core);
void lq_lock_state_end_release(struct lq_lock_state *state, enum loquet_result result);

/* The conservative end of the lease; 0: unknown, lost or released. */
uint64_t lq_lock_state_ends_ms(const struct lq_lock_state *state);

/* Whether the lock is certainly held now. */
bool lq_lock_state_is_certain(const struct lq_lock_state *state, uint64_t now_ms);

#endif
