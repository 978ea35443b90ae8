/* The seam between a socket and what is said over it: a non-blocking stream of bytes. Plain here;
 * lq_tls.h has another set of operations. */
#ifndef LQ_STREAM_H
#define LQ_STREAM_H

#include "lq_outbuf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum lq_stream_result {
    LQ_STREAM_OK,      /* at least one byte was moved */
    LQ_STREAM_BLOCKED, /* nothing now: wait until the descriptor is ready */
    LQ_STREAM_EOF,     /* reading only: the other side sends no more */
    LQ_STREAM_BROKEN,  /* the connection is gone */
};

struct lq_stream;

struct lq_stream_ops {
    enum lq_stream_result (*read)(struct lq_stream *stream, uint8_t *ret_bytes, size_t cap,
                                  size_t *ret_len);
    /* `*ret_len` bytes were taken; with BLOCKED and BROKEN, none. The next write has to begin
     * with those that were not. */
    enum lq_stream_result (*write)(struct lq_stream *stream, const struct lq_view *views, size_t n,
                                   size_t *ret_len);
    /* Our side sends no more. */
    void (*shutdown)(struct lq_stream *stream);
    void (*close)(struct lq_stream *stream);
};

struct lq_stream {
    const struct lq_stream_ops *ops;
    int fd;
    bool has_input;     /* a read would not block, although the descriptor may not tell */
    struct lq_tls *tls; /* NULL: plain */
};

/* Views that one write can take. */
#define LQ_STREAM_VIEWS 16

/* Room for an address. */
#define LQ_STREAM_ADDRESS 46

/* A stream over a connected, non-blocking socket, which it owns from now on. */
struct lq_stream lq_stream_of(int fd);

/* The same for TCP. Sets TCP_NODELAY,
 * and keepalive so that a host that vanishes is noticed within LQ_VANISHED_MS while all that was
 * written to it is acknowledged; else lq_stream_is_unresponsive tells. */
struct lq_stream lq_stream_tcp(int fd);

/* The address of a socket's other side without its port, as text; empty if it is gone already. */
void lq_stream_address(int fd, char ret_text[LQ_STREAM_ADDRESS]);

/* Whether the other host has acknowledged all that was written. */
bool lq_stream_is_all_acknowledged(const struct lq_stream *stream);

/* Whether the other host has acknowledged nothing for LQ_VANISHED_MS, or the connection is dead in
 * any other way. */
bool lq_stream_is_unresponsive(const struct lq_stream *stream);

/* Whether both directions are over (a reset, or shut down from both sides). */
bool lq_stream_is_dead(const struct lq_stream *stream);

#endif
