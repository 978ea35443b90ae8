/* What the table knows about the pool of one key (docs/internals/protocol.md, "Pools"): which pools are in use,
 * which slots are held, the list of items, and the reservations. It is kept apart from the key's lock,
 * which it can outlive, so that other locks need no space for it. It exists while the key has a pool in
 * use, a list or a reservation.
 *
 * The list and the reservations are replicated state. The rest is derived from them and from the
 * key's holders and waiters. */
#ifndef LQ_POOL_STATE_H
#define LQ_POOL_STATE_H

#include "lq_pool_digest.h"
#include "lq_table_impl.h"

struct lq_slot_set {
    uint64_t *words; /* one bit per slot; slots beyond the last word are not in the set */
    uint32_t n_words;
    uint32_t n_full; /* so many words from the first have all bits set, which a search can skip */
};

/* One pool that holders, waiters or reserved items of a key use. Holders that have ended use none.
 * The pools of a key agree, so they differ in size. */
struct lq_pool_use {
    struct lq_tree_node by_size; /* its value is an enum lq_pool_users */
    struct lq_pool_state *owner;
    uint64_t digest;
    uint32_t n_users; /* including the holders */
    uint32_t n_holders;
    uint16_t size;
};

static inline bool lq_pool_use_is_numbered(const struct lq_pool_use *use)
{
    return use->digest == lq_pool_size_digest(use->size);
}

enum lq_pool_users { LQ_USERS_ANY = 1, LQ_USERS_HOLDERS = 2 };

struct lq_stored_reservation {
    struct lq_reservation fields;
    struct lq_list in_table;
    struct lq_tree_node by_slot; /* key: 0 for the whole key, and otherwise the slot plus 1 */
    struct lq_pool_use *use;     /* NULL for the whole key */
    uint8_t name[LQ_NAME_MAX], reason[LQ_NAME_MAX];
    uint8_t item[];
};

struct lq_item_list {
    /* In table->lists. The key grows whenever the list is stored or falls out of use, and the value
     * is 1 while it is in use. */
    struct lq_tree_node by_age;
    struct lq_pool_state *owner;
    uint8_t *bytes;
    uint16_t *ends;        /* for each item, the offset after its LF */
    uint64_t bytes_digest; /* their part in the table's digest */
    uint16_t size, len;
    uint16_t last_size; /* of the pool that was last accepted, or 0 if that is not a prefix */
    uint64_t digests[]; /* of the first 1, 2, ... items; 0 until it is needed */
};

struct lq_pool_state {
    struct lq_map_node by_key;
    struct lq_tree uses;         /* struct lq_pool_use */
    struct lq_tree reservations; /* struct lq_stored_reservation */
    struct lq_item_list *list;   /* may be NULL, and need not be that of a pool in use */
    struct lq_slot_set held, reserved;
    uint32_t n_holders,
        n_slots; /* the holders that have slots and have not ended, and their slots */
    bool is_key_reserved;
    uint16_t key_len;
    const uint8_t *key; /* that of its lock, until it gets a list or reservation and so a copy */
    uint8_t *key_copy;
};

/* ---- lq_pool_state.c */

void lq_pool_states_init(struct lq_table *table);

/* These functions free the pool of one lock, and all others, in a table that is being destroyed. */
void lq_pool_state_discard(struct lq_table *table, const struct lq_lock *lock);
void lq_pool_states_done(struct lq_table *table);

/* These functions return the pool of a key, or NULL. */
struct lq_pool_state *lq_pool_state_find(const struct lq_table *table, const uint8_t *key,
                                         size_t key_len, uint64_t key_hash);

static inline struct lq_pool_state *lq_apply_pool(const struct lq_apply *apply)
{
    const struct lq_command *command = apply->command;
    return apply->table->pools.count == 0
               ? NULL
               : lq_pool_state_find(apply->table, command->key, command->key_len, apply->key_hash);
}

static inline struct lq_pool_state *lq_lock_pool(const struct lq_table *table,
                                                 const struct lq_lock *lock)
{
    return lock->may_have_pool ? lq_pool_state_find(table, lock->key, lock->key_len,
                                                    lq_key_hash(table, lock->key, lock->key_len))
                               : NULL;
}

/* These functions return the pool of a key, and create it if necessary. The caller must then give it a
 * list or a reservation, and in the second case a use by a holder or waiter. */
struct lq_pool_state *lq_pool_state_get(struct lq_table *table, const uint8_t *key,
                                        uint16_t key_len);
struct lq_pool_state *lq_lock_get_pool(struct lq_table *table, struct lq_lock *lock);

/* Frees `pool` if it has no use, list or reservation. */
void lq_pool_state_settle(struct lq_table *table, struct lq_pool_state *pool);

/* Counts one more user of the pool with this size, or one fewer. Dropping the last use of a key may
 * free its pool. */
struct lq_pool_use *lq_pool_use_take(struct lq_table *table, struct lq_pool_state *pool,
                                     uint16_t size, uint64_t digest);
void lq_pool_use_drop(struct lq_table *table, struct lq_pool_use *use);

/* These functions return NULL if there is no such pool in use, or if `pool` is NULL. */
struct lq_pool_use *lq_pool_use_find(const struct lq_pool_state *pool, uint16_t size);
const struct lq_pool_use *lq_pool_use_largest(const struct lq_pool_state *pool,
                                              enum lq_pool_users users);
const struct lq_pool_use *lq_pool_use_smallest(const struct lq_pool_state *pool,
                                               enum lq_pool_users users);

/* ---- lq_item_list.c */

/* Returns true if the pool with this size and digest is a prefix of the key's list. `pool` may be
 * NULL. */
bool lq_item_list_has(const struct lq_pool_state *pool, uint16_t size, uint64_t digest);

/* Returns the item of a slot that is below the list's size. */
struct lq_pool_item lq_item_list_item(const struct lq_item_list *list, uint16_t slot);

/* Returns true if the pool of an ACQUIRE or RESERVE agrees with all that use its key. */
bool lq_pool_agrees(const struct lq_table *table, const struct lq_pool_state *pool,
                    const struct lq_command *command);

/* Records that the command's pool, if it has one, was accepted. Makes its list that of its key, if it
 * has one that is new and there is room. */
void lq_item_list_learn(const struct lq_apply *apply);

/* Adds the next list of a snapshot, from the key, limit and list of `fields`. Returns false if the
 * key has one, or if there is no room. */
bool lq_item_list_restore(struct lq_table *table, const struct lq_command *fields,
                          uint16_t last_size);

/* Call this function after a key with a list has gained its first use, or lost its last. */
void lq_item_list_use_changed(struct lq_table *table, struct lq_item_list *list);

/* Iterates over the lists, in the order in which they would be forgotten. Pass NULL for the first. */
const struct lq_item_list *lq_item_list_next(const struct lq_table *table,
                                             const struct lq_item_list *after);

/* ---- lq_reservations.c */

/* These functions apply RESERVE and UNRESERVE commands. */
void lq_reserve(struct lq_apply *apply);
void lq_unreserve(struct lq_apply *apply);

/* Adds the next reservation of a snapshot. Returns false if it conflicts with another. */
bool lq_reservation_restore(struct lq_table *table, const struct lq_reservation *fields);

/* Returns the key's reservation at `index`, or NULL. `pool` may be NULL. */
struct lq_stored_reservation *lq_reservation_at(const struct lq_pool_state *pool, size_t index);

#endif
