/* Inside of the plain lock table: its state, which sim_check_model_state.c changes and
 * sim_check_model.c decides about. */
#ifndef SIM_CHECK_MODEL_IMPL_H
#define SIM_CHECK_MODEL_IMPL_H

#include "sim_check_model.h"

/* Adds an outcome for this command, or a fact. */
struct lq_outcome *sim_model_outcome(struct sim_model *model, uint8_t kind,
                                     struct lq_origin_id origin, uint64_t seq);
void sim_model_fact(struct sim_model *model, struct sim_fact fact);

uint32_t sim_model_key(const struct sim_model *model, const struct sim_model_lock *lock);

/* The place of the command's name, which may be new. */
size_t sim_model_name_of(struct sim_model *model, const struct lq_command *command);

/* What one more with this name adds to the size, and one more holder, its lock and name aside. */
uint64_t sim_model_name_bytes(const struct sim_model *model, size_t name);
uint64_t sim_model_holder_bytes(uint16_t limit);

/* Whether the holders and one more are no more than the smallest limit among them all. */
bool sim_model_has_room(const struct sim_model_lock *lock, uint16_t limit);

void sim_model_grant(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *to);

/* The grant of this holder ends, in this way. */
void sim_model_end(struct sim_model *model, struct sim_model_lock *lock,
                   const struct sim_model_holder *holder, enum sim_fact_kind kind);

/* After that: others come in, or the key is free. */
void sim_model_grant_next(struct sim_model *model, struct sim_model_lock *lock);

void sim_model_queue(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter);
void sim_model_remove(struct sim_model *model, struct sim_model_lock *lock, size_t at);

/* Whoever is at the head of the queue is granted while there is room, at most `max` of them. */
void sim_model_admit(struct sim_model *model, struct sim_model_lock *lock, int max);

#endif
