#include "lq_outbuf.h"

#include "lq_check.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <string.h>

/* Room for a few frames of LQ_SHORT_FRAME_MAX bytes, or over a hundred typical ones. */
#define CHUNK_BYTES 8192

/* The free list grows to this many chunks for the first frames of buffers. Beyond that, such a
 * frame gets a chunk of its own size. Otherwise one short response each to thousands of connections
 * would cost thousands of page faults in one event loop iteration, and the memory would stay. */
#define FIRST_CHUNKS_MAX 128

struct lq_chunk {
    struct lq_chunk *next;
    size_t len;
    size_t cap;      /* CHUNK_BYTES exactly if the chunk belongs to the free list */
    size_t n_grants; /* number of grant frames in this chunk */
    uint8_t bytes[];
};

/* A frame with more bytes of items may not fit a chunk of the free list. */
#define CHUNK_ITEMS_MAX (CHUNK_BYTES - LQ_SHORT_FRAME_MAX)

void lq_outbuf_freelist_init(struct lq_freelist *freelist, size_t keep)
{
    lq_freelist_init(freelist, sizeof(struct lq_chunk) + CHUNK_BYTES, keep);
}

void lq_outbuf_init(struct lq_outbuf *out)
{
    *out = (struct lq_outbuf){0};
}

static void drop_first(struct lq_outbuf *out, struct lq_freelist *freelist)
{
    struct lq_chunk *chunk = out->first;
    out->first = chunk->next;
    out->sent = 0;
    if (out->first == NULL) {
        out->last = NULL;
    }
    if (chunk->cap == CHUNK_BYTES) {
        lq_freelist_put(freelist, chunk);
    } else {
        lq_free(chunk);
    }
}

void lq_outbuf_done(struct lq_outbuf *out, struct lq_freelist *freelist)
{
    while (out->first != NULL) {
        drop_first(out, freelist);
    }
    lq_outbuf_init(out);
}

static void add_chunk(struct lq_outbuf *out, struct lq_chunk *chunk, size_t cap)
{
    *chunk = (struct lq_chunk){.cap = cap};
    if (out->last == NULL) {
        out->first = chunk;
    } else {
        out->last->next = chunk;
    }
    out->last = chunk;
}

/* Not inlined, so that other frames do not pay for its large stack frame. */
__attribute__((noinline)) static size_t put_in_own_chunk(struct lq_outbuf *out,
                                                         const struct lq_frame *answer)
{
    uint8_t bytes[LQ_FRAME_MAX];
    size_t len = lq_response_encode(answer, bytes, sizeof bytes);
    size_t cap = len + (len == CHUNK_BYTES);
    add_chunk(out, lq_malloc(sizeof(struct lq_chunk) + cap), cap);
    memcpy(out->last->bytes, bytes, len);
    return len;
}

size_t lq_outbuf_put(struct lq_outbuf *out, struct lq_freelist *freelist,
                     const struct lq_frame *answer)
{
    size_t len = 0;
    if (out->last != NULL) {
        len = lq_response_encode(answer, out->last->bytes + out->last->len,
                                 out->last->cap - out->last->len);
    } else if (freelist->n_idle == 0 && freelist->n_used >= FIRST_CHUNKS_MAX) {
        len = put_in_own_chunk(out, answer);
    }
    if (len == 0 && answer->items_len > CHUNK_ITEMS_MAX) {
        len = put_in_own_chunk(out, answer);
    } else if (len == 0) {
        add_chunk(out, lq_freelist_get(freelist), CHUNK_BYTES);
        len = lq_response_encode(answer, out->last->bytes, CHUNK_BYTES);
    }
    LQ_CHECK(len > 0);
    out->last->len += len;
    out->last->n_grants += lq_op_is_grant(answer->op);
    out->unread += len;
    return len;
}

size_t lq_outbuf_views(const struct lq_outbuf *out, struct lq_view *ret_views, size_t n)
{
    size_t skip = out->sent, used = 0;
    for (struct lq_chunk *chunk = out->first; chunk != NULL && used < n; chunk = chunk->next) {
        ret_views[used++] =
            (struct lq_view){.bytes = chunk->bytes + skip, .len = chunk->len - skip};
        skip = 0;
    }
    return used;
}

void lq_outbuf_wrote(struct lq_outbuf *out, struct lq_freelist *freelist, size_t len)
{
    LQ_CHECK(len <= out->unread);
    out->unread -= len;
    out->sent += len;
    while (out->first != NULL && out->sent >= out->first->len) {
        size_t beyond = out->sent - out->first->len;
        drop_first(out, freelist);
        out->sent = beyond;
    }
    LQ_CHECK(out->first != NULL || (out->sent == 0 && out->unread == 0));
}

/* Only the first chunk can be partially written. A chunk starts on a frame boundary, so this
 * function decodes from the chunk's start to find the first frame of which no byte was written. */
void lq_outbuf_drop_partial(struct lq_outbuf *out)
{
    size_t at = 0, used = 0;
    struct lq_frame frame;
    while (at < out->sent) {
        LQ_CHECK(lq_response_decode(out->first->bytes + at, out->first->len - at, &frame, &used) ==
                 LQ_DECODED_FRAME);
        at += used;
    }
    out->unread -= at - out->sent;
    out->sent = at;
}

/* Decodes and consumes the next frame of the first chunk, which must have one left. */
static void take(struct lq_outbuf *out, struct lq_frame *ret_answer)
{
    struct lq_chunk *chunk = out->first;
    size_t used = 0;
    LQ_CHECK(lq_response_decode(chunk->bytes + out->sent, chunk->len - out->sent, ret_answer,
                                &used) == LQ_DECODED_FRAME);
    out->sent += used;
    out->unread -= used;
}

bool lq_outbuf_take_grant(struct lq_outbuf *out, struct lq_freelist *freelist, uint64_t *budget,
                          struct lq_frame *ret_answer)
{
    while (*budget > 0 && out->first != NULL) {
        struct lq_chunk *chunk = out->first;
        --*budget;
        if (out->sent == chunk->len || chunk->n_grants == 0) {
            out->unread -= chunk->len - out->sent;
            drop_first(out, freelist);
            continue;
        }
        take(out, ret_answer);
        if (lq_op_is_grant(ret_answer->op)) {
            return true;
        }
    }
    return false;
}
