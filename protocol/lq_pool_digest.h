/* Validates a pool as its user describes it, and computes the digest by which the lock table
 * compares pools (docs/internals/protocol.md, "Pools" and the "validate a pool" rule). */
#ifndef LQ_POOL_DIGEST_H
#define LQ_POOL_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The name of a slot. `text` needs no NUL, and may be NULL if `len` is 0. */
struct lq_pool_item {
    const char *text;
    size_t len;
};

enum lq_pool_fault {
    LQ_POOL_BAD_SIZE,
    LQ_POOL_EMPTY_ITEM,
    LQ_POOL_LONG_ITEM,
    LQ_POOL_NOT_UTF8,
    LQ_POOL_CONTROL_CHARACTER,
    LQ_POOL_DUPLICATE_ITEM,
};

struct lq_pool_error {
    enum lq_pool_fault fault;
    size_t index; /* the item, unless the fault is the size; of duplicates, the first repetition */
};

/* Computes the digest, which is never 0, of a pool of `size` slots. `items` has `size` elements, or
 * is NULL if the pool is only a size. Returns false if the pool is invalid. */
bool lq_pool_digest(const struct lq_pool_item *items, size_t size, uint64_t *ret_digest,
                    struct lq_pool_error *ret_error);

/* Returns a static sentence without a period that states the violated rule. */
const char *lq_pool_fault_text(enum lq_pool_fault fault);

/* Returns the digest of a pool that is only a size. */
uint64_t lq_pool_size_digest(uint16_t size);

/* Returns the slot that an item of such a pool stands for: a decimal number without leading zeros.
 * Returns LQ_NO_SLOT for any other text. */
uint16_t lq_pool_slot_of_number(const uint8_t *text, size_t len);

/* ---- A list is a pool's items as frames and commands carry them: each is followed by an LF. */

/* Returns true if untrusted bytes are a list of `size` items with this digest, which is a valid pool
 * within LQ_LIST_ITEMS_MAX and LQ_LIST_BYTES_MAX. */
bool lq_pool_list_is_valid(const uint8_t *list, size_t len, uint16_t size, uint64_t digest);

/* Returns the digest of the first `size` items of a valid list, which has at least that many. */
uint64_t lq_pool_list_digest(const uint8_t *list, size_t len, uint16_t size);

/* Returns the item of a valid list at `*offset`, and advances that. Past the end, the item is empty. */
struct lq_pool_item lq_pool_list_next(const uint8_t *list, size_t len, size_t *offset);

/* Returns the length in bytes of the first `size` items of a valid list. */
size_t lq_pool_list_prefix(const uint8_t *list, size_t len, uint16_t size);

/* Returns the item at `slot` of a valid list, or an empty one. */
struct lq_pool_item lq_pool_list_item(const uint8_t *list, size_t len, uint16_t slot);

#endif
