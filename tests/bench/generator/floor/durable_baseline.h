/* A minimal durable server, used as a benchmark baseline (lq_bench --floor). Its three processes do
 * only the work that no replicated, durable server can avoid. Any cost above this baseline is the
 * lock service's own overhead.
 *
 * A request is a 64-byte operation, and the response echoes those bytes. Node 0 is the leader. The
 * operations returned by one epoll_wait() form a batch, which all three nodes append to a prefilled
 * file and sync. The leader responds once the batch is durable on the leader and on one follower.
 * There is no consensus, checksum or lock table. A follower forwards its clients' operations to the
 * leader and relays the responses. There is no fault tolerance: if one node fails, all nodes exit.
 */
#ifndef LQ_BENCH_DURABLE_BASELINE_H
#define LQ_BENCH_DURABLE_BASELINE_H

enum {
    LQ_BENCH_BASELINE_NODES = 3,
    LQ_BENCH_BASELINE_FOLLOWERS = LQ_BENCH_BASELINE_NODES - 1,
    LQ_BENCH_BASELINE_OP_BYTES = 64,
};

/* Starts the three nodes with their files in `folder`, on free loopback ports. Logs the addresses
 * and process IDs to stderr, leader first (msg=listening address=A,B,C pids=...). Serves until
 * SIGINT or SIGTERM, or until a node exits, which counts as a failure. Returns an exit status after
 * all nodes have stopped. */
int lq_bench_baseline_run(const char *folder);

#endif
