/* One node of the durable baseline server (see durable_baseline.h). */
#ifndef LQ_BENCH_DURABLE_BASELINE_NODE_H
#define LQ_BENCH_DURABLE_BASELINE_NODE_H

#include "durable_baseline.h"

/* The open file descriptors of a node, which the node never closes. Links are connected stream
 * sockets. The leader has one link of each kind per follower, and a follower uses index 0 for its
 * links to the leader. */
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
