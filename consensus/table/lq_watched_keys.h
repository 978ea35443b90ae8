/* The keys that this server's clients watch, and which of them have changed. The set belongs to one
 * server and is not replicated: the table only writes to it, so it cannot affect any outcome.
 *
 * A change costs one lookup, however many watches the key has. It gets the next number of a counter
 * (`clock`), and moves the key to the list `changed`. A reader that remembers the counter from the
 * time of its last read can thus tell whether it has missed a change. */
#ifndef LQ_WATCHED_KEYS_H
#define LQ_WATCHED_KEYS_H

#include "lq_heap.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stdint.h>

enum lq_key_change_kind {
    LQ_KEY_CHANGE_ANY,    /* a grant began or ended, or the change below */
    LQ_KEY_CHANGE_FORCED, /* a forced release, or another identity ended or shortened a grant */
    LQ_KEY_CHANGE_KINDS,
};

struct lq_watched_key {
    struct lq_map_node by_key;
    struct lq_list in_set; /* in `quiet` or `changed` */
    /* The caller's watches of each kind of change. This module only initializes the lists. */
    struct lq_list watches[LQ_KEY_CHANGE_KINDS];
    uint64_t changed_at[LQ_KEY_CHANGE_KINDS]; /* see lq_watched_key_changed_at */
    uint64_t settled_at;                      /* `clock` when the key last entered `quiet` */
    uint64_t hash;                            /* lq_key_hash */
    uint64_t n_references;
    /* In-memory tables only: in `expiries`, no later than the key's next lease expiry. */
    struct lq_heap_node by_expiry;
    uint64_t expiry_ms;
    uint16_t len;
    uint8_t bytes[];
};

struct lq_watched_keys {
    struct lq_map by_key;
    struct lq_list quiet;
    struct lq_list changed; /* keys that have changed since lq_watched_keys_settle */
    struct lq_heap expiries;
    uint64_t clock;
    uint64_t attached_at; /* `clock` when the set was attached to its current table */
};

void lq_watched_keys_init(struct lq_watched_keys *set);

/* All keys must have been dropped, and the set must be detached. */
void lq_watched_keys_done(struct lq_watched_keys *set);

/* Makes `table` report its changes to `set`, unless it already does. If the table replaces another
 * one, which must have had the same secret, every key counts as changed in every way. */
void lq_watched_keys_attach(struct lq_watched_keys *set, struct lq_table *table);
void lq_watched_keys_detach(struct lq_table *table);

/* Adds a reference to a key in the set that is attached to `table`. */
struct lq_watched_key *lq_watched_key_hold(struct lq_table *table, const uint8_t *key,
                                           uint16_t key_len);

/* Removes a reference, and frees the key with the last one. */
void lq_watched_key_drop(struct lq_watched_keys *set, struct lq_watched_key *key);

/* Returns the value of `clock` at the key's latest change of this kind. */
static inline uint64_t lq_watched_key_changed_at(const struct lq_watched_keys *set,
                                                 const struct lq_watched_key *key,
                                                 enum lq_key_change_kind kind)
{
    return lq_later(key->changed_at[kind], set->attached_at);
}

/* Returns the changed key whose turn it is and moves it to the end of `changed`, or returns NULL. */
struct lq_watched_key *lq_watched_keys_next(struct lq_watched_keys *set);

/* Removes `key` from `changed`, until its next change. */
void lq_watched_keys_settle(struct lq_watched_keys *set, struct lq_watched_key *key);

/* Returns the oldest holder of `key` and the number of holders, which is 0 if the key is free.
 * Holders whose lease has expired at the table's time do not count, even before their EXPIRE. The
 * result thus depends only on the commands that were applied. */
struct lq_holder lq_watched_key_state(const struct lq_table *table,
                                      const struct lq_watched_key *key);

/* ---- An in-memory server expires most locks lazily, but watched locks on time. */

/* Returns the time at which to call lq_table_watched_due, or LQ_NEVER. */
uint64_t lq_table_watched_deadline(const struct lq_table *table);

/* Examines the watched key whose deadline is first, which must not be after `time_ms`. If the key
 * has an expired lease, stores an EXPIRE command that the caller must apply, and returns true. */
bool lq_table_watched_due(struct lq_table *table, uint64_t time_ms, struct lq_command *ret_expire);

#endif
