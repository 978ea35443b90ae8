/* A claim identifies one acquisition of one key across its attempts, so that a client can supersede
 * or abandon an attempt whose outcome it never learned (docs/internals/protocol.md, "Claims"). A claim is a
 * secret: never log or display it. */
#ifndef LQ_CLAIM_H
#define LQ_CLAIM_H

#include "lq_cursor.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define LQ_CLAIM_ID_LEN 16
#define LQ_CLAIM_LEN    (LQ_CLAIM_ID_LEN + 4) /* encoded size: id, attempt u32 */

/* One attempt of a claim. A zeroed struct stands for no claim. */
struct lq_claim {
    uint8_t id[LQ_CLAIM_ID_LEN];
    uint32_t attempt; /* from 1 */
};

static inline bool lq_claim_is_set(const struct lq_claim *claim)
{
    return claim->attempt != 0;
}

/* Returns true if both are attempts of the same claim. */
static inline bool lq_claim_matches(const struct lq_claim *a, const struct lq_claim *b)
{
    return memcmp(a->id, b->id, LQ_CLAIM_ID_LEN) == 0;
}

/* An id of 0 is invalid, because every client that forgot to generate one would share it. */
static inline bool lq_claim_is_valid(const struct lq_claim *claim)
{
    return lq_claim_is_set(claim) && !lq_claim_matches(claim, &(struct lq_claim){{0}, 0});
}

/* Reads a claim without validating it. */
static inline void lq_claim_read(struct lq_reader *reader, struct lq_claim *ret_claim)
{
    const uint8_t *id = lq_read_bytes(reader, LQ_CLAIM_ID_LEN);
    if (id != NULL) {
        memcpy(ret_claim->id, id, LQ_CLAIM_ID_LEN);
        ret_claim->attempt = lq_read_u32(reader);
    }
}

static inline void lq_claim_write(struct lq_writer *writer, const struct lq_claim *claim)
{
    lq_write_bytes(writer, claim->id, LQ_CLAIM_ID_LEN);
    lq_write_u32(writer, claim->attempt);
}

#endif
