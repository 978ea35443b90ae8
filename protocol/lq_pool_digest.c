#include "lq_pool_digest.h"

#include "lq_key.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_slot.h"

#include <stdlib.h>
#include <string.h>

#define FNV_OFFSET UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME  UINT64_C(0x100000001b3)

static bool fail(enum lq_pool_fault fault, size_t index, struct lq_pool_error *ret_error)
{
    *ret_error = (struct lq_pool_error){fault, index};
    return false;
}

/* `bytes` is valid UTF-8, in which U+0080 to U+009F are C2 80 to C2 9F. */
static bool has_control_character(const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (bytes[i] < 0x20 || bytes[i] == 0x7f || (bytes[i] == 0xc2 && bytes[i + 1] < 0xa0)) {
            return true;
        }
    }
    return false;
}

static bool check_item(struct lq_pool_item item, size_t index, struct lq_pool_error *ret_error)
{
    const uint8_t *bytes = (const uint8_t *)item.text;
    if (item.len == 0 || item.len > LQ_POOL_ITEM_MAX) {
        return fail(item.len == 0 ? LQ_POOL_EMPTY_ITEM : LQ_POOL_LONG_ITEM, index, ret_error);
    }
    if (!lq_key_is_utf8(bytes, item.len)) {
        return fail(LQ_POOL_NOT_UTF8, index, ret_error);
    }
    return !has_control_character(bytes, item.len) ||
           fail(LQ_POOL_CONTROL_CHARACTER, index, ret_error);
}

struct numbered_item {
    struct lq_pool_item item;
    size_t index;
};

static int compare_items(struct lq_pool_item a, struct lq_pool_item b)
{
    return a.len != b.len ? (a.len < b.len ? -1 : 1) : memcmp(a.text, b.text, a.len);
}

static int compare_numbered(const void *left, const void *right)
{
    const struct numbered_item *a = left, *b = right;
    int order = compare_items(a->item, b->item);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

/* Returns `size` if all items are distinct. Sorting bounds the work for any input. */
static size_t first_repetition(const struct lq_pool_item *items, size_t size)
{
    struct numbered_item *sorted = lq_calloc(size, sizeof *sorted);
    size_t first = size;
    for (size_t i = 0; i < size; i++) {
        sorted[i] = (struct numbered_item){items[i], i};
    }
    qsort(sorted, size, sizeof *sorted, compare_numbered);
    for (size_t i = 1; i < size; i++) {
        if (sorted[i].index < first && compare_items(sorted[i - 1].item, sorted[i].item) == 0) {
            first = sorted[i].index;
        }
    }
    lq_free(sorted);
    return first;
}

static bool check_items(const struct lq_pool_item *items, size_t size,
                        struct lq_pool_error *ret_error)
{
    size_t repeated;
    for (size_t i = 0; i < size; i++) {
        if (!check_item(items[i], i, ret_error)) {
            return false;
        }
    }
    repeated = first_repetition(items, size);
    return repeated == size || fail(LQ_POOL_DUPLICATE_ITEM, repeated, ret_error);
}

static uint64_t add_byte(uint64_t hash, uint8_t byte)
{
    return (hash ^ byte) * FNV_PRIME;
}

static uint64_t add_bytes(uint64_t hash, const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        hash = add_byte(hash, bytes[i]);
    }
    return hash;
}

static uint64_t begin_digest(size_t size)
{
    return add_byte(add_byte(FNV_OFFSET, (uint8_t)(size >> 8)), (uint8_t)size);
}

static uint64_t end_digest(uint64_t hash)
{
    return hash != 0 ? hash : 1;
}

bool lq_pool_digest(const struct lq_pool_item *items, size_t size, uint64_t *ret_digest,
                    struct lq_pool_error *ret_error)
{
    uint64_t hash = begin_digest(size);
    if (size == 0 || size > LQ_POOL_SIZE_MAX) {
        return fail(LQ_POOL_BAD_SIZE, 0, ret_error);
    }
    if (items != NULL && !check_items(items, size, ret_error)) {
        return false;
    }
    for (size_t i = 0; items != NULL && i < size; i++) {
        hash = add_byte(add_bytes(hash, (const uint8_t *)items[i].text, items[i].len), '\n');
    }
    *ret_digest = end_digest(hash);
    return true;
}

uint64_t lq_pool_size_digest(uint16_t size)
{
    return end_digest(begin_digest(size));
}

uint16_t lq_pool_slot_of_number(const uint8_t *text, size_t len)
{
    uint32_t number = 0;
    for (size_t i = 0; i < len; i++) {
        if (text[i] < '0' || text[i] > '9' || (i > 0 && number == 0) || number >= LQ_NO_SLOT) {
            return LQ_NO_SLOT;
        }
        number = 10 * number + (uint32_t)(text[i] - '0');
    }
    return len > 0 && number < LQ_NO_SLOT ? (uint16_t)number : LQ_NO_SLOT;
}

struct lq_pool_item lq_pool_list_next(const uint8_t *list, size_t len, size_t *offset)
{
    const uint8_t *end = *offset < len ? memchr(list + *offset, '\n', len - *offset) : NULL;
    struct lq_pool_item item = {0};
    if (end != NULL) {
        item = (struct lq_pool_item){(const char *)list + *offset, (size_t)(end - list) - *offset};
        *offset += item.len + 1;
    }
    return item;
}

size_t lq_pool_list_prefix(const uint8_t *list, size_t len, uint16_t size)
{
    size_t offset = 0;
    for (uint16_t i = 0; i < size && offset < len; i++) {
        (void)lq_pool_list_next(list, len, &offset);
    }
    return offset;
}

struct lq_pool_item lq_pool_list_item(const uint8_t *list, size_t len, uint16_t slot)
{
    size_t offset = lq_pool_list_prefix(list, len, slot);
    return lq_pool_list_next(list, len, &offset);
}

uint64_t lq_pool_list_digest(const uint8_t *list, size_t len, uint16_t size)
{
    return end_digest(add_bytes(begin_digest(size), list, lq_pool_list_prefix(list, len, size)));
}

bool lq_pool_list_is_valid(const uint8_t *list, size_t len, uint16_t size, uint64_t digest)
{
    struct lq_pool_item items[LQ_LIST_ITEMS_MAX];
    struct lq_pool_error error;
    uint64_t actual;
    size_t offset = 0;
    if (size > LQ_LIST_ITEMS_MAX || len > LQ_LIST_BYTES_MAX) {
        return false;
    }
    for (uint16_t i = 0; i < size; i++) {
        items[i] = lq_pool_list_next(list, len, &offset);
    }
    return offset == len && lq_pool_digest(items, size, &actual, &error) && actual == digest;
}

const char *lq_pool_fault_text(enum lq_pool_fault fault)
{
    static const char *const texts[] = {
        [LQ_POOL_BAD_SIZE] = "a pool must have 1 to 65535 slots",
        [LQ_POOL_EMPTY_ITEM] = "an item of a pool must not be empty",
        [LQ_POOL_LONG_ITEM] = "an item of a pool must have at most 255 bytes",
        [LQ_POOL_NOT_UTF8] = "an item of a pool must be UTF-8",
        [LQ_POOL_CONTROL_CHARACTER] = "an item of a pool must not contain control characters",
        [LQ_POOL_DUPLICATE_ITEM] = "an item must not occur twice in a pool",
    };
    return texts[fault];
}
