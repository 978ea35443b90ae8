/* Claims in the lock table (docs/internals/protocol.md, "Claims"). For one key, a claim has at most one holder
 * or waiter, and at most one record (lq_claim_records.h). Its latest attempt is the higher of theirs.
 *
 * An ACQUIRE whose attempt is not above the latest gets SUPERSEDED and changes nothing. Otherwise, if
 * its attempt is above 1, it leaves a record without a position, and ends the earlier attempt before
 * it is decided (lq_acquire.c):
 * - A waiter is removed, and gets SUPERSEDED unless its origin is closed. The acquire inherits its
 *   arrival number, or else that of the record. Waiters that now have room are left to ADMIT.
 * - A grant that is immune or has ended stays, and loses its claim.
 * - Any other grant is replaced in place. If lq_slots_admit_instead or the table's limits refuse
 *   that, the grant is ended as by a release, and the acquire has no position.
 *
 * An ABANDON gets ABANDONED. Unless its attempt is below the latest, it then leaves a record without
 * a position, and removes the waiter as CANCEL does (with SUPERSEDED), or ends a grant that is neither
 * immune nor ended as a release does.
 *
 * A waiter that is suspended, or dropped with its origin, leaves a record with its position. So does
 * an ACQUIRE that inherits a position and gets BUSY. */
#ifndef LQ_CLAIMS_H
#define LQ_CLAIMS_H

#include "lq_table_impl.h"

/* A position in a queue, which one attempt inherits from another. */
struct lq_position {
    uint64_t arrival;    /* the arrival number, or 0 for no position */
    uint64_t arrived_ms; /* as in struct lq_waiter */
};

#define LQ_NO_POSITION ((struct lq_position){0})

/* What the table knows of one claim. The pointers are valid until the table next changes. */
struct lq_claim_state {
    struct lq_grant *grant;
    struct lq_waiter *waiter;
    uint32_t attempt;            /* the latest attempt; 0 if the claim is unknown */
    struct lq_position position; /* what the next attempt inherits */
};

void lq_claims_init(struct lq_table *table);
void lq_claims_done(struct lq_table *table);

/* Looks up the claim of the current command. `lock` is the lock of its key, or NULL. */
struct lq_claim_state lq_claims_find(const struct lq_apply *apply, struct lq_lock *lock);

/* Returns true if `claim` is set, and a holder or waiter of `lock` has it. */
bool lq_claims_is_in_use(const struct lq_table *table, struct lq_lock *lock,
                         const struct lq_claim *claim);

/* Returns true if the attempt of the current link has an unexpired grant of the previous key. The
 * leader expires only a command's own key before it, so the table may still have an expired one. */
bool lq_claims_holds_previous(const struct lq_apply *apply);

/* Records the attempt of the current ACQUIRE, and retires the earlier attempt in `state`, except for
 * a grant that the claim may end. Returns that grant, which the caller must end or replace, or NULL. */
struct lq_grant *lq_claims_supersede(struct lq_apply *apply, struct lq_lock *lock,
                                     const struct lq_claim_state *state);

/* Applies an ABANDON command. */
void lq_claims_abandon(struct lq_apply *apply);

/* Records the attempt of the current command. */
void lq_claims_record_attempt(const struct lq_apply *apply, struct lq_position position);

/* Records the position of a waiter that is about to leave its queue, if it has a claim. */
void lq_claims_keep_position(struct lq_table *table, const struct lq_waiter *waiter);

/* Makes a grant immune to its claim, if it has one. */
void lq_claims_make_immune(struct lq_table *table, struct lq_lock *lock, struct lq_grant *grant);

/* These functions update the indexes and the state's size. Call them for every holder and waiter
 * that enters or leaves the table. */
void lq_claims_add_grant(struct lq_table *table, struct lq_grant *grant);
void lq_claims_remove_grant(struct lq_table *table, struct lq_grant *grant);
void lq_claims_add_waiter(struct lq_table *table, struct lq_waiter *waiter);
void lq_claims_remove_waiter(struct lq_table *table, struct lq_waiter *waiter);

#endif
