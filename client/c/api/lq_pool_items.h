/* The items of a pool, as an application passes them: an array of NUL-terminated strings. */
#ifndef LQ_POOL_ITEMS_H
#define LQ_POOL_ITEMS_H

#include "lq_pool_digest.h"

/* Like lq_pool_digest. `items` is NULL if the pool is only a size. A NULL item counts as empty. */
bool lq_pool_items_digest(const char *const *items, size_t size, uint64_t *ret_digest,
                          struct lq_pool_error *ret_error);

/* Copies valid items into one block, which the caller frees with lq_free. Returns NULL for NULL. */
const char **lq_pool_items_copy(const char *const *items, size_t size);

#endif
