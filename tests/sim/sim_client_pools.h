/* The pools that simulated clients use. A pool is identified by its digest and size, as on the wire.
 * This module knows the true items behind each digest, which the server often does not. */
#ifndef SIM_CLIENT_POOLS_H
#define SIM_CLIENT_POOLS_H

#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_slot.h"
#include "lq_test.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Two pools of one kind agree, whatever their sizes. */
enum sim_pool_kind {
    SIM_POOL_NUMBERED, /* only a size */
    SIM_POOL_LETTERS,
    SIM_POOL_FORKED,  /* the same letters, in another order from the third on */
    SIM_POOL_SWAPPED, /* the same letters, with the first two swapped */
    SIM_POOL_DIGITS,  /* items that read like the slots of a numbered pool, but in another order */
    SIM_POOL_LONG,    /* at SIM_POOL_ITEMS items, the longest list that the server stores */
    SIM_N_POOL_KINDS,
};

#define SIM_POOL_ITEMS 64 /* the largest size of a pool that is not numbered */

struct sim_pool {
    uint64_t digest; /* 0 for none */
    uint16_t size;
};

/* The slots of a grant, ascending. A grant without a pool has none. */
struct sim_slots {
    uint8_t n;
    uint16_t at[LQ_POOL_COUNT_MAX];
};

/* The name of an item, or a numbered slot in decimal. */
struct sim_item {
    uint8_t len;
    char text[LQ_POOL_ITEM_MAX];
};

uint64_t sim_pool_digest(enum sim_pool_kind kind, uint16_t size);

/* Picks a client's pool for `key`, `now_s` seconds into a run. The usual size grows and shrinks with
 * time. Many clients have another size, and a few another kind. */
struct sim_pool sim_pool_draw(struct lq_rand *rand, uint32_t key, uint64_t now_s);

/* Returns the pool's list and sets `ret_len`, or NULL and 0 if it has none. The memory is static. */
const uint8_t *sim_pool_list(uint64_t digest, uint16_t size, uint16_t *ret_len);

struct sim_item sim_pool_item(uint64_t digest, uint16_t size, uint16_t slot);
struct sim_item sim_item_of(const void *text, size_t len);
bool sim_item_equals(const struct sim_item *item, const void *text, size_t len);

/* Returns whether each slot means the same in both pools. An unknown digest agrees only with itself. */
bool sim_pools_agree(uint64_t a, uint16_t a_size, uint64_t b, uint16_t b_size);

bool sim_slots_include(const struct sim_slots *slots, uint16_t slot);

static inline uint16_t sim_slots_lowest(const struct sim_slots *slots)
{
    return slots->n > 0 ? slots->at[0] : LQ_NO_SLOT;
}

/* Returns how many holders a grant with these slots counts as. */
static inline uint8_t sim_slots_weight(const struct sim_slots *slots)
{
    return slots->n > 0 ? slots->n : 1;
}

#endif
