#include "lq_claim_pool.h"

#include "lq_check.h"
#include "lq_fork.h"

#include <sys/random.h>

void lq_claim_pool_draw(void *context, uint8_t ret_id[LQ_CLAIM_ID_LEN])
{
    struct lq_claim_pool *pool = context;

    if (pool->n_left == 0 || !lq_fork_is_current(pool->process)) {
        pool->process = lq_fork_generation();
        LQ_CHECK(getrandom(pool->ids, sizeof pool->ids, 0) == (ssize_t)sizeof pool->ids);
        pool->n_left = LQ_CLAIM_POOL_SIZE;
    }
    memcpy(ret_id, pool->ids[--pool->n_left], LQ_CLAIM_ID_LEN);
}
