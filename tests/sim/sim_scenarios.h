/* Operator mistakes and restart loops: faults that take several steps. */
#ifndef SIM_SCENARIOS_H
#define SIM_SCENARIOS_H

#include "sim_node.h"

/* A data directory that is rolled back to an older copy (sim_rollback.c). */
enum sim_rollback_step {
    SIM_ROLLBACK_COPYING, /* waits for a restart loop to end, then copies the disk */
    SIM_ROLLBACK_RUNNING, /* waits until the others have a later start of the node in their logs */
    SIM_ROLLBACK_RESTARTING, /* the copy is in place, and is restarted out of their reach */
    SIM_ROLLBACK_REJOINING,  /* the copy can reach everyone */
};

struct sim_rollback {
    enum sim_rollback_step step;
    uint32_t node;
    uint64_t end_us;     /* the scenario ends then, whatever its step */
    uint64_t later_boot; /* of the life that the copy lacks; 0: it does not serve yet */
    uint64_t open_index; /* the log up to here has that life */
};

struct sim_scenarios {
    bool is_running; /* one at a time; no other disk is lost and no member changes meanwhile */
    struct sim_rollback rollback;
    uint64_t mount_us; /* when the founders get their real disks back (sim_bootstrap.c) */
};

/* ---- sim_restarts.c */

/* Kills and starts the node `count` times in quick succession. Ends early once the boot number is
 * above `boot_max`, or when faults stop. Does nothing if the node is in such a loop already. */
void sim_restarts_begin(struct sim_node *node, unsigned count, uint64_t boot_max);

/* The same while the node reaches nobody; then it is killed and started among its peers. */
void sim_restarts_alone(struct sim_node *node, unsigned count);

/* A supervisor restarts a healthy node up to a few hundred times, alone or among its peers. */
void sim_restarts_inject(struct sim *sim);

/* A healthy node is started where it reaches nobody, or its links break and fall back to the first
 * form of the hello. */
void sim_restarts_inject_fallback(struct sim *sim);

/* ---- sim_rollback.c */

void sim_rollback_inject(struct sim *sim);

/* Fails the run if an old copy answers a Raft request of a node whose log has the life it lacks. */
void sim_rollback_check_message(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *body,
                                size_t len);

/* Fails the run if the hello, which `judge` refused as that of an old copy, is a healthy node's. */
void sim_rollback_check_refusal(struct sim *sim, uint32_t refuser, const struct lq_hello *hello);

/* ---- sim_bootstrap.c */

void sim_bootstrap_inject(struct sim *sim);

/* Whether the scenario lets these two nodes connect now. */
bool sim_bootstrap_may_link(const struct sim_node *a, const struct sim_node *b);

#endif
