/* A small hash table from integers to integers, without removal. It has no iteration, so hash order
 * cannot affect a run. */
#ifndef SIM_HASH_TABLE_H
#define SIM_HASH_TABLE_H

#include "lq_mem.h"

#include <stddef.h>
#include <stdint.h>

#define SIM_HASH_TABLE_NONE UINT32_MAX

/* A zeroed struct is an empty hash table. */
struct sim_hash_table {
    struct sim_hash_table_slot {
        uint64_t key;
        uint32_t value; /* the stored value plus 1; 0 marks an empty slot */
    } * slots;
    size_t n_slots, count;
};

static inline void sim_hash_table_done(struct sim_hash_table *index)
{
    lq_free(index->slots);
}

/* Returns the slot that holds `key`, or the empty slot where it would be inserted. */
static inline struct sim_hash_table_slot *sim_hash_table_slot(const struct sim_hash_table *index,
                                                              uint64_t key)
{
    uint64_t at = key * UINT64_C(0x9E3779B97F4A7C15) >> 20;
    while (1) {
        struct sim_hash_table_slot *slot = &index->slots[at & (index->n_slots - 1)];
        if (slot->value == 0 || slot->key == key) {
            return slot;
        }
        at++;
    }
}

/* Returns the value stored for `key`, or SIM_HASH_TABLE_NONE. */
static inline uint32_t sim_hash_table_get(const struct sim_hash_table *index, uint64_t key)
{
    return index->n_slots == 0 ? SIM_HASH_TABLE_NONE : sim_hash_table_slot(index, key)->value - 1;
}

/* Inserts `key`, or replaces its value. `value` must be less than SIM_HASH_TABLE_NONE. */
static inline void sim_hash_table_put(struct sim_hash_table *index, uint64_t key, uint32_t value)
{
    if (4 * index->count >= 3 * index->n_slots) {
        struct sim_hash_table old = *index;
        index->n_slots = old.n_slots == 0 ? 256 : 2 * old.n_slots;
        index->slots = lq_calloc(index->n_slots, sizeof *index->slots);
        for (size_t i = 0; i < old.n_slots; i++) {
            if (old.slots[i].value != 0) {
                *sim_hash_table_slot(index, old.slots[i].key) = old.slots[i];
            }
        }
        sim_hash_table_done(&old);
    }
    struct sim_hash_table_slot *slot = sim_hash_table_slot(index, key);
    index->count += slot->value == 0;
    *slot = (struct sim_hash_table_slot){key, value + 1};
}

#endif
