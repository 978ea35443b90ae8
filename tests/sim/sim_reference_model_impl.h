/* Internals of the reference model. sim_reference_model_state.c has the state updates, and the other
 * files decide what each command does. */
#ifndef SIM_REFERENCE_MODEL_IMPL_H
#define SIM_REFERENCE_MODEL_IMPL_H

#include "lq_run_step.h"
#include "lq_table_pools.h"
#include "sim_reference_model.h"

/* These two functions add to the results of the current command. The first adds an outcome, and the
 * second adds a fact (a state change that the simulator's checks examine). */
struct lq_outcome *sim_model_outcome(struct sim_model *model, uint8_t kind,
                                     struct lq_origin_id origin, uint64_t seq);
void sim_model_fact(struct sim_model *model, struct sim_fact fact);

uint32_t sim_model_key(const struct sim_model *model, const struct sim_model_lock *lock);

/* Returns the index of the command's client name and value, adding the pair if it is new. */
size_t sim_model_name_of(struct sim_model *model, const struct lq_command *command);

/* For the identity of a client name, these two functions return its lock quota (0 if it has none),
 * and what its holders and waiters count toward that. */
uint64_t sim_model_quota(const struct sim_model *model, size_t name, const struct lq_quota *quota);
uint64_t sim_model_identity_locks(const struct sim_model *model, size_t name);

/* These functions return how many bytes the state grows by: for one more use of a client name and
 * value, and, apart from that use and the lock, for one more waiter or holder. */
uint64_t sim_model_name_bytes(const struct sim_model *model, size_t name);
uint64_t sim_model_waiter_bytes(const struct sim_model *model, const struct sim_model_lock *lock,
                                const struct sim_model_waiter *waiter);
uint64_t sim_model_holder_bytes(const struct sim_model_lock *lock,
                                const struct sim_model_waiter *to);

/* Returns whether two client names have the same identity. The second must not be anonymous. */
bool sim_model_shares_identity(const struct sim_model *model, size_t name, size_t other);

void sim_model_grant(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *to, const struct sim_slots *slots);

/* Ends the grant of `holder` and gives its place to `to`, which has the same limit, pool and count. */
void sim_model_replace(struct sim_model *model, struct sim_model_lock *lock,
                       const struct sim_model_holder *holder, const struct sim_model_waiter *to);

/* Removes `holder` from the lock, and reports the removal to the simulator's checks. `kind` tells
 * why the grant ended. */
void sim_model_end(struct sim_model *model, struct sim_model_lock *lock,
                   const struct sim_model_holder *holder, enum sim_fact_kind kind);

/* Like sim_model_end for an expired lease, but keeps the holder's bytes by moving it to `ended`. */
void sim_model_end_later(struct sim_model *model, struct sim_model_lock *lock,
                         const struct sim_model_holder *holder);

/* Removes the ended holder with `token`, or else the oldest ended holder. */
void sim_model_remove_ended(struct sim_model *model, struct sim_model_lock *lock, uint64_t token);

/* Inserts the waiter in the order of arrival. */
void sim_model_queue(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter);

/* Removes a waiter without granting it. `kind` tells why. A dropped waiter keeps its position. */
void sim_model_leave(struct sim_model *model, struct sim_model_lock *lock, size_t at,
                     enum sim_fact_kind kind);

/* Grants the lock to waiters while the command has granted fewer than `max` slots, and frees the key
 * if nobody is left. */
void sim_model_admit(struct sim_model *model, struct sim_model_lock *lock, size_t max);

/* ---- sim_reference_model_admission.c */

/* Returns the lowest slots from `from` on that `to` could use, which may be too few. */
struct sim_slots sim_model_free_slots(const struct sim_model_lock *lock,
                                      const struct sim_model_waiter *to, uint16_t from);

/* Returns whether `to`, which has its position, may be granted now, and with which slots. */
bool sim_model_may_grant(const struct sim_model *model, const struct sim_model_lock *lock,
                         const struct sim_model_waiter *to, struct sim_slots *ret_slots);

/* Returns the first waiter that may be granted now, or NULL. */
const struct sim_model_waiter *sim_model_next_waiter(const struct sim_model *model,
                                                     const struct sim_model_lock *lock,
                                                     struct sim_slots *ret_slots);

/* ---- sim_reference_model_pools.c */

/* Returns whether the command has no pool, or one that provably agrees with those of the key. */
bool sim_model_agrees(const struct sim_model *model, const struct sim_model_lock *lock,
                      const struct lq_command *command);

/* Makes the command's list, if it has one, the key's, unless it is a prefix of that. */
void sim_model_learn_list(struct sim_model_lock *lock, const struct lq_command *command);

enum lq_reservation_result sim_model_reserve(const struct sim_model *model,
                                             struct sim_model_lock *lock,
                                             const struct lq_command *command);
enum lq_reservation_result sim_model_unreserve(struct sim_model_lock *lock,
                                               const struct lq_command *command);

/* ---- sim_reference_model_acquire.c */

/* Returns the lease length that the table stores. Whole seconds up to 255 are exact; other lengths
 * are rounded up to 7 significant bits. */
uint32_t sim_model_rounded(uint32_t lease_ms);

bool sim_model_is_too_long(const struct lq_command *command, const struct lq_table_limits *limits);

void sim_model_acquire(struct sim_model *model, struct sim_model_lock *lock,
                       const struct lq_command *command, const struct lq_table_limits *limits);

/* ---- sim_reference_model_claims.c */

/* Records an attempt, with the position `arrival` or 0. Does nothing if `claim` is not set. */
void sim_model_record(const struct sim_model *model, struct sim_model_lock *lock,
                      const struct lq_claim *claim, uint64_t arrival);

/* Records the attempt `claim` and ends the earlier one, unless that has a grant that it may withdraw. */
void sim_model_supersede(struct sim_model *model, struct sim_model_lock *lock,
                         const struct lq_claim *claim, const struct sim_model_claim *earlier);

void sim_model_abandon(struct sim_model *model, struct sim_model_lock *lock,
                       const struct lq_command *command);

/* ---- sim_reference_model_runs.c */

enum lq_run_verdict sim_model_run_step(struct sim_model *model, struct sim_model_lock *lock,
                                       const struct lq_command *command);

bool sim_model_is_this_run(const struct sim_model_run *run, const struct lq_run_step *step);

/* ---- sim_reference_model_past_runs.c */

/* Makes the changes of feature level 8 to a record, just before `step` starts an attempt. */
void sim_model_keep_past(struct sim_model *model, struct sim_model_run *run,
                         const struct lq_run_step *step, uint64_t wall_ms);

#endif
