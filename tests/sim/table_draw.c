#include "table_draw.h"

#include "lq_heap.h"
#include "lq_limits.h"

#include <stdio.h>

#define N_NODES     4 /* nodes 1 to 4 */
#define WAITERS_MAX 60

/* Keys of the model (sim_client_keys.h): some begin alike, two are long. */
static const uint32_t keys[TABLE_DRAW_KEYS] = {1, 2, 10, 100, 101, 7, 15, 255};

void table_draw_init(struct table_draw *draw, uint64_t seed)
{
    *draw = (struct table_draw){.rand = lq_rand_of(seed, 1)};
    for (size_t key = 0; key < TABLE_DRAW_KEYS; key++) {
        draw->key_len[key] = sim_key_name(keys[key], draw->keys[key]);
    }
}

bool table_draw_chance(struct table_draw *draw, uint64_t percent)
{
    return lq_rand_below(&draw->rand, 100) < percent;
}

static uint64_t below(struct table_draw *draw, uint64_t n)
{
    return lq_rand_below(&draw->rand, n);
}

const struct sim_model_lock *table_draw_lock(const struct table_draw *draw, size_t key)
{
    return &draw->model.locks[keys[key]];
}

uint64_t table_draw_deadline(const struct table_draw *draw, bool only_contended)
{
    uint64_t earliest_ms = LQ_NEVER;
    for (size_t key = 0; key < TABLE_DRAW_KEYS; key++) {
        const struct sim_model_lock *lock = table_draw_lock(draw, key);
        for (size_t i = 0; i < lock->n_holders && (lock->n_waiters > 0 || !only_contended); i++) {
            earliest_ms = lq_earlier(earliest_ms, lock->holders[i].end_ms);
        }
    }
    return earliest_ms;
}

void table_draw_caps(struct table_draw *draw)
{
    struct lq_table_limits *caps = &draw->stamp.limits;
    *caps = (struct lq_table_limits){.keys = UINT64_MAX,
                                     .waiters_per_key = WAITERS_MAX,
                                     .waiters = UINT64_MAX,
                                     .state_bytes = UINT64_MAX,
                                     .lease_ms = draw->model.is_level_2 ? LQ_LEASE_MAX_MS : 0};
    switch (below(draw, 7)) {
    case 0:
        caps->keys = below(draw, draw->n_keys + 1);
        break;
    case 1:
        caps->waiters_per_key = below(draw, 5);
        break;
    case 2:
        caps->waiters = below(draw, 12);
        break;
    case 3:
        caps->state_bytes = below(draw, 10 * LQ_LOCK_BYTES);
        break;
    case 4:
        caps->lease_ms = draw->model.is_level_2 ? 4000 : 0;
        break;
    default:
        break;
    }
}

static void draw_time(struct table_draw *draw)
{
    uint64_t *now_ms = &draw->stamp.time_ms;
    uint64_t next_ms = table_draw_deadline(draw, table_draw_chance(draw, 50));
    uint64_t what = below(draw, 100);
    if (what < 20) {
        *now_ms += below(draw, 50);
    } else if (what < 30 && next_ms != LQ_NEVER && next_ms + 1 > *now_ms) {
        next_ms += below(draw, 3); /* one before, at, or one after */
        *now_ms = next_ms - 1 > *now_ms ? next_ms - 1 : *now_ms;
    } else if (what < 31) {
        *now_ms += below(draw, 4000);
    }
}

/* Most of the time one that may take effect. */
static void draw_origin(struct table_draw *draw, struct lq_command *command)
{
    const struct sim_model_node *node;
    for (int tries = 0; tries < 4; tries++) {
        command->origin.node = (uint32_t)(1 + below(draw, draw->n_nodes));
        if (draw->model.nodes[command->origin.node].is_open) {
            break;
        }
    }
    node = &draw->model.nodes[command->origin.node];
    command->origin.incarnation = node->incarnation;
    command->seq = node->last_seq + 1;
    if (table_draw_chance(draw, 3)) {
        command->origin.incarnation += below(draw, 3) - 1;
    }
    if (table_draw_chance(draw, 3)) {
        command->seq = table_draw_chance(draw, 20) ? lq_rand_next(&draw->rand)
                                                   : command->seq + below(draw, 4) - 2;
    }
}

/* The token of the holder, or one near it. */
static uint64_t draw_token(struct table_draw *draw, const struct sim_model_lock *lock)
{
    return lock->n_holders > 0 && table_draw_chance(draw, 80)
               ? lock->holders[below(draw, lock->n_holders)].token
               : draw->model.last_token - below(draw, 5);
}

/* The seq of some waiter of this origin, or any seq. */
static uint64_t draw_target(struct table_draw *draw, const struct lq_command *command)
{
    for (int tries = 0; tries < 8; tries++) {
        const struct sim_model_lock *lock = table_draw_lock(draw, below(draw, draw->n_keys));
        if (lock->n_waiters > 0) {
            const struct sim_model_waiter *waiter = &lock->waiters[below(draw, lock->n_waiters)];
            if (waiter->origin.node == command->origin.node || table_draw_chance(draw, 5)) {
                return waiter->seq;
            }
        }
    }
    return below(draw, draw->model.nodes[command->origin.node].last_seq + 3);
}

/* LOOK and ADMIT need level 2, EXTEND_ONLY level 3. */
static enum lq_command_type draw_type(struct table_draw *draw)
{
    static const uint8_t shares[] = {
        [LQ_COMMAND_ACQUIRE] = 44,     [LQ_COMMAND_RELEASE] = 17,      [LQ_COMMAND_RENEW] = 9,
        [LQ_COMMAND_CANCEL] = 8,       [LQ_COMMAND_EXPIRE] = 12,       [LQ_COMMAND_ORIGIN_OPEN] = 6,
        [LQ_COMMAND_ORIGIN_CLOSE] = 1, [LQ_COMMAND_FORCE_RELEASE] = 3, [LQ_COMMAND_LOOK] = 1,
        [LQ_COMMAND_ADMIT] = 9,        [LQ_COMMAND_EXTEND_ONLY] = 8};
    uint64_t what = below(draw, draw->model.is_level_3 ? 118 : draw->model.is_level_2 ? 110 : 100);
    size_t type = LQ_COMMAND_ACQUIRE;
    while (what >= shares[type]) {
        what -= shares[type++];
    }
    return (enum lq_command_type)type;
}

/* A name of few, in most cases. */
static void draw_name(struct table_draw *draw, struct lq_command *command)
{
    uint64_t number = table_draw_chance(draw, 95) ? below(draw, 6) : below(draw, 2000);
    int len = snprintf(draw->name, sizeof draw->name, "10.0.0.%u web", (unsigned)number);
    if (number > 0) {
        command->name = (const uint8_t *)draw->name;
        command->name_len = (uint8_t)len;
    }
}

static uint32_t draw_lease(struct table_draw *draw)
{
    return 1000 *
           (uint32_t)(table_draw_chance(draw, 90) ? 1 + below(draw, 3) : 1 + below(draw, 255));
}

/* What only the long forms of level 2 can hold. */
static void draw_long_form(struct table_draw *draw, struct lq_command *command)
{
    static const uint16_t limits[] = {1, 2, 3, 3, 3, 5, 20, 65535, 65535, 65535, 65535};
    draw_name(draw, command);
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->limit = limits[below(draw, sizeof limits / sizeof *limits)];
    }
    if (lq_command_is_renewal(command->type) && table_draw_chance(draw, 30)) {
        command->lease_ms = 0;
    } else if (table_draw_chance(draw, 50)) {
        uint64_t range_ms = table_draw_chance(draw, 90) ? 4000 : LQ_LEASE_MAX_MS;
        command->lease_ms = (uint32_t)(1000 + below(draw, range_ms - 999));
    }
}

static void draw_request(struct table_draw *draw, struct lq_command *command,
                         const struct sim_model_lock *lock)
{
    bool is_forced = command->type == LQ_COMMAND_FORCE_RELEASE;
    command->limit = 1;
    command->lease_ms = draw_lease(draw);
    command->wait_ms = 1000 * (uint32_t)(table_draw_chance(draw, 30) ? 0 : 1 + below(draw, 255));
    command->owner = below(draw, 10);
    if (!is_forced || (draw->model.is_level_2 && table_draw_chance(draw, 50))) {
        command->token = draw_token(draw, lock);
    }
    if (draw->model.is_level_2) {
        draw_long_form(draw, command);
    }
}

struct lq_command table_draw_command(struct table_draw *draw, size_t *ret_key)
{
    struct lq_command command = {.type = (uint8_t)draw_type(draw)};
    size_t key = below(draw, draw->n_keys);
    draw_time(draw);
    *ret_key = key;
    command.key = draw->keys[key];
    command.key_len = (uint16_t)draw->key_len[key];
    if (command.type == LQ_COMMAND_ADMIT) {
        return command;
    }
    if (command.type == LQ_COMMAND_EXPIRE) {
        command.token = draw_token(draw, table_draw_lock(draw, key));
        return command;
    }
    draw_origin(draw, &command);
    if (command.type == LQ_COMMAND_ORIGIN_OPEN || command.type == LQ_COMMAND_ORIGIN_CLOSE) {
        command.origin.incarnation +=
            table_draw_chance(draw, 50) && command.type == LQ_COMMAND_ORIGIN_OPEN;
        command.seq = 0;
    } else if (command.type == LQ_COMMAND_CANCEL) {
        command.target = draw_target(draw, &command);
    } else {
        draw_request(draw, &command, table_draw_lock(draw, key));
    }
    return command;
}

void table_draw_episode(struct table_draw *draw)
{
    draw->n_keys = 1 + below(draw, TABLE_DRAW_KEYS);
    draw->n_nodes = (uint32_t)(1 + below(draw, N_NODES));
    table_draw_caps(draw);
}
