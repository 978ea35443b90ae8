/* Random commands for a lock table, drawn with a look at the state that it should have, so that most
 * of them do something: few keys and origins, times around deadlines, caps that are hit, tokens and
 * waiters that are there. */
#ifndef TABLE_GEN_H
#define TABLE_GEN_H

#include "lq_test.h"
#include "sim_check_model.h"

#define TABLE_GEN_KEYS 8

struct table_gen {
    struct lq_rand rand;
    struct sim_model model; /* the caller applies to it what was drawn */
    struct lq_stamp stamp;  /* of the next command */
    uint8_t keys[TABLE_GEN_KEYS][SIM_KEY_NAME];
    size_t key_len[TABLE_GEN_KEYS];
    size_t n_keys; /* in use */
    uint32_t n_nodes;
    char name[32]; /* of the latest command */
};

/* Begins with an empty state at level 1. */
void table_gen_init(struct table_gen *gen, uint64_t seed);

bool table_gen_chance(struct table_gen *gen, uint64_t percent);

/* The state of a key, by its place in `keys`. */
const struct sim_model_lock *table_gen_lock(const struct table_gen *gen, size_t key);

/* The earliest end of all leases, or of those that somebody waits for; LQ_NEVER when there is none. */
uint64_t table_gen_deadline(const struct table_gen *gen, bool only_contended);

/* Other keys, origins and caps from now on; or only other caps. */
void table_gen_episode(struct table_gen *gen);
void table_gen_limits(struct table_gen *gen);

/* Draws the stamp of the next command, and the command; its key is at `ret_key`. It is valid until the
 * next call. */
struct lq_command table_gen_command(struct table_gen *gen, size_t *ret_key);

#endif
