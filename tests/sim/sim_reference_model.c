/* A simple model of the lock table, against which the simulator checks the real table. */
#include "sim_reference_model_impl.h"

#include "lq_frame.h"
#include "lq_heap.h"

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

/* Returns whether the identity of the client name `name` may have one more holder or waiter. */
static bool fits_quota(struct sim_model *model, size_t name, const struct lq_quota *quota)
{
    uint64_t limit = sim_model_quota(model, name, quota);
    return limit == 0 ||
           fits(model, SIM_LIMIT_QUOTA, sim_model_identity_locks(model, name), 1, limit);
}

/* Returns the lease length that the table stores. Whole seconds up to 255 are exact; other lengths
 * are rounded up to 7 significant bits. */
static uint32_t rounded(uint32_t lease_ms)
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

static bool is_too_long(const struct lq_command *command, const struct lq_table_limits *limits)
{
    return limits->lease_ms != 0 && command->lease_ms > limits->lease_ms;
}

/* Grants the lock immediately if the table's limits allow it. Returns whether it was granted. */
static bool get_at_once(struct sim_model *model, struct sim_model_lock *lock,
                        const struct sim_model_waiter *waiter, size_t key_len,
                        const struct lq_table_limits *limits)
{
    uint64_t bytes =
        sim_model_holder_bytes(lock, waiter->limit) + sim_model_name_bytes(model, waiter->name);
    if (!fits_quota(model, waiter->name, &limits->lock_quota)) {
        return false;
    }
    if (lock->n_holders + lock->n_ended > 0) {
        if (!fits(model, SIM_LIMIT_SHARER_BYTES, model->bytes, bytes, limits->state_bytes)) {
            return false;
        }
    } else if (!fits(model, SIM_LIMIT_KEYS, model->n_keys, 1, limits->keys) ||
               !fits(model, SIM_LIMIT_KEY_BYTES, model->bytes, LQ_LOCK_BYTES + key_len + bytes,
                     limits->state_bytes)) {
        return false;
    } else {
        lock->key_len = key_len;
        model->n_keys++;
        model->bytes += LQ_LOCK_BYTES + key_len;
    }
    sim_model_grant(model, lock, waiter);
    return true;
}

/* Returns whether the table's limits allow one more waiter. */
static bool may_wait(struct sim_model *model, const struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter, const struct lq_table_limits *limits)
{
    return fits_quota(model, waiter->name, &limits->lock_quota) &&
           fits(model, SIM_LIMIT_KEY_WAITERS, lock->n_waiters, 1, limits->waiters_per_key) &&
           fits(model, SIM_LIMIT_WAITERS, model->n_waiters, 1, limits->waiters) &&
           fits(model, SIM_LIMIT_WAITER_BYTES, model->bytes,
                sim_model_waiter_bytes(model, lock, waiter->name) +
                    sim_model_name_bytes(model, waiter->name),
                limits->state_bytes);
}

static const enum lq_wire_reason causes[SIM_N_LIMITS] = {
    [SIM_LIMIT_QUOTA] = LQ_REASON_LOCK_QUOTA,
    [SIM_LIMIT_KEYS] = LQ_REASON_MAX_KEYS,
    [SIM_LIMIT_KEY_WAITERS] = LQ_REASON_MAX_WAITERS_PER_KEY,
    [SIM_LIMIT_WAITERS] = LQ_REASON_MAX_WAITERS,
    [SIM_LIMIT_KEY_BYTES] = LQ_REASON_MAX_STATE_BYTES,
    [SIM_LIMIT_SHARER_BYTES] = LQ_REASON_MAX_STATE_BYTES,
    [SIM_LIMIT_WAITER_BYTES] = LQ_REASON_MAX_STATE_BYTES,
};

static void acquire(struct sim_model *model, struct sim_model_lock *lock,
                    const struct lq_command *command, const struct lq_table_limits *limits)
{
    struct sim_model_waiter waiter = {command->origin, command->seq,
                                      command->owner,  rounded(command->lease_ms),
                                      command->limit,  sim_model_name_of(model, command)};
    uint8_t outcome = LQ_OUTCOME_BUSY;
    enum sim_fact_kind fact = SIM_FACT_BUSY;
    if (is_too_long(command, limits)) {
        outcome = LQ_OUTCOME_TOO_LONG;
    } else if (lock->n_waiters == 0 && sim_model_has_room(lock, command->limit)) {
        if (get_at_once(model, lock, &waiter, command->key_len, limits)) {
            return;
        }
    } else if (command->wait_ms == 0) {
        outcome = LQ_OUTCOME_TIMEOUT;
        fact = SIM_FACT_TIMEOUT;
    } else if (may_wait(model, lock, &waiter, limits)) {
        sim_model_queue(model, lock, &waiter);
        outcome = LQ_OUTCOME_QUEUED;
        fact = SIM_FACT_QUEUED;
    }
    sim_model_outcome(model, outcome, command->origin, command->seq)->cause =
        model->is_level_3 ? causes[model->busy] : LQ_REASON_NONE;
    sim_model_fact(model, (struct sim_fact){.kind = fact,
                                            .limit = command->limit,
                                            .lease_ms = command->lease_ms,
                                            .key = sim_model_key(model, lock),
                                            .owner = command->owner});
}

static bool is_same(struct lq_origin_id a, struct lq_origin_id b)
{
    return a.node == b.node && a.incarnation == b.incarnation;
}

/* Removes the waiter that `origin` (a node incarnation) submitted with sequence number `seq`, or
 * any of its waiters if `seq` is 0. Returns the lock that the waiter was queued on, or NULL if
 * there is no such waiter. */
static struct sim_model_lock *drop_waiter(struct sim_model *model, struct lq_origin_id origin,
                                          uint64_t seq, enum sim_fact_kind kind)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        struct sim_model_lock *lock = &model->locks[key];
        for (size_t i = 0; i < lock->n_waiters; i++) {
            struct sim_model_waiter *waiter = &lock->waiters[i];
            if (is_same(waiter->origin, origin) && (seq == 0 || waiter->seq == seq)) {
                sim_model_fact(model,
                               (struct sim_fact){.kind = kind, .key = key, .owner = waiter->owner});
                sim_model_remove(model, lock, i);
                return lock;
            }
        }
    }
    return NULL;
}

static void drop_waiters(struct sim_model *model, struct lq_origin_id origin)
{
    while (drop_waiter(model, origin, 0, SIM_FACT_DROPPED) != NULL) {
    }
}

static void open_origin(struct sim_model *model, struct lq_origin_id id)
{
    struct sim_model_node *node = &model->nodes[id.node];
    bool is_higher = !node->is_known || id.incarnation > node->incarnation;
    if (is_higher) {
        drop_waiters(model, (struct lq_origin_id){id.node, node->incarnation});
        *node = (struct sim_model_node){true, true, id.incarnation, 0};
    }
    bool is_open = node->is_open && node->incarnation == id.incarnation;
    sim_model_outcome(model, is_open ? LQ_OUTCOME_OPENED : LQ_OUTCOME_REFUSED, id, 0);
}

static bool origin_is_open(const struct sim_model *model, struct lq_origin_id id)
{
    const struct sim_model_node *node = &model->nodes[id.node];
    return node->is_open && node->incarnation == id.incarnation;
}

/* Returns the lowest sequence number among the waiters of `origin`, or 0 if it has none. */
static uint64_t oldest_waiter(const struct sim_model *model, struct lq_origin_id origin)
{
    uint64_t seq = 0;
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        const struct sim_model_lock *lock = &model->locks[key];
        for (size_t i = 0; i < lock->n_waiters; i++) {
            if (is_same(lock->waiters[i].origin, origin) &&
                (seq == 0 || lock->waiters[i].seq < seq)) {
                seq = lock->waiters[i].seq;
            }
        }
    }
    return seq;
}

static void close_origin(struct sim_model *model, struct lq_origin_id id)
{
    uint64_t seq;
    if (origin_is_open(model, id)) {
        model->nodes[id.node].is_open = false;
    }
    for (int n = 0;
         (n < LQ_DROP_MAX || !model->is_level_3) && (seq = oldest_waiter(model, id)) != 0; n++) {
        (void)drop_waiter(model, id, seq, SIM_FACT_DROPPED);
    }
    sim_model_outcome(model, LQ_OUTCOME_CLOSED, id, 0);
}

static void cancel(struct sim_model *model, const struct lq_command *command)
{
    struct sim_model_lock *lock =
        command->target == 0
            ? NULL
            : drop_waiter(model, command->origin, command->target, SIM_FACT_CANCELLED);
    if (lock == NULL) {
        sim_model_outcome(model, LQ_OUTCOME_NOT_QUEUED, command->origin, command->seq);
        return;
    }
    sim_model_outcome(model, LQ_OUTCOME_CANCELLED, command->origin, command->target);
    sim_model_admit(model, lock, LQ_ADMIT_INLINE);
}

static void refuse(struct sim_model *model, struct sim_model_lock *lock,
                   const struct lq_command *command)
{
    sim_model_outcome(model, LQ_OUTCOME_NOT_HELD, command->origin, command->seq);
    sim_model_fact(model, (struct sim_fact){.kind = lq_command_is_renewal(command->type)
                                                        ? SIM_FACT_NOT_RENEWED
                                                        : SIM_FACT_NOT_RELEASED,
                                            .key = sim_model_key(model, lock),
                                            .token = command->token});
}

/* Returns whether the holder's lease length exceeds the configured maximum, so that a renewal
 * cannot reuse that length. The table stores lengths rounded up, so the comparison uses the rounded
 * maximum. */
static bool is_current_lease_too_long(const struct sim_model *model,
                                      const struct sim_model_holder *holder,
                                      const struct lq_table_limits *limits)
{
    uint32_t max_ms = (uint32_t)limits->lease_ms;
    return model->is_level_3 && max_ms != 0 && holder->lease_ms > rounded(max_ms) &&
           holder->lease_ms > rounded(max_ms - 1);
}

static void renew(struct sim_model *model, struct sim_model_lock *lock,
                  const struct lq_command *command, const struct lq_table_limits *limits)
{
    const struct sim_model_holder *found = sim_model_find(lock, command->token);
    bool is_held = found != NULL && found->end_ms > model->time_ms, is_unchanged;
    struct sim_model_holder *holder;
    struct lq_outcome *outcome;
    uint32_t lease_ms;
    if (is_too_long(command, limits) ||
        (is_held && command->lease_ms == 0 && is_current_lease_too_long(model, found, limits))) {
        sim_model_outcome(model, LQ_OUTCOME_TOO_LONG, command->origin, command->seq);
        return;
    }
    if (!is_held) {
        refuse(model, lock, command);
        return;
    }
    holder = &lock->holders[found - lock->holders];
    lease_ms = command->lease_ms == 0 ? holder->lease_ms : rounded(command->lease_ms);
    is_unchanged =
        command->type == LQ_COMMAND_EXTEND_ONLY && holder->end_ms > model->time_ms + lease_ms + 1;
    if (!is_unchanged) {
        holder->lease_ms = lease_ms;
        holder->end_ms = model->time_ms + lease_ms + 1;
    }
    outcome = sim_model_outcome(model, is_unchanged ? LQ_OUTCOME_UNCHANGED : LQ_OUTCOME_RENEWED,
                                command->origin, command->seq);
    outcome->lease_ms = lease_ms;
    outcome->token = command->token;
    outcome->stamp_ms = model->time_ms;
    sim_model_fact(model,
                   (struct sim_fact){.kind = is_unchanged ? SIM_FACT_UNCHANGED : SIM_FACT_RENEWED,
                                     .limit = holder->limit,
                                     .lease_ms = holder->lease_ms,
                                     .key = sim_model_key(model, lock),
                                     .owner = holder->owner,
                                     .token = holder->token});
}

static void release(struct sim_model *model, struct sim_model_lock *lock,
                    const struct lq_command *command)
{
    const struct sim_model_holder *holder = sim_model_find(lock, command->token);
    bool is_forced = command->type == LQ_COMMAND_FORCE_RELEASE;
    if (is_forced && command->token == 0 && lock->n_holders > 0) {
        holder = &lock->holders[0];
    }
    if (holder == NULL) {
        refuse(model, lock, command);
        return;
    }
    sim_model_outcome(model, LQ_OUTCOME_RELEASED, command->origin, command->seq);
    sim_model_end(model, lock, holder, is_forced ? SIM_FACT_FORCED : SIM_FACT_RELEASED);
    sim_model_grant_next(model, lock);
}

/* Ends all expired leases on the key. Below feature level 3, the command has no effect unless its
 * token belongs to one of those leases. From level 3 on, it removes only one holder. */
static void expire(struct sim_model *model, struct sim_model_lock *lock,
                   const struct lq_command *command)
{
    bool has_effect = lock->n_ended > 0;
    for (size_t i = 0; i < lock->n_holders; i++) {
        has_effect |= lock->holders[i].end_ms <= model->time_ms &&
                      (model->is_level_3 || lock->holders[i].token == command->token);
    }
    if (has_effect) {
        sim_model_outcome(model, LQ_OUTCOME_EXPIRED, command->origin, command->seq);
        for (size_t i = lock->n_holders; i > 0; i--) {
            if (lock->holders[i - 1].end_ms <= model->time_ms) {
                sim_model_end_later(model, lock, &lock->holders[i - 1]);
            }
        }
        do {
            sim_model_remove_ended(model, lock, command->token);
        } while (lock->n_ended > 0 && !model->is_level_3);
        sim_model_grant_next(model, lock);
    } else {
        sim_model_outcome(model, LQ_OUTCOME_STALE, command->origin, command->seq);
    }
}

static void from_origin(struct sim_model *model, struct sim_model_lock *lock,
                        const struct lq_command *command, const struct lq_table_limits *limits)
{
    struct sim_model_node *node = &model->nodes[command->origin.node];
    if (!origin_is_open(model, command->origin) || command->seq != node->last_seq + 1) {
        sim_model_outcome(model, LQ_OUTCOME_SKIPPED, command->origin, command->seq);
        return;
    }
    node->last_seq++;
    if (command->type == LQ_COMMAND_ACQUIRE) {
        acquire(model, lock, command, limits);
    } else if (command->type == LQ_COMMAND_CANCEL) {
        cancel(model, command);
    } else if (lq_command_is_renewal(command->type)) {
        renew(model, lock, command, limits);
    } else if (command->type == LQ_COMMAND_WHO) {
        sim_model_outcome(model, LQ_OUTCOME_WHO, command->origin, command->seq);
    } else {
        release(model, lock, command);
    }
}

const char *sim_model_apply(struct sim_model *model, const struct lq_command *command,
                            const struct lq_stamp *stamp)
{
    uint32_t key = 0;
    model->n_outcomes = model->n_facts = 0;
    model->busy = SIM_LIMIT_NONE;
    if (stamp->time_ms < model->time_ms) {
        return "cluster time went backward";
    }
    model->time_ms = stamp->time_ms;
    if (command->key_len > 0) {
        key = sim_key_of(command->key, command->key_len);
    }
    if (key == SIM_KEY_UNKNOWN) {
        return "unknown key";
    }
    if (command->origin.node >= SIM_MODEL_NODES) {
        return "unknown origin node";
    }
    if (command->type == LQ_COMMAND_EXPIRE) {
        expire(model, &model->locks[key], command);
    } else if (command->type == LQ_COMMAND_ADMIT) {
        sim_model_outcome(model, LQ_OUTCOME_ADMITTED, command->origin, command->seq);
        sim_model_admit(model, &model->locks[key], LQ_ADMIT_MAX);
    } else if (command->type == LQ_COMMAND_ORIGIN_OPEN) {
        open_origin(model, command->origin);
    } else if (command->type == LQ_COMMAND_ORIGIN_CLOSE) {
        close_origin(model, command->origin);
    } else {
        from_origin(model, &model->locks[key], command, &stamp->limits);
    }
    return NULL;
}
