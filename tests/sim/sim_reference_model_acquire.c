/* The ACQUIRE command of the reference model. */
#include "sim_reference_model_impl.h"

#include "lq_frame.h"

/* Returns whether `used + more` is within `limit`. If not, records the limit in the model. */
static bool fits(struct sim_model *model, enum sim_model_limit which, uint64_t used, uint64_t more,
                 uint64_t limit)
{
    if (used + more > limit) {
        model->busy = which;
        return false;
    }
    return true;
}

/* Returns whether the acquire's identity may have it as one more holder or waiter. */
static bool fits_quota(struct sim_model *model, const struct sim_model_waiter *waiter,
                       const struct lq_quota *quota)
{
    uint64_t limit = sim_model_quota(model, waiter->name, quota);
    return limit == 0 || fits(model, SIM_LIMIT_QUOTA, sim_model_identity_locks(model, waiter->name),
                              waiter->count, limit);
}

uint32_t sim_model_rounded(uint32_t lease_ms)
{
    uint32_t step = 1;
    if (lease_ms % 1000 == 0 && lease_ms <= 255000) {
        return lease_ms;
    }
    while (lease_ms / step > 127) {
        step *= 2;
    }
    return (lease_ms + step - 1) / step * step;
}

bool sim_model_is_too_long(const struct lq_command *command, const struct lq_table_limits *limits)
{
    return limits->lease_ms != 0 && command->lease_ms > limits->lease_ms;
}

/* Returns whether the table's limits allow one more holder. */
static bool may_hold(struct sim_model *model, const struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter, const struct lq_table_limits *limits)
{
    uint64_t bytes =
        sim_model_holder_bytes(lock, waiter) + sim_model_name_bytes(model, waiter->name);
    if (!fits_quota(model, waiter, &limits->lock_quota)) {
        return false;
    }
    if (lock->is_counted) {
        return fits(model, SIM_LIMIT_SHARER_BYTES, model->bytes, bytes, limits->state_bytes);
    }
    return fits(model, SIM_LIMIT_KEYS, model->n_keys, 1, limits->keys) &&
           fits(model, SIM_LIMIT_KEY_BYTES, model->bytes, LQ_LOCK_BYTES + lock->key_len + bytes,
                limits->state_bytes);
}

/* Returns whether the table's limits allow one more waiter, which may be the first user of a reserved
 * key. */
static bool may_wait(struct sim_model *model, const struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter, const struct lq_table_limits *limits)
{
    uint64_t bytes = sim_model_waiter_bytes(model, lock, waiter) +
                     sim_model_name_bytes(model, waiter->name) +
                     (lock->is_counted ? 0 : LQ_LOCK_BYTES + lock->key_len);
    return fits_quota(model, waiter, &limits->lock_quota) &&
           (lock->is_counted || fits(model, SIM_LIMIT_KEYS, model->n_keys, 1, limits->keys)) &&
           fits(model, SIM_LIMIT_KEY_WAITERS, lock->n_waiters, 1, limits->waiters_per_key) &&
           fits(model, SIM_LIMIT_WAITERS, model->n_waiters, 1, limits->waiters) &&
           fits(model, SIM_LIMIT_WAITER_BYTES, model->bytes, bytes, limits->state_bytes);
}

static const enum lq_wire_reason causes[SIM_N_LIMITS] = {
    [SIM_LIMIT_QUOTA] = LQ_REASON_LOCK_QUOTA,
    [SIM_LIMIT_KEYS] = LQ_REASON_MAX_KEYS,
    [SIM_LIMIT_KEY_WAITERS] = LQ_REASON_MAX_WAITERS_PER_KEY,
    [SIM_LIMIT_WAITERS] = LQ_REASON_MAX_WAITERS,
    [SIM_LIMIT_KEY_BYTES] = LQ_REASON_MAX_STATE_BYTES,
    [SIM_LIMIT_SHARER_BYTES] = LQ_REASON_MAX_STATE_BYTES,
    [SIM_LIMIT_WAITER_BYTES] = LQ_REASON_MAX_STATE_BYTES,
    [SIM_LIMIT_POOL] = LQ_REASON_OTHER_POOL,
    [SIM_LIMIT_LIST] = LQ_REASON_NEEDS_LIST,
    [SIM_LIMIT_LINK] = LQ_REASON_NOT_LINKED,
};

static void report(struct sim_model *model, const struct sim_model_lock *lock,
                   const struct sim_model_waiter *waiter, uint8_t outcome, enum sim_fact_kind fact)
{
    sim_model_outcome(model, outcome, waiter->origin, waiter->seq)->cause =
        model->is_level_3 ? causes[model->busy] : LQ_REASON_NONE;
    sim_model_fact(model, (struct sim_fact){.kind = fact,
                                            .cause = (uint8_t)causes[model->busy],
                                            .count = waiter->pool != 0 ? waiter->count : 0,
                                            .limit = waiter->limit,
                                            .key = sim_model_key(model, lock),
                                            .owner = waiter->owner,
                                            .arrival = waiter->arrival});
}

/* Grants, queues or refuses an acquire that has its position. Returns false if a limit refused it. */
static bool decide(struct sim_model *model, struct sim_model_lock *lock,
                   const struct sim_model_waiter *waiter, const struct lq_command *command,
                   const struct lq_table_limits *limits)
{
    struct sim_slots slots;
    if (!sim_model_agrees(model, lock, command)) {
        model->busy = SIM_LIMIT_POOL;
        report(model, lock, waiter, LQ_OUTCOME_BUSY, SIM_FACT_BUSY);
        return true;
    }
    if (sim_model_may_grant(model, lock, waiter, &slots)) {
        if (may_hold(model, lock, waiter, limits)) {
            sim_model_learn_list(lock, command);
            sim_model_grant(model, lock, waiter, &slots);
            return true;
        }
    } else if (command->wait_ms == 0) {
        report(model, lock, waiter, LQ_OUTCOME_TIMEOUT, SIM_FACT_TIMEOUT);
        return true;
    } else if (may_wait(model, lock, waiter, limits)) {
        sim_model_learn_list(lock, command);
        sim_model_queue(model, lock, waiter);
        report(model, lock, waiter, LQ_OUTCOME_QUEUED, SIM_FACT_QUEUED);
        return true;
    }
    report(model, lock, waiter, LQ_OUTCOME_BUSY, SIM_FACT_BUSY);
    return false;
}

/* Returns whether the command is a link whose attempt lacks the previous key. */
static bool is_cut_off(const struct sim_model *model, const struct lq_command *command)
{
    const struct sim_model_holder *holder;
    if (!lq_command_is_link(command)) {
        return false;
    }
    holder = sim_model_claim_of(model, &model->locks[sim_key_of(command->list, command->list_len)],
                                &command->claim)
                 .holder;
    return holder == NULL || holder->claim.attempt != command->claim.attempt ||
           holder->end_ms <= model->time_ms;
}

static void decide_link(struct sim_model *model, struct sim_model_lock *lock,
                        const struct sim_model_waiter *waiter, const struct lq_command *command,
                        const struct lq_table_limits *limits)
{
    struct sim_slots slots;
    if (!is_cut_off(model, command) && sim_model_may_grant(model, lock, waiter, &slots) &&
        may_hold(model, lock, waiter, limits)) {
        sim_model_grant(model, lock, waiter, &slots);
    } else {
        model->busy = SIM_LIMIT_LINK;
        report(model, lock, waiter, LQ_OUTCOME_BUSY, SIM_FACT_BUSY);
    }
}

static bool has_reserved(const struct sim_model_lock *lock, const struct sim_model_holder *holder)
{
    bool is_found = sim_model_is_reserved(lock, LQ_NO_SLOT);
    for (size_t i = 0; i < holder->slots.n; i++) {
        is_found |= sim_model_is_reserved(lock, holder->slots.at[i]);
    }
    return is_found;
}

/* Returns whether `waiter` may take the place of `holder`. A change of name or value must not get
 * around the table's limits. */
static bool may_replace(const struct sim_model *model, const struct sim_model_holder *holder,
                        const struct sim_model_waiter *waiter, const struct lq_table_limits *limits)
{
    uint64_t quota = sim_model_quota(model, waiter->name, &limits->lock_quota);
    bool is_within_quota = quota == 0 ||
                           sim_model_shares_identity(model, holder->name, waiter->name) ||
                           sim_model_identity_locks(model, waiter->name) + waiter->count <= quota;
    bool has_bytes =
        model->bytes + sim_model_name_bytes(model, waiter->name) <= limits->state_bytes;
    return holder->limit == waiter->limit && holder->pool == waiter->pool &&
           sim_slots_weight(&holder->slots) == waiter->count &&
           (holder->name == waiter->name || (is_within_quota && has_bytes));
}

void sim_model_acquire(struct sim_model *model, struct sim_model_lock *lock,
                       const struct lq_command *command, const struct lq_table_limits *limits)
{
    struct sim_model_waiter waiter = {.origin = command->origin,
                                      .seq = command->seq,
                                      .owner = command->owner,
                                      .pool = command->pool,
                                      .lease_ms = sim_model_rounded(command->lease_ms),
                                      .limit = command->limit,
                                      .count = lq_command_count(command),
                                      .name = sim_model_name_of(model, command),
                                      .claim = command->claim};
    struct sim_model_claim earlier = {0};
    lock->key_len = command->key_len;
    if (command->claim.attempt != 0) {
        earlier = sim_model_claim_of(model, lock, &command->claim);
        if (command->claim.attempt <= earlier.attempt) {
            report(model, lock, &waiter, LQ_OUTCOME_SUPERSEDED, SIM_FACT_SUPERSEDED);
            return;
        }
    }
    if (sim_model_is_too_long(command, limits)) {
        report(model, lock, &waiter, LQ_OUTCOME_TOO_LONG, SIM_FACT_BUSY);
        return;
    }
    if (command->has_list && command->list_len == 0 &&
        !sim_model_knows(lock, (struct sim_pool){command->pool, command->limit})) {
        model->busy = SIM_LIMIT_LIST;
        report(model, lock, &waiter, LQ_OUTCOME_BUSY, SIM_FACT_BUSY);
        return;
    }
    if (command->claim.attempt > 1) {
        sim_model_supersede(model, lock, &command->claim, &earlier);
    }
    if (earlier.may_withdraw && !is_cut_off(model, command) &&
        !has_reserved(lock, earlier.holder) &&
        may_replace(model, earlier.holder, &waiter, limits)) {
        sim_model_learn_list(lock, command);
        sim_model_replace(model, lock, earlier.holder, &waiter);
        return;
    }
    if (earlier.may_withdraw) {
        sim_model_end(model, lock, earlier.holder, SIM_FACT_WITHDRAWN);
        sim_model_admit(model, lock, LQ_ADMIT_INLINE);
    }
    waiter.arrival = earlier.arrival != 0 ? earlier.arrival : ++model->last_arrival;
    if (lq_command_is_link(command)) {
        decide_link(model, lock, &waiter, command, limits);
    } else if (!decide(model, lock, &waiter, command, limits) && earlier.arrival != 0) {
        sim_model_record(model, lock, &command->claim, earlier.arrival);
    }
}
