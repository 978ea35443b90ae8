/* State updates of the reference model: client names, holders, waiters and their size in bytes. */
#include "sim_reference_model_impl.h"

#include "lq_heap.h"
#include "lq_mem.h"

#include <string.h>

void sim_model_done(struct sim_model *model)
{
    for (size_t key = 0; key < SIM_KEYS; key++) {
        lq_free(model->locks[key].holders);
        lq_free(model->locks[key].ended);
        lq_free(model->locks[key].waiters);
        lq_free(model->locks[key].records);
        lq_free(model->locks[key].list);
        lq_free(model->locks[key].reservations);
        lq_free(model->locks[key].run.rows);
    }
    for (size_t i = 1; i <= model->n_names; i++) {
        lq_free(model->names[i].value);
    }
    lq_free(model->names);
    lq_free(model->outcomes);
    lq_free(model->facts);
}

void sim_model_raise(struct sim_model *model, uint8_t level, uint64_t token)
{
    model->is_level_2 = true;
    model->is_level_3 = level >= 3;
    model->is_level_4 = level >= 4;
    model->is_level_5 = level >= 5;
    model->is_level_6 = level >= 6;
    model->is_level_7 = level >= 7;
    model->is_level_8 = level >= 8;
    model->last_token = token > model->last_token ? token : model->last_token;
}

struct lq_outcome *sim_model_outcome(struct sim_model *model, uint8_t kind,
                                     struct lq_origin_id origin, uint64_t seq)
{
    if (model->n_outcomes == model->cap_outcomes) {
        model->cap_outcomes = 2 * model->cap_outcomes + 8;
        model->outcomes = lq_realloc(model->outcomes, model->cap_outcomes, sizeof *model->outcomes);
    }
    model->outcomes[model->n_outcomes] =
        (struct lq_outcome){.kind = kind, .origin = origin, .seq = seq};
    return &model->outcomes[model->n_outcomes++];
}

void sim_model_fact(struct sim_model *model, struct sim_fact fact)
{
    if (model->n_facts == model->cap_facts) {
        model->cap_facts = 2 * model->cap_facts + 8;
        model->facts = lq_realloc(model->facts, model->cap_facts, sizeof *model->facts);
    }
    model->facts[model->n_facts++] = fact;
}

uint32_t sim_model_key(const struct sim_model *model, const struct sim_model_lock *lock)
{
    return (uint32_t)(lock - model->locks);
}

/* ---- Client names and values. Each distinct pair counts once toward the state size, and its value
 * with each use. */

static bool is_pair_of(const struct sim_model_name *name, const struct lq_command *command)
{
    return name->len == command->name_len && name->value_len == command->value_len &&
           (name->len == 0 || memcmp(name->text, command->name, name->len) == 0) &&
           (name->value_len == 0 || memcmp(name->value, command->value, name->value_len) == 0);
}

size_t sim_model_name_of(struct sim_model *model, const struct lq_command *command)
{
    struct sim_model_name name = {.len = command->name_len, .value_len = command->value_len};
    if (name.len == 0 && name.value_len == 0) {
        return 0;
    }
    for (size_t at = model->n_names; at > 0; at--) {
        if (is_pair_of(&model->names[at], command)) {
            return at;
        }
    }
    if (name.len > 0) {
        memcpy(name.text, command->name, name.len);
    }
    if (name.value_len > 0) {
        name.value = memcpy(lq_malloc(name.value_len), command->value, name.value_len);
    }
    model->names = lq_realloc(model->names, ++model->n_names + 1, sizeof *model->names);
    model->names[model->n_names] = name;
    return model->n_names;
}

static uint64_t value_bytes(const struct sim_model *model, size_t name)
{
    return name == 0 ? 0 : model->names[name].value_len;
}

uint64_t sim_model_name_bytes(const struct sim_model *model, size_t name)
{
    bool is_new = name != 0 && model->names[name].count == 0;
    return (is_new ? LQ_NAME_BYTES + (uint64_t)model->names[name].len : 0) +
           value_bytes(model, name);
}

uint64_t sim_model_waiter_bytes(const struct sim_model *model, const struct sim_model_lock *lock,
                                const struct sim_model_waiter *waiter)
{
    return lq_waiter_bytes(lock->key_len) + value_bytes(model, waiter->name) +
           (waiter->claim.attempt != 0 ? LQ_WAITER_CLAIM_BYTES : 0) +
           (waiter->count > 1 ? (uint64_t)LQ_SLOT_BYTES * (waiter->count - 1U) : 0);
}

static bool has_identity(const struct sim_model_name *name, const uint8_t *identity, size_t len)
{
    return name->len >= len && memcmp(name->text, identity, len) == 0 &&
           (name->len == len || name->text[len] == ' ');
}

uint64_t sim_model_quota(const struct sim_model *model, size_t name, const struct lq_quota *quota)
{
    struct lq_reader reader = lq_reader_of(quota->overrides, quota->overrides_len);
    if (name == 0 || model->names[name].len == 0) {
        return 0;
    }
    while (reader.left > 0) {
        uint8_t len = lq_read_u8(&reader);
        const uint8_t *identity = lq_read_bytes(&reader, len);
        uint32_t limit = lq_read_u32(&reader);
        if (identity != NULL && has_identity(&model->names[name], identity, len)) {
            return limit;
        }
    }
    return quota->limit;
}

bool sim_model_shares_identity(const struct sim_model *model, size_t name, size_t other)
{
    const struct sim_model_name *own = &model->names[other];
    size_t len = 0;
    while (len < own->len && own->text[len] != ' ') {
        len++;
    }
    return name != 0 && has_identity(&model->names[name], own->text, len);
}

uint64_t sim_model_identity_locks(const struct sim_model *model, size_t name)
{
    uint64_t sum = 0;
    for (size_t i = 1; i <= model->n_names; i++) {
        if (model->names[i].count > 0 && sim_model_shares_identity(model, i, name)) {
            sum += model->names[i].weight;
        }
    }
    return sum;
}

static void take_name(struct sim_model *model, size_t name, uint8_t weight)
{
    model->bytes += sim_model_name_bytes(model, name);
    if (name != 0) {
        model->names[name].count++;
        model->names[name].weight += weight;
    }
}

static void drop_name(struct sim_model *model, size_t name, uint8_t weight)
{
    if (name != 0) {
        model->names[name].count--;
        model->names[name].weight -= weight;
    }
    model->bytes -= sim_model_name_bytes(model, name);
}

/* ---- The holders of a lock in the model. */

const struct sim_model_holder *sim_model_find(const struct sim_model_lock *lock, uint64_t token)
{
    for (size_t i = 0; i < lock->n_holders; i++) {
        if (lock->holders[i].token == token) {
            return &lock->holders[i];
        }
    }
    return NULL;
}

uint16_t sim_model_limit(const struct sim_model_lock *lock)
{
    uint16_t limit = UINT16_MAX;
    for (size_t i = 0; i < lock->n_holders; i++) {
        limit = lock->holders[i].limit < limit ? lock->holders[i].limit : limit;
    }
    return limit;
}

static bool will_be_shared(const struct sim_model_lock *lock, const struct sim_model_waiter *to)
{
    return lock->n_holders + lock->n_ended == 0 ? to->limit > 1 || to->pool != 0 : lock->is_shared;
}

static uint64_t grant_bytes(bool is_shared, const struct lq_claim *claim, uint64_t n_slots)
{
    return n_slots * LQ_SLOT_BYTES + (is_shared ? LQ_SHARER_BYTES : 0U) +
           (claim->attempt != 0 ? LQ_HOLDER_CLAIM_BYTES : 0U);
}

uint64_t sim_model_holder_bytes(const struct sim_model_lock *lock,
                                const struct sim_model_waiter *to)
{
    return grant_bytes(will_be_shared(lock, to), &to->claim, to->pool != 0 ? to->count : 0);
}

/* A key counts while it has a holder, even an ended one, or a waiter. */
static void count_key(struct sim_model *model, struct sim_model_lock *lock)
{
    bool is_used = lock->n_holders + lock->n_ended + lock->n_waiters > 0;
    if (is_used && !lock->is_counted) {
        model->n_keys++;
        model->bytes += LQ_LOCK_BYTES + lock->key_len;
    } else if (!is_used && lock->is_counted) {
        model->n_keys--;
        model->bytes -= LQ_LOCK_BYTES + lock->key_len;
    }
    lock->is_counted = is_used;
}

static void add_holder(struct sim_model *model, struct sim_model_lock *lock,
                       const struct sim_model_waiter *to, const struct sim_slots *slots)
{
    struct lq_outcome *outcome;
    for (uint32_t i = 1; i < slots->n; i++) {
        outcome = sim_model_outcome(model, LQ_OUTCOME_SLOT, to->origin, to->seq);
        outcome->slot = slots->at[i];
        outcome->lease_ms = i;
    }
    outcome = sim_model_outcome(model, LQ_OUTCOME_GRANTED, to->origin, to->seq);
    outcome->slot = slots->n > 0 ? slots->at[0] : 0;
    if (lock->n_holders == lock->cap_holders) {
        lock->cap_holders = 2 * lock->cap_holders + 4;
        lock->holders = lq_realloc(lock->holders, lock->cap_holders, sizeof *lock->holders);
    }
    lock->holders[lock->n_holders++] =
        (struct sim_model_holder){.token = ++model->last_token,
                                  .owner = to->owner,
                                  .granted_ms = model->is_level_2 ? model->time_ms : LQ_NEVER,
                                  .end_ms = model->time_ms + to->lease_ms + 1,
                                  .lease_ms = to->lease_ms,
                                  .limit = to->limit,
                                  .pool = to->pool,
                                  .slots = *slots,
                                  .name = to->name,
                                  .claim = to->claim};
    model->bytes += grant_bytes(lock->is_shared, &to->claim, slots->n);
    model->n_granted += to->count;
    take_name(model, to->name, to->count);
    outcome->token = model->last_token;
    outcome->lease_ms = to->lease_ms;
    outcome->stamp_ms = model->time_ms;
    sim_model_fact(model, (struct sim_fact){.kind = SIM_FACT_GRANTED,
                                            .slots = *slots,
                                            .limit = to->limit,
                                            .lease_ms = to->lease_ms,
                                            .key = sim_model_key(model, lock),
                                            .owner = to->owner,
                                            .token = model->last_token,
                                            .arrival = to->arrival});
}

void sim_model_grant(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *to, const struct sim_slots *slots)
{
    lock->is_shared = will_be_shared(lock, to);
    add_holder(model, lock, to, slots);
    count_key(model, lock);
}

void sim_model_replace(struct sim_model *model, struct sim_model_lock *lock,
                       const struct sim_model_holder *holder, const struct sim_model_waiter *to)
{
    struct sim_slots slots = holder->slots;
    sim_model_end(model, lock, holder, SIM_FACT_WITHDRAWN);
    if (!model->is_level_5) {
        slots = sim_model_free_slots(lock, to, 0);
    }
    add_holder(model, lock, to, &slots);
}

static void remove_waiter(struct sim_model *model, struct sim_model_lock *lock, size_t at)
{
    model->n_waiters--;
    model->bytes -= sim_model_waiter_bytes(model, lock, &lock->waiters[at]);
    drop_name(model, lock->waiters[at].name, lock->waiters[at].count);
    lock->n_waiters--;
    memmove(&lock->waiters[at], &lock->waiters[at + 1],
            (lock->n_waiters - at) * sizeof *lock->waiters);
}

void sim_model_leave(struct sim_model *model, struct sim_model_lock *lock, size_t at,
                     enum sim_fact_kind kind)
{
    const struct sim_model_waiter *waiter = &lock->waiters[at];
    if (kind == SIM_FACT_DROPPED) {
        sim_model_record(model, lock, &waiter->claim, waiter->arrival);
    }
    sim_model_fact(
        model,
        (struct sim_fact){.kind = kind, .key = sim_model_key(model, lock), .owner = waiter->owner});
    remove_waiter(model, lock, at);
    count_key(model, lock);
}

/* Drops the waiter at `at`, and those of its origin that directly follow it. */
static void drop_run(struct sim_model *model, struct sim_model_lock *lock, size_t at)
{
    uint32_t node = lock->waiters[at].origin.node;
    while (at < lock->n_waiters && lock->waiters[at].origin.node == node) {
        sim_model_leave(model, lock, at, SIM_FACT_DROPPED);
    }
}

/* Drops the waiters of closed origins from the head of the queue. */
static void drop_closed(struct sim_model *model, struct sim_model_lock *lock)
{
    while (lock->n_waiters > 0 && !model->nodes[lock->waiters[0].origin.node].is_open) {
        drop_run(model, lock, 0);
    }
}

void sim_model_admit(struct sim_model *model, struct sim_model_lock *lock, size_t max)
{
    const struct sim_model_waiter *found;
    struct sim_slots slots;
    drop_closed(model, lock);
    while (model->n_granted < max && (found = sim_model_next_waiter(model, lock, &slots)) != NULL) {
        struct sim_model_waiter next = *found;
        size_t at = (size_t)(found - lock->waiters);
        if (model->nodes[next.origin.node].is_open) {
            remove_waiter(model, lock, at);
            sim_model_grant(model, lock, &next, &slots);
        } else {
            drop_run(model, lock, at);
        }
        drop_closed(model, lock);
    }
    count_key(model, lock);
}

static void take_holder(struct sim_model *model, struct sim_model_lock *lock,
                        const struct sim_model_holder *holder, enum sim_fact_kind kind)
{
    size_t at = (size_t)(holder - lock->holders);
    sim_model_fact(model, (struct sim_fact){.kind = kind,
                                            .limit = holder->limit,
                                            .key = sim_model_key(model, lock),
                                            .owner = holder->owner,
                                            .token = holder->token});
    lock->n_holders--;
    memmove(&lock->holders[at], &lock->holders[at + 1],
            (lock->n_holders - at) * sizeof *lock->holders);
}

static void drop_bytes(struct sim_model *model, const struct sim_model_lock *lock,
                       const struct sim_model_holder *holder)
{
    model->bytes -= grant_bytes(lock->is_shared, &holder->claim, holder->slots.n);
    drop_name(model, holder->name, sim_slots_weight(&holder->slots));
}

void sim_model_end(struct sim_model *model, struct sim_model_lock *lock,
                   const struct sim_model_holder *holder, enum sim_fact_kind kind)
{
    drop_bytes(model, lock, holder);
    take_holder(model, lock, holder, kind);
}

void sim_model_end_later(struct sim_model *model, struct sim_model_lock *lock,
                         const struct sim_model_holder *holder)
{
    if (lock->n_ended == lock->cap_ended) {
        lock->cap_ended = 2 * lock->cap_ended + 4;
        lock->ended = lq_realloc(lock->ended, lock->cap_ended, sizeof *lock->ended);
    }
    lock->ended[lock->n_ended++] = *holder;
    take_holder(model, lock, holder, SIM_FACT_EXPIRED);
}

void sim_model_remove_ended(struct sim_model *model, struct sim_model_lock *lock, uint64_t token)
{
    size_t at = 0;
    for (size_t i = 1; i < lock->n_ended && lock->ended[at].token != token; i++) {
        if (lock->ended[i].token == token || lock->ended[i].token < lock->ended[at].token) {
            at = i;
        }
    }
    drop_bytes(model, lock, &lock->ended[at]);
    lock->ended[at] = lock->ended[--lock->n_ended];
}

void sim_model_queue(struct sim_model *model, struct sim_model_lock *lock,
                     const struct sim_model_waiter *waiter)
{
    size_t at = lock->n_waiters++;
    if (at == lock->cap_waiters) {
        lock->cap_waiters = 2 * lock->cap_waiters + 8;
        lock->waiters = lq_realloc(lock->waiters, lock->cap_waiters, sizeof *lock->waiters);
    }
    for (; at > 0 && lock->waiters[at - 1].arrival > waiter->arrival; at--) {
        lock->waiters[at] = lock->waiters[at - 1];
    }
    lock->waiters[at] = *waiter;
    take_name(model, waiter->name, waiter->count);
    model->last_token += !lock->is_counted; /* the table sorts its keys by a token */
    count_key(model, lock);
    model->n_waiters++;
    model->bytes += sim_model_waiter_bytes(model, lock, waiter);
}
