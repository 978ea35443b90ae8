/* The `pool` of an acquire. Here the server is the client of docs/internals/protocol.md, "Pools": it computes
 * the digest, and keeps the items until the grant tells which of them to return. */
#ifndef LQ_POOL_JSON_H
#define LQ_POOL_JSON_H

#include "lq_frame.h"
#include "lq_http_error.h"

/* Validates an array of items, or a size, and sets the frame's `limit` and `pool`. */
bool lq_pool_json_read(const json_t *json, struct lq_frame *frame, struct lq_http_error *ret_error);

/* Returns the items of a valid array as one string, which takes less memory than their request did.
 * The caller frees it with lq_free. */
char *lq_pool_json_pack(const json_t *array);

/* Skips `n` items of a packed pool, and returns the one at which `*packed` then points. The caller owns
 * the result. */
json_t *lq_pool_json_seek(const char **packed, size_t n);

#endif
