/* A non-blocking byte stream over a socket. This module implements plaintext streams, and lq_tls.h
 * implements the same interface for TLS. */
#ifndef LQ_STREAM_H
#define LQ_STREAM_H

#include "lq_outbuf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum lq_stream_result {
    LQ_STREAM_OK,      /* at least one byte was transferred */
    LQ_STREAM_BLOCKED, /* would block: wait until the descriptor is ready */
    LQ_STREAM_EOF,     /* reads only: the peer has closed its sending side */
    LQ_STREAM_BROKEN,  /* the connection has failed */
};

struct lq_stream;

struct lq_stream_ops {
    enum lq_stream_result (*read)(struct lq_stream *stream, uint8_t *ret_bytes, size_t cap,
                                  size_t *ret_len);
    /* Writes from `views` and sets `*ret_len` to the number of bytes accepted, which is 0 for
     * BLOCKED and BROKEN. The next write must start with the bytes that were not accepted. */
    enum lq_stream_result (*write)(struct lq_stream *stream, const struct lq_view *views, size_t n,
                                   size_t *ret_len);
    /* Shuts down the sending side. */
    void (*shutdown)(struct lq_stream *stream);
    void (*close)(struct lq_stream *stream);
};

struct lq_stream {
    const struct lq_stream_ops *ops;
    int fd;
    bool has_input;     /* input is buffered, even if the descriptor is not readable */
    struct lq_tls *tls; /* NULL for plaintext */
};

/* Maximum number of views per write. */
#define LQ_STREAM_VIEWS 16

/* Buffer size for an IP address as text. */
#define LQ_STREAM_ADDRESS 46

/* Returns a stream that takes ownership of `fd`, a connected non-blocking socket. */
struct lq_stream lq_stream_of(int fd);

/* Like lq_stream_of, and also enables TCP_NODELAY and keepalive. Keepalive detects a dead host
 * within LQ_DEAD_CLIENT_MS if all output has been acknowledged. Otherwise, use
 * lq_stream_is_unresponsive. */
struct lq_stream lq_stream_tcp(int fd);

/* Makes writes block once a few KiB wait in the kernel for the peer to take them. Further output
 * stays with the caller, whose limits count it. Bytes in flight are not limited. */
void lq_stream_limit_unsent(const struct lq_stream *stream);

/* Chooses whether the peer sees an error when the socket is closed, instead of the end of input. */
void lq_stream_reset_on_close(const struct lq_stream *stream, bool resets);

/* Formats the peer's IP address, without the port. The result is empty if the peer is gone. */
void lq_stream_address(int fd, char ret_text[LQ_STREAM_ADDRESS]);

/* Returns the time at which this side last sent data or, if it has sent none, at which the kernel
 * established the connection. Time in the listen backlog thus counts toward a connection's age. */
uint64_t lq_stream_last_send_ms(const struct lq_stream *stream, uint64_t now_ms);

/* Returns the kernel's estimate of the round-trip time, or 0 if it has none. */
uint64_t lq_stream_round_trip_ms(const struct lq_stream *stream);

/* Returns true if the peer's TCP stack has acknowledged all output. */
bool lq_stream_is_all_acknowledged(const struct lq_stream *stream);

/* Returns true if the peer has acknowledged nothing for about LQ_DEAD_CLIENT_MS, or if the connection
 * is otherwise dead. */
bool lq_stream_is_unresponsive(const struct lq_stream *stream);

/* Returns true if the connection was reset, or shut down in both directions. */
bool lq_stream_is_dead(const struct lq_stream *stream);

#endif
