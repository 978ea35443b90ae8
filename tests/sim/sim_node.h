/* A simulated node: a process with its own clock, replica, session hub and disk. Every external
 * event is queued as an input. Each event loop iteration ("turn") processes the inputs in the order
 * that lq_replica.h specifies. A paused process runs no iterations, so its inputs accumulate. */
#ifndef SIM_NODE_H
#define SIM_NODE_H

#include "lq_hub.h"
#include "lq_list.h"
#include "sim.h"
#include "sim_disk.h"

/* The highest node id, counting the nodes that are added during a run. */
#define SIM_NODES_MAX 14

enum sim_input_kind {
    SIM_INPUT_LINK_UP,   /* uses `peer`, `connection` and `hello` */
    SIM_INPUT_LINK_DOWN, /* uses `peer`; `flag` means the connection was refused */
    SIM_INPUT_REFUSAL,   /* uses `peer` and `connection`; `number` is the peer's verdict */
    SIM_INPUT_LINK_FULL, /* uses `peer`; `flag` means the send buffer is full */
    SIM_INPUT_MESSAGE,   /* uses `peer`, `connection` and `bytes`; `flag` means corrupted */
    /* `disk` request done; `flag` means no space; reads set `number` (offset) and `bytes` */
    SIM_INPUT_DISK,
    SIM_INPUT_CHANGE, /* membership change of kind `number` for node `peer` */
};

struct sim_input {
    struct lq_list in_list; /* in a node's input queue, or in the network's in-flight list */
    enum sim_input_kind kind;
    enum lq_effect_kind disk;
    bool flag;
    uint32_t peer, from, to; /* `from` and `to` are used while in flight */
    uint64_t connection, number;
    struct lq_hello hello;
    size_t len;
    uint8_t bytes[];
};

/* A node can reach only the nodes in its own zone. */
enum sim_zone {
    SIM_ZONE_MAIN,
    SIM_ZONE_APART, /* a rolled-back node, and a peer that cannot detect the rollback */
    SIM_ZONE_ALONE, /* isolated from all other nodes */
};

struct sim_node {
    struct sim *sim;
    uint32_t id;
    uint32_t place; /* the number in its address: its own id, or that of a node it replaced */
    bool is_up, is_paused, is_leaving, began_stop, began_leave;
    bool is_gone;              /* will never be restarted */
    bool is_wiped;             /* lost its disk, so this node id is no longer usable */
    bool is_removed;           /* was or is being removed from the cluster */
    bool is_corrupted;         /* its in-memory state was deliberately corrupted */
    bool is_flipped;           /* a bit on its disk was flipped, so it may refuse to start */
    bool is_added;             /* added during the run; not an initial member */
    bool serves_first;         /* each iteration writes to clients before executing effects */
    bool is_silent;            /* its machine died without closing its connections */
    uint8_t level, next_level; /* highest feature level it supports now, and after the next start */
    uint64_t started_us;
    uint64_t respond_by_us, stop_by_us; /* deadlines of a graceful stop */
    int64_t rate_ppm;                   /* drift of its hardware clock from real time */
    uint64_t clock_offset_us;
    uint64_t start_event; /* event id of a scheduled start, or 0 */
    uint64_t turn_event, turn_us;
    uint64_t lag_us, lagged_us; /* length and time of its last stalled iteration */
    uint64_t now_ms;            /* its clock reading in the latest iteration */
    uint64_t loop_us;           /* delay from an input to the iteration that handles it */
    unsigned crash_in;          /* crash after this many more effects; 0 if not planned */
    bool dies_writing;          /* crash during a disk operation that can complete partially */
    unsigned dies_voting;       /* crash right after each of the next this many votes */
    unsigned n_idle;            /* consecutive iterations with no input and an expired deadline */
    enum sim_zone zone;
    bool falls_back;           /* its connections use version 1 of HELLO where possible */
    unsigned restarts_left;    /* remaining steps of its restart loop; 0 if not in one */
    uint64_t restart_boot_max; /* the restart loop ends once the boot number exceeds this */
    /* After a disk rollback: the peers whose logs record a boot that this node's disk lacks. */
    bool detected_by[SIM_NODES_MAX + 1];
    /* The node temporarily runs on an empty directory, hidden from the checker (sim_bootstrap.c).
     */
    bool is_unmounted;
    bool is_in_survivors_reach;
    bool has_met_survivor; /* this process received a HELLO from a node that has state */
    struct lq_replica *replica;
    struct lq_hub *hub;
    struct lq_list inputs;
    struct lq_list conns;         /* server side of its client connections */
    struct lq_list ready, served; /* connections to read from, and to write to, in this iteration */
    struct sim_disk disk;
};

/* Initializes a stopped node with an empty disk. */
void sim_node_init(struct sim_node *node, struct sim *sim, uint32_t id);
void sim_node_done(struct sim_node *node);

/* Starts the node from the contents of its disk. Does nothing if it is up, gone or corrupted. */
void sim_node_start(struct sim_node *node);
void sim_node_start_at(struct sim_node *node, uint64_t us);

/* sim_node_crash kills the process immediately, and does nothing if the node is down. With
 * SIM_DEATH_MACHINE the machine dies too, so peers and clients get no prompt reset. */
enum sim_death { SIM_DEATH_PROCESS, SIM_DEATH_MACHINE };
void sim_node_crash(struct sim_node *node, enum sim_death death);

/* Begins a graceful stop, which transfers leadership first. The node restarts shortly afterward. */
void sim_node_leave(struct sim_node *node);

void sim_node_pause(struct sim_node *node);
void sim_node_resume(struct sim_node *node);

/* Allocates an input with a copy of `bytes`. If `bytes` is NULL, the caller fills in the data. */
struct sim_input *sim_input_new(enum sim_input_kind kind, const uint8_t *bytes, size_t len);

/* Queues `input` for the node's next iteration and takes ownership. Drops it if the node is down.
 */
void sim_node_input(struct sim_node *node, struct sim_input *input);

/* Schedules an iteration, for example because client data has arrived. */
void sim_node_wake(struct sim_node *node);

/* Returns the real time at which the node's clock will read `clock_ms`. */
uint64_t sim_node_real_us(const struct sim_node *node, uint64_t clock_ms);

/* Ends the process once its graceful stop has completed or timed out, and schedules a restart. */
void sim_node_end_leave(struct sim_node *node);

/* Runs one event loop iteration at node time `now_ms` (sim_node_loop.c). The iteration ends by calling
 * sim_node_sleep, unless the process exits. */
void sim_node_turn(struct sim_node *node, uint64_t now_ms);

/* Schedules the next iteration for the hub's next deadline. */
void sim_node_sleep(struct sim_node *node);

#endif
