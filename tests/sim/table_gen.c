/* Generates random lock table commands for tests. */
#include "table_gen.h"

#include "lq_heap.h"
#include "lq_limits.h"

#include <stdio.h>

#define N_NODES     4 /* node ids are 1 to 4 */
#define WAITERS_MAX 60

/* The keys to use, by their numbers in sim_client_key_names.h. Some of their names share a prefix, and
 * some are long. */
static const uint32_t keys[TABLE_GEN_KEYS] = {1, 2, 10, 100, 101, 7, 15, 255};

void table_gen_init(struct table_gen *gen, uint64_t seed)
{
    *gen = (struct table_gen){.rand = lq_rand_of(seed, 1), .wall_ms = UINT64_C(1800000000000)};
    for (size_t key = 0; key < TABLE_GEN_KEYS; key++) {
        gen->key_len[key] = sim_key_name(keys[key], gen->keys[key]);
    }
}

bool table_gen_chance(struct table_gen *gen, uint64_t percent)
{
    return lq_rand_below(&gen->rand, 100) < percent;
}

static uint64_t below(struct table_gen *gen, uint64_t n)
{
    return lq_rand_below(&gen->rand, n);
}

const struct sim_model_lock *table_gen_lock(const struct table_gen *gen, size_t key)
{
    return &gen->model.locks[keys[key]];
}

uint64_t table_gen_deadline(const struct table_gen *gen, bool only_contended)
{
    uint64_t earliest_ms = LQ_NEVER;
    for (size_t key = 0; key < TABLE_GEN_KEYS; key++) {
        const struct sim_model_lock *lock = table_gen_lock(gen, key);
        for (size_t i = 0; i < lock->n_holders && (lock->n_waiters > 0 || !only_contended); i++) {
            earliest_ms = lq_earlier(earliest_ms, lock->holders[i].end_ms);
        }
        for (size_t i = 0; i < lock->n_ended && !only_contended; i++) {
            earliest_ms = lq_earlier(earliest_ms, lock->ended[i].end_ms);
        }
    }
    return earliest_ms;
}

void table_gen_limits(struct table_gen *gen)
{
    struct lq_table_limits *limits = &gen->stamp.limits;
    *limits = (struct lq_table_limits){.keys = UINT64_MAX,
                                       .waiters_per_key = WAITERS_MAX,
                                       .waiters = UINT64_MAX,
                                       .state_bytes = UINT64_MAX,
                                       .lease_ms = gen->model.is_level_2 ? LQ_LEASE_MAX_MS : 0};
    if (gen->model.is_level_3 && table_gen_chance(gen, 30)) {
        static const uint8_t overrides[] = "\01010.0.0.1\0\0\0\1"  /* a quota of 1 */
                                           "\01010.0.0.2\0\0\0\0"; /* no quota */
        limits->lock_quota = (struct lq_quota){.limit = (uint32_t)below(gen, 5),
                                               .overrides = overrides,
                                               .overrides_len = sizeof overrides - 1};
    }
    switch (gen->is_crowded ? 5 : below(gen, 7)) {
    case 0:
        limits->keys = below(gen, gen->n_keys + 1);
        break;
    case 1:
        limits->waiters_per_key = below(gen, 5);
        break;
    case 2:
        limits->waiters = below(gen, 12);
        break;
    case 3:
        limits->state_bytes = below(gen, 10 * LQ_LOCK_BYTES);
        break;
    case 4:
        limits->lease_ms = gen->model.is_level_2 ? 4000 : 0;
        break;
    default:
        break;
    }
}

static void draw_time(struct table_gen *gen)
{
    uint64_t *now_ms = &gen->stamp.time_ms;
    uint64_t next_ms = table_gen_deadline(gen, table_gen_chance(gen, 50));
    uint64_t what = below(gen, 100);
    if (what < 20) {
        *now_ms += below(gen, 50);
    } else if (what < 30 && next_ms != LQ_NEVER && next_ms + 1 > *now_ms) {
        next_ms += below(gen, 3); /* land 1 ms before, on, or 1 ms after the deadline */
        *now_ms = next_ms - 1 > *now_ms ? next_ms - 1 : *now_ms;
    } else if (what < 31) {
        *now_ms += below(gen, 4000);
    }
}

/* Picks the node incarnation (origin) that submits the command, and the command's sequence number.
 * Usually picks values that the table accepts. */
static void draw_origin(struct table_gen *gen, struct lq_command *command)
{
    const struct sim_model_node *node;
    for (int tries = 0; tries < 4; tries++) {
        command->origin.node = (uint32_t)(1 + below(gen, gen->n_nodes));
        if (gen->model.nodes[command->origin.node].is_open) {
            break;
        }
    }
    node = &gen->model.nodes[command->origin.node];
    command->origin.incarnation = node->incarnation;
    command->seq = node->last_seq + 1;
    if (table_gen_chance(gen, 3)) {
        command->origin.incarnation += below(gen, 3) - 1;
    }
    if (table_gen_chance(gen, 3)) {
        command->seq =
            table_gen_chance(gen, 20) ? lq_rand_next(&gen->rand) : command->seq + below(gen, 4) - 2;
    }
}

/* Returns the token of one of the lock's holders, which may have ended, or a recent token. */
static uint64_t draw_token(struct table_gen *gen, const struct sim_model_lock *lock)
{
    if (lock->n_ended > 0 && table_gen_chance(gen, 30)) {
        return lock->ended[below(gen, lock->n_ended)].token;
    }
    return lock->n_holders > 0 && table_gen_chance(gen, 80)
               ? lock->holders[below(gen, lock->n_holders)].token
               : gen->model.last_token - below(gen, 5);
}

/* Returns the sequence number of an acquire to cancel: a waiting acquire from the same node, or a
 * random number. */
static uint64_t draw_target(struct table_gen *gen, const struct lq_command *command)
{
    for (int tries = 0; tries < 8; tries++) {
        const struct sim_model_lock *lock = table_gen_lock(gen, below(gen, gen->n_keys));
        if (lock->n_waiters > 0) {
            const struct sim_model_waiter *waiter = &lock->waiters[below(gen, lock->n_waiters)];
            if (waiter->origin.node == command->origin.node || table_gen_chance(gen, 5)) {
                return waiter->seq;
            }
        }
    }
    return below(gen, gen->model.nodes[command->origin.node].last_seq + 3);
}

/* Picks a random command type among those that the model's feature level supports. WHO and ADMIT
 * need level 2, EXTEND_ONLY needs level 3, the commands for claims level 4, reservations level 5,
 * and RUN level 6. */
static enum lq_command_type draw_type(struct table_gen *gen)
{
    static const uint8_t shares[] = {
        [LQ_COMMAND_ACQUIRE] = 44,     [LQ_COMMAND_RELEASE] = 17,      [LQ_COMMAND_RENEW] = 9,
        [LQ_COMMAND_CANCEL] = 8,       [LQ_COMMAND_EXPIRE] = 12,       [LQ_COMMAND_ORIGIN_OPEN] = 6,
        [LQ_COMMAND_ORIGIN_CLOSE] = 1, [LQ_COMMAND_FORCE_RELEASE] = 3, [LQ_COMMAND_WHO] = 1,
        [LQ_COMMAND_ADMIT] = 9,        [LQ_COMMAND_EXTEND_ONLY] = 8,   [LQ_COMMAND_ABANDON] = 7,
        [LQ_COMMAND_SUSPEND] = 8,      [LQ_COMMAND_CONFIRM] = 4,       [LQ_COMMAND_RESERVE] = 5,
        [LQ_COMMAND_UNRESERVE] = 7,    [LQ_COMMAND_RUN] = 150};
    uint64_t what = below(gen, gen->is_scheduled       ? 299
                               : gen->model.is_level_6 ? 159
                               : gen->model.is_level_5 ? 149
                               : gen->model.is_level_4 ? 137
                               : gen->model.is_level_3 ? 118
                               : gen->model.is_level_2 ? 110
                                                       : 100);
    size_t type = LQ_COMMAND_ACQUIRE;
    while (what >= shares[type]) {
        what -= shares[type++];
    }
    return (enum lq_command_type)type;
}

/* Picks a client name, usually from a small set. */
static void draw_name(struct table_gen *gen, struct lq_command *command)
{
    uint64_t number = table_gen_chance(gen, 95) ? below(gen, 6) : below(gen, 2000);
    int len = snprintf(gen->name, sizeof gen->name, "10.0.0.%u %s", (unsigned)number,
                       table_gen_chance(gen, 80) ? "web" : "cron");
    if (number > 0) {
        command->name = (const uint8_t *)gen->name;
        command->name_len = (uint8_t)len;
    }
}

static uint32_t draw_lease(struct table_gen *gen)
{
    return 1000 * (uint32_t)(table_gen_chance(gen, 90) ? 1 + below(gen, 3) : 1 + below(gen, 255));
}

/* Fills in the fields that only the long command encodings, from feature level 2, can carry. */
static void draw_long_form(struct table_gen *gen, struct lq_command *command)
{
    static const uint16_t limits[] = {1, 2, 3, 3, 3, 5, 20, 65535, 65535, 65535, 65535};
    draw_name(gen, command);
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->limit = limits[below(gen, sizeof limits / sizeof *limits)];
    }
    if (command->type == LQ_COMMAND_ACQUIRE && gen->model.is_level_3 && table_gen_chance(gen, 40)) {
        command->value = sim_value_of(lq_rand_next(&gen->rand), &command->value_len);
    }
    if (lq_command_is_renewal(command->type) && table_gen_chance(gen, 30)) {
        command->lease_ms = 0;
    } else if (table_gen_chance(gen, 50)) {
        uint64_t range_ms = table_gen_chance(gen, 90) ? 4000 : LQ_LEASE_MAX_MS;
        command->lease_ms = (uint32_t)(1000 + below(gen, range_ms - 999));
    }
}

/* Picks one of the lock's records, usually a recent one. Sometimes moves the time to its end. */
static const struct sim_model_record *draw_record(struct table_gen *gen,
                                                  const struct sim_model_lock *lock)
{
    uint64_t n = table_gen_chance(gen, 90) ? lq_earlier(lock->n_records, 6) : lock->n_records;
    const struct sim_model_record *record = &lock->records[lock->n_records - 1 - below(gen, n)];
    if (below(gen, 300) == 0) {
        uint64_t near_ms = record->end_ms - below(gen, 2);
        gen->stamp.time_ms = lq_later(gen->stamp.time_ms, near_ms);
    }
    return record;
}

/* Returns the record of a waiter that would return ahead of another waiter, or NULL. */
static const struct sim_model_record *find_returning(const struct table_gen *gen,
                                                     const struct sim_model_lock *lock)
{
    for (size_t i = lock->n_records; i-- > 0 && lock->n_waiters > 0;) {
        const struct sim_model_record *record = &lock->records[i];
        if (record->arrival != 0 && record->end_ms > gen->stamp.time_ms &&
            record->arrival < lock->waiters[lock->n_waiters - 1].arrival) {
            return record;
        }
    }
    return NULL;
}

/* Picks a claim that the lock knows, or one that is new to it. The attempt is usually the next one. */
static void draw_claim(struct table_gen *gen, struct lq_command *command,
                       const struct sim_model_lock *lock)
{
    uint64_t what = below(gen, 100);
    const struct sim_model_record *returning = find_returning(gen, lock);
    uint32_t latest;
    if (returning != NULL && table_gen_chance(gen, 50)) {
        command->claim = returning->claim;
    } else if (what < 20 && lock->n_holders > 0) {
        const struct sim_model_holder *holder = &lock->holders[below(gen, lock->n_holders)];
        command->claim = holder->claim;
        if (table_gen_chance(gen, 80)) {
            command->limit = holder->limit;
            command->pool = holder->pool;
            command->count = table_gen_chance(gen, 80) ? holder->slots.n : command->count;
        }
    } else if (what < 25 && lock->n_ended > 0) {
        command->claim = lock->ended[below(gen, lock->n_ended)].claim;
    } else if (what < 40 && lock->n_waiters > 0) {
        command->claim = lock->waiters[below(gen, lock->n_waiters)].claim;
    } else if (what < 60 && lock->n_records > 0) {
        command->claim = draw_record(gen, lock)->claim;
    }
    if (!lq_claim_is_set(&command->claim)) {
        gen->last_claim += table_gen_chance(gen, 80); /* another key may have the same claim */
        command->claim = sim_claim_of(gen->last_claim + 1, 0);
    }
    latest = sim_model_claim_of(&gen->model, lock, &command->claim).attempt;
    command->claim.attempt = latest + (table_gen_chance(gen, 70) ? 1 : (uint32_t)below(gen, 3));
    if (command->claim.attempt == 0 || (command->claim.attempt > 1 && table_gen_chance(gen, 15))) {
        command->claim.attempt = 1 + (uint32_t)below(gen, lq_later(latest, 1));
    }
}

/* Picks a pool, mostly of the episode's kind. An arbitrary digest goes with any limit. */
static void draw_pool(struct table_gen *gen, struct lq_command *command)
{
    static const uint16_t sizes[] = {1, 2, 2, 3, 3, 3, 4, 4, 5, 6, 8, 12, SIM_POOL_ITEMS};
    enum sim_pool_kind kind = table_gen_chance(gen, 88)
                                  ? gen->pool_kind
                                  : (enum sim_pool_kind)below(gen, SIM_N_POOL_KINDS);
    if (table_gen_chance(gen, gen->model.is_level_5 ? 2 : 70)) {
        command->pool = table_gen_chance(gen, 90) ? 1 : UINT64_MAX;
        return;
    }
    command->limit = sizes[below(gen, sizeof sizes / sizeof *sizes)];
    command->pool = sim_pool_digest(kind, command->limit);
    if (gen->model.is_level_5 && table_gen_chance(gen, 35)) {
        command->count = (uint8_t)(1 + below(gen, command->limit));
    }
}

/* Picks what a client or an operator tells about its pool's list: nothing, that it has one, or all. */
static void draw_list(struct table_gen *gen, struct lq_command *command)
{
    uint16_t len;
    const uint8_t *list = sim_pool_list(command->pool, command->limit, &len);
    if (list != NULL && gen->model.is_level_5 && table_gen_chance(gen, 70)) {
        command->has_list = command->type == LQ_COMMAND_ACQUIRE;
        command->list = table_gen_chance(gen, 60) ? list : NULL;
        command->list_len = command->list != NULL ? len : 0;
    }
}

/* Picks the whole key or an item, which an UNRESERVE usually finds reserved. */
static void draw_reservation(struct table_gen *gen, struct lq_command *command,
                             const struct sim_model_lock *lock)
{
    bool is_reserve = command->type == LQ_COMMAND_RESERVE;
    struct lq_command pool = {.limit = 3};
    uint16_t slot;
    draw_name(gen, command);
    draw_pool(gen, &pool);
    slot = (uint16_t)below(gen, pool.limit);
    gen->item = sim_pool_item(pool.pool, pool.limit, slot);
    if (lock->n_reservations > 0 && table_gen_chance(gen, is_reserve ? 15 : 85)) {
        gen->item = lock->reservations[below(gen, lock->n_reservations)].item;
    } else if (table_gen_chance(gen, 20)) {
        gen->item = table_gen_chance(gen, 90) ? (struct sim_item){0} : (struct sim_item){2, "01"};
    } else if (is_reserve && table_gen_chance(gen, 50)) {
        command->pool = pool.pool;
        command->limit = pool.limit;
        command->index = slot;
        draw_list(gen, command);
    }
    command->value = gen->item.len > 0 ? (const uint8_t *)gen->item.text : NULL;
    command->value_len = gen->item.len;
    if (is_reserve) {
        command->reason = (const uint8_t *)"broken again";
        command->reason_len = table_gen_chance(gen, 80) ? 6 : 12;
        command->wall_ms = 1 + below(gen, 1000);
    }
}

static void draw_claimed(struct table_gen *gen, struct lq_command *command,
                         const struct sim_model_lock *lock)
{
    if (table_gen_chance(gen, gen->is_crowded ? 98 : 60)) {
        draw_pool(gen, command);
    }
    draw_claim(gen, command, lock);
    command->pool = command->type == LQ_COMMAND_ACQUIRE ? command->pool : 0;
    if (command->pool == 0 || command->count == 1 || command->count > command->limit) {
        command->count = 0;
    }
    draw_list(gen, command);
}

/* Turns an acquire with a claim into a link. It follows `holder` of the key `previous`, or if that is
 * NULL keeps its claim, which its own key may know. */
static void make_link(struct table_gen *gen, struct lq_command *command, size_t previous,
                      const struct sim_model_holder *holder)
{
    if (holder != NULL && lq_claim_is_set(&holder->claim)) {
        command->claim = holder->claim;
        command->claim.attempt += table_gen_chance(gen, 10);
        command->limit = holder->limit;
    }
    command->wait_ms = 0;
    command->pool = 0;
    command->count = 0;
    command->has_list = false;
    command->list = gen->keys[previous];
    command->list_len = (uint16_t)gen->key_len[previous];
}

/* Picks any previous key, perhaps the link's own, and usually one of its holders. */
static void draw_link(struct table_gen *gen, struct lq_command *command)
{
    size_t key = below(gen, gen->n_keys);
    const struct sim_model_lock *lock = table_gen_lock(gen, key);
    const struct sim_model_holder *holder = NULL;
    if (lock->n_ended > 0 && table_gen_chance(gen, 20)) {
        holder = &lock->ended[0];
    } else if (lock->n_holders > 0 && table_gen_chance(gen, 80)) {
        holder = &lock->holders[below(gen, lock->n_holders)];
    }
    make_link(gen, command, key, holder);
}

static void draw_request(struct table_gen *gen, struct lq_command *command,
                         const struct sim_model_lock *lock)
{
    bool is_forced = command->type == LQ_COMMAND_FORCE_RELEASE;
    command->limit = 1;
    command->lease_ms = draw_lease(gen);
    command->wait_ms = 1000 * (uint32_t)(table_gen_chance(gen, 30) ? 0 : 1 + below(gen, 255));
    command->owner = below(gen, 10);
    if (!is_forced || (gen->model.is_level_2 && table_gen_chance(gen, 50))) {
        command->token = draw_token(gen, lock);
    }
    if (gen->model.is_level_2) {
        draw_long_form(gen, command);
    }
    if (command->type == LQ_COMMAND_ABANDON ||
        (command->type == LQ_COMMAND_ACQUIRE && gen->model.is_level_4 &&
         (gen->is_crowded || table_gen_chance(gen, 75)))) {
        draw_claimed(gen, command, lock);
        if (command->type == LQ_COMMAND_ACQUIRE && gen->model.is_level_7 &&
            table_gen_chance(gen, 15)) {
            draw_link(gen, command);
        }
    }
    if (command->type == LQ_COMMAND_ACQUIRE && gen->is_scheduled && table_gen_chance(gen, 85)) {
        *command = (struct lq_command){.type = command->type,
                                       .origin = command->origin,
                                       .seq = command->seq,
                                       .key = command->key,
                                       .key_len = command->key_len,
                                       .name = command->name,
                                       .name_len = command->name_len,
                                       .lease_ms = draw_lease(gen),
                                       .limit = 1};
        table_gen_host_name(gen, command);
    }
}

static bool has_job_host(const struct table_gen *gen, const struct sim_model_lock *lock)
{
    return lock->n_holders > 0 && lock->holders[0].limit == 1 &&
           lock->holders[0].end_ms >= gen->stamp.time_ms;
}

/* Returns a command that brings the lock closer to a holder that may begin a run. */
static enum lq_command_type make_way(const struct sim_model_lock *lock)
{
    return lock->n_ended > 0     ? LQ_COMMAND_EXPIRE
           : lock->n_holders > 0 ? LQ_COMMAND_FORCE_RELEASE
                                 : LQ_COMMAND_ACQUIRE;
}

/* Returns `key` or a following one whose oldest holder may begin a run, if there is one. */
static size_t find_scheduled(const struct table_gen *gen, size_t key)
{
    for (size_t i = 0; i < gen->n_keys; i++) {
        if (has_job_host(gen, table_gen_lock(gen, (key + i) % gen->n_keys))) {
            return (key + i) % gen->n_keys;
        }
    }
    return key;
}

/* If the last command has granted a key to a claim, may continue with a link for the next key. */
static bool continue_chain(struct table_gen *gen, struct lq_command *command, size_t *ret_key)
{
    const struct sim_model *model = &gen->model;
    const struct sim_fact *fact = model->n_facts > 0 ? &model->facts[model->n_facts - 1] : NULL;
    for (size_t key = 0; fact != NULL && key + 1 < gen->n_keys; key++) {
        const struct sim_model_holder *holder =
            sim_model_find(table_gen_lock(gen, key), fact->token);
        if (fact->kind == SIM_FACT_GRANTED && holder != NULL && lq_claim_is_set(&holder->claim) &&
            table_gen_chance(gen, 70)) {
            *ret_key = key + 1;
            *command = (struct lq_command){.type = LQ_COMMAND_ACQUIRE,
                                           .lease_ms = draw_lease(gen),
                                           .key = gen->keys[key + 1],
                                           .key_len = (uint16_t)gen->key_len[key + 1]};
            draw_origin(gen, command);
            draw_long_form(gen, command);
            make_link(gen, command, key, holder);
            return true;
        }
    }
    return false;
}

struct lq_command table_gen_command(struct table_gen *gen, size_t *ret_key)
{
    struct lq_command command = {.type = (uint8_t)draw_type(gen)};
    size_t key = below(gen, gen->n_keys);
    if (gen->model.is_level_7 && continue_chain(gen, &command, ret_key)) {
        return command;
    }
    if (gen->is_crowded && table_gen_chance(gen, 30)) {
        command.type = LQ_COMMAND_ACQUIRE;
    }
    if (command.type != LQ_COMMAND_RUN || table_gen_chance(gen, 20)) {
        draw_time(gen);
    }
    if (command.type == LQ_COMMAND_RUN && table_gen_chance(gen, gen->is_steady ? 95 : 70)) {
        key = find_scheduled(gen, gen->is_steady ? 0 : key);
        if (gen->is_scheduled && !has_job_host(gen, table_gen_lock(gen, key))) {
            command.type = (uint8_t)make_way(table_gen_lock(gen, key));
        }
    }
    *ret_key = key;
    command.key = gen->keys[key];
    command.key_len = (uint16_t)gen->key_len[key];
    if (command.type == LQ_COMMAND_ADMIT) {
        return command;
    }
    if (command.type == LQ_COMMAND_EXPIRE) {
        command.token = draw_token(gen, table_gen_lock(gen, key));
        return command;
    }
    draw_origin(gen, &command);
    if (command.type == LQ_COMMAND_ORIGIN_OPEN || command.type == LQ_COMMAND_ORIGIN_CLOSE) {
        bool is_kept = gen->is_crowded && gen->model.nodes[command.origin.node].is_open;
        command.origin.incarnation +=
            table_gen_chance(gen, is_kept ? 5 : 50) && command.type == LQ_COMMAND_ORIGIN_OPEN;
        command.seq = 0;
    } else if (lq_command_is_cancel(command.type)) {
        command.target = draw_target(gen, &command);
    } else if (lq_command_is_reservation(command.type)) {
        draw_reservation(gen, &command, table_gen_lock(gen, key));
    } else if (command.type == LQ_COMMAND_RUN) {
        command.token = draw_token(gen, table_gen_lock(gen, key));
        table_gen_run(gen, &command, table_gen_lock(gen, key));
    } else {
        draw_request(gen, &command, table_gen_lock(gen, key));
    }
    return command;
}

void table_gen_episode(struct table_gen *gen)
{
    gen->n_keys = 1 + below(gen, TABLE_GEN_KEYS);
    gen->n_nodes = (uint32_t)(1 + below(gen, N_NODES));
    gen->is_crowded = gen->model.is_level_5 && table_gen_chance(gen, 40);
    gen->is_scheduled = gen->model.is_level_6 && !gen->is_crowded && table_gen_chance(gen, 60);
    table_gen_job(gen);
    gen->runs_limit = (uint16_t)(1 + below(gen, gen->n_keys));
    if (table_gen_chance(gen, 30)) {
        gen->pool_kind = (enum sim_pool_kind)below(gen, SIM_N_POOL_KINDS);
    }
    table_gen_limits(gen);
}
