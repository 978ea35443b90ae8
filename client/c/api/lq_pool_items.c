#include "lq_pool_items.h"

#include "lq_limits.h"
#include "lq_mem.h"

#include <string.h>

bool lq_pool_items_digest(const char *const *items, size_t size, uint64_t *ret_digest,
                          struct lq_pool_error *ret_error)
{
    struct lq_pool_item *measured;
    bool is_valid;

    if (items == NULL || size == 0 || size > LQ_POOL_SIZE_MAX) {
        return lq_pool_digest(NULL, size, ret_digest, ret_error);
    }
    measured = lq_calloc(size, sizeof *measured);
    for (size_t i = 0; i < size; i++) {
        measured[i] = (struct lq_pool_item){items[i], items[i] == NULL ? 0 : strlen(items[i])};
    }
    is_valid = lq_pool_digest(measured, size, ret_digest, ret_error);
    lq_free(measured);
    return is_valid;
}

const char **lq_pool_items_copy(const char *const *items, size_t size)
{
    size_t len = size * sizeof *items;
    const char **copy;
    char *text;

    if (items == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < size; i++) {
        len += strlen(items[i]) + 1;
    }
    copy = lq_malloc(len);
    text = (char *)(copy + size);
    for (size_t i = 0; i < size; i++) {
        copy[i] = text;
        text = stpcpy(text, items[i]) + 1;
    }
    return copy;
}
