#include "lq_freelist.h"

#include "lq_mem.h"

/* Blocks are usually taken in bursts, after they have left the CPU cache. Taking a block therefore
 * prefetches the start of a later one. A typical request or lock fits into PREFETCH_BYTES. */
#define PREFETCH_AHEAD 6
#define PREFETCH_BYTES (5 * LQ_CACHE_LINE)

void lq_freelist_init(struct lq_freelist *freelist, size_t size, size_t keep)
{
    *freelist = (struct lq_freelist){.keep = keep, .size = size};
}

void lq_freelist_done(struct lq_freelist *freelist)
{
    for (size_t i = 0; i < freelist->n_idle; i++) {
        lq_free(freelist->idle[i]);
    }
    lq_free(freelist->idle);
    lq_freelist_init(freelist, freelist->size, freelist->keep);
}

void *lq_freelist_get(struct lq_freelist *freelist)
{
    freelist->n_used++;
    if (freelist->n_idle == 0) {
        return lq_malloc(freelist->size);
    }
    freelist->n_idle--;
    if (freelist->n_idle >= PREFETCH_AHEAD) {
        lq_mem_prefetch(freelist->idle[freelist->n_idle - PREFETCH_AHEAD],
                        freelist->size < PREFETCH_BYTES ? freelist->size : PREFETCH_BYTES);
    }
    return freelist->idle[freelist->n_idle];
}

void lq_freelist_put(struct lq_freelist *freelist, void *block)
{
    freelist->n_used--;
    if (freelist->n_idle == freelist->keep) {
        lq_free(block);
        return;
    }
    if (freelist->idle == NULL) {
        freelist->idle = lq_calloc(freelist->keep, sizeof *freelist->idle);
    }
    freelist->idle[freelist->n_idle++] = block;
}
