/* The identities of a server's clients. An identity is the first name in a client's certificate, or
 * else the client's source address. It is the first word of the client's name (lq_holder_name.h).
 * All connections of one identity share a record, which lives as long as one of their sessions. */
#ifndef LQ_CLIENT_IDENTITY_H
#define LQ_CLIENT_IDENTITY_H

#include "lq_identity_ranking.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_scheduler.h"

#include <stddef.h>
#include <stdint.h>

struct lq_client_identity {
    struct lq_map_node by_name;
    struct lq_scheduler_group scheduler;
    struct lq_ranked connections; /* counts open connections, except those over the quota */
    uint64_t n_watches;           /* those that count toward the limits */
    uint64_t hash;
    uint32_t n_users;       /* sessions, including those whose connection is closed */
    uint32_t list_bytes;    /* see LQ_PENDING_LISTS_BYTES */
    uint64_t runs_limit_ms; /* when `runs_limit` was computed */
    uint16_t runs_limit;    /* see lq_session_runs_limit; 0 before the first use */
    uint8_t len;            /* 0 if the client is unknown */
    uint8_t name[];
};

struct lq_client_identities {
    struct lq_map by_name;
    struct lq_ranking ranking;
    const uint8_t *secret;
};

/* `secret` is a hash key of 16 bytes, which must outlive `identities`. */
void lq_client_identities_init(struct lq_client_identities *identities, const uint8_t *secret);

/* Every record must have been dropped. */
void lq_client_identities_done(struct lq_client_identities *identities);

/* Returns the record for `name` with one more reference, and creates it if necessary. `len` is at
 * most LQ_NAME_MAX. */
struct lq_client_identity *lq_client_identity_hold(struct lq_client_identities *identities,
                                                   const uint8_t *name, size_t len);

/* Drops a reference, and frees the record with the last one. */
void lq_client_identity_drop(struct lq_client_identities *identities,
                             struct lq_client_identity *identity);

#endif
