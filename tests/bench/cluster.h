/* Three replicas in one thread, for bench_replica. Links, disks and snapshots are memory, and what
 * a replica asks for is done at once: what is left is the cost of the heart itself. */
#ifndef LQ_BENCH_CLUSTER_H
#define LQ_BENCH_CLUSTER_H

#include "lq_buffer.h"
#include "lq_hub.h"
#include "lq_replica.h"

#include <stdbool.h>
#include <stdint.h>

enum { CLUSTER_NODES = 3 };

/* The parts of a turn whose shares are told. */
enum cluster_part {
    CLUSTER_BEGIN,   /* lq_replica_turn */
    CLUSTER_RECEIVE, /* lq_replica_receive: decoding, raft, applying */
    CLUSTER_CLIENTS, /* sessions or bare requests, down to numbered commands and up to answers */
    CLUSTER_FLUSH,   /* parcels, entries, messages and the journal's batch */
    CLUSTER_WRITTEN, /* lq_replica_written: raft's answer, applying */
    CLUSTER_EFFECTS, /* taking effects, copying messages to their receivers */
    CLUSTER_PARTS,
};

struct cluster;
struct cluster_node;

/* What the clients of a node do in its turn, between its events and its flush. */
typedef void cluster_clients_turn(void *clients, struct cluster_node *node);

struct cluster_file {
    struct lq_snapshot_name name;
    struct lq_buffer bytes;
};

struct cluster_node {
    struct cluster *cluster;
    uint32_t id;
    struct lq_replica *replica;
    struct lq_hub *hub;                    /* NULL: clients talk to the backend */
    struct lq_buffer inbox[CLUSTER_NODES]; /* by sender: id - 1 */
    struct cluster_file own, incoming;     /* snapshots being written */
    struct cluster_file newest, second;    /* and finished */
    bool is_leader;                        /* for the shares */
    bool has_more;                         /* its clients have more to say at once */
};

struct cluster {
    struct cluster_node nodes[CLUSTER_NODES];
    uint64_t now_ms, salt;
    bool is_profiling;
    uint64_t lap_ns;
    uint64_t part_ns[2][CLUSTER_PARTS]; /* of followers; of the leader */
    uint64_t n_snapshots, n_written, written_bytes, n_sent, sent_bytes;
    cluster_clients_turn *clients_turn;
    void *clients;
};

struct cluster_options {
    uint64_t snapshot_entries; /* 0: none are taken */
    uint32_t seed;
    bool with_hubs;
    uint64_t requests_max; /* of one session */
};

/* Starts the three, links them and waits until they serve. Clients come later, see `clients`. */
void cluster_start(struct cluster *cluster, const struct cluster_options *options);
void cluster_stop(struct cluster *cluster);

/* The time goes on by a millisecond, and each node has a turn, the leader first. */
void cluster_step(struct cluster *cluster);

/* Sweeps without clients until all have applied the same, and checks that they hold the same. */
void cluster_settle(struct cluster *cluster);

struct cluster_node *cluster_leader(struct cluster *cluster);

/* Ends the program, with that text. */
__attribute__((noreturn)) void cluster_fail(const char *what);

static inline void cluster_check(bool condition, const char *what)
{
    if (!condition) {
        cluster_fail(what);
    }
}

#endif
