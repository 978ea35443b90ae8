/* Counts the holders and waiters of each identity, and finds the largest users. */
#include "lq_identity_usage.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

static uint64_t hash_usage(const struct lq_map_node *node, const void *table)
{
    const struct lq_usage *usage = LQ_CONTAINER(node, const struct lq_usage, by_text);
    return lq_key_hash(table, usage->text, usage->locks.name_len);
}

void lq_usages_init(struct lq_table *table)
{
    struct lq_usages *usages = &table->names.usages;
    lq_map_init(&usages->by_text, hash_usage, table);
    lq_ranking_init(&usages->ranking);
}

static struct lq_usage *find(const struct lq_usages *usages, const uint8_t *identity, size_t len,
                             uint64_t hash)
{
    struct lq_map_node *node = lq_map_chain(&usages->by_text, hash);
    for (; node != NULL; node = node->next) {
        struct lq_usage *usage = LQ_CONTAINER(node, struct lq_usage, by_text);
        if (usage->locks.name_len == len && memcmp(usage->text, identity, len) == 0) {
            return usage;
        }
    }
    return NULL;
}

struct lq_usage *lq_usage_attach(struct lq_table *table, const uint8_t *name, uint8_t name_len)
{
    struct lq_usages *usages = &table->names.usages;
    size_t len = lq_name_known_len(name, name_len);
    uint64_t hash = lq_key_hash(table, name, len);
    struct lq_usage *usage = find(usages, name, len, hash);
    if (usage == NULL) {
        usage = lq_malloc(sizeof *usage + len);
        *usage = (struct lq_usage){0};
        memcpy(usage->text, name, len);
        lq_ranked_init(&usage->locks, usage->text, (uint8_t)len);
        lq_map_insert(&usages->by_text, &usage->by_text, hash);
    }
    usage->n_names++;
    return usage;
}

void lq_usage_detach(struct lq_usages *usages, struct lq_usage *usage)
{
    if (usage->n_names == 1) {
        LQ_CHECK(usage->locks.count == 0);
        lq_map_remove(&usages->by_text, &usage->by_text);
    }
    lq_usage_discard(usage);
}

void lq_usage_discard(struct lq_usage *usage)
{
    if (--usage->n_names == 0) {
        lq_free(usage);
    }
}

/* ---- Queries. */

uint64_t lq_table_identity_locks(const struct lq_table *table, const uint8_t *identity, size_t len)
{
    const struct lq_usage *usage =
        find(&table->names.usages, identity, len, lq_key_hash(table, identity, len));
    return usage == NULL ? 0 : usage->locks.count;
}

uint64_t lq_table_identity_count(const struct lq_table *table)
{
    return table->names.usages.ranking.n_active;
}

size_t lq_table_top_identities(const struct lq_table *table, struct lq_identity_usage *ret_top,
                               size_t max)
{
    const struct lq_ranked *top[LQ_RANKING_TOP_MAX];
    size_t n = lq_ranking_top(&table->names.usages.ranking, top, max);
    for (size_t i = 0; i < n; i++) {
        ret_top[i] = (struct lq_identity_usage){
            .name = top[i]->name, .name_len = top[i]->name_len, .locks = top[i]->count};
    }
    return n;
}
