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

/* Returns the length of all items, with one terminator for each. */
static size_t text_len(const char *const *items, size_t size)
{
    size_t len = 0;

    for (size_t i = 0; i < size; i++) {
        len += strlen(items[i]) + 1;
    }
    return len;
}

uint8_t *lq_pool_items_list(const char *const *items, size_t size, uint16_t *ret_len)
{
    size_t len = items == NULL || size > LQ_LIST_ITEMS_MAX ? SIZE_MAX : text_len(items, size);
    char *list, *end;

    if (len > LQ_LIST_BYTES_MAX) {
        *ret_len = 0;
        return NULL;
    }
    list = end = lq_malloc(len);
    for (size_t i = 0; i < size; i++) {
        end = stpcpy(end, items[i]);
        *end++ = '\n';
    }
    *ret_len = (uint16_t)len;
    return (uint8_t *)list;
}

const char **lq_pool_items_copy(const char *const *items, size_t size)
{
    const char **copy;
    char *text;

    if (items == NULL) {
        return NULL;
    }
    copy = lq_malloc(size * sizeof *items + text_len(items, size));
    text = (char *)(copy + size);
    for (size_t i = 0; i < size; i++) {
        copy[i] = text;
        text = stpcpy(text, items[i]) + 1;
    }
    return copy;
}
