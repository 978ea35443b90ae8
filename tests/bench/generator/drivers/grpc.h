/* A minimal gRPC client for one benchmark connection. It uses libnghttp2, with one HTTP/2 stream
 * per call.
 *
 *   lq_bench_grpc_send() --> connection's output buffer
 *   connection's input buffer --> lq_bench_grpc_receive() --> lq_bench_grpc_next() per message
 *
 * A unary call has one request and one response, and can then be reused. A streaming call stays
 * open from its first message until the connection closes, and carries any number of messages in
 * both directions.
 *
 * libnghttp2 must not be called from its own callbacks. The callbacks therefore only buffer
 * incoming data, and messages are delivered after libnghttp2 has returned. The caller may send a
 * new message as soon as it receives one.
 *
 * Any connection error, call error or non-OK status closes the connection with
 * lq_bench_conn_fail(). */
#ifndef LQ_BENCH_GRPC_H
#define LQ_BENCH_GRPC_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conn.h"

enum {
    /* Each message starts with a compression flag and its length. */
    LQ_BENCH_GRPC_PREFIX_BYTES = 5,
    /* Buffer size for pending messages, including their prefixes. The longest message is a
     * transaction with seven keys of 1 KiB. */
    LQ_BENCH_GRPC_BUFFER_BYTES = 16384,
    /* Maximum HTTP/2 overhead per request, mostly the headers of the first request. */
    LQ_BENCH_GRPC_EXTRA_BYTES = 2048,
};

struct lq_bench_grpc_call {
    const char *path; /* /service/Method */
    void *owner;      /* opaque pointer for the caller's use */
    bool is_stream;

    /* The remaining fields are private to grpc.c. */
    struct lq_bench_grpc *grpc;
    struct lq_bench_grpc_call *next; /* next in the list of calls with pending input */
    bool is_listed, is_over;
    int32_t id;           /* HTTP/2 stream ID; 0 if no stream is open */
    int32_t status;       /* gRPC status; -1 until known */
    size_t out_len;       /* bytes of `out` that libnghttp2 has not consumed yet */
    size_t in_at, in_len; /* bytes of `in` delivered to the caller, and bytes received */
    uint8_t out[LQ_BENCH_GRPC_BUFFER_BYTES];
    uint8_t in[LQ_BENCH_GRPC_BUFFER_BYTES];
};

/* The gRPC state of one connection. */
struct lq_bench_grpc {
    struct lq_bench_conn *conn;
    nghttp2_session *session;
    uint8_t *out;                            /* write position in the connection's output buffer */
    struct lq_bench_grpc_call *first, *last; /* list of calls with pending input */
};

/* Initializes `grpc`, which must be zeroed, and writes the HTTP/2 preface to the connection's
 * output. Returns 0 on success. On failure, calls lq_bench_conn_fail() and returns -1.
 *
 * Free `grpc` with lq_bench_grpc_done(), even after a failure. That is also safe for a zeroed
 * `grpc` that was never initialized. */
int lq_bench_grpc_init(struct lq_bench_grpc *grpc, struct lq_bench_conn *conn);
void lq_bench_grpc_done(struct lq_bench_grpc *grpc);

/* Returns the address at which to encode the call's next message. The space extends to the end of
 * call->out and is valid until lq_bench_grpc_send(). */
uint8_t *lq_bench_grpc_message(struct lq_bench_grpc_call *call);

/* Sends the `len`-byte message encoded at lq_bench_grpc_message(). `call` must be an idle unary
 * call or a streaming call. Writes to `out`, a position in the connection's output buffer, and
 * returns the end of the written data, or `out` on failure. */
uint8_t *lq_bench_grpc_send(struct lq_bench_grpc *grpc, struct lq_bench_grpc_call *call, size_t len,
                            uint8_t *out);

/* Consumes all of the connection's input. Returns 0, or -1 after calling lq_bench_conn_fail(). */
int lq_bench_grpc_receive(struct lq_bench_grpc *grpc);

/* Stores the next received message in `*ret` and `*ret_len` and returns the call it belongs to. The
 * message is valid until that call's next message. Returns NULL if no message is left, in which
 * case the caller must check whether the connection failed. */
struct lq_bench_grpc_call *lq_bench_grpc_next(struct lq_bench_grpc *grpc, const uint8_t **ret,
                                              size_t *ret_len);

#endif
