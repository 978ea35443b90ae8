#include "lq_pool.h"

#include "lq_mem.h"

/* Blocks are usually taken in bursts, after they have left the CPU cache. Taking a block therefore
 * prefetches the start of a later one. A typical request or lock fits into PREFETCH_BYTES. */
#define PREFETCH_AHEAD 6
#define PREFETCH_BYTES (5 * LQ_CACHE_LINE)

void lq_pool_init(struct lq_pool *pool, size_t size, size_t keep)
{
    *pool = (struct lq_pool){.keep = keep, .size = size};
}

void lq_pool_done(struct lq_pool *pool)
{
    for (size_t i = 0; i < pool->n_idle; i++) {
        lq_free(pool->idle[i]);
    }
    lq_free(pool->idle);
    lq_pool_init(pool, pool->size, pool->keep);
}

void *lq_pool_get(struct lq_pool *pool)
{
    pool->n_used++;
    if (pool->n_idle == 0) {
        return lq_malloc(pool->size);
    }
    pool->n_idle--;
    if (pool->n_idle >= PREFETCH_AHEAD) {
        lq_mem_prefetch(pool->idle[pool->n_idle - PREFETCH_AHEAD],
                        pool->size < PREFETCH_BYTES ? pool->size : PREFETCH_BYTES);
    }
    return pool->idle[pool->n_idle];
}

void lq_pool_put(struct lq_pool *pool, void *block)
{
    pool->n_used--;
    if (pool->n_idle == pool->keep) {
        lq_free(block);
        return;
    }
    if (pool->idle == NULL) {
        pool->idle = lq_calloc(pool->keep, sizeof *pool->idle);
    }
    pool->idle[pool->n_idle++] = block;
}
