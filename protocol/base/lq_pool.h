/* A pool of fixed-size memory blocks. Once the pool is warm, per-request objects need no
 * allocation. The pool caches at most `keep` idle blocks and frees any others. */
#ifndef LQ_POOL_H
#define LQ_POOL_H

#include <stddef.h>

struct lq_pool {
    void **idle; /* a stack with room for `keep` blocks; NULL until a block is returned */
    size_t n_idle;
    size_t n_used; /* blocks that have been taken and not returned */
    size_t keep;
    size_t size; /* block size in bytes */
};

/* Initializes an empty pool. */
void lq_pool_init(struct lq_pool *pool, size_t size, size_t keep);

/* Frees the idle blocks. The caller must first return all blocks that are in use. */
void lq_pool_done(struct lq_pool *pool);

/* Returns an uninitialized block. Never returns NULL. */
void *lq_pool_get(struct lq_pool *pool);

/* Returns a block to the pool. */
void lq_pool_put(struct lq_pool *pool, void *block);

#endif
