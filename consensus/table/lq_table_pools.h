/* Queries about the pools and reservations of a lock table (docs/internals/protocol.md, "Pools"). All pointers
 * in the results are owned by the table, and valid until the next command. */
#ifndef LQ_TABLE_POOLS_H
#define LQ_TABLE_POOLS_H

#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_table.h"

/* The `cause` of LQ_OUTCOME_RESERVATION. The numeric values are sent between nodes. */
enum lq_reservation_result {
    /* It is now reserved, or lifted. RESERVE of what is reserved replaces the operator, the reason
     * and any pool that it gives, and keeps the time. */
    LQ_RESERVATION_CHANGED = 0,
    LQ_RESERVATION_UNCHANGED = 1, /* it was reserved with this operator and reason, or not at all */
    /* The remaining results refuse a RESERVE. */
    LQ_RESERVATION_NO_LIST = 2, /* the command has no pool, and the table does not know the key's */
    LQ_RESERVATION_NO_ITEM = 3, /* the key's pool has no such item */
    LQ_RESERVATION_OTHER_POOL = 4, /* the command's pool does not agree with the key's */
    LQ_RESERVATION_TOO_MANY = 5,   /* there are LQ_RESERVATIONS_MAX already */
};

struct lq_reservation {
    const uint8_t *key;
    const uint8_t *name;   /* the operator (lq_holder_name.h); may be empty */
    const uint8_t *reason; /* never empty */
    /* Empty for the whole key. In a pool that is only a size, the slot in decimal. */
    const uint8_t *item;
    uint64_t since_ms; /* cluster time */
    uint64_t wall_ms;  /* the same moment in Unix time, by the node that took the request */
    uint64_t pool;     /* the digest of the item's pool; 0 for the whole key */
    uint16_t size;     /* the size of that pool */
    uint16_t slot;     /* LQ_NO_SLOT for the whole key */
    uint16_t key_len;
    uint8_t name_len, reason_len, item_len;
};

/* Returns the name of the reserved item. It is empty for a whole key, and in a pool that is only a
 * size. */
struct lq_pool_item lq_reservation_item_name(const struct lq_reservation *reservation);

/* What the table knows about the pool of a key. */
struct lq_pool_view {
    /* The size of the largest pool among the key's holders, waiters and reserved items. If there is
     * none, the size of the key's last pool if its items are known, or else 0. */
    uint16_t size;
    bool is_in_use;
    bool is_numbered; /* the pool in use is only a size */
    uint16_t list_len;
    const uint8_t *list; /* exactly `size` items (lq_pool_digest.h); NULL if they are unknown */
    uint32_t n_slots_held;
    uint32_t n_reservations; /* including that of the whole key */
};

struct lq_pool_view lq_table_pool(const struct lq_table *table, const uint8_t *key, size_t key_len);

/* A pool whose items are known, and none of them held. */
struct lq_idle_pool {
    const uint8_t *key;
    uint16_t key_len, size;
    uint16_t n_reserved; /* items, which is all of them if the whole key is reserved */
};

/* Returns the number of idle pools whose key starts with `prefix`, and fills `ret_pools` with the first
 * `max` of them in the bytewise order of their keys. Visits every list, so at most LQ_LISTS_MAX. */
size_t lq_table_idle_pools(const struct lq_table *table, const uint8_t *prefix, size_t prefix_len,
                           struct lq_idle_pool *ret_pools, size_t max);

/* Fills one element of `ret_holders` for each slot in `slots`. Its token is 0 if the slot has no holder.
 * Visits all of the key's holders at most once. */
void lq_table_slot_holders(const struct lq_table *table, const uint8_t *key, size_t key_len,
                           struct lq_range slots, struct lq_holder *ret_holders);

/* Returns the key's reservation at `index`, or NULL. That of the whole key comes first, then those of
 * items by slot. */
const struct lq_reservation *lq_table_reservation(const struct lq_table *table, const uint8_t *key,
                                                  size_t key_len, size_t index);

/* Iterates over the reservations of all keys, oldest first. Pass NULL for the first. Returns NULL
 * after the last. */
const struct lq_reservation *lq_table_next_reservation(const struct lq_table *table,
                                                       const struct lq_reservation *after);

size_t lq_table_count_reservations(const struct lq_table *table);

/* The lists of the pools in use. Others do not count, because they are forgotten to make room. */
struct lq_list_usage {
    uint64_t n, bytes; /* toward LQ_LISTS_MAX and LQ_LISTS_BYTES_MAX */
    bool is_full;      /* a list of the largest size would not be stored */
};

struct lq_list_usage lq_table_list_usage(const struct lq_table *table);

#define LQ_LISTS_FULL_TEXT "its store of lists is full (see loquet status)"

/* Explains why the pool of an ACQUIRE or RESERVE does not agree with that of its key: where the lists
 * differ, and which reservation pins the key's. Reads only the command's key, limit, pool and list.
 * Writes one line of UTF-8 without a final period and without a NUL, and returns its length. The text
 * is exact right after the command was refused, and general if the pools agree by now. */
size_t lq_table_explain_mismatch(const struct lq_table *table, const struct lq_command *command,
                                 char ret_text[LQ_MISMATCH_TEXT_MAX]);

#endif
