/* A simple model of the lock table, against which the simulator checks the real table. */
#include "sim_reference_model_impl.h"

#include "lq_heap.h"

static bool is_same(struct lq_origin_id a, struct lq_origin_id b)
{
    return a.node == b.node && a.incarnation == b.incarnation;
}

/* Finds the waiter that `origin` (a node incarnation) submitted with sequence number `seq`, or any
 * of its waiters if `seq` is 0. Returns its lock and sets `ret_at` to its index, or returns NULL. */
static struct sim_model_lock *find_waiter(struct sim_model *model, struct lq_origin_id origin,
                                          uint64_t seq, size_t *ret_at)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        struct sim_model_lock *lock = &model->locks[key];
        for (size_t i = 0; i < lock->n_waiters; i++) {
            if (is_same(lock->waiters[i].origin, origin) &&
                (seq == 0 || lock->waiters[i].seq == seq)) {
                *ret_at = i;
                return lock;
            }
        }
    }
    return NULL;
}

/* Drops the waiter that find_waiter finds. Returns false if there is none. */
static bool drop_waiter(struct sim_model *model, struct lq_origin_id origin, uint64_t seq)
{
    size_t at = 0;
    struct sim_model_lock *lock = find_waiter(model, origin, seq, &at);
    if (lock != NULL) {
        sim_model_leave(model, lock, at, SIM_FACT_DROPPED);
    }
    return lock != NULL;
}

static void drop_waiters(struct sim_model *model, struct lq_origin_id origin)
{
    while (drop_waiter(model, origin, 0)) {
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

void sim_model_recover(struct sim_model *model)
{
    for (uint32_t id = 0; id < SIM_MODEL_NODES; id++) {
        model->nodes[id].is_open = false;
        drop_waiters(model, (struct lq_origin_id){id, model->nodes[id].incarnation});
    }
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        struct lq_run_schedule *schedule = &model->locks[key].run.schedule;
        model->run_cases[SIM_RUN_SCHEDULE_LOST] += schedule->next_ms != 0;
        *schedule = (struct lq_run_schedule){0};
    }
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
        (void)drop_waiter(model, id, seq);
    }
    sim_model_outcome(model, LQ_OUTCOME_CLOSED, id, 0);
}

static void cancel(struct sim_model *model, const struct lq_command *command)
{
    size_t at = 0;
    struct sim_model_lock *lock =
        command->target == 0 ? NULL : find_waiter(model, command->origin, command->target, &at);
    if (lock == NULL) {
        sim_model_outcome(model, LQ_OUTCOME_NOT_QUEUED, command->origin, command->seq);
        return;
    }
    if (command->type == LQ_COMMAND_SUSPEND) {
        sim_model_record(model, lock, &lock->waiters[at].claim, lock->waiters[at].arrival);
    }
    sim_model_leave(model, lock, at, SIM_FACT_CANCELLED);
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
    return model->is_level_3 && max_ms != 0 && holder->lease_ms > sim_model_rounded(max_ms) &&
           holder->lease_ms > sim_model_rounded(max_ms - 1);
}

static size_t identity_len(const uint8_t *name, size_t len)
{
    size_t n = 0;
    while (n < len && name[n] != ' ') {
        n++;
    }
    return n;
}

static bool is_foreign(const struct sim_model *model, const struct sim_model_holder *holder,
                       const struct lq_command *command)
{
    const struct sim_model_name *name = holder->name == 0 ? NULL : &model->names[holder->name];
    size_t len = identity_len(command->name, command->name_len);
    return name != NULL && name->len > 0 && command->name_len > 0 &&
           (identity_len(name->text, name->len) != len ||
            memcmp(name->text, command->name, len) != 0);
}

static void renew(struct sim_model *model, struct sim_model_lock *lock,
                  const struct lq_command *command, const struct lq_table_limits *limits)
{
    const struct sim_model_holder *found = sim_model_find(lock, command->token);
    bool is_held = found != NULL && found->end_ms > model->time_ms, is_unchanged, is_shortened;
    struct sim_model_holder *holder;
    struct lq_outcome *outcome;
    uint32_t lease_ms;
    if (sim_model_is_too_long(command, limits) ||
        (is_held && command->lease_ms == 0 && is_current_lease_too_long(model, found, limits))) {
        sim_model_outcome(model, LQ_OUTCOME_TOO_LONG, command->origin, command->seq);
        return;
    }
    if (!is_held) {
        refuse(model, lock, command);
        return;
    }
    holder = &lock->holders[found - lock->holders];
    holder->is_immune = holder->is_immune || command->type != LQ_COMMAND_CONFIRM;
    lease_ms = command->lease_ms == 0 ? holder->lease_ms : sim_model_rounded(command->lease_ms);
    is_shortened = holder->end_ms > model->time_ms + lease_ms + 1;
    is_unchanged = command->type == LQ_COMMAND_EXTEND_ONLY && is_shortened;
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
                                     .is_imposed = is_shortened && !is_unchanged &&
                                                   is_foreign(model, holder, command),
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
    bool is_forced = command->type == LQ_COMMAND_FORCE_RELEASE, is_imposed;
    if (is_forced && command->token == 0 && lock->n_holders > 0) {
        holder = &lock->holders[0];
    }
    if (holder == NULL) {
        refuse(model, lock, command);
        return;
    }
    sim_model_outcome(model, LQ_OUTCOME_RELEASED, command->origin, command->seq);
    is_imposed = is_foreign(model, holder, command);
    sim_model_end(model, lock, holder, is_forced ? SIM_FACT_FORCED : SIM_FACT_RELEASED);
    model->facts[model->n_facts - 1].is_imposed = is_imposed;
    sim_model_admit(model, lock, LQ_ADMIT_INLINE);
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
        sim_model_admit(model, lock, LQ_ADMIT_INLINE);
    } else {
        sim_model_outcome(model, LQ_OUTCOME_STALE, command->origin, command->seq);
    }
}

static void change_reservation(struct sim_model *model, struct sim_model_lock *lock,
                               const struct lq_command *command)
{
    size_t n_before = lock->n_reservations;
    enum lq_reservation_result result = command->type == LQ_COMMAND_RESERVE
                                            ? sim_model_reserve(model, lock, command)
                                            : sim_model_unreserve(lock, command);
    sim_model_outcome(model, LQ_OUTCOME_RESERVATION, command->origin, command->seq)->cause = result;
    if (lock->n_reservations != n_before) {
        sim_model_admit(model, lock, LQ_ADMIT_INLINE);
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
        sim_model_acquire(model, lock, command, limits);
    } else if (lq_command_is_cancel(command->type)) {
        cancel(model, command);
    } else if (command->type == LQ_COMMAND_ABANDON) {
        sim_model_abandon(model, lock, command);
    } else if (lq_command_is_renewal(command->type)) {
        renew(model, lock, command, limits);
    } else if (command->type == LQ_COMMAND_WHO) {
        sim_model_outcome(model, LQ_OUTCOME_WHO, command->origin, command->seq);
    } else if (lq_command_is_reservation(command->type)) {
        change_reservation(model, lock, command);
    } else if (command->type == LQ_COMMAND_RUN) {
        enum lq_run_verdict verdict = sim_model_run_step(model, lock, command);
        sim_model_outcome(model, LQ_OUTCOME_RUN, command->origin, command->seq)->cause = verdict;
    } else {
        release(model, lock, command);
    }
}

const char *sim_model_apply(struct sim_model *model, const struct lq_command *command,
                            const struct lq_stamp *stamp)
{
    uint32_t key = 0;
    model->n_outcomes = model->n_facts = model->n_granted = 0;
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
