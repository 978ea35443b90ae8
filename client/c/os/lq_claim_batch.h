/* Supplies claims from the operating system's random generator. It reads them in batches, which
 * spares most acquires a system call, and discards the batch in a forked child. */
#ifndef LQ_CLAIM_BATCH_H
#define LQ_CLAIM_BATCH_H

#include "lq_claim.h"

#include <stddef.h>

/* getrandom(2) returns up to 256 bytes without a short read or an interruption. */
#define LQ_CLAIMS_PER_DRAW (256 / LQ_CLAIM_ID_LEN)

/* A zeroed batch is ready for use. */
struct lq_claim_batch {
    uint8_t ids[LQ_CLAIMS_PER_DRAW][LQ_CLAIM_ID_LEN];
    size_t n_left;
    unsigned process; /* the fork generation that read `ids` */
};

/* Implements lq_claim_source.draw. `context` is the batch. */
void lq_claim_batch_draw(void *context, uint8_t ret_id[LQ_CLAIM_ID_LEN]);

#endif
