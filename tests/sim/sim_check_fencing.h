/* End-to-end safety checks. Clients write to a simulated external store that is protected by
 * fencing tokens. The store knows nothing about the lock table. It remembers the highest token of
 * any write by an exclusive holder, and rejects lower tokens. This module also tracks the periods
 * in which each client is certain that it holds a key. The module reads no clock: the caller passes
 * in real time. */
#ifndef SIM_CHECK_FENCING_H
#define SIM_CHECK_FENCING_H

#include "sim_client_key_names.h"
#include "sim_client_pools.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A client's belief that it holds a key. */
struct sim_belief {
    uint64_t acquire; /* id of the acquire request */
    uint64_t token;
    uint16_t limit;    /* holder limit; 1 means exclusive (a writer) */
    uint64_t until_us; /* the client is certain to hold the key until this time */
    struct sim_pool pool;
    struct sim_slots slots;
};

/* The beliefs about one key. */
struct sim_beliefs {
    struct sim_belief *items; /* current beliefs, and expired ones not yet removed */
    size_t n, cap;
    /* highest token ever believed in, and the id of the acquire that got it */
    uint64_t last_token, last_by;
    uint64_t last_writer; /* highest token ever believed in by an exclusive holder */
    /* highest token of a write by an exclusive holder, and that holder's acquire id */
    uint64_t written, written_by;
};

/* A zeroed struct is an empty store. */
struct sim_store {
    struct sim_beliefs keys[SIM_KEYS];
};

void sim_store_done(struct sim_store *store);

/* Records that a client is certain that it holds `key` until `belief->until_us`. If that time is not
 * after `now_us`, the belief is withdrawn. Returns NULL, or a description of the safety violation.
 */
const char *sim_store_believe(struct sim_store *store, uint32_t key,
                              const struct sim_belief *belief, uint64_t now_us);

/* Applies a write and sets `ret_is_accepted` to the store's decision. Returns NULL, or a
 * description of the violation: a client with a current belief was rejected, or two holders used the
 * same token. */
const char *sim_store_write(struct sim_store *store, uint32_t key, const struct sim_belief *belief,
                            uint64_t now_us, bool *ret_is_accepted);

#endif
