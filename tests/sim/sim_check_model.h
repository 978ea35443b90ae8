/* The lock table, written down once more as plainly as can be: arrays and linear search. It shares
 * no code with the real one; the outcomes of the two must be the same. Besides them it says what
 * happened to whom, which is what the other checks go by. */
#ifndef SIM_CHECK_MODEL_H
#define SIM_CHECK_MODEL_H

#include "lq_limits.h"
#include "lq_table.h"
#include "sim_client_keys.h"

#define SIM_MODEL_NODES 64 /* node ids below this */

enum sim_fact_kind {
    SIM_FACT_QUEUED = 1, /* these four: of an acquire */
    SIM_FACT_GRANTED,
    SIM_FACT_TIMEOUT,
    SIM_FACT_BUSY,      /* a cap, that on leases included */
    SIM_FACT_CANCELLED, /* a waiter was taken back */
    SIM_FACT_DROPPED,   /* a waiter left with its origin */
    SIM_FACT_RELEASED,  /* these three: a grant ended */
    SIM_FACT_FORCED,
    SIM_FACT_EXPIRED,
    SIM_FACT_RENEWED,
    SIM_FACT_NOT_RELEASED, /* a release, or a renewal, by who does not hold */
    SIM_FACT_NOT_RENEWED,
    SIM_FACT_UNCHANGED, /* an extend-only renewal of a lease that ends later */
};

/* What a command did to an acquire or to a grant. */
struct sim_fact {
    enum sim_fact_kind kind;
    uint16_t limit;    /* of an acquire, or of the grant's */
    uint32_t lease_ms; /* GRANTED, RENEWED: what it became */
    uint32_t key;
    uint64_t owner; /* of the acquire, or of the grant's */
    uint64_t token; /* of the grant; or that which does not hold */
};

struct sim_model_waiter {
    struct lq_origin_id origin;
    uint64_t seq, owner;
    uint32_t lease_ms;
    uint16_t limit;
    size_t name; /* its place in `names`, 0 for none */
};

struct sim_model_holder {
    uint64_t token, owner;
    uint64_t granted_ms; /* LQ_NEVER: at level 1 */
    uint64_t end_ms;
    uint32_t lease_ms;
    uint16_t limit;
    size_t name;
};

struct sim_model_name {
    uint8_t text[LQ_NAME_MAX];
    uint8_t len;
    size_t count; /* of holders and waiters that have it */
};

struct sim_model_lock {
    size_t key_len;
    struct sim_model_holder *holders; /* the longest-standing first */
    size_t n_holders, cap_holders;
    struct sim_model_waiter *waiters;
    size_t n_waiters, cap_waiters;
};

struct sim_model_node {
    bool is_known, is_open;
    uint64_t incarnation, last_seq;
};

struct sim_model {
    bool is_level_2, is_level_3; /* at least */
    struct sim_model_lock locks[SIM_KEYS];
    struct sim_model_node nodes[SIM_MODEL_NODES];
    uint64_t last_token, time_ms;
    uint64_t n_keys, n_waiters, bytes;
    struct sim_model_name *names; /* from 1 on */
    size_t n_names;
    struct lq_outcome *outcomes; /* of the last command */
    size_t n_outcomes, cap_outcomes;
    struct sim_fact *facts; /* of the last command */
    size_t n_facts, cap_facts;
    const char *busy; /* the cap that made the last command BUSY, or NULL */
};

/* Zeroed memory is an empty table. */
void sim_model_done(struct sim_model *model);

/* The holder with this token, or NULL. */
const struct sim_model_holder *sim_model_find(const struct sim_model_lock *lock, uint64_t token);

/* The smallest limit of the holders; UINT16_MAX when there are none. */
uint16_t sim_model_limit(const struct sim_model_lock *lock);

/* The level is `level`, 2 or more, from now on, and the last token at least `token`. */
void sim_model_raise(struct sim_model *model, uint8_t level, uint64_t token);

/* Whether there is room for the first waiter of this lock, who has not been let in yet. */
bool sim_model_admits(const struct sim_model_lock *lock);

/* Applies a command; its outcomes and facts are there until the next one. Returns NULL, or what is
 * wrong with the command itself. */
const char *sim_model_apply(struct sim_model *model, const struct lq_command *command,
                            const struct lq_stamp *stamp);

#endif
