/* Durable token reservation for a standalone server. The server issues only tokens that its data
 * directory already records as used. A worker thread reserves more in advance, so that the event
 * loop never waits for the disk. If that fails or falls behind, new acquires get BUSY, while
 * current holders and waiters are unaffected (lq_local_backend.h). */
#ifndef LQ_TOKEN_RESERVE_H
#define LQ_TOKEN_RESERVE_H

#include "lq_backend.h"

#include <stdint.h>
#include <uv.h>

struct lq_token_reserve;

/* Opens the data directory and durably reserves the first tokens. Tokens are reserved `step` at a
 * time (see LQ_TOKENS_STEP). Logs an error and returns NULL on failure. Free the result with
 * lq_token_reserve_free. */
struct lq_token_reserve *lq_token_reserve_new(uv_loop_t *loop, const char *data_dir, uint64_t step);

/* These functions return the first and the last fencing token of the reserved range. The server may
 * issue only tokens in this range. lq_token_reserve_refill extends the range. */
uint64_t lq_token_reserve_first(const struct lq_token_reserve *reserve);
uint64_t lq_token_reserve_last(const struct lq_token_reserve *reserve);

/* Starts reserving more tokens if they are running low. Call after each event loop iteration.
 * `backend` is the standalone backend, and must stay valid while the loop runs. */
void lq_token_reserve_refill(struct lq_token_reserve *reserve, struct lq_backend *backend,
                             uint64_t now_ms);

/* Returns true if the write that was in progress at the previous call still has not finished. */
bool lq_token_reserve_is_stalled(struct lq_token_reserve *reserve);

/* Records that no token above `last` was issued, and frees `reserve`. Call after the loop has
 * exited. Accepts NULL. */
void lq_token_reserve_free(struct lq_token_reserve *reserve, uint64_t last);

#endif
