/* The lists and digests of the simulated clients' pools. */
#include "sim_client_pools.h"

#include "lq_check.h"

#include <stdio.h>
#include <string.h>

#define REST "ghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+-*/<=>?@[]^"

/* Each item is one of the letters, repeated `width` times. */
static const struct {
    char letters[SIM_POOL_ITEMS + 1];
    size_t width;
} shapes[SIM_N_POOL_KINDS] = {
    [SIM_POOL_LETTERS] = {"abcdef" REST, 2},
    [SIM_POOL_FORKED] = {"abdcfe" REST, 2},
    [SIM_POOL_SWAPPED] = {"bacdef" REST, 2},
    [SIM_POOL_DIGITS] = {"021345" REST, 1},
    [SIM_POOL_LONG] = {"abcdef" REST, LQ_POOL_ITEM_MAX},
};

struct list {
    uint8_t bytes[LQ_LIST_BYTES_MAX];
    struct lq_pool_item items[SIM_POOL_ITEMS];
    uint64_t digests[SIM_POOL_ITEMS + 1]; /* by size */
};

static const struct list *list_of(enum sim_pool_kind kind)
{
    static struct list lists[SIM_N_POOL_KINDS];
    struct list *list = &lists[kind];
    size_t width = shapes[kind].width;
    for (size_t i = 0; list->digests[SIM_POOL_ITEMS] == 0; i++) {
        uint8_t *item = list->bytes + i * (width + 1);
        struct lq_pool_error error;
        memset(item, shapes[kind].letters[i], width);
        item[width] = '\n';
        list->items[i] = (struct lq_pool_item){(const char *)item, width};
        LQ_CHECK(lq_pool_digest(list->items, i + 1, &list->digests[i + 1], &error));
    }
    return list;
}

uint64_t sim_pool_digest(enum sim_pool_kind kind, uint16_t size)
{
    if (kind == SIM_POOL_NUMBERED) {
        return lq_pool_size_digest(size);
    }
    return size <= SIM_POOL_ITEMS ? list_of(kind)->digests[size] : 0;
}

struct sim_pool sim_pool_draw(struct lq_rand *rand, uint32_t key, uint64_t now_s)
{
    static const enum sim_pool_kind usual[] = {SIM_POOL_LONG, SIM_POOL_DIGITS, SIM_POOL_LETTERS,
                                               SIM_POOL_NUMBERED};
    static const uint16_t sizes[] = {2, 3, 4, 3};
    uint64_t other_kind = lq_rand_below(rand, 10 * (uint64_t)SIM_N_POOL_KINDS);
    uint64_t other_size = lq_rand_below(rand, 24);
    uint16_t size = other_size == 0  ? SIM_POOL_ITEMS
                    : other_size < 7 ? (uint16_t)other_size
                                     : sizes[(now_s / 8 + key) % 4];
    return (struct sim_pool){
        sim_pool_digest(
            other_kind < SIM_N_POOL_KINDS ? (enum sim_pool_kind)other_kind : usual[key % 4], size),
        size};
}

/* Returns a kind whose list has this digest, or else SIM_POOL_NUMBERED. */
static enum sim_pool_kind kind_of(uint64_t digest, uint16_t size)
{
    for (enum sim_pool_kind kind = SIM_POOL_LETTERS; kind < SIM_N_POOL_KINDS; kind++) {
        if (digest != 0 && sim_pool_digest(kind, size) == digest) {
            return kind;
        }
    }
    return SIM_POOL_NUMBERED;
}

const uint8_t *sim_pool_list(uint64_t digest, uint16_t size, uint16_t *ret_len)
{
    enum sim_pool_kind kind = kind_of(digest, size);
    *ret_len = kind == SIM_POOL_NUMBERED ? 0 : (uint16_t)(size * (shapes[kind].width + 1));
    return kind == SIM_POOL_NUMBERED ? NULL : list_of(kind)->bytes;
}

struct sim_item sim_pool_item(uint64_t digest, uint16_t size, uint16_t slot)
{
    enum sim_pool_kind kind = kind_of(digest, size);
    struct sim_item item = {.len = (uint8_t)shapes[kind].width};
    LQ_CHECK(slot < size);
    if (kind == SIM_POOL_NUMBERED) {
        item.len = (uint8_t)snprintf(item.text, sizeof item.text, "%u", slot);
    } else {
        memset(item.text, shapes[kind].letters[slot], item.len);
    }
    return item;
}

struct sim_item sim_item_of(const void *text, size_t len)
{
    struct sim_item item = {.len = (uint8_t)len};
    if (len > 0) {
        memcpy(item.text, text, len);
    }
    return item;
}

bool sim_item_equals(const struct sim_item *item, const void *text, size_t len)
{
    return item->len == len && (len == 0 || memcmp(item->text, text, len) == 0);
}

bool sim_pools_agree(uint64_t a, uint16_t a_size, uint64_t b, uint16_t b_size)
{
    bool is_agreed = a == b;
    for (enum sim_pool_kind kind = 0; kind < SIM_N_POOL_KINDS && !is_agreed; kind++) {
        is_agreed = sim_pool_digest(kind, a_size) == a && sim_pool_digest(kind, b_size) == b;
    }
    return is_agreed;
}

bool sim_slots_include(const struct sim_slots *slots, uint16_t slot)
{
    for (size_t i = 0; i < slots->n; i++) {
        if (slots->at[i] == slot) {
            return true;
        }
    }
    return false;
}
