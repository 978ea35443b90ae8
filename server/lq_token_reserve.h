/* The tokens that a single server may give: those that its data directory remembers as given. More
 * are reserved ahead of their use, by another thread, so that the loop never waits for the
 * disk. Where that fails, or is too slow, locks that are free stay so (BUSY), and what is held, or
 * waited for, goes on (lq_local_backend.h). */
#ifndef LQ_TOKEN_RESERVE_H
#define LQ_TOKEN_RESERVE_H

#include "lq_backend.h"

#include <stdint.h>
#include <uv.h>

struct lq_token_reserve;

/* Opens the directory and reserves the first tokens, durably; `step` of them at a time, see
 * LQ_TOKENS_STEP. NULL: that failed, which was logged. Free with lq_token_reserve_free. */
struct lq_token_reserve *lq_token_reserve_new(uv_loop_t *loop, const char *data_dir, uint64_t step);

/* The first and the last token that may be given before lq_token_reserve_refill allows more. */
uint64_t lq_token_reserve_first(const struct lq_token_reserve *reserve);
uint64_t lq_token_reserve_last(const struct lq_token_reserve *reserve);

/* After each turn of simple mode's backend, which lives as long as the loop runs. */
void lq_token_reserve_refill(struct lq_token_reserve *reserve, struct lq_backend *backend,
                             uint64_t now_ms);

/* Whether a write is still under way that was so when this was last asked. */
bool lq_token_reserve_is_stalled(struct lq_token_reserve *reserve);

/* After the loop has ended: remembers that no token above `last` was given. NULL is fine. */
void lq_token_reserve_free(struct lq_token_reserve *reserve, uint64_t last);

#endif
