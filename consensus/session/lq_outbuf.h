/* A connection's output buffer: whole response frames, stored in reusable chunks.
 *
 * A partially written chunk stays intact until its last byte is written. If the connection closes,
 * the chunk can therefore be decoded to find the frames that never reached the kernel. */
#ifndef LQ_OUTBUF_H
#define LQ_OUTBUF_H

#include "lq_frame.h"
#include "lq_freelist.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_chunk;

struct lq_outbuf {
    struct lq_chunk *first, *last;
    size_t sent;   /* bytes of the first chunk already written */
    size_t unread; /* bytes not yet written, in all chunks */
};

/* A borrowed range of bytes to write. */
struct lq_view {
    const uint8_t *bytes;
    size_t len;
};

/* Initializes the free list of chunks that the output buffers of all sessions share. It caches up
 * to `keep` free chunks. */
void lq_outbuf_freelist_init(struct lq_freelist *freelist, size_t keep);

void lq_outbuf_init(struct lq_outbuf *out);

/* Returns all chunks to the free list. */
void lq_outbuf_done(struct lq_outbuf *out, struct lq_freelist *freelist);

/* Appends a response frame and returns its size in bytes. */
size_t lq_outbuf_put(struct lq_outbuf *out, struct lq_freelist *freelist,
                     const struct lq_frame *answer);

/* Fills up to `n` views of the next bytes to write and returns the number filled. The views are
 * valid until lq_outbuf_wrote. */
size_t lq_outbuf_views(const struct lq_outbuf *out, struct lq_view *ret_views, size_t n);

/* Consumes `len` bytes that the kernel has accepted. */
void lq_outbuf_wrote(struct lq_outbuf *out, struct lq_freelist *freelist, size_t len);

/* ---- Finding the unsent grants of a closed connection. */

/* Discards the rest of a partially written frame. Call once, before lq_outbuf_take_grant. */
void lq_outbuf_drop_partial(struct lq_outbuf *out);

/* Discards frames up to and including the next grant, and returns that grant in `ret_answer`. The
 * grant's key is valid until the next call. Returns false if no grant is left or `*budget` has
 * reached 0.
 *
 * `*budget` limits the work done. Skipping a whole chunk that has no grants costs 1. In other
 * chunks, each frame costs 1. */
bool lq_outbuf_take_grant(struct lq_outbuf *out, struct lq_freelist *freelist, uint64_t *budget,
                          struct lq_frame *ret_answer);

#endif
