/* The items of a pool, as an application passes them: an array of NUL-terminated strings. */
#ifndef LQ_POOL_ITEMS_H
#define LQ_POOL_ITEMS_H

#include "lq_pool_digest.h"

/* Like lq_pool_digest. `items` is NULL if the pool is only a size. A NULL item counts as empty. */
bool lq_pool_items_digest(const char *const *items, size_t size, uint64_t *ret_digest,
                          struct lq_pool_error *ret_error);

/* Returns valid items as the list that servers store, which the caller frees with lq_free. Returns
 * NULL, with a length of 0, if `items` is NULL or the list would exceed the servers' limits. */
uint8_t *lq_pool_items_list(const char *const *items, size_t size, uint16_t *ret_len);

/* Copies valid items into one block, which the caller frees with lq_free. Returns NULL for NULL. */
const char **lq_pool_items_copy(const char *const *items, size_t size);

#endif
