/* A client connection: a non-blocking socket, a buffer for each direction, and the requests in
 * flight.
 *
 * The buffers are allocated once. The output buffer cannot overflow: each slot has at most one
 * request in flight, so at most `depth` requests are unsent. The input buffer has space for at
 * least one complete response.
 *
 * After opening a connection, the caller repeatedly receives, appends bytes at out + out_len, and
 * flushes. On the first failure, lq_bench_conn_fail() closes the socket permanently and saves the
 * reason. */
#ifndef LQ_BENCH_CONN_H
#define LQ_BENCH_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_bench_slot;
struct lq_bench_load;

struct lq_bench_conn {
    int fd; /* -1 if the connection failed or was never opened */
    int epoll;
    struct ssl_st *tls;  /* NULL without TLS */
    bool waits_to_write; /* EPOLLOUT is set because the socket buffer was full */
    uint8_t *in, *out;
    size_t in_len, in_size;
    size_t out_len, out_size;
    /* Requests in flight, oldest first. The driver decides which requests to queue. */
    struct lq_bench_slot *first, *last;
    struct lq_bench_slot *idle; /* in an open loop, the stack of slots that await an acquire */
    void *reader;               /* per-connection driver state, if any */
    struct lq_bench_load *load;
    uint32_t active; /* number of requests in flight on this connection */
    char error[160];
};

/* Connects and registers the socket with the load generator's epoll instance. `source` is the local
 * IP address, or NULL for any. Returns 0, or -1 with the reason in conn->error. */
int lq_bench_conn_open(struct lq_bench_conn *conn, const char *target, const char *source,
                       size_t in_size, size_t out_size);

/* Closes the socket and frees the buffers. Safe to call on a failed connection, and on an unopened
 * connection that is zeroed and has fd = -1. */
void lq_bench_conn_close(struct lq_bench_conn *conn);

/* Reads from the socket once and appends to the input buffer. Returns 0 (even if no data arrived),
 * or -1 after calling lq_bench_conn_fail(). */
int lq_bench_conn_receive(struct lq_bench_conn *conn);

/* Flushes the output, blocks until input arrives, and receives it. For use before the workload
 * starts. Returns 0, or -1 after calling lq_bench_conn_fail(). */
int lq_bench_conn_exchange(struct lq_bench_conn *conn);

/* Removes the first `n` bytes from the input buffer. */
void lq_bench_conn_consumed(struct lq_bench_conn *conn, size_t n);

/* Writes the output buffer with a single call. Any remainder is sent when the socket becomes
 * writable. Returns 0, or -1 after calling lq_bench_conn_fail(). */
int lq_bench_conn_flush(struct lq_bench_conn *conn);

/* Closes the socket and saves the reason, unless an earlier reason is saved. Always returns -1. */
int lq_bench_conn_fail(struct lq_bench_conn *conn, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* These two functions append to and remove from the queue of requests in flight. */
void lq_bench_conn_push(struct lq_bench_conn *conn, struct lq_bench_slot *slot);
struct lq_bench_slot *lq_bench_conn_pop(struct lq_bench_conn *conn); /* NULL if empty */

#endif
