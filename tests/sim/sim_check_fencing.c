#include "sim_check_fencing.h"

#include "lq_mem.h"

void sim_store_done(struct sim_store *store)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        lq_free(store->keys[key].items);
    }
}

/* Removes all expired beliefs, and the belief that belongs to the request with id `acquire`. */
static void forget(struct sim_beliefs *beliefs, uint64_t acquire, uint64_t now_us)
{
    size_t n = 0;
    for (size_t i = 0; i < beliefs->n; i++) {
        if (beliefs->items[i].until_us > now_us && beliefs->items[i].acquire != acquire) {
            beliefs->items[n++] = beliefs->items[i];
        }
    }
    beliefs->n = n;
}

static struct sim_belief *find(const struct sim_beliefs *beliefs, uint64_t acquire, uint64_t now_us)
{
    for (size_t i = 0; i < beliefs->n; i++) {
        if (beliefs->items[i].acquire == acquire && beliefs->items[i].until_us > now_us) {
            return &beliefs->items[i];
        }
    }
    return NULL;
}

static void add(struct sim_beliefs *beliefs, const struct sim_belief *belief)
{
    if (beliefs->n == beliefs->cap) {
        beliefs->cap = 2 * beliefs->cap + 4;
        beliefs->items = lq_realloc(beliefs->items, beliefs->cap, sizeof *beliefs->items);
    }
    beliefs->items[beliefs->n++] = *belief;
    if (belief->token > beliefs->last_token) {
        beliefs->last_token = belief->token;
        beliefs->last_by = belief->acquire;
    }
    if (belief->limit == 1) {
        beliefs->last_writer = belief->token;
    }
}

/* Returns whether the key has since been granted to a holder that conflicts with this belief. Shared
 * holders may receive their grants in any order. */
static bool is_old(const struct sim_beliefs *beliefs, const struct sim_belief *belief)
{
    if (belief->limit > 1) {
        return belief->token <= beliefs->last_writer;
    }
    return belief->token < beliefs->last_token ||
           (belief->token == beliefs->last_token && belief->acquire != beliefs->last_by);
}

static bool exceeds_limit(const struct sim_beliefs *beliefs, const struct sim_belief *belief)
{
    uint16_t limit = belief->limit;
    size_t n = sim_slots_weight(&belief->slots);
    for (size_t i = 0; i < beliefs->n; i++) {
        limit = beliefs->items[i].limit < limit ? beliefs->items[i].limit : limit;
        n += sim_slots_weight(&beliefs->items[i].slots);
    }
    return n > limit;
}

/* Returns whether two clients have the same slot, or the same item by their own lists. */
static bool overlap(const struct sim_belief *a, const struct sim_belief *b)
{
    bool is_found = false;
    for (size_t i = 0; i < a->slots.n; i++) {
        struct sim_item item = sim_pool_item(a->pool.digest, a->pool.size, a->slots.at[i]);
        for (size_t j = 0; j < b->slots.n; j++) {
            struct sim_item other = sim_pool_item(b->pool.digest, b->pool.size, b->slots.at[j]);
            is_found |=
                a->slots.at[i] == b->slots.at[j] || sim_item_equals(&item, other.text, other.len);
        }
    }
    return is_found;
}

const char *sim_store_believe(struct sim_store *store, uint32_t key,
                              const struct sim_belief *belief, uint64_t now_us)
{
    struct sim_beliefs *beliefs = &store->keys[key];
    struct sim_belief *own = find(beliefs, belief->acquire, now_us);
    if (own != NULL && belief->until_us > now_us) {
        own->until_us = belief->until_us;
        return NULL;
    }
    forget(beliefs, belief->acquire, now_us);
    if (belief->until_us <= now_us) {
        return NULL;
    }
    if (exceeds_limit(beliefs, belief)) {
        return "more clients are certain to hold the key than one of them allows";
    }
    for (size_t i = 0; i < beliefs->n; i++) {
        if (overlap(&beliefs->items[i], belief)) {
            return "two clients are certain to hold the same slot or item";
        }
    }
    if (is_old(beliefs, belief)) {
        return "a holder's token is not greater than an earlier holder's";
    }
    add(beliefs, belief);
    return NULL;
}

const char *sim_store_write(struct sim_store *store, uint32_t key, const struct sim_belief *belief,
                            uint64_t now_us, bool *ret_is_accepted)
{
    struct sim_beliefs *beliefs = &store->keys[key];
    *ret_is_accepted = belief->token >= beliefs->written;
    if (!*ret_is_accepted) {
        return find(beliefs, belief->acquire, now_us) != NULL
                   ? "a client that is certain to hold the key was rejected by the store"
                   : NULL;
    }
    if (belief->token == beliefs->written && beliefs->written_by != belief->acquire) {
        return "two holders wrote to the store with the same token";
    }
    if (belief->limit == 1) {
        beliefs->written = belief->token;
        beliefs->written_by = belief->acquire;
    }
    return NULL;
}
