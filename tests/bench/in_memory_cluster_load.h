/* The clients of bench_replica. Each worker has one request in flight and acquires and releases
 * random keys. Two workers never use the same key at the same time. */
#ifndef LQ_BENCH_IN_MEMORY_CLUSTER_LOAD_H
#define LQ_BENCH_IN_MEMORY_CLUSTER_LOAD_H

#include "in_memory_cluster.h"

#include "lq_frame.h"
#include "lq_request.h"

#include <stdbool.h>
#include <stdint.h>

enum { CLUSTER_KEY_LEN = 32 };

struct cluster_worker {
    struct lq_list in_ready; /* linked while the worker has a request to send */
    /* Link in the FIFO list of workers that await the response to a release. A session answers
     * releases in order. */
    struct lq_list in_releases;
    uint32_t number, key;
    bool is_second; /* the current request is the second of an acquire/release pair */
    struct lq_request *request;
};

struct cluster_key {
    uint64_t token; /* 0 if the key is not held */
    bool is_busy;
};

/* The workers of one node. */
struct cluster_clients {
    struct lq_list ready, releases;
    struct lq_list late;        /* the half of the workers that starts 1 ms later */
    struct lq_session *session; /* NULL if the workers call the backend directly */
    struct lq_buffer input;     /* responses not yet decoded */
    struct lq_buffer output;    /* requests not yet passed to the session */
};

struct cluster_load {
    struct cluster_worker *workers;
    uint32_t n_workers;
    struct cluster_key *keys;
    uint32_t n_keys;
    /* with --held, the number of keys still to acquire before measuring starts */
    uint32_t n_to_fill;
    uint64_t random;
    uint64_t pairs;
    /* start time of the delayed half of the workers (cluster_clients.late) */
    uint64_t late_from_ms;
    struct cluster_clients clients[CLUSTER_NODES];
};

struct cluster_load_options {
    uint32_t n_workers, n_keys;
    bool from_all;      /* spread workers over all nodes instead of only the leader */
    bool with_sessions; /* send frames through sessions instead of calling the backend */
    /* keys are normally locked, so each measured pair is a release and then an acquire */
    bool held;
    uint64_t seed;
};

/* Creates the workers and hooks them into the event loop of `cluster`. */
void cluster_load_start(struct cluster_load *load, struct cluster *cluster,
                        const struct cluster_load_options *options);

/* Frees the workers. Call this after cluster_stop(), because the backend owns the workers' requests
 * until then. */
void cluster_load_stop(struct cluster_load *load);

#endif
