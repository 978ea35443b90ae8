/* Claims in the reference model: what a lock knows about a claim, and how an attempt ends. No run
 * comes near the bounds on the number of records, so the model has none. */
#include "sim_reference_model_impl.h"

#include "lq_mem.h"

#include <string.h>

static bool is_same_claim(const struct lq_claim *a, const struct lq_claim *b)
{
    return a->attempt != 0 && memcmp(a->id, b->id, sizeof a->id) == 0;
}

static struct sim_model_record *find_record(const struct sim_model_lock *lock,
                                            const struct lq_claim *claim)
{
    for (size_t i = 0; i < lock->n_records; i++) {
        if (is_same_claim(&lock->records[i].claim, claim)) {
            return &lock->records[i];
        }
    }
    return NULL;
}

void sim_model_record(const struct sim_model *model, struct sim_model_lock *lock,
                      const struct lq_claim *claim, uint64_t arrival)
{
    struct sim_model_record *record;
    if (claim->attempt == 0) {
        return;
    }
    record = find_record(lock, claim);
    if (record == NULL) {
        lock->records = lq_realloc(lock->records, lock->n_records + 1, sizeof *lock->records);
        record = &lock->records[lock->n_records++];
    }
    *record = (struct sim_model_record){*claim, arrival, model->time_ms + SIM_RECORD_MS};
}

static struct sim_model_holder *find_holder(struct sim_model_holder *holders, size_t n,
                                            const struct lq_claim *claim)
{
    for (size_t i = 0; i < n; i++) {
        if (is_same_claim(&holders[i].claim, claim)) {
            return &holders[i];
        }
    }
    return NULL;
}

struct sim_model_claim sim_model_claim_of(const struct sim_model *model,
                                          const struct sim_model_lock *lock,
                                          const struct lq_claim *claim)
{
    const struct sim_model_record *record = find_record(lock, claim);
    struct sim_model_claim found = {.holder = find_holder(lock->holders, lock->n_holders, claim)};
    found.may_withdraw = found.holder != NULL && !found.holder->is_immune;
    if (found.holder == NULL) {
        found.holder = find_holder(lock->ended, lock->n_ended, claim);
    }
    if (found.holder != NULL) {
        found.attempt = found.holder->claim.attempt;
    }
    for (size_t i = 0; i < lock->n_waiters; i++) {
        if (is_same_claim(&lock->waiters[i].claim, claim)) {
            found.waiter = &lock->waiters[i];
            found.attempt = found.waiter->claim.attempt;
            found.arrival = found.waiter->arrival;
        }
    }
    if (record != NULL && model->time_ms < record->end_ms &&
        record->claim.attempt > found.attempt) {
        found.attempt = record->claim.attempt;
        found.arrival = record->arrival;
    }
    return found;
}

static void remove_superseded(struct sim_model *model, struct sim_model_lock *lock,
                              const struct sim_model_waiter *waiter)
{
    if (model->nodes[waiter->origin.node].is_open) {
        sim_model_outcome(model, LQ_OUTCOME_SUPERSEDED, waiter->origin, waiter->seq);
    }
    sim_model_leave(model, lock, (size_t)(waiter - lock->waiters), SIM_FACT_SUPERSEDED);
}

void sim_model_supersede(struct sim_model *model, struct sim_model_lock *lock,
                         const struct lq_claim *claim, const struct sim_model_claim *earlier)
{
    sim_model_record(model, lock, claim, 0);
    if (earlier->waiter != NULL) {
        remove_superseded(model, lock, earlier->waiter);
    } else if (earlier->holder != NULL && !earlier->may_withdraw) {
        earlier->holder->claim = (struct lq_claim){0};
        model->bytes -= LQ_HOLDER_CLAIM_BYTES;
    }
}

void sim_model_abandon(struct sim_model *model, struct sim_model_lock *lock,
                       const struct lq_command *command)
{
    struct sim_model_claim found = sim_model_claim_of(model, lock, &command->claim);
    sim_model_outcome(model, LQ_OUTCOME_ABANDONED, command->origin, command->seq);
    if (found.attempt > command->claim.attempt) {
        return;
    }
    sim_model_record(model, lock, &command->claim, 0);
    if (found.waiter != NULL) {
        remove_superseded(model, lock, found.waiter);
        sim_model_admit(model, lock, LQ_ADMIT_INLINE);
    } else if (found.may_withdraw) {
        sim_model_end(model, lock, found.holder, SIM_FACT_WITHDRAWN);
        sim_model_admit(model, lock, LQ_ADMIT_INLINE);
    }
}
