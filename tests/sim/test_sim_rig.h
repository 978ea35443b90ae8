/* Fixture for testing the checker: a stub world whose clock the test sets, and three stub replicas
 * whose lock tables notify observers as real replicas do. It defines symbols, so only one file per
 * program may include it. */
#ifndef TEST_SIM_RIG_H
#define TEST_SIM_RIG_H

#include "lq_entry.h"
#include "lq_frame.h"
#include "lq_test.h"
#include "sim_checks_impl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- Stub world. */

struct sim {
    uint64_t now_us;
    uint64_t distant_latency_us;
    uint32_t impaired; /* bit set of node ids */
    uint32_t isolated; /* the node that reaches no other, or 0 */
    char fault[300];   /* message of the first failed check, or "" */
};

uint64_t sim_now(const struct sim *sim)
{
    return sim->now_us;
}

void sim_trace(struct sim *sim, const char *format, ...)
{
    (void)sim;
    (void)format;
}

void sim_fail(struct sim *sim, const char *format, ...)
{
    va_list arguments;
    if (sim->fault[0] != 0) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(sim->fault, sizeof sim->fault, format, arguments);
    va_end(arguments);
}

bool sim_has_failed(const struct sim *sim)
{
    return sim->fault[0] != 0;
}

uint64_t sim_lag_us(const struct sim *sim, uint32_t node)
{
    (void)sim;
    (void)node;
    return 0;
}

/* Returns replica options under which a log entry has room for only one EXPIRE command. */
const struct lq_replica_options *sim_replica_options(const struct sim *sim)
{
    static const struct lq_replica_options options = {
        .election_ms = 250, .segment_bytes = 1 << 20, .entry_bytes = LQ_SEGMENT_HEADER + 1};
    (void)sim;
    return &options;
}

uint64_t sim_distant_latency_us(const struct sim *sim)
{
    return sim->distant_latency_us;
}

uint64_t sim_calm_us(const struct sim *sim)
{
    (void)sim;
    return 60 * SIM_S;
}

bool sim_node_is_corrupted(const struct sim *sim, uint32_t node)
{
    (void)sim;
    (void)node;
    return false;
}

bool sim_node_is_impaired(const struct sim *sim, uint32_t node)
{
    return (sim->impaired >> node & 1) != 0;
}

bool sim_nodes_are_connected(const struct sim *sim, uint32_t a, uint32_t b)
{
    return a != sim->isolated && b != sim->isolated;
}

bool sim_node_must_serve(const struct sim *sim, uint32_t node)
{
    (void)sim;
    (void)node;
    return true;
}

/* ---- Stub replicas. */

struct lq_replica {
    struct lq_table *table;
    struct lq_replica_status status;
    struct lq_members members;
    lq_replica_on_applied *on_applied;
    void *context;
};

void lq_replica_observe(struct lq_replica *replica, lq_replica_on_applied *on_applied,
                        void *context)
{
    replica->on_applied = on_applied;
    replica->context = context;
}

struct lq_replica_status lq_replica_status(const struct lq_replica *replica)
{
    return replica->status;
}

struct lq_table *lq_replica_table(const struct lq_replica *replica)
{
    return replica->table;
}

const struct lq_members *lq_replica_members(const struct lq_replica *replica)
{
    return &replica->members;
}

void lq_replica_defaults(struct lq_replica_options *options)
{
    *options = (struct lq_replica_options){.outbox_bytes = 1000};
}

/* ---- A three-node cluster with node 1 as the leader. */

#define N_NODES 3

static struct sim sim;
static struct sim_checks *checks;
static struct lq_replica replicas[N_NODES + 1];
static uint64_t last_seq, last_index;

static inline void setup(void)
{
    static const uint8_t secret[16] = {7};
    sim = (struct sim){.now_us = SIM_S};
    checks = sim_checks_new(&sim);
    last_seq = last_index = 0;
    for (uint32_t id = 1; id <= N_NODES; id++) {
        struct lq_replica *replica = &replicas[id];
        *replica = (struct lq_replica){.table = lq_table_new(secret, 1)};
        for (uint32_t member = 1; member <= N_NODES; member++) {
            char address[8];
            (void)snprintf(address, sizeof address, "n%u:1", member);
            ck_assert(lq_members_add(&replica->members, member, address, LQ_ROLE_VOTER));
        }
        replica->status =
            (struct lq_replica_status){.role = id == 1 ? LQ_REPLICA_LEADER : LQ_REPLICA_FOLLOWER,
                                       .is_serving = true,
                                       .term = 1,
                                       .durable_index = 1000};
        sim_checks_node_started(checks, id, replica);
        sim_checks_node_iterated(checks, id);
    }
    sim.now_us += 10 * SIM_S;
}

static inline void teardown(void)
{
    sim_checks_free(checks);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        lq_table_free(replicas[id].table);
    }
}

static inline void passes(void)
{
    ck_assert_str_eq(sim.fault, "");
}

static inline void fails(const char *name)
{
    ck_assert_msg(strstr(sim.fault, name) != NULL, "got \"%s\", expected \"%s\"", sim.fault, name);
}

/* ---- Building log entries. */

static inline struct lq_stamp stamp_now(void)
{
    return (struct lq_stamp){
        .time_ms = sim.now_us / SIM_MS,
        .limits = {.keys = 100, .waiters_per_key = 100, .waiters = 100, .state_bytes = 1 << 20}};
}

/* Applies a command on one node at `index`. If `change` is not NULL, it alters the first outcome.
 */
static inline void apply_on(uint32_t id, uint64_t index, const struct lq_command *command,
                            const struct lq_stamp *stamp,
                            void (*change)(struct lq_outcome *outcome))
{
    struct lq_replica *replica = &replicas[id];
    struct lq_outcomes outcomes;
    lq_outcomes_init(&outcomes);
    lq_table_apply(replica->table, command, stamp, &outcomes);
    if (change != NULL) {
        change(&outcomes.items[0]);
    }
    replica->on_applied(replica->context, index, stamp, command, outcomes.items, outcomes.count);
    replica->on_applied(replica->context, index, NULL, NULL, NULL, 0);
    lq_outcomes_done(&outcomes);
}

/* Applies a command on all nodes at the current time. */
static inline void apply(struct lq_command command)
{
    struct lq_stamp stamp = stamp_now();
    last_index++;
    for (uint32_t id = 1; id <= N_NODES; id++) {
        apply_on(id, last_index, &command, &stamp, NULL);
    }
}

static inline struct lq_command command_of(uint8_t type, uint64_t owner, uint64_t token)
{
    static uint8_t name[SIM_KEY_NAME];
    return (struct lq_command){.type = type,
                               .limit = type == LQ_COMMAND_ACQUIRE,
                               .wait_ms = type == LQ_COMMAND_ACQUIRE ? 5000 : 0,
                               .lease_ms = type == LQ_COMMAND_ACQUIRE ? 10000 : 0,
                               .key_len = (uint16_t)sim_key_name(3, name),
                               .key = name,
                               .origin = {2, 1},
                               .seq = ++last_seq,
                               .owner = owner,
                               .token = token};
}

static inline struct lq_command expire_of(uint64_t token)
{
    struct lq_command command = command_of(LQ_COMMAND_EXPIRE, 0, token);
    last_seq--;
    command.origin = (struct lq_origin_id){0, 0};
    command.seq = 0;
    return command;
}

static inline void open_origin(void)
{
    apply((struct lq_command){.type = LQ_COMMAND_ORIGIN_OPEN, .origin = {2, 1}});
}

/* Commits an entry every `step_ms`, for `ms` in total. */
static inline void keep_committing(uint64_t ms, uint64_t step_ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += step_ms) {
        sim.now_us += step_ms * SIM_MS;
        open_origin();
    }
}

static inline uint64_t send(uint8_t op, uint64_t owner, uint64_t token)
{
    return sim_checks_sent(checks, &(struct sim_request){.op = op,
                                                         .limit = 1,
                                                         .wait_ms = 5000,
                                                         .lease_ms = 10000,
                                                         .node = 2,
                                                         .connected_us = sim.now_us,
                                                         .key = 3,
                                                         .owner = owner,
                                                         .token = token});
}

/* Sends and commits an acquire by `owner` that is granted immediately. Returns the request id. */
static inline uint64_t hold(uint64_t owner)
{
    uint64_t id = send(LQ_OP_ACQUIRE, owner, 0);
    open_origin();
    sim.now_us += 3 * SIM_MS;
    apply(command_of(LQ_COMMAND_ACQUIRE, owner, 0));
    return id;
}

#endif
