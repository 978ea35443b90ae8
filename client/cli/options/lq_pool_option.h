/* Parses the value of --pool as people type it: a size, or a list of items. No I/O. */
#ifndef LQ_POOL_OPTION_H
#define LQ_POOL_OPTION_H

#include <stddef.h>
#include <stdint.h>

struct lq_pool_option {
    size_t size;
    const char **items; /* NULL if the pool is only a size; the owner frees it with lq_free */
    uint64_t digest;
};

/* Commas and line breaks separate items. Blanks around an item and empty items are dropped, and so
 * are lines that start with # in a text of several lines. A text that is only a number is a size.
 * Text that could be meant in two ways is refused.
 *
 * Returns NULL, or an error message that is valid until the next call. `ret_pool` does not point
 * into `text`. */
const char *lq_pool_option_parse(const char *text, struct lq_pool_option *ret_pool);

/* Returns the item of `slot`. For a size, that is the slot's number, valid until the next call. */
const char *lq_pool_option_item(const struct lq_pool_option *pool, uint16_t slot);

#endif
