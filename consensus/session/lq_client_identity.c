#include "lq_client_identity.h"

#include "lq_check.h"
#include "lq_hash.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <string.h>

static uint64_t hash_of(const struct lq_map_node *node, const void *context)
{
    (void)context;
    return LQ_CONTAINER(node, const struct lq_client_identity, by_name)->hash;
}

void lq_client_identities_init(struct lq_client_identities *identities, const uint8_t *secret)
{
    lq_map_init(&identities->by_name, hash_of, NULL);
    lq_ranking_init(&identities->ranking);
    identities->secret = secret;
}

void lq_client_identities_done(struct lq_client_identities *identities)
{
    LQ_CHECK(identities->by_name.count == 0);
    lq_map_done(&identities->by_name);
}

struct lq_client_identity *lq_client_identity_hold(struct lq_client_identities *identities,
                                                   const uint8_t *name, size_t len)
{
    struct lq_client_identity *identity;
    LQ_CHECK(len <= LQ_NAME_MAX);
    uint64_t hash = lq_hash_keyed(name, len, identities->secret);
    for (struct lq_map_node *node = lq_map_chain(&identities->by_name, hash); node != NULL;
         node = node->next) {
        identity = LQ_CONTAINER(node, struct lq_client_identity, by_name);
        if (identity->len == len && memcmp(identity->name, name, len) == 0) {
            identity->n_users++;
            return identity;
        }
    }
    identity = lq_malloc(sizeof *identity + len);
    *identity = (struct lq_client_identity){.hash = hash, .n_users = 1, .len = (uint8_t)len};
    memcpy(identity->name, name, len);
    lq_scheduler_group_init(&identity->scheduler);
    lq_ranked_init(&identity->connections, identity->name, identity->len);
    lq_map_insert(&identities->by_name, &identity->by_name, hash);
    return identity;
}

void lq_client_identity_drop(struct lq_client_identities *identities,
                             struct lq_client_identity *identity)
{
    if (--identity->n_users > 0) {
        return;
    }
    LQ_CHECK(identity->connections.count == 0);
    lq_map_remove(&identities->by_name, &identity->by_name);
    lq_free(identity);
}
