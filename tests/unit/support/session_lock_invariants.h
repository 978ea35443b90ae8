/* Checks the lock invariants across the responses of all clients: no token is issued twice, a key's
 * tokens increase, and a key never has more holders than the smallest limit of those without a pool,
 * nor a slot more than one. A
 * grant stops counting once it is released, has expired, could not be delivered, or was given up
 * through its claim. The responses
 * of one event loop iteration may be recorded in any order and are checked at its end. Tokens are
 * assumed to start at 1. */
#ifndef LQ_SESSION_LOCK_INVARIANTS_H
#define LQ_SESSION_LOCK_INVARIANTS_H

#include "lq_claim.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_grant {
    uint64_t deadline_ms;
    uint32_t lease_ms;
    uint16_t limit;
    uint64_t slots;
    bool is_known;    /* a grant response was seen */
    bool is_released; /* a release response was seen */
    bool is_lost;     /* the grant never reached its client, so the server may have released it */
    bool is_renewed;  /* renewed in the current event loop iteration */
    struct lq_claim claim;
    uint16_t key_len;
    uint8_t *key; /* owned by this struct */
};

/* The lease and the holder limit that an acquire requested, and the time at which it was granted.
 */
struct lq_grant_terms {
    uint64_t now_ms;
    uint32_t lease_ms;
    uint16_t limit;
    struct lq_claim claim;
    uint64_t slots; /* a bit for each slot below 63, and the last bit for all others */
};

/* A release or renewal seen in the current event loop iteration. */
struct lq_grant_change {
    uint64_t token;
    uint64_t now_ms; /* time of the renewal; 0 marks a release */
    uint32_t lease_ms;
};

struct lq_grants {
    struct lq_grant *by_token;
    size_t n;
    uint64_t *fresh; /* tokens granted in the current event loop iteration */
    size_t n_fresh;
    struct lq_grant_change *changes;
    size_t n_changes, cap_changes;
    struct lq_claim *given_up; /* these attempts and all earlier ones may have been ended */
    size_t n_given_up;
    bool has_pools;      /* a client has asked for a slot */
    uint64_t last_token; /* highest token seen in earlier event loop iterations */
};

void lq_grants_init(struct lq_grants *grants);
void lq_grants_done(struct lq_grants *grants);

/* Records a grant. Returns a description of the violated invariant, or NULL. */
const char *lq_grants_granted(struct lq_grants *grants, uint64_t token, const uint8_t *key,
                              uint16_t key_len, const struct lq_grant_terms *terms);

/* Records a renewal. A `lease_ms` of 0 keeps the current lease length. */
void lq_grants_renewed(struct lq_grants *grants, uint64_t token, uint64_t now_ms,
                       uint32_t lease_ms);

/* Records a release. */
void lq_grants_released(struct lq_grants *grants, uint64_t token);

/* Records that a grant never reached its client. */
void lq_grants_lost(struct lq_grants *grants, uint64_t token);

/* Records that an attempt of a claim was superseded or abandoned, with all earlier ones. */
void lq_grants_give_up(struct lq_grants *grants, const struct lq_claim *claim);

/* Checks the responses recorded for the event loop iteration at `now_ms`. Returns a description of
 * the violated invariant, or NULL. */
const char *lq_grants_check(struct lq_grants *grants, uint64_t now_ms);

#endif
