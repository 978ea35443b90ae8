/* Fault scenarios that take several steps: operator mistakes and restart loops. */
#ifndef SIM_SCENARIOS_H
#define SIM_SCENARIOS_H

#include "sim_node.h"

/* The steps of rolling a data directory back to an older copy (sim_rollback.c). */
enum sim_rollback_step {
    SIM_ROLLBACK_COPYING,    /* wait for any restart loop to end, then copy the disk */
    SIM_ROLLBACK_RUNNING,    /* wait until the peers' logs record a later boot of the node */
    SIM_ROLLBACK_RESTARTING, /* restart repeatedly from the copy, isolated from those peers */
    SIM_ROLLBACK_REJOINING,  /* the rolled-back node can reach all peers */
};

struct sim_rollback {
    enum sim_rollback_step step;
    uint32_t node;
    uint64_t end_us;     /* when the scenario ends, regardless of its step */
    uint64_t later_boot; /* the boot that the copy lacks; 0 until that boot serves clients */
    uint64_t open_index; /* a log that reaches this index records that boot */
};

struct sim_scenarios {
    bool is_running; /* excludes other scenarios, disk losses and membership changes */
    struct sim_rollback rollback;
    uint64_t mount_us; /* when the initial members get their real disks back (sim_bootstrap.c) */
};

/* ---- sim_restarts.c */

/* Kills and restarts the node `count` times in quick succession. Stops early when the boot number
 * exceeds `boot_max` or fault injection ends. Does nothing if the node is already in a restart
 * loop. */
void sim_restarts_begin(struct sim_node *node, unsigned count, uint64_t boot_max);

/* Runs a restart loop with the node isolated, then restarts it once more with its peers reachable.
 */
void sim_restarts_alone(struct sim_node *node, unsigned count);

/* Restarts a healthy node up to 300 times, as a supervisor might, isolated or not. */
void sim_restarts_inject(struct sim *sim);

/* Restarts a healthy node in isolation, or breaks its peer connections so that they fall back to
 * version 1 of HELLO. */
void sim_restarts_inject_fallback(struct sim *sim);

/* ---- sim_rollback.c */

void sim_rollback_inject(struct sim *sim);

/* Fails the run if a rolled-back node responds to a Raft request from a peer whose log records the
 * boot that the rollback erased. */
void sim_rollback_check_message(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *body,
                                size_t len);

/* Fails the run if `hello`, which node `refuser` rejected as rolled back, came from a healthy node.
 */
void sim_rollback_check_refusal(struct sim *sim, uint32_t refuser, const struct lq_hello *hello);

/* ---- sim_bootstrap.c */

void sim_bootstrap_inject(struct sim *sim);

/* Returns whether the empty-disk scenario currently allows these two nodes to connect. */
bool sim_bootstrap_may_link(const struct sim_node *a, const struct sim_node *b);

#endif
