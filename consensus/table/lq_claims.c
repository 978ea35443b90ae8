#include "lq_claims.h"

#include "lq_holder_name.h"

/* ---- The indexes. An exclusive holder needs none, because it is part of its lock. */

static uint64_t hash_claim(const struct lq_table *table, const struct lq_lock *lock,
                           const struct lq_claim *claim)
{
    return lq_claim_hash(table->secret, claim, (uintptr_t)lock);
}

static uint64_t hash_sharer(const struct lq_map_node *node, const void *table)
{
    const struct lq_sharer *sharer = LQ_CONTAINER(node, const struct lq_sharer, by_claim);
    return hash_claim(table, sharer->lock, &sharer->grant.claim);
}

static uint64_t hash_waiter(const struct lq_map_node *node, const void *table)
{
    const struct lq_waiter *waiter = LQ_CONTAINER(node, const struct lq_waiter, by_claim);
    return hash_claim(table, waiter->lock, &waiter->claim);
}

void lq_claims_init(struct lq_table *table)
{
    lq_map_init(&table->claimed_sharers, hash_sharer, table);
    lq_map_init(&table->claimed_waiters, hash_waiter, table);
    lq_claim_records_init(&table->records, table->secret);
}

void lq_claims_done(struct lq_table *table)
{
    lq_map_done(&table->claimed_sharers);
    lq_map_done(&table->claimed_waiters);
    lq_claim_records_done(&table->records);
}

void lq_claims_add_grant(struct lq_table *table, struct lq_grant *grant)
{
    if (!lq_claim_is_set(&grant->claim)) {
        return;
    }
    table->state_bytes += LQ_HOLDER_CLAIM_BYTES;
    if (grant->is_sharer) {
        struct lq_map_node *node = &LQ_CONTAINER(grant, struct lq_sharer, grant)->by_claim;
        lq_map_insert(&table->claimed_sharers, node, hash_sharer(node, table));
    }
}

void lq_claims_remove_grant(struct lq_table *table, struct lq_grant *grant)
{
    if (!lq_claim_is_set(&grant->claim)) {
        return;
    }
    table->state_bytes -= LQ_HOLDER_CLAIM_BYTES;
    if (grant->is_sharer) {
        lq_map_remove(&table->claimed_sharers,
                      &LQ_CONTAINER(grant, struct lq_sharer, grant)->by_claim);
    }
}

void lq_claims_add_waiter(struct lq_table *table, struct lq_waiter *waiter)
{
    if (lq_claim_is_set(&waiter->claim)) {
        table->state_bytes += LQ_WAITER_CLAIM_BYTES;
        waiter->origin->n_claimed++;
        lq_map_insert(&table->claimed_waiters, &waiter->by_claim,
                      hash_waiter(&waiter->by_claim, table));
    }
}

void lq_claims_remove_waiter(struct lq_table *table, struct lq_waiter *waiter)
{
    if (lq_claim_is_set(&waiter->claim)) {
        table->state_bytes -= LQ_WAITER_CLAIM_BYTES;
        waiter->origin->n_claimed--;
        lq_map_remove(&table->claimed_waiters, &waiter->by_claim);
    }
}

/* ---- Looking up a claim. */

static struct lq_grant *find_grant(const struct lq_table *table, struct lq_lock *lock,
                                   const struct lq_claim *claim)
{
    if (!lock->is_shared) {
        return lq_claim_matches(&lock->grant.claim, claim) ? &lock->grant : NULL;
    }
    for (struct lq_map_node *node =
             lq_map_chain(&table->claimed_sharers, hash_claim(table, lock, claim));
         node != NULL; node = node->next) {
        struct lq_sharer *sharer = LQ_CONTAINER(node, struct lq_sharer, by_claim);
        if (sharer->lock == lock && lq_claim_matches(&sharer->grant.claim, claim)) {
            return &sharer->grant;
        }
    }
    return NULL;
}

static struct lq_waiter *find_waiter(const struct lq_table *table, const struct lq_lock *lock,
                                     const struct lq_claim *claim)
{
    struct lq_map_node *node =
        lock->queue == NULL ? NULL
                            : lq_map_chain(&table->claimed_waiters, hash_claim(table, lock, claim));
    for (; node != NULL; node = node->next) {
        struct lq_waiter *waiter = LQ_CONTAINER(node, struct lq_waiter, by_claim);
        if (waiter->lock == lock && lq_claim_matches(&waiter->claim, claim)) {
            return waiter;
        }
    }
    return NULL;
}

static const struct lq_claim_record *find_record(const struct lq_apply *apply)
{
    const struct lq_claim_records *records = &apply->table->records;
    const struct lq_command *command = apply->command;
    if (records->by_claim.count == 0) {
        return NULL;
    }
    return lq_claim_records_find(records, &command->claim,
                                 lq_digest_bytes(command->key, command->key_len),
                                 apply->table->time_ms);
}

bool lq_claims_is_in_use(const struct lq_table *table, struct lq_lock *lock,
                         const struct lq_claim *claim)
{
    return lq_claim_is_set(claim) &&
           (find_grant(table, lock, claim) != NULL || find_waiter(table, lock, claim) != NULL);
}

bool lq_claims_holds_previous(const struct lq_apply *apply)
{
    const struct lq_table *table = apply->table;
    const struct lq_command *link = apply->command;
    struct lq_lock *lock = lq_lock_find(table, link->list, link->list_len,
                                        lq_key_hash(table, link->list, link->list_len));
    const struct lq_grant *grant = lock == NULL ? NULL : find_grant(table, lock, &link->claim);
    return grant != NULL && grant->claim.attempt == link->claim.attempt &&
           grant->lease.end_ms > table->time_ms;
}

struct lq_claim_state lq_claims_find(const struct lq_apply *apply, struct lq_lock *lock)
{
    const struct lq_claim *claim = &apply->command->claim;
    const struct lq_claim_record *record = find_record(apply);
    struct lq_claim_state state = {0};
    if (lock != NULL) {
        state.grant = find_grant(apply->table, lock, claim);
        state.waiter = find_waiter(apply->table, lock, claim);
    }
    if (state.grant != NULL) {
        state.attempt = state.grant->claim.attempt;
    } else if (state.waiter != NULL) {
        state.attempt = state.waiter->claim.attempt;
        state.position = (struct lq_position){state.waiter->arrival, state.waiter->arrived_ms};
    }
    if (record != NULL && record->claim.attempt > state.attempt) {
        state.attempt = record->claim.attempt;
        state.position = (struct lq_position){record->arrival, record->arrived_ms};
    }
    return state;
}

/* ---- Records. */

static uint64_t digest_identity(const uint8_t *name, size_t len)
{
    return len == 0 ? 0 : lq_digest_bytes(name, lq_name_known_len(name, len));
}

void lq_claims_record_attempt(const struct lq_apply *apply, struct lq_position position)
{
    const struct lq_command *command = apply->command;
    lq_claim_records_put(&apply->table->records,
                         &(struct lq_claim_record){
                             .claim = command->claim,
                             .key_digest = lq_digest_bytes(command->key, command->key_len),
                             .identity_digest = digest_identity(command->name, command->name_len),
                             .arrival = position.arrival,
                             .arrived_ms = position.arrived_ms,
                             .made_ms = apply->table->time_ms});
}

void lq_claims_keep_position(struct lq_table *table, const struct lq_waiter *waiter)
{
    struct lq_name_parts name;
    if (!lq_claim_is_set(&waiter->claim)) {
        return;
    }
    name = lq_name_parts_of(table, waiter->name);
    lq_claim_records_put(
        &table->records,
        &(struct lq_claim_record){.claim = waiter->claim,
                                  .key_digest =
                                      lq_digest_bytes(waiter->lock->key, waiter->lock->key_len),
                                  .identity_digest = digest_identity(name.text, name.len),
                                  .arrival = waiter->arrival,
                                  .arrived_ms = waiter->arrived_ms,
                                  .made_ms = table->time_ms});
}

/* ---- Ending an attempt. */

void lq_claims_make_immune(struct lq_table *table, struct lq_lock *lock, struct lq_grant *grant)
{
    if (lq_claim_is_set(&grant->claim) && !grant->is_immune) {
        lq_grant_will_change(table, lock, grant);
        lq_digest_grant_remove(table, grant);
        grant->is_immune = true;
        lq_digest_grant_add(table, grant);
    }
}

static bool may_end(const struct lq_grant *grant)
{
    return !grant->is_immune && !lq_grant_has_ended(grant);
}

static void detach_claim(struct lq_table *table, struct lq_lock *lock, struct lq_grant *grant)
{
    lq_grant_will_change(table, lock, grant);
    lq_digest_grant_remove(table, grant);
    lq_claims_remove_grant(table, grant);
    grant->claim = (struct lq_claim){0};
    grant->is_immune = false;
    lq_digest_grant_add(table, grant);
}

static void remove_waiter(struct lq_apply *apply, struct lq_waiter *waiter)
{
    if (waiter->origin->is_open) {
        lq_outcomes_add(apply->outcomes, (struct lq_outcome){.kind = LQ_OUTCOME_SUPERSEDED,
                                                             .origin = waiter->origin->id,
                                                             .seq = waiter->seq});
    }
    lq_waiter_remove(apply, waiter);
}

struct lq_grant *lq_claims_supersede(struct lq_apply *apply, struct lq_lock *lock,
                                     const struct lq_claim_state *state)
{
    lq_claims_record_attempt(apply, LQ_NO_POSITION);
    if (state->waiter != NULL) {
        remove_waiter(apply, state->waiter);
    } else if (state->grant != NULL && !may_end(state->grant)) {
        detach_claim(apply->table, lock, state->grant);
        return NULL;
    }
    return state->grant;
}

void lq_claims_abandon(struct lq_apply *apply)
{
    struct lq_lock *lock = lq_apply_lock(apply);
    struct lq_claim_state state = lq_claims_find(apply, lock);
    lq_apply_emit(apply, LQ_OUTCOME_ABANDONED);
    if (apply->command->claim.attempt < state.attempt) {
        return;
    }
    lq_claims_record_attempt(apply, LQ_NO_POSITION);
    if (state.waiter != NULL) {
        remove_waiter(apply, state.waiter);
        lq_lock_admit(apply, lock, LQ_ADMIT_INLINE);
    } else if (state.grant != NULL && may_end(state.grant)) {
        lq_lock_end_grant(apply, lock, state.grant);
    }
}
