/* A reference model of the lock table, written as simply as possible with arrays and linear search.
 * It shares no code with the real table, and both must produce the same outcomes. The model also
 * emits "facts", which record what happened to each acquire and grant and drive the other checks.
 */
#ifndef SIM_REFERENCE_MODEL_H
#define SIM_REFERENCE_MODEL_H

#include "lq_limits.h"
#include "lq_run_step.h"
#include "lq_table.h"
#include "sim_client_key_names.h"
#include "sim_client_pools.h"

#define SIM_MODEL_NODES 64 /* exclusive upper bound on node ids */

enum sim_fact_kind {
    SIM_FACT_QUEUED = 1, /* QUEUED, GRANTED, TIMEOUT and BUSY are results of an acquire */
    SIM_FACT_GRANTED,
    SIM_FACT_TIMEOUT,
    SIM_FACT_BUSY,      /* a table limit was exceeded, or the pool was not accepted */
    SIM_FACT_CANCELLED, /* a waiter was canceled */
    /* a waiter was removed because the node incarnation that submitted it ended */
    SIM_FACT_DROPPED,
    SIM_FACT_RELEASED, /* RELEASED, FORCED and EXPIRED end a grant */
    SIM_FACT_FORCED,
    SIM_FACT_EXPIRED,
    SIM_FACT_RENEWED,
    /* NOT_RELEASED and NOT_RENEWED mean that the token does not hold the lock */
    SIM_FACT_NOT_RELEASED,
    SIM_FACT_NOT_RENEWED,
    /* an extend-only renewal had no effect, because the current lease ends later */
    SIM_FACT_UNCHANGED,
    /* an attempt came too late, or its waiter was removed by a later attempt or an abandon */
    SIM_FACT_SUPERSEDED,
    SIM_FACT_WITHDRAWN, /* a later attempt or an abandon ended a grant */
};

/* The effect of a command on an acquire or a grant. */
struct sim_fact {
    enum sim_fact_kind kind;
    bool is_imposed; /* RELEASED, RENEWED: another identity has ended or shortened the grant */
    uint8_t cause;   /* BUSY: an enum lq_wire_reason */
    uint8_t count;   /* QUEUED: the number of slots that it waits for; 0 without a pool */
    struct sim_slots slots; /* GRANTED */
    uint16_t limit;         /* the acquire's limit on the number of simultaneous holders */
    uint32_t lease_ms;      /* for GRANTED and RENEWED, the length of the new lease */
    uint32_t key;
    uint64_t owner; /* owner id of the acquire */
    uint64_t token; /* token of the grant, or the token that was rejected */
    /* QUEUED and GRANTED: the acquire's position in the order of arrival, which a later attempt
     * inherits. 0 for a grant that replaces an earlier one. */
    uint64_t arrival;
};

struct sim_model_waiter {
    struct lq_origin_id origin;
    uint64_t seq, owner, pool;
    uint32_t lease_ms;
    uint16_t limit;
    uint8_t count; /* 1 without a pool */
    size_t name;   /* index into sim_model.names; 0 if there is neither a name nor a value */
    struct lq_claim claim;
    uint64_t arrival; /* see struct sim_fact */
};

struct sim_model_holder {
    uint64_t token, owner, pool;
    uint64_t granted_ms; /* cluster time of the grant; LQ_NEVER if granted at feature level 1 */
    uint64_t end_ms;
    uint32_t lease_ms;
    uint16_t limit;
    struct sim_slots slots;
    size_t name;
    struct lq_claim claim;
    bool is_immune; /* a client has renewed it */
};

#define SIM_RECORD_MS (5 * 60 * 1000)

/* The record of a claim. It stays in the model after `end_ms`, but is then ignored. */
struct sim_model_record {
    struct lq_claim claim;
    uint64_t arrival; /* the position that it keeps, or 0 */
    uint64_t end_ms;
};

/* A pair of client name and value. One of them may be empty. */
struct sim_model_name {
    uint8_t len;
    uint16_t value_len;
    size_t count;  /* number of holders and waiters with this pair */
    size_t weight; /* the same, counting each as often as it has or wants slots */
    uint8_t text[LQ_NAME_MAX];
    uint8_t *value; /* NULL if there is none */
};

struct sim_model_reservation {
    struct sim_item item, name, reason;
    struct sim_pool pool;
    uint16_t slot; /* LQ_NO_SLOT for the whole key, which has neither an item nor a pool */
    uint64_t since_ms, wall_ms;
};

#define SIM_RUN_SKEW_MS    (UINT64_C(5) * 60 * 1000)
#define SIM_RUN_HORIZON_MS (2 * SIM_RUN_SKEW_MS)
#define SIM_RUN_KEPT_MS    (UINT64_C(40) * 24 * 3600 * 1000)

#define SIM_RUN_ROWS          32
#define SIM_RUN_STATUS_LOST   256
#define SIM_RUN_STATUS_MISSED 257

struct sim_model_row {
    uint64_t first_ms, launched_ms, started_ms, duration_ms;
    uint32_t count;
    uint16_t status;
    uint8_t name_len; /* how much of the name it keeps */
    size_t name;      /* index into sim_model.names */
};

/* The record of a key's latest run. All fields are 0 if there is none. */
struct sim_model_run {
    bool exists, has_status;
    uint8_t status;
    uint32_t attempts;
    size_t name; /* index into sim_model.names */
    uint64_t launched_ms, success_ms, token, began_ms, duration_ms;
    /* From feature level 8. */
    uint64_t started_ms;
    struct lq_run_schedule schedule;
    struct sim_model_row *rows; /* the oldest first */
    size_t n_rows;
};

/* Rare cases in the rules for runs, which a test must reach. */
enum sim_model_run_case {
    SIM_RUN_REPLACED, /* a record made room for another key's */
    SIM_RUN_LOST,
    SIM_RUN_MISSED,
    SIM_RUN_SHEDLOCK,     /* an attempt got no row */
    SIM_RUN_BEFORE_RAISE, /* an attempt from a lower level got one */
    SIM_RUN_CUT_EARLY,    /* a name was cut before a character that did not fit */
    SIM_RUN_MERGED,
    SIM_RUN_MERGED_LAST, /* the youngest two rows that may be merged */
    SIM_RUN_DROPPED,
    SIM_RUN_SCHEDULE_KEPT, /* by a short step */
    SIM_RUN_SCHEDULE_LOST, /* in a restore */
    SIM_RUN_OTHER_ZONE,    /* a step was refused for its zone */
    SIM_RUN_CLOCKS_BACK,   /* a step was let through only as a change of daylight saving */
    SIM_N_RUN_CASES,
};

struct sim_model_lock {
    size_t key_len;
    bool is_counted;                  /* toward the number of keys and the state size */
    struct sim_model_holder *holders; /* oldest grant first */
    size_t n_holders, cap_holders;
    /* holders whose lease has ended, but which count toward the state size until they are removed */
    struct sim_model_holder *ended;
    size_t n_ended, cap_ended;
    bool
        is_shared; /* the first holder since the lock was last empty had a pool or a limit above 1 */
    struct sim_model_waiter *waiters;
    size_t n_waiters, cap_waiters;
    struct sim_model_record *records;
    size_t n_records;
    uint8_t *list; /* the key's list, or NULL */
    uint16_t list_len, list_size;
    uint16_t last_size; /* of the last pool that was accepted, if it is a prefix of the list */
    struct sim_model_reservation *reservations; /* that of the whole key first, then by slot */
    size_t n_reservations;
    struct sim_model_run run;
};

enum sim_model_limit {
    SIM_LIMIT_NONE,
    SIM_LIMIT_QUOTA,
    SIM_LIMIT_KEYS,
    SIM_LIMIT_KEY_WAITERS,
    SIM_LIMIT_WAITERS,
    SIM_LIMIT_KEY_BYTES,
    SIM_LIMIT_SHARER_BYTES,
    SIM_LIMIT_WAITER_BYTES,
    SIM_LIMIT_POOL, /* the key has another pool */
    SIM_LIMIT_LIST, /* the pool's list is unknown */
    SIM_LIMIT_LINK, /* a link is refused, for whatever reason */
    SIM_N_LIMITS,
};

struct sim_model_node {
    bool is_known, is_open;
    uint64_t incarnation, last_seq;
};

struct sim_model {
    /* whether the feature level is at least that */
    bool is_level_2, is_level_3, is_level_4, is_level_5, is_level_6, is_level_7, is_level_8;
    struct sim_model_lock locks[SIM_KEYS];
    struct sim_model_node nodes[SIM_MODEL_NODES];
    uint64_t last_token, last_arrival, time_ms;
    uint64_t n_keys, n_waiters, bytes;
    uint64_t n_runs;
    uint64_t run_cases[SIM_N_RUN_CASES]; /* how often each has occurred */
    struct sim_model_name *names;        /* client names, indexed from 1 */
    size_t n_names;
    struct lq_outcome *outcomes; /* outcomes of the last command */
    size_t n_outcomes, cap_outcomes;
    struct sim_fact *facts; /* the last command's effects on acquires and grants */
    size_t n_facts, cap_facts;
    size_t n_granted; /* by the last command, counting each grant as often as it has slots */
    enum sim_model_limit busy; /* the limit that made the last command BUSY */
};

/* What a lock knows about a claim. */
struct sim_model_claim {
    struct sim_model_holder *holder; /* may have ended */
    const struct sim_model_waiter *waiter;
    bool may_withdraw; /* `holder` is neither immune nor ended */
    uint32_t attempt;  /* the latest; 0 if the claim is unknown */
    uint64_t arrival;  /* the position that the next attempt inherits, or 0 */
};

/* Frees the model's memory. There is no init function: a zeroed struct is an empty table. */
void sim_model_done(struct sim_model *model);

/* Returns the holder with this token, or NULL. */
const struct sim_model_holder *sim_model_find(const struct sim_model_lock *lock, uint64_t token);

/* Returns the smallest holder limit among the lock's holders, or UINT16_MAX if it has none. */
uint16_t sim_model_limit(const struct sim_model_lock *lock);

struct sim_model_claim sim_model_claim_of(const struct sim_model *model,
                                          const struct sim_model_lock *lock,
                                          const struct lq_claim *claim);

/* Sets the feature level to `level` (2 or more) and raises the last token to at least `token`. */
void sim_model_raise(struct sim_model *model, uint8_t level, uint64_t token);

/* Closes all origins, drops their waiters and clears the schedules of runs, as a restore from a backup does. */
void sim_model_recover(struct sim_model *model);

/* Returns whether the lock has a waiter that could be granted now. */
bool sim_model_admits(const struct sim_model *model, const struct sim_model_lock *lock);

/* Returns the largest pool among the lock's holders, waiters and reserved items. */
struct sim_pool sim_model_largest_pool(const struct sim_model_lock *lock);

/* Returns whether the pool is a prefix of the key's list. */
bool sim_model_knows(const struct sim_model_lock *lock, struct sim_pool pool);

/* Returns whether the slot is reserved, or for LQ_NO_SLOT the whole key. */
bool sim_model_is_reserved(const struct sim_model_lock *lock, uint16_t slot);

/* Applies a command. Its outcomes and facts stay valid until the next call. Returns NULL, or an
 * error message if the command itself is invalid. */
const char *sim_model_apply(struct sim_model *model, const struct lq_command *command,
                            const struct lq_stamp *stamp);

#endif
