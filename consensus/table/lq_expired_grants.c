/* The grants are stored in a ring buffer in the order of their expiry, and indexed by token. */
#include "lq_expired_grants.h"

#include "lq_limits.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_mem.h"

struct entry {
    struct lq_map_node by_token;
    uint64_t token, key_hash;
    bool has_returned;
};

struct lq_expired_grants {
    struct lq_map by_token;
    size_t next; /* the entry to write next */
    struct entry entries[LQ_EXPIRED_GRANTS_MAX];
};

static uint64_t hash_entry(const struct lq_map_node *node, const void *context)
{
    (void)context;
    return lq_map_hash_u64(LQ_CONTAINER(node, const struct entry, by_token)->token);
}

struct lq_expired_grants *lq_expired_grants_new(void)
{
    struct lq_expired_grants *grants = lq_calloc(1, sizeof *grants);
    lq_map_init(&grants->by_token, hash_entry, NULL);
    return grants;
}

void lq_expired_grants_free(struct lq_expired_grants *grants)
{
    if (grants != NULL) {
        lq_map_done(&grants->by_token);
        lq_free(grants);
    }
}

static struct entry *find(struct lq_expired_grants *grants, uint64_t token, uint64_t key_hash)
{
    struct lq_map_node *node = lq_map_chain(&grants->by_token, lq_map_hash_u64(token));
    for (; node != NULL; node = node->next) {
        struct entry *entry = LQ_CONTAINER(node, struct entry, by_token);
        if (entry->token == token && entry->key_hash == key_hash) {
            return entry;
        }
    }
    return NULL;
}

void lq_expired_grants_add(struct lq_expired_grants *grants, uint64_t token, uint64_t key_hash)
{
    struct entry *entry = &grants->entries[grants->next];
    if (find(grants, token, key_hash) != NULL) {
        return;
    }
    if (entry->by_token.link != NULL) {
        lq_map_remove(&grants->by_token, &entry->by_token);
    }
    *entry = (struct entry){.token = token, .key_hash = key_hash};
    lq_map_insert(&grants->by_token, &entry->by_token, lq_map_hash_u64(token));
    grants->next = (grants->next + 1) % LQ_EXPIRED_GRANTS_MAX;
}

bool lq_expired_grants_note_return(struct lq_expired_grants *grants, uint64_t token,
                                   uint64_t key_hash)
{
    struct entry *entry = find(grants, token, key_hash);
    if (entry == NULL || entry->has_returned) {
        return false;
    }
    entry->has_returned = true;
    return true;
}
