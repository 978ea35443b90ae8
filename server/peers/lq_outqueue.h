/* The send queue of a peer connection. It is a list of buffers (pieces), so a long queue is never
 * moved or copied when it grows. */
#ifndef LQ_OUTQUEUE_H
#define LQ_OUTQUEUE_H

#include "lq_list.h"
#include "lq_outbuf.h"

#include <stddef.h>
#include <stdint.h>

struct lq_outqueue {
    struct lq_list pieces;
    size_t sent;  /* bytes of the first piece that have been written */
    uint64_t len; /* bytes not written yet */
};

void lq_outqueue_init(struct lq_outqueue *queue);

/* Frees the queued data and leaves the queue empty. */
void lq_outqueue_done(struct lq_outqueue *queue);

/* Appends a copy of `bytes`. */
void lq_outqueue_add(struct lq_outqueue *queue, const uint8_t *bytes, size_t len);

/* Fills up to `n` views with the data to write next, and returns their number, which is 0 only for
 * an empty queue. The views are valid until the next call on the queue. */
size_t lq_outqueue_views(const struct lq_outqueue *queue, struct lq_view *ret_views, size_t n);

/* Removes the first `len` bytes after they have been written. `len` must not exceed the queue's
 * length. */
void lq_outqueue_wrote(struct lq_outqueue *queue, size_t len);

#endif
