#include "sim_check_fencing.h"

#include "lq_mem.h"

void sim_store_done(struct sim_store *store)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        lq_free(store->keys[key].items);
    }
}

/* Removes all expired claims, and the claim that belongs to the request with id `acquire`. */
static void forget(struct sim_claims *claims, uint64_t acquire, uint64_t now_us)
{
    size_t n = 0;
    for (size_t i = 0; i < claims->n; i++) {
        if (claims->items[i].until_us > now_us && claims->items[i].acquire != acquire) {
            claims->items[n++] = claims->items[i];
        }
    }
    claims->n = n;
}

static struct sim_claim *find(const struct sim_claims *claims, uint64_t acquire, uint64_t now_us)
{
    for (size_t i = 0; i < claims->n; i++) {
        if (claims->items[i].acquire == acquire && claims->items[i].until_us > now_us) {
            return &claims->items[i];
        }
    }
    return NULL;
}

static void add(struct sim_claims *claims, const struct sim_claim *claim)
{
    if (claims->n == claims->cap) {
        claims->cap = 2 * claims->cap + 4;
        claims->items = lq_realloc(claims->items, claims->cap, sizeof *claims->items);
    }
    claims->items[claims->n++] = *claim;
    if (claim->token > claims->last_token) {
        claims->last_token = claim->token;
        claims->last_by = claim->acquire;
    }
    if (claim->limit == 1) {
        claims->last_writer = claim->token;
    }
}

/* Returns whether the key has since been granted to a holder that conflicts with this claim. Shared
 * holders may receive their grants in any order. */
static bool is_old(const struct sim_claims *claims, const struct sim_claim *claim)
{
    if (claim->limit > 1) {
        return claim->token <= claims->last_writer;
    }
    return claim->token < claims->last_token ||
           (claim->token == claims->last_token && claim->acquire != claims->last_by);
}

static uint16_t smallest_limit(const struct sim_claims *claims)
{
    uint16_t limit = UINT16_MAX;
    for (size_t i = 0; i < claims->n; i++) {
        limit = claims->items[i].limit < limit ? claims->items[i].limit : limit;
    }
    return limit;
}

const char *sim_store_claim(struct sim_store *store, uint32_t key, const struct sim_claim *claim,
                            uint64_t now_us)
{
    struct sim_claims *claims = &store->keys[key];
    struct sim_claim *own = find(claims, claim->acquire, now_us);
    if (own != NULL && claim->until_us > now_us) {
        own->until_us = claim->until_us;
        return NULL;
    }
    forget(claims, claim->acquire, now_us);
    if (claim->until_us <= now_us) {
        return NULL;
    }
    if (claims->n >= claim->limit || claims->n >= smallest_limit(claims)) {
        return "more clients are certain to hold the key than one of them allows";
    }
    if (is_old(claims, claim)) {
        return "a holder's token is not greater than an earlier holder's";
    }
    add(claims, claim);
    return NULL;
}

const char *sim_store_write(struct sim_store *store, uint32_t key, const struct sim_claim *claim,
                            uint64_t now_us, bool *ret_is_accepted)
{
    struct sim_claims *claims = &store->keys[key];
    *ret_is_accepted = claim->token >= claims->written;
    if (!*ret_is_accepted) {
        return find(claims, claim->acquire, now_us) != NULL
                   ? "a client that is certain to hold the key was rejected by the store"
                   : NULL;
    }
    if (claim->token == claims->written && claims->written_by != claim->acquire) {
        return "two holders wrote to the store with the same token";
    }
    if (claim->limit == 1) {
        claims->written = claim->token;
        claims->written_by = claim->acquire;
    }
    return NULL;
}
