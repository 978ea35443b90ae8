#include "lq_pool_json.h"

#include "lq_check.h"
#include "lq_http_json.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_pool_digest.h"

#include <string.h>

static bool get_items(const json_t *array, struct lq_pool_item *ret_items,
                      struct lq_http_error *ret_error)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        const json_t *item = json_array_get(array, i);
        if (!json_is_string(item)) {
            return lq_http_fail(ret_error, LQ_HTTP_INVALID, "pool",
                                "pool[%zu] must be a string; for numbered slots, send the size of "
                                "the pool instead of an array",
                                i);
        }
        ret_items[i] = (struct lq_pool_item){json_string_value(item), json_string_length(item)};
    }
    return true;
}

static bool set_pool(const struct lq_pool_item *items, size_t size, struct lq_frame *frame,
                     struct lq_http_error *ret_error)
{
    struct lq_pool_error error;
    if (lq_pool_digest(items, size, &frame->pool, &error)) {
        frame->limit = (uint16_t)size;
        return true;
    }
    return error.fault == LQ_POOL_BAD_SIZE
               ? lq_http_fail(ret_error, LQ_HTTP_INVALID, "pool", "%s",
                              lq_pool_fault_text(error.fault))
               : lq_http_fail(ret_error, LQ_HTTP_INVALID, "pool", "pool[%zu]: %s", error.index,
                              lq_pool_fault_text(error.fault));
}

bool lq_pool_json_read(const json_t *json, struct lq_frame *frame, struct lq_http_error *ret_error)
{
    struct lq_pool_item *items;
    uint32_t size = 0;
    bool is_valid;
    if (lq_http_json_integer(json, 1, LQ_POOL_SIZE_MAX, &size)) {
        return set_pool(NULL, size, frame, ret_error);
    }
    if (json_array_size(json) == 0) {
        return lq_http_fail(ret_error, LQ_HTTP_INVALID, "pool",
                            "pool must be an array of strings, such as [\"gpu0\", \"gpu1\"], or a "
                            "size from 1 to %d%s",
                            LQ_POOL_SIZE_MAX,
                            json_is_string(json)  ? "; it must not be in quotes"
                            : json_is_array(json) ? "; the array must not be empty"
                                                  : "");
    }
    items = lq_calloc(json_array_size(json), sizeof *items);
    is_valid = get_items(json, items, ret_error) &&
               set_pool(items, json_array_size(json), frame, ret_error);
    lq_free(items);
    return is_valid;
}

/* Each item is followed by a line feed. A valid item contains neither that nor a NUL. */
char *lq_pool_json_pack(const json_t *array)
{
    size_t len = 0;
    char *packed, *at;
    for (size_t i = 0; i < json_array_size(array); i++) {
        len += json_string_length(json_array_get(array, i)) + 1;
    }
    at = packed = lq_calloc(len + 1, 1);
    for (size_t i = 0; i < json_array_size(array); i++) {
        const json_t *item = json_array_get(array, i);
        memcpy(at, json_string_value(item), json_string_length(item));
        at += json_string_length(item);
        *at++ = '\n';
    }
    return packed;
}

json_t *lq_pool_json_seek(const char **packed, size_t n)
{
    for (; n > 0 && **packed != '\0'; n--) {
        *packed += strcspn(*packed, "\n") + 1;
    }
    LQ_CHECK(**packed != '\0');
    return json_stringn_nocheck(*packed, strcspn(*packed, "\n"));
}
