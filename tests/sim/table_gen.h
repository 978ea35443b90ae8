/* A generator of random lock table commands.
 *
 * Most commands should have an effect, so the generator uses few keys and few submitting nodes. It
 * also consults the reference model when it picks values. It picks times near lease expiries, table
 * limits that are low enough to be reached, and tokens and waiters that exist. */
#ifndef TABLE_GEN_H
#define TABLE_GEN_H

#include "lq_run_step.h"
#include "lq_test.h"
#include "sim_reference_model.h"

#define TABLE_GEN_KEYS 8

struct table_gen {
    struct lq_rand rand;
    struct sim_model model; /* the caller must apply each generated command to this model */
    struct lq_stamp stamp;  /* timestamp and limits for the next command */
    uint8_t keys[TABLE_GEN_KEYS][SIM_KEY_NAME];
    size_t key_len[TABLE_GEN_KEYS];
    size_t n_keys; /* number of keys in use */
    uint32_t n_nodes;
    uint64_t last_claim;
    /* In this episode, queues grow and nearly all acquires have a pool, so that many pass a waiter. */
    bool is_crowded;
    /* In this episode, most acquires are exclusive, and many commands are RUN. */
    bool is_scheduled;
    /* In this scheduled episode, most steps begin the next run, so that records fill up. That many
     * percent of them first skip a period. */
    bool is_steady;
    uint8_t skip_percent;
    uint16_t runs_limit;
    uint64_t wall_ms;                     /* the true Unix time */
    uint8_t step[LQ_RUN_LONG_STEP_BYTES]; /* of the latest RUN */
    enum sim_pool_kind pool_kind;         /* the usual one */
    char name[LQ_NAME_MAX];               /* client name of the latest command */
    struct sim_item item;                 /* its item */
};

/* Initializes the generator with an empty model at feature level 1. */
void table_gen_init(struct table_gen *gen, uint64_t seed);

bool table_gen_chance(struct table_gen *gen, uint64_t percent);

/* Returns the model's lock for an index into `keys`. */
const struct sim_model_lock *table_gen_lock(const struct table_gen *gen, size_t key);

/* Returns the earliest lease expiry, or LQ_NEVER if there is none. With `only_contended`, only
 * locks that have waiters count. */
uint64_t table_gen_deadline(const struct table_gen *gen, bool only_contended);

/* table_gen_episode picks a new number of keys, a new number of nodes, new pools and new table limits.
 * table_gen_limits picks only new limits. */
void table_gen_episode(struct table_gen *gen);
void table_gen_limits(struct table_gen *gen);

/* Generates the next command and its timestamp, and stores the key's index in `ret_key`. The
 * command is valid until the next call. */
struct lq_command table_gen_command(struct table_gen *gen, size_t *ret_key);

/* ---- table_gen_runs.c */

/* Picks how the episode's jobs behave. */
void table_gen_job(struct table_gen *gen);

/* May lengthen the name of an acquire, and add ShedLock's mark or an address. */
void table_gen_host_name(struct table_gen *gen, struct lq_command *command);

/* Fills in a RUN that has its token. Sometimes moves the time to when a record may be replaced. */
void table_gen_run(struct table_gen *gen, struct lq_command *command,
                   const struct sim_model_lock *lock);

#endif
