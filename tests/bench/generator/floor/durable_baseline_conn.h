/* A connection of a baseline node (see durable_baseline.h), called a peer: a socket with a buffer
 * for each direction. A failed socket is closed at once, but the peer is freed later. It is freed
 * when none of its operations awaits a response and it has left the node's list of peers to flush.
 */
#ifndef LQ_BENCH_DURABLE_BASELINE_CONN_H
#define LQ_BENCH_DURABLE_BASELINE_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    LQ_BENCH_BASELINE_IN_BYTES = 16384,
};

enum lq_bench_baseline_kind {
    LQ_BENCH_BASELINE_LISTENER,
    /* The peer sends operations. It is a client, or a follower that relays for its clients. */
    LQ_BENCH_BASELINE_CLIENT,
    /* On a follower: the connection on which the leader responds to forwarded operations. */
    LQ_BENCH_BASELINE_UPSTREAM,
    /* On the leader: the connection on which a follower reports how many operations it has synced.
     */
    LQ_BENCH_BASELINE_FOLLOWER,
    /* On a follower: the connection on which the leader sends operations to append to the log. */
    LQ_BENCH_BASELINE_LEADER,
};

struct lq_bench_baseline_bytes {
    uint8_t *bytes;
    size_t len, size;
};

struct lq_bench_baseline_peer {
    enum lq_bench_baseline_kind kind;
    int fd; /* -1 if closed */
    int epoll;
    bool waits_to_write;
    bool is_dirty; /* the peer is on the node's flush list */
    struct lq_bench_baseline_peer *next_dirty;
    uint32_t waiting; /* number of this peer's operations that await a response */
    uint64_t durable; /* for a follower, the number of operations it has synced */
    struct lq_bench_baseline_bytes out;
    size_t in_len;
    uint8_t in[LQ_BENCH_BASELINE_IN_BYTES];
};

/* Appends bytes to the buffer. Exits the process if out of memory. */
void lq_bench_baseline_bytes_add(struct lq_bench_baseline_bytes *to, const uint8_t *bytes,
                                 size_t len);

/* Creates a peer for a socket and registers it with `epoll`. On failure, returns NULL with errno
 * set, and the caller still owns the socket. */
struct lq_bench_baseline_peer *lq_bench_baseline_peer_new(enum lq_bench_baseline_kind kind, int fd,
                                                          int epoll);

/* Frees the peer if it is closed and no longer referenced. */
void lq_bench_baseline_peer_release(struct lq_bench_baseline_peer *peer);

void lq_bench_baseline_peer_close(struct lq_bench_baseline_peer *peer);

/* Reads once and appends to the input buffer. Returns 0, or -1 on EOF or error. */
int lq_bench_baseline_peer_receive(struct lq_bench_baseline_peer *peer);

/* Removes the first `n` bytes from the input buffer. */
void lq_bench_baseline_peer_consumed(struct lq_bench_baseline_peer *peer, size_t n);

/* Writes the output buffer with a single call. Any remainder is sent when the socket becomes
 * writable. Returns 0, or -1 if the socket failed. */
int lq_bench_baseline_peer_flush(struct lq_bench_baseline_peer *peer);

#endif
