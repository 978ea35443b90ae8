/* One node of the durable baseline server (see durable_baseline.h). */
#ifndef LQ_BENCH_DURABLE_BASELINE_NODE_H
#define LQ_BENCH_DURABLE_BASELINE_NODE_H

#include "durable_baseline.h"

/* The open file descriptors of a node. The node never closes them. `logs` and `relays` hold
 * connected stream sockets. On the leader, each array has one socket per follower. On a follower,
 * index 0 of each array is its socket to the leader. */
struct lq_bench_baseline_fds {
    int listener;
    int journal;
    /* Sockets on which the leader sends operations to a follower, and the follower reports how many
     * are durable. */
    int logs[LQ_BENCH_BASELINE_FOLLOWERS];
    /* Sockets that carry the operations of a follower's clients to the leader, and the responses
     * back. */
    int relays[LQ_BENCH_BASELINE_FOLLOWERS];
};

/* Serves until a link or the journal fails, and then exits the process. The node with `number` 0 is
 * the leader. */
void lq_bench_baseline_node_run(unsigned number, const struct lq_bench_baseline_fds *fds);

#endif
