/* A free list of fixed-size memory blocks. Once it is warm, per-request objects need no
 * allocation. It caches at most `keep` idle blocks and frees any others. */
#ifndef LQ_FREELIST_H
#define LQ_FREELIST_H

#include <stddef.h>

struct lq_freelist {
    void **idle; /* a stack with room for `keep` blocks; NULL until a block is returned */
    size_t n_idle;
    size_t n_used; /* blocks that have been taken and not returned */
    size_t keep;
    size_t size; /* block size in bytes */
};

/* Initializes an empty free list. */
void lq_freelist_init(struct lq_freelist *freelist, size_t size, size_t keep);

/* Frees the idle blocks. The caller must first return all blocks that are in use. */
void lq_freelist_done(struct lq_freelist *freelist);

/* Returns an uninitialized block. Never returns NULL. */
void *lq_freelist_get(struct lq_freelist *freelist);

/* Returns a block to the free list. */
void lq_freelist_put(struct lq_freelist *freelist, void *block);

#endif
