#include "lq_claim_batch.h"

#include "lq_check.h"
#include "lq_fork.h"

#include <sys/random.h>

void lq_claim_batch_draw(void *context, uint8_t ret_id[LQ_CLAIM_ID_LEN])
{
    struct lq_claim_batch *batch = context;

    if (batch->n_left == 0 || !lq_fork_is_current(batch->process)) {
        batch->process = lq_fork_generation();
        LQ_CHECK(getrandom(batch->ids, sizeof batch->ids, 0) == (ssize_t)sizeof batch->ids);
        batch->n_left = LQ_CLAIMS_PER_DRAW;
    }
    memcpy(ret_id, batch->ids[--batch->n_left], LQ_CLAIM_ID_LEN);
}
