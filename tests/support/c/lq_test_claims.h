/* A reproducible source of claims for tests of the client core. */
#ifndef LQ_TEST_CLAIMS_H
#define LQ_TEST_CLAIMS_H

#include "lq_core.h"

/* Stores the next number of the counter `context` in the claim's first bytes. */
static inline void lq_test_draw_claim(void *context, uint8_t ret_id[LQ_CLAIM_ID_LEN])
{
    uint64_t *counter = context;

    ++*counter;
    memset(ret_id, 0, LQ_CLAIM_ID_LEN);
    memcpy(ret_id, counter, sizeof *counter);
}

static inline struct lq_claim_source lq_test_claims(void)
{
    static uint64_t counter;

    counter = 0;
    return (struct lq_claim_source){lq_test_draw_claim, &counter};
}

#endif
