/* A cluster of three replicas in one thread, for bench_replica. Links, disks and snapshots are in
 * memory and all I/O completes immediately, so only the CPU cost of the replication core is
 * measured. */
#ifndef LQ_BENCH_IN_MEMORY_CLUSTER_H
#define LQ_BENCH_IN_MEMORY_CLUSTER_H

#include "lq_buffer.h"
#include "lq_replica.h"
#include "lq_session_hub.h"

#include <stdbool.h>
#include <stdint.h>

enum { CLUSTER_NODES = 3 };

/* The phases of an event loop iteration that --profile times separately. */
enum cluster_part {
    CLUSTER_BEGIN,   /* lq_replica_iterate */
    CLUSTER_RECEIVE, /* lq_replica_receive: decoding, raft, applying */
    /* the clients' work, from submitting commands to reading responses, with or without sessions */
    CLUSTER_CLIENTS,
    CLUSTER_FLUSH, /* building command batches, entries, messages and the journal batch */
    /* lq_replica_written: Raft's handling of a completed write, and applying entries */
    CLUSTER_WRITTEN,
    CLUSTER_EFFECTS, /* executing I/O requests, including copying messages to their receivers */
    CLUSTER_PARTS,
};

struct cluster;
struct cluster_node;

/* Runs a node's clients once per event loop iteration, after the node has handled its events and
 * before lq_replica_flush(). */
typedef void cluster_clients_fn(void *clients, struct cluster_node *node);

struct cluster_file {
    struct lq_snapshot_name name;
    struct lq_buffer bytes;
};

struct cluster_node {
    struct cluster *cluster;
    uint32_t id;
    struct lq_replica *replica;
    struct lq_hub *hub;                    /* NULL if clients call the backend directly */
    struct lq_buffer inbox[CLUSTER_NODES]; /* indexed by sender ID - 1 */
    struct cluster_file own, incoming;     /* snapshots being written */
    struct cluster_file newest, second;    /* the two latest finished snapshots */
    bool is_leader; /* whether this node's time is profiled as the leader's or a follower's */
    bool has_more;  /* the node's clients have more requests ready to send */
};

struct cluster {
    struct cluster_node nodes[CLUSTER_NODES];
    uint64_t now_ms, salt;
    bool is_profiling;
    uint64_t lap_ns;
    uint64_t part_ns[2][CLUSTER_PARTS]; /* [0] is the followers, [1] the leader */
    uint64_t n_snapshots, n_written, written_bytes, n_sent, sent_bytes;
    cluster_clients_fn *run_clients;
    void *clients;
};

struct cluster_options {
    uint64_t snapshot_entries; /* 0 disables snapshots */
    uint32_t seed;
    bool with_hubs;
    uint64_t requests_max; /* per session */
};

/* Starts and connects the three replicas and waits until they are ready. The caller adds clients
 * afterwards by setting `clients` and `run_clients`. */
void cluster_start(struct cluster *cluster, const struct cluster_options *options);
void cluster_stop(struct cluster *cluster);

/* Advances the clock by 1 ms and runs each node's event loop, starting with the leader. */
void cluster_step(struct cluster *cluster);

/* Steps the cluster without clients until all replicas have applied the whole log, then checks that
 * their lock tables are equal. */
void cluster_settle(struct cluster *cluster);

struct cluster_node *cluster_leader(struct cluster *cluster);

/* Prints `what` and exits with a failure status. */
__attribute__((noreturn)) void cluster_fail(const char *what);

static inline void cluster_check(bool condition, const char *what)
{
    if (!condition) {
        cluster_fail(what);
    }
}

#endif
